/** The remedies for a backup repository on S3. After each, a restore must have the primary's data. */
import assert from "node:assert/strict";
import { startCluster } from "../../lab/start_cluster.ts";
import { Archiver } from "../../../backup/archive/archiver.ts";
import { noDamage } from "../../../backup/repository/catalog.ts";
import { s3Error } from "../../lab/s3_mock.ts";
import { tableChecksums } from "../../../sandbox/safety.ts";
import type { ClusterNode } from "../../../sandbox/cluster_node.ts";
import { waitFor } from "../../../sandbox/wait.ts";
import { skippable, whyMissing } from "../../programs.ts";
import {
  bootstrapAlone,
  repositorySection,
  restoreOn,
  shell,
  untilRepository,
  writeArchived,
} from "../recovery/repository_steps.ts";
import { SyntheticArchive } from "../recovery/synthetic_archive.ts";
import { advised, restartAgent, runCommand } from "./steps.ts";

interface Scene {
  readonly node: ClusterNode;
  readonly archive: SyntheticArchive;
  /** Returns the command at the end of the advice. */
  advised(node: ClusterNode, name: string): Promise<string | undefined>;
}

/** The repository is checked after each backup, and a full one makes the earlier ones expire. */
async function backUp(node: ClusterNode): Promise<void> {
  await untilRepository(node, ({ running }) => !running);
  await node.xenonOk("backup", "now", "--full");
}

const steps: Readonly<Record<string, (scene: Scene) => Promise<unknown>>> = {
  async "a MEMORY table, and storage without deletes or conditions"(
    { node, archive: { s3 }, advised },
  ) {
    const { intercept } = s3;
    s3.intercept = ({ method }, serve) =>
      method === "DELETE" ? s3Error(403, "AccessDenied") : serve();
    s3.conditionalWrites = "ignored";
    await node.sql("CREATE TABLE shop.m (id INT KEY) ENGINE = MEMORY", "INSERT shop.m VALUES (1)");
    await untilRepository(node, ({ running }) => !running);
    await node.xenonIncomplete("backup", "now", "--full");
    const command = await advised(node, "backup_partial");
    await node.sql("ALTER TABLE shop.m ENGINE = InnoDB");
    await runCommand(node, command);
    await advised(node, "repository_maintenance_failed");
    await advised(node, "repository_no_conditional_writes");
    Object.assign(s3, { intercept, conditionalWrites: "honored" });
    await backUp(node);
  },
  async repository_damaged({ node, archive, advised }) {
    const size = (key: string) => archive.s3.objects.get(key)?.content.length ?? 0;
    archive.s3.objects.delete(archive.keys("").toSorted((a, b) => size(b) - size(a))[0] ?? "");
    await restartAgent(node);
    await assert.rejects(runCommand(node, await advised(node, "repository_damaged")), /missing/);
    await backUp(node);
  },
  async repository_key_missing({ node, archive: { primary: { directory } }, advised }) {
    await shell(`cd ${directory}; age-keygen -o new; cat new key > both; mv new key`, "");
    await advised(node, "repository_key_missing");
    await Deno.rename(`${directory}/both`, `${directory}/key`);
  },
  async repository_shared({ node, archive, advised }) {
    const log = { paths: [], executed: await node.executed(), purged: "" };
    await node.stopAgent("SIGTERM");
    const copy = new Archiver(await archive.open(`${archive.primary.directory}/key`));
    const round = { cluster: "copy", forcedTerm: 0, leaseMs: 0, damage: noDamage, refresh: true };
    await waitFor(
      () => copy.round({ ...round, log, committed: log.executed }).catch(() => null),
      "the lease does not end",
    );
    await runCommand(node, "systemctl start xenon");
    await runCommand(node, await advised(node, "repository_shared"));
  },
};

Deno.test(skippable("the advice repairs a repository", whyMissing("age")), async (test) => {
  await using archive = new SyntheticArchive();
  const { s3, primary: { directory } } = archive;
  await shell(`age-keygen -o ${directory}/key`, "");
  const section = `${repositorySection("s3://backups")}s3-endpoint = "${s3.endpoint}"\n` +
    `s3-credentials-file = "${s3.credentialsFile}"\nkey-file = "${directory}/key"\nkeep-count = 1\nkeep-days = 0\n`;
  await using cluster = await startCluster({
    edit: (text) => text + section,
    size: 1,
    bootstrap: false,
  });
  const node = await bootstrapAlone(cluster);
  await node.sql("CREATE DATABASE shop", "CREATE TABLE shop.t (id SERIAL)");
  for (const [name, step] of Object.entries(steps)) {
    if (!name.match(Deno.env.get("XENON_ONLY") ?? "")) continue;
    await test.step(name, async () => {
      await step({
        node,
        archive,
        advised: async (node, name) =>
          (await advised(cluster, node, name)).message.split("run: ")[1],
      });
      await node.waitForStatus(({ troubles }) => troubles.length === 0);
      await writeArchived(node, "INSERT shop.t () VALUES ()");
      assert.deepEqual((await restoreOn(node, "--latest")).checksums, await tableChecksums(node));
    });
  }
});
