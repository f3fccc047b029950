/** The primary of two servers and a witness returns to a snapshot of its disk, or without its state file. */
import assert from "node:assert/strict";
import { binlogName } from "../fakes/mysqld/storage.ts";
import { type AssembledCluster, clusterTest } from "./cluster.ts";
import type { Member } from "./member.ts";
import { waitFor } from "./wait.ts";

const pair = ({ number }: Member) => ({
  "raft.witness": number === 3,
  "raft.min-acknowledgements": 0,
});

/** The result powers the host off, and restores its binary log and state file. */
function snapshot({ host, mysql: { storage }, stateDirectory }: Member): () => void {
  const files = [`${stateDirectory}/state.json`, `${storage.directory}/${binlogName}`]
    .map((path) => ({ path, bytes: Deno.readFileSync(path) }));
  const { length } = storage.binaryLog;
  return () => {
    host.losePower();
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
    const heard = RegExp(`"heard": ?"[^"]*${uuid}:[\\d-]*${number}`);
    const witnessState = () => Deno.readTextFileSync(`${witness.stateDirectory}/state.json`);
    await waitFor(() => heard.test(witnessState()), "the witness has not stored the record");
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
