/**
 * Load causes no failover: while the primary is busy and clients write, the term is unchanged and
 * nothing is lost.
 */
import assert from "node:assert/strict";
import { mysqlPort } from "../../lab/hosts/namespace_node.ts";
import { startCluster } from "../../lab/start_cluster.ts";
import { testWithHosts } from "../support/hosts.ts";
import { Connection } from "../../../mysql/client/client.ts";
import { DatabaseError } from "../../../mysql/client/client_error.ts";
import { describeResult, run, succeeded } from "../../../lib/process.ts";
import { pause } from "../../../lib/real_clock.ts";
import { act } from "../../proof/act.ts";
import { type Fault, nothing, type Scene } from "../../proof/fault.ts";
import { isBroken } from "../../proof/outcome.ts";
import { TemporaryDirectory } from "../support/lab.ts";
import { whyNotNow } from "../support/thorough.ts";
import { assertSafe } from "../../../sandbox/safety.ts";

const patienceMs = 600_000;
const faultMs = 15_000;
const connectionsMax = 2_050;
const tooManyConnections = 1040;

/** The order matters: later cases use the gigabyte of data. */
const loads: Readonly<Record<string, (scene: Scene) => Promise<void>>> = {
  "four programs burn each core": burn,
  "2,000 clients connect, and more until max_connections is reached": crowd,
  "one transaction writes a gigabyte": (scene) =>
    everywhere(scene, [
      "CREATE TABLE xenon_demo.large (id INT PRIMARY KEY, text LONGTEXT)",
      "INSERT INTO xenon_demo.large WITH RECURSIVE ids (id) AS (SELECT 1 UNION ALL " +
      "SELECT id + 1 FROM ids WHERE id < 1000) SELECT id, REPEAT('x', 1000000) FROM ids",
    ]),
  "an ALTER TABLE copies it": (scene) =>
    everywhere(scene, ["ALTER TABLE xenon_demo.large ADD more INT, ALGORITHM = COPY"]),
  "a backup copies it": backUp,
};

await testWithHosts("load causes no failover", async (test) => {
  const serverLines = [`max_connections=${connectionsMax}`];
  await using cluster = await startCluster({ hosts: "namespace", serverLines });
  const stage = { cluster, faultMs, writeEveryMs: 50 };
  for (const [title, make] of Object.entries(loads)) {
    await test.step(title, async () => {
      const fault: Fault = {
        name: "load",
        title,
        made: "-",
        healed: "-",
        hosts: 3,
        lasts: "a moment",
        expect: { leader: "same", writes: "stay" },
        make,
        heal: nothing,
      };
      const outcome = await act(stage, fault).catch((cause) => {
        throw new Error(cluster.nodes.map((node) => node.logTail()).join("\n"), { cause });
      });
      const seen = JSON.stringify(outcome, null, 1);
      assertSafe(!isBroken(outcome, fault.expect), seen);
      assert.equal(outcome.terms, 0, seen);
    });
  }
}, whyNotNow);

async function burn(): Promise<void> {
  const one = () => run(["sh", "-c", "while :; do :; done"], { deadlineMs: faultMs });
  await Promise.all(Array.from({ length: 4 * navigator.hardwareConcurrency }, one));
}

async function crowd({ cluster }: Scene): Promise<void> {
  const target = { ...cluster.account, host: cluster.vip, port: mysqlPort, connectMs: faultMs };
  await using sessions = new AsyncDisposableStack();
  let count = 0;
  await assert.rejects(async () => {
    for (; count <= connectionsMax; count++) sessions.use(await Connection.connect(target));
  }, (error) => error instanceof DatabaseError && error.errno === tooManyConnections);
  assert.ok(count >= 2_000, `only ${count} clients connected`);
  await pause(faultMs);
}

/** Returns once the replicas have applied it too. */
async function everywhere(
  { leader, followers }: Scene,
  statements: readonly string[],
): Promise<void> {
  await using root = await leader.root();
  for (const sql of statements) await root.query(sql, { deadlineMs: patienceMs });
  const values = [await leader.executed()];
  for (const follower of followers) {
    await using there = await follower.root();
    await there.query("SELECT WAIT_FOR_EXECUTED_GTID_SET(?)", { deadlineMs: patienceMs, values });
  }
}

async function backUp({ leader }: Scene): Promise<void> {
  using directory = new TemporaryDirectory();
  const result = await leader.xenon(["mysql", "backup", "--to", directory.path], {
    deadlineMs: patienceMs,
  });
  assert.ok(succeeded(result), describeResult(result));
}
