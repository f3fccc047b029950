/** The primary is reverted to a snapshot of its disk. */
import assert from "node:assert/strict";
import { storedDurable } from "../../lab/stored_state.ts";
import type { ClusterNode } from "../../../sandbox/cluster_node.ts";
import { assertSafe, assertSameData } from "../../../sandbox/safety.ts";
import { waitFor } from "../../../sandbox/wait.ts";
import { startCluster } from "../../lab/start_cluster.ts";
import { shell } from "../recovery/repository_steps.ts";
import { advised } from "../remedies/steps.ts";
import { countRows, sql, write } from "../replication/replica_steps.ts";
import { findReason, reportOf } from "../support/reports.ts";
import { snapshot } from "./snapshot_steps.ts";

interface Advice {
  readonly node: string;
  readonly name: string;
  readonly fix?: string;
}

for (const minimum of [0, 1]) {
  Deno.test(`with a minimum of ${minimum}, the replica of a reverted primary takes over`, async () => {
    await using cluster = await startCluster({ size: 2 });
    const witness = await cluster.startNode({ witness: true });
    const primary = await cluster.waitForPrimary();
    const replica = cluster.nodes.find((node) => node !== primary)!;
    await primary.xenonOk("cluster", "add", witness.id, "--wait");
    await primary.waitForStatus(({ margin }) => margin.losses === 1);
    const setting = ["raft.min-acknowledgements", `${minimum}`];
    await primary.xenonOk("config", "set", ...setting, "--cluster", "--yes");
    await write(primary, 5);
    await primary.xenonOk("cluster", "pause", "--for", "10m");
    const revert = await snapshot(primary);
    await cluster.waitForPrimary();
    await write(primary, 20);
    await revert();

    await replica.waitForStatus(({ role }) => role === "LEADER");
    let advice: readonly Advice[] = [];
    const { node, fix = "" } = await waitFor(async () => {
      advice = (await reportOf(witness, "why")).advice as readonly Advice[];
      const harmful = advice.find(({ node, fix }) =>
        fix?.includes(`--to ${primary.id}`) || node === replica.id && fix?.includes("rebuildme")
      );
      assertSafe(harmful === undefined, `the advice discards the only copy: ${harmful?.fix}`);
      const first = advice.find(({ fix }) => fix !== undefined);
      return first?.name === "server_reverted" && first;
    }, () => JSON.stringify(advice));
    assert.equal(node, primary.id);
    // With a minimum of 1, the promotion waits for the rebuilt server.
    if (minimum === 0) await write(await cluster.waitForPrimary(), 30);
    await primary.xenonOk(...fix.split(" ").slice(1));
    if (minimum === 1) await write(await cluster.waitForPrimary(), 30);

    await replica.waitForStatus(({ margin, reduced }) => margin.losses === 1 && !reduced);
    assertSafe(await countRows(replica) === 55, "acknowledged rows were lost");
    await assertSameData([primary, replica]);
  });
}

Deno.test("the manual recovers commits whose GTIDs a reverted primary has reused", async () => {
  await using cluster = await startCluster();
  const { primary, replica, other } = await cluster.roles();
  await write(primary, 5);
  await assertSameData(cluster.nodes);
  await other.kill();
  const revert = await snapshot(primary);
  await write(await cluster.waitForPrimary(), 10);
  assert.ok(await replica.catchUp(await primary.executed()));
  await sql(replica, "STOP REPLICA SQL_THREAD");
  await write(primary, 10);
  const last = (await primary.executed()).match(/\d+(?=,|$)/g)!.map(Number);
  const heard = RegExp(`-${Math.max(...last)}\\b`);
  await waitFor(
    async () => heard.test((await storedDurable(replica.stateDirectory)).heard ?? ""),
    "the replica has not stored the record",
  );
  await replica.kill();
  await revert();
  await other.startAgent();
  await write(await cluster.waitForPrimary(), 30);
  await replica.startAgent();

  const status = await replica.waitForStatus((one) => findReason(one, "gtids_reused"));
  const { fix, message } = await advised(cluster, replica, "only_copy");
  assert.equal(fix, undefined);
  assert.match(message, /docs\/snapshots.md/);
  await assert.rejects(replica.xenonOk("mysql", "rebuildme"), /only copy/);
  const gtids = String(findReason(status, "gtids_reused")?.transactions);
  await recover(replica, await cluster.waitForPrimary(), gtids);
  await cluster.waitHealthy();
  assertSafe(await countRows(replica) === 55, "acknowledged rows were lost");
  await assertSameData(cluster.nodes);
});

/** Runs the statements and commands of the manual. */
async function recover(holder: ClusterNode, primary: ClusterNode, gtids: string): Promise<void> {
  const manual = Deno.readTextFileSync(new URL("../../../docs/snapshots.md", import.meta.url));
  const [query = "", extract = "", list = "", apply = ""] = manual.matchAll(/```\w+\n([^`]*)```/g)
    .map(([, block = ""]) => block.replaceAll("'GTIDS'", `'${gtids}'`).trim());
  const [row = {}] = await sql(holder, query);
  assert.notEqual(row["unapplied"], "");
  const { setup: { mysqld, rootPassword }, sandbox } = holder;
  const runScript = (script: string) =>
    shell(`cd ${sandbox.directory}\n${script}`, mysqld, { MYSQL_PWD: rootPassword });
  await runScript(
    extract.replace("UNAPPLIED", `${row["unapplied"]}`)
      .replace("RELAY_LOG_BASENAME", `${row["@@relay_log_basename"]}`)
      .replace("LOG_BIN_BASENAME", `${row["@@log_bin_basename"]}`),
  );
  const listed = (await runScript(list)).trim().split("\n");
  assert.deepEqual([listed.length, new Set(listed).size], [20, 20]);
  const [load = "", rebuild = ""] = apply.split("\n");
  await runScript(load.replace("-h NEW_PRIMARY", `-uroot -S ${primary.socket}`));
  await holder.xenonOk(...rebuild.trim().split(" ").slice(1));
}
