/** What operators commonly do to a replica, and faults for which the usual advice is wrong. */
import assert from "node:assert/strict";
import type { ClusterNode } from "../../../sandbox/cluster_node.ts";
import { startCluster } from "../../lab/start_cluster.ts";
import {
  breakApplier,
  limit,
  runSteps,
  type Scene,
  type Steps,
  why,
  writeOnReplica,
} from "./steps.ts";

async function failedGtid(replica: ClusterNode): Promise<string> {
  const [row] = await replica.sql(
    "SELECT APPLYING_TRANSACTION AS gtid FROM performance_schema.replication_applier_status_by_worker " +
      "WHERE LAST_ERROR_NUMBER = 1032",
  );
  return String(row?.gtid ?? assert.fail("the applier has not failed"));
}

function skip(replica: ClusterNode, gtid: string) {
  const empty = [`SET gtid_next = '${gtid}'`, "BEGIN", "COMMIT", "SET gtid_next = AUTOMATIC"];
  return replica.sql("STOP REPLICA", ...empty, "START REPLICA");
}

/** A transaction that changes nothing, and that the replica has not applied yet. */
async function unappliedGtid({ primary, replica }: Scene): Promise<string> {
  const gtid = `${crypto.randomUUID()}:1`;
  await replica.sql("STOP REPLICA SQL_THREAD");
  await primary.sql(`SET gtid_next = '${gtid}'`, "DROP TABLE IF EXISTS shop.absent");
  return gtid;
}

async function verifySuspect({ replica, follow }: Scene, gtid: string): Promise<void> {
  const { suspect } = await replica.waitForStatus(({ suspect }) => Boolean(suspect?.skipped));
  assert.equal(suspect?.skipped, gtid);
  await follow(replica, "data_suspect");
}

const steps: Steps = {
  async "a repaired row is no skip"({ primary, replica }) {
    const rows = (await primary.sql("SELECT id, n FROM shop.t")).map(({ id, n }) =>
      `(${id}, ${n})`
    );
    await breakApplier(replica, primary);
    await writeOnReplica(replica, "SET sql_log_bin = 0", `INSERT shop.t VALUES ${rows}`);
    await replica.sql("START REPLICA");
  },
  async "a skip while the agent is down"(scene) {
    await scene.replica.stopAgent("SIGKILL");
    const gtid = await unappliedGtid(scene);
    await skip(scene.replica, gtid);
    await scene.replica.sql("FLUSH LOCAL BINARY LOGS");
    await scene.write();
    await scene.replica.startAgent();
    await verifySuspect(scene, gtid);
  },
  async "a skip with gtid_purged"(scene) {
    const gtid = await unappliedGtid(scene);
    await scene.replica.waitForStatus(({ mysql }) => !mysql.applierRunning);
    await scene.replica.sql(`SET GLOBAL gtid_purged = '+${gtid}'`, "START REPLICA");
    await verifySuspect(scene, gtid);
  },
  async "transactions that are applied and purged between two polls are no skip"(scene) {
    const { primary, replica } = scene;
    replica.signalAgent("SIGSTOP");
    let gtid: string;
    try {
      await primary.sql("UPDATE shop.t SET n = n + 1");
      const applied = await primary.executed();
      assert.ok(await replica.catchUp(applied));
      // The report of this skip shows that the agent has evaluated the purge.
      gtid = await unappliedGtid(scene);
      await replica.sql(`SET GLOBAL gtid_purged = '+${gtid}'`, "FLUSH LOCAL BINARY LOGS");
      const logs = await replica.sql("SHOW BINARY LOGS");
      await replica.sql(`PURGE BINARY LOGS TO '${logs.at(-1)?.Log_name}'`, "START REPLICA");
      const isPurged = `SELECT GTID_SUBSET('${applied}', @@gtid_purged) AS purged`;
      assert.equal(Number((await replica.sql(isPurged))[0]?.purged), 1);
    } finally {
      replica.signalAgent("SIGCONT");
    }
    await verifySuspect(scene, gtid);
  },
  async "a replica that has skipped an error is not promoted"(scene) {
    const { cluster, primary, replica, other, follow } = scene;
    await breakApplier(replica, primary);
    await skip(replica, await failedGtid(replica));
    await replica.waitForStatus(({ suspect, mysql }) => suspect && mysql.applierRunning);
    await primary.signalServer("SIGKILL");
    assert.equal(await cluster.waitForPrimary({ except: primary }), other);
    await primary.waitForStatus(({ mysql }) => mysql.receiverRunning && mysql.applierRunning);
    assert.equal((await primary.status())?.suspect, null);
    await other.xenon(["cluster", "verify"]);
    await follow(replica, "data_suspect");
  },
  async "a damaged event in the primary's binary log"(scene) {
    const { cluster, primary, replica, write, follow } = scene;
    await replica.sql("STOP REPLICA IO_THREAD");
    const [{ File: name, Position: position } = {}] = await primary.sql("SHOW BINARY LOG STATUS");
    await write();
    await scene.other.catchUp(await primary.executed());
    using file = Deno.openSync(`${primary.sandbox.dataDirectory}/${name}`, { write: true });
    // The length in the event's header.
    file.seekSync(Number(position) + 9, Deno.SeekMode.Start);
    file.writeSync(Uint8Array.of(1, 0, 0, 0));
    await replica.sql("START REPLICA IO_THREAD");
    assert.equal((await follow(replica, "receiver_failed")).fix, "xenon cluster switchover");
    assert.equal(await cluster.waitForPrimary({ except: primary }), scene.other);
    await primary.sql("FLUSH LOCAL BINARY LOGS");
  },
  async "STOP REPLICA behind a stuck worker, without a primary"(scene) {
    const { cluster, primary, replica, other, write, advised, follow } = scene;
    await using reader = await replica.root();
    await reader.query("LOCK TABLES shop.t READ", limit);
    await write();
    await advised(replica, "applier_blocked");
    const stopped = replica.sql("STOP REPLICA", "START REPLICA").catch(() => {});
    await advised(replica, "replication_stop_blocked");
    await primary.kill();
    for (const node of [other, replica]) await node.waitForStatus(({ leader }) => leader === "");
    const { verdict } = await why(other);
    assert.match(verdict.sentence, /session \d+ is stopping .* KILL \d+/);
    await follow(replica, "replication_stop_blocked");
    await stopped;
    await cluster.waitForPrimary();
    await primary.startAgent();
  },
};

Deno.test("the advice fits what an operator has done", async (test) => {
  await using cluster = await startCluster();
  await runSteps(test, cluster, steps);
});
