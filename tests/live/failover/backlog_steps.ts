/** The primary stalls and crashes while both replicas apply a long ALTER. */
import assert from "node:assert/strict";
import { readMeter } from "../../../bench/process_use.ts";
import type { ClusterNode } from "../../../sandbox/cluster_node.ts";
import { pause } from "../../../lib/real_clock.ts";
import type { Steps } from "../remedies/steps.ts";
import { findReason } from "../support/reports.ts";
import type { ReasonName } from "../../../raft/model/reason.ts";

const digest = "SHA2(REPEAT(id, 2000000), 512)";
const alterMs = 30_000;

/** The first step needs the writers' table to be empty. */
export const backlogSteps: Steps = {
  async "during an ALTER, a stalled primary is kept, and a crashed one is elected again"(scene) {
    const { cluster, primary, replicas } = scene;
    const pidsOf = (nodes: readonly ClusterNode[]) =>
      Promise.all(nodes.map(async (node) => (await node.serverProcess())?.pid));
    const pids = await pidsOf([primary, ...replicas]);
    await runLongAlter(primary);
    const workload = cluster.startWorkload({ everyMs: 50 });
    await workload.waitForWrites();
    const assertWritesDuringAlter = async (fault: string) => {
      await workload.waitForWrites();
      for (const node of replicas) {
        const added = await node.sql("SELECT 1 FROM xenon_demo.numbers LIMIT 1");
        assert.deepEqual(
          added,
          [],
          `after the ${fault}, writes waited for the ALTER on ${node.id}`,
        );
      }
    };

    await Promise.all([stall(primary, "successor_backlog"), pause(4_000)]);
    await primary.signalServer("SIGCONT");
    assert.deepEqual(await pidsOf([primary, ...replicas]), pids);
    await assertWritesDuringAlter("stall");

    await primary.signalServer("SIGKILL");
    await assertWritesDuringAlter("crash");
    assert.equal(await cluster.waitForPrimary(), primary);
    assert.deepEqual(await pidsOf(replicas), pids.slice(1));
    await cluster.waitApplied(10 * alterMs);
    await cluster.assertNothingLost();
  },

  async "a stalled primary is kept during a pause, and replaced after it"({ cluster, primary }) {
    const workload = cluster.startWorkload({ everyMs: 50 });
    await workload.waitForWrites();
    await primary.xenonOk("cluster", "pause");
    await stall(primary, "failovers_paused");
    const { stdoutTail } = await primary.xenon(["why"]);
    assert.match(stdoutTail, /is stalled[^]*xenon mysql kill/);
    await primary.xenonOk("mysql", "kill");
    await workload.waitForWrites();
    assert.equal(await cluster.waitHealthy(), primary);
    await stall(primary, "failovers_paused");
    await primary.xenonOk("cluster", "resume");
    await cluster.waitForPrimary({ except: primary });
    await workload.waitForWrites();
    await cluster.waitHealthy();
    await cluster.assertNothingLost();
  },
};

async function stall(primary: ClusterNode, cause: ReasonName): Promise<void> {
  await primary.signalServer("SIGSTOP");
  await primary.waitForStatus((status) =>
    findReason(status, "server_stalled") && findReason(status, cause)
  );
}

/** Adds rows for about `alterMs` of CPU time in hashing, and then a column with those hashes. */
async function runLongAlter(primary: ClusterNode): Promise<void> {
  await using root = await primary.root();
  const run = (sql: string) => root.query(sql, { deadlineMs: 10 * alterMs });
  const insert = (rows: number) => run(`INSERT xenon_demo.t VALUES ${Array(rows).fill("()")}`);
  await run("CREATE TABLE xenon_demo.t (n SERIAL PRIMARY KEY, id CHAR(4) DEFAULT 'abcd')");
  const sample = 20;
  await insert(sample);
  const { pid } = (await primary.serverProcess())!;
  const before = readMeter(pid).processorMs;
  await run(`SELECT ${digest} FROM xenon_demo.t`);
  await insert(Math.ceil(sample * alterMs / (readMeter(pid).processorMs - before)));
  await run(`ALTER TABLE xenon_demo.t ADD digest CHAR(128) AS (${digest}) STORED`);
}
