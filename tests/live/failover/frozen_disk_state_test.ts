/** Replicas keep answering heartbeats while the disk of their state files is frozen. */
import assert from "node:assert/strict";
import { basename } from "node:path";
import { endWatchers } from "../../../agent/features/cluster/watcher/shell.ts";
import { startCluster } from "../../lab/start_cluster.ts";
import { waitFor } from "../../../sandbox/wait.ts";
import { whyNoBreaking } from "../support/hosts.ts";
import { tableName } from "../../../sandbox/workload.ts";
import { pause } from "../../../lib/real_clock.ts";
import { skippable } from "../../programs.ts";
import { HostDisk } from "../../lab/hosts/disk.ts";
import { newRunName, removeDisk } from "../../lab/hosts/cleanup.ts";

const patienceMs = 60_000;
/** Longer than the lease, and shorter than the 10 s after which an agent gives up on its disk. */
const frozenMs = 5_000;

const name = "a relay log rotation on every replica causes no failover while state files are slow";

Deno.test(skippable(name, await whyNoBreaking()), async () => {
  await using cleanup = new AsyncDisposableStack();
  const disk = await HostDisk.open(`${newRunName()}-disk`);
  cleanup.defer(() => removeDisk(disk.directory));
  const edit = (config: string) =>
    config.replace(/^meta-datadir = .*\/(.*)"$/m, `meta-datadir = "${disk.directory}/$1"`);
  await using cluster = await startCluster({ edit });
  // The sandbox ends only the watchers of its own state directories. One that survives its agent would
  // write to the log while the cluster's directory is removed.
  using watchers = new DisposableStack();
  for (const { stateDirectory } of cluster.nodes) {
    watchers.defer(() => endWatchers(`${disk.directory}/${basename(stateDirectory)}`));
  }
  const leader = await cluster.primary() ?? assert.fail("No leader");
  const before = await leader.status();
  const storedFiles = () =>
    [...Deno.readDirSync(disk.directory)].filter(({ name }) => name.startsWith("meta"))
      .map(({ name }) => Deno.readTextFileSync(`${disk.directory}/${name}/state.json`))
      .flatMap((text) => /"relayLog":\s*\{[^}]*"file":\s*(\d+)/.exec(text)?.[1] ?? [])
      .map(Number);
  const storedAbove = (file: number) =>
    waitFor(
      () => storedFiles().filter((one) => one > file).length === 2,
      () => `the stored relay logs are ${storedFiles()}`,
    );
  await storedAbove(0);
  const highest = Math.max(...storedFiles());
  {
    await using _frozen = await disk.freeze();
    for (const replica of cluster.nodes.filter((node) => node !== leader)) {
      await using root = await replica.root();
      for (let count = 0; count < highest; count++) {
        await root.query("FLUSH LOCAL RELAY LOGS", { deadlineMs: patienceMs });
      }
    }
    // The applier reports the new file only after its next transaction.
    await using root = await leader.root(patienceMs);
    await root.query(`INSERT INTO ${tableName} VALUES (1)`, { deadlineMs: patienceMs });
    await pause(frozenMs);
    // The term alone proves nothing, because a leader keeps it for a while without a quorum.
    assert.equal((await leader.status())?.margin.losses, 1, await cluster.describe());
  }
  await cluster.waitHealthy();
  const after = await leader.status();
  assert.deepEqual([after?.role, after?.term], ["LEADER", before?.term], await cluster.describe());
  await storedAbove(highest);
});
