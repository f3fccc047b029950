/** An agent, its API and its dashboard on generated repositories. XENON_ONLY=PATTERN selects them. */
import assert from "node:assert/strict";
import * as v from "valibot";
import { backupsSchema } from "../../../agent/api/schemas.ts";
import type { ClusterNode } from "../../../sandbox/cluster_node.ts";
import { waitFor } from "../../../sandbox/wait.ts";
import { contains, formatLine, parse, subtract } from "../../../mysql/gtid.ts";
import { versionOf } from "../../../mysql/server/server.ts";
import { findMysqld } from "../../lab/checkout.ts";
import { shapes } from "../../lab/generated_records.ts";
import { GeneratedRepository } from "../../lab/generated_repository.ts";
import { startCluster } from "../../lab/start_cluster.ts";
import { skippable, whyMissing } from "../../programs.ts";
import { launchBrowser, openPage } from "../support/browser.ts";
import { whyNotNow } from "../support/thorough.ts";
import { createTable } from "./recovery_lab.ts";

const only = new RegExp(Deno.env.get("XENON_ONLY") ?? "");
const readMs = 600_000;

for (const [name, shape] of Object.entries(shapes).filter(([name]) => only.test(name))) {
  Deno.test({
    ...skippable(
      `an agent continues the repository "${name}"`,
      whyNotNow ?? whyMissing("chromium"),
    ),
    // Playwright keeps timers and pipes for the life of the process.
    sanitizeOps: false,
    sanitizeResources: false,
    async fn() {
      await using resources = new AsyncDisposableStack();
      await using cluster = await startCluster({ size: 1 });
      const primary = await cluster.waitHealthy();
      const origin = await primary.executed();
      const generated = resources.use(
        new GeneratedRepository(shape, {
          cluster: (await primary.waitForStatus(({ cluster }) => cluster !== null)).cluster!,
          origin: formatLine(parse(origin)),
          serverVersion: (await versionOf(await findMysqld())).text,
        }),
      );
      await generated.addIndex();
      const archived = formatLine(subtract(generated.records.executed(), parse(origin)));
      await primary.sql(`SET GLOBAL gtid_purged = '+${archived}'`, ...createTable);
      await configure(primary, generated);

      const executed = parse(await primary.executed());
      const token = (await primary.xenonOk("token", "create", "reader")).trim();
      const overview = await waitFor(
        async () => {
          const headers = { Authorization: `Bearer ${token}` };
          const response = await fetch(`http://${primary.id}/api/v1/backups`, { headers });
          const overview = v.parse(backupsSchema, await response.json()).repository?.overview;
          return overview && contains(parse(overview.covered), executed) ? overview : null;
        },
        () => primary.log().slice(-2_000),
        readMs,
      );
      assert.deepEqual([overview.history.number, overview.gap, overview.missingObjects], [
        1,
        "",
        [],
      ]);
      assert.ok(overview.ranges.at(-1)!.to > generated.records.endedAt);

      await using browser = await launchBrowser();
      const errors: string[] = [];
      const page = await openPage(browser, (await primary.xenonOk("ui")).trim(), errors);
      await page.getByRole("link", { name: "Backups", exact: true }).click();
      await page.getByRole("cell", { name: overview.backups.at(-1)!.name }).first().waitFor();
      assert.deepEqual(errors, []);
      // A backup may have begun, and a killed agent would leave its temporary server running.
      await primary.stopAgent("SIGTERM");
    },
  });
}

async function configure(primary: ClusterNode, { s3 }: GeneratedRepository): Promise<void> {
  const settings = {
    schedule: "",
    "drill-schedule": "",
    "keep-days": 400,
    "s3-endpoint": s3.endpoint,
    "s3-credentials-file": s3.credentialsFile,
    url: s3.options().url,
  };
  const lines = Object.entries(settings).map(([key, value]) =>
    `${key} = ${JSON.stringify(value)}\n`
  );
  await Deno.writeTextFile(primary.configPath, `[repository]\n${lines.join("")}`, { append: true });
  await primary.xenonOk("config", "reload");
}
