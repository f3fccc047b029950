/** The primary of two servers and a witness returns to a snapshot of its disk, or without its state file. */
import assert from "node:assert/strict";
import { existsSync, rmSync } from "node:fs";
import { storedDurable } from "../lab/stored_state.ts";
import type { Advice } from "../../agent/diagnosis/cluster/advice.ts";
import { pause } from "../../lib/real_clock.ts";
import { lastOf, parse } from "../../mysql/gtid.ts";
import { binlogName, gtidsOf } from "../fakes/mysqld/storage.ts";
import { type AssembledCluster, clusterTest, layoutTest } from "./cluster.ts";
import type { Member } from "./member.ts";
import { newHost } from "./replace_cases.ts";
import { waitFor } from "./wait.ts";

const pair = ({ number }: Member) => ({
  "raft.witness": number === 3,
  "raft.min-acknowledgements": 0,
});

/** The result powers the host off, and restores its binary log and state file. */
function snapshot({ host, mysql: { storage }, stateDirectory }: Member): () => void {
  const records = `${stateDirectory}/state.json.records`;
  const files = [`${stateDirectory}/state.json`, records, `${storage.directory}/${binlogName}`]
    .filter(existsSync).map((path) => ({ path, bytes: Deno.readFileSync(path) }));
  const { length } = storage.binaryLog;
  return () => {
    host.losePower();
    rmSync(records, { force: true });
    for (const { path, bytes } of files) Deno.writeFileSync(path, bytes);
    storage.truncate(length);
  };
}

clusterTest(
  "the writes that a reverted lone primary has lost are named, and only force gives them up",
  async (cluster) => {
    const { primary, replica, other: witness, write, advised, follow } = cluster;
    replica.host.losePower();
    await write();
    const revert = snapshot(primary);
    await primary.sql("INSERT shop.t VALUES ('lost')");
    const { gtid } = primary.mysql.storage.binaryLog.at(-1)!;
    const [uuid = "", number = ""] = gtid.split(":");
    const heard = RegExp(`${uuid}:[\\d-]*${number}`);
    const stored = async () => (await storedDurable(witness.stateDirectory)).heard ?? "";
    await waitFor(async () => heard.test(await stored()), "the witness has not stored the record");
    revert();
    witness.host.losePower();
    await Promise.all([witness, primary, replica].map((member) => member.startAgent()));

    await advised(primary, "server_reverted");
    const { fix, message } = await advised(primary, "forced_failover");
    assert.match(message, /loses 1 transaction that no reachable member has/);
    const why = (await witness.run("why")).stdout.replaceAll(/\s+/g, " ");
    assert.match(
      why,
      /db1 went back in time, and no reachable member has 1 transaction that it lost/,
    );
    await primary.refusal(`cluster failover --to ${primary.id}`);
    const plan = await primary.xenon(`${fix} --dry-run`);
    assert.match(plan, RegExp(gtid));
    await follow(primary, "forced_failover");
  },
  pair,
);

async function loseStateFile({ primary, replica, write }: AssembledCluster): Promise<void> {
  replica.host.losePower();
  await write();
  primary.host.losePower();
  Deno.removeSync(primary.stateDirectory, { recursive: true });
  primary.mysql.start();
  await primary.startAgent();
}

clusterTest(
  "a lone primary without its state file is elected once the replica is back",
  async (cluster) => {
    const { primary, replica, writable } = cluster;
    await loseStateFile(cluster);
    await replica.startAgent();
    assert.equal(await writable(), primary);
  },
  pair,
);

clusterTest(
  "without the replica, the advised failover keeps the writes of that primary",
  async (cluster) => {
    const { primary, replica, advised, follow, write } = cluster;
    await loseStateFile(cluster);
    await advised(primary, "transactions_uncertain");
    await follow(primary, "forced_failover");
    await write();
    await replica.startAgent();
    await primary.xenon(`cluster add ${replica.id} --wait`);
  },
  pair,
);

/** Gives the replica rows that the primary has lost unnoticed. */
function giveLostWrites({ primary, replica }: AssembledCluster): void {
  const { uuid, binaryLog } = primary.mysql.storage;
  const last = Number(lastOf(parse(gtidsOf(binaryLog)), uuid));
  const server = replica.mysql.server!;
  for (let number = last + 1; number <= last + 20; number++) {
    const sql = `INSERT shop.t VALUES ('lost-${number}')`;
    server.log({ gtid: `${uuid}:${number}`, serverId: primary.number, sql });
  }
  server.endCommits();
  for (const dump of primary.mysql.server!.dumps) dump.server.close(dump);
}

const refusedReplicas = [
  ["2+witness", false],
  ["2+witness", true],
  ["1+1+witness", false],
  ["3", true],
] as const;

for (const [layout, isPaused] of refusedReplicas) {
  const when = isPaused ? ", in a pause" : "";
  const name = `no advice gives up a replica that is ahead of its primary${when}`;
  layoutTest(layout, name, async (cluster) => {
    const { primary, replica, advised, retire } = cluster;
    if (isPaused) await primary.xenon("cluster pause");
    giveLostWrites(cluster);
    const { message } = await advised(replica, "primary_lacks_transactions");
    assert.match(message, /do not rebuild or evict this replica/);
    await pause(10_000);
    const advice: readonly Advice[] = (await primary.json("why")).advice;
    assert.deepEqual(advice.filter(({ fix, sql }) => fix ?? sql), []);
    assert.doesNotMatch(JSON.stringify(advice), /returns by itself|firewall/);

    // A new host stands in for the rebuild, which the fake server lacks.
    if (isPaused) await primary.xenon("cluster resume");
    replica.host.losePower();
    retire(replica);
    await (await newHost(cluster, replica)).xenon(`join --replace ${replica.id} --yes`);
  });
}
