/** Scheduled backups, retention and the hold on purging with real agents, and a forced failover. */
import assert from "node:assert/strict";
import type { ClusterNode } from "../../../sandbox/cluster_node.ts";
import { startCluster } from "../../lab/start_cluster.ts";
import { unencrypted } from "../../lab/unencrypted.ts";
import { waitFor } from "../../../sandbox/wait.ts";
import { timeOfName } from "../../../backup/local/directory.ts";
import { TemporaryDirectory } from "../support/lab.ts";
import { naming, waitForWarning } from "../support/reports.ts";
import { noSchedules, patienceMs, untilRepository } from "./repository_steps.ts";

const limits = { deadlineMs: patienceMs };

function reconfigure(node: ClusterNode, edit: (config: string) => string): void {
  Deno.writeTextFileSync(node.configPath, edit(Deno.readTextFileSync(node.configPath)));
  node.signalAgent("SIGHUP");
}

async function untilWarning(node: ClusterNode, pattern: RegExp): Promise<void> {
  await waitFor(
    async () => pattern.test((await node.status())?.sentence ?? ""),
    async () => `${pattern} is not in: ${(await node.status())?.sentence}`,
  );
}

Deno.test("a repository is added to a running cluster", async (t) => {
  using directory = new TemporaryDirectory();
  const path = `${directory.path}/mounted`;
  const purging = "purge-binlog-interval = 1000\npurge-binlog-retention = 0";
  const edit = (config: string) => config.replace("purge-binlog-disabled = true", purging);
  await using cluster = await startCluster({ edit });
  const primary = await cluster.waitForPrimary();
  const [replica, other] = cluster.nodes.filter((node) => node !== primary) as [
    ClusterNode,
    ClusterNode,
  ];
  const section =
    `[repository]\nurl = "${path}"\narchive-interval = 500\nkeep-count = 2\nkeep-days = 0\n` +
    noSchedules;
  await using root = await primary.root();
  const write = () => root.query("INSERT INTO xenon_demo.probes VALUES ()", limits);

  await t.step("a missing directory and members without the section are reported", async () => {
    reconfigure(primary, (config) => config + section);
    await waitForWarning(primary, "repository_unusable", naming(path, " mount "));
    await Deno.mkdir(path);
    unencrypted(path);
    await untilWarning(primary, /failover to \S+, \S+ .*\[repository\].*xenon config reload/);
    for (const node of [replica, other]) reconfigure(node, (config) => config + section);
    await untilRepository(primary, ({ overview }) => overview?.backups.length);
  });

  await t.step("binary logs are not purged while the repository is away", async () => {
    await Deno.rename(path, `${path}.away`);
    const logs = async () => (await root.query("SHOW BINARY LOGS", limits)).length;
    for (const _ of [1, 2, 3, 4]) await write().then(() => root.query("FLUSH BINARY LOGS", limits));
    await untilWarning(
      primary,
      /not archived.*delete repository-location/,
    );
    assert.equal(await logs(), 5);
    await Deno.rename(`${path}.away`, path);
    await waitFor(async () => await logs() === 2);
  });

  await t.step(
    "with a member down, each scheduled time has one backup, and old ones expire",
    async () => {
      await other.kill();
      // keep-count would not remove a backup within a week otherwise.
      await primary.xenonOk("backup", "differential", "off");
      const first = (await untilRepository(primary, () => true)).overview!.backups[0]!.name;
      reconfigure(
        primary,
        (config) => config.replace(/^schedule = ""/m, 'schedule = "*/20 * * * * *"'),
      );
      const { overview } = await untilRepository(
        primary,
        (status) => status.overview?.backups[0]?.name !== first,
      );
      for (const { name, source } of overview!.backups) {
        assert.deepEqual([timeOfName(name) % 20_000, source], [0, replica.id]);
      }
      const stored = Deno.readTextFileSync(replica.logPath).match(/Stored the backup \S+/g) ?? [];
      assert.equal(new Set(stored).size, stored.length);
    },
  );

  await t.step("a forced failover starts a new history and a backup", async () => {
    await write();
    await primary.kill();
    await forceFailover(replica);
  });
});

async function forceFailover(last: ClusterNode): Promise<void> {
  const uuid = await waitFor(async () => {
    const status = await last.status();
    return status?.leader === "" ? status.cluster : null;
  });
  await last.xenonOk(
    "cluster",
    "failover",
    "--to",
    last.id,
    "--allow-data-loss",
    "--cluster",
    uuid,
  );
  await waitForWarning(last, "archive_new_history", /history 2 /);
  await untilRepository(last, ({ overview }) => overview?.history.reason === "forced_failover");
  await untilRepository(
    last,
    ({ overview, running }) => overview?.backups.at(-1)?.history === 2 && !running,
  );
  assert.match(await last.xenonOk("backup", "drill"), /The drill restored/);
}
