/** Promotion of a replica on which clients hold locks. */
import assert from "node:assert/strict";
import { pause } from "../../../lib/real_clock.ts";
import { rowLockHolders, rowLockWaiters } from "../../../mysql/facts/locks.ts";
import { waitFor } from "../../../sandbox/wait.ts";
import { DatabaseNode } from "../support/database_node.ts";
import { LabServer } from "../support/lab.ts";

const quick = { deadlineMs: 10_000 } as const;
const clusterUuid = "c1c1c1c1-0000-4000-8000-000000000001";
/** The timeout for a promotion. */
const promotionMs = 15_000;

type Pair = readonly [DatabaseNode, DatabaseNode];

let term = 0;

Deno.test("clients whose locks block a promotion are killed, and others are left alone", async (test) => {
  const labs = await Promise.all([1, 2].map((id) => LabServer.start(id)));
  await using a = new DatabaseNode(labs[0]!);
  await using b = new DatabaseNode(labs[1]!);
  for (const node of [a, b]) await node.database.prepare();
  await lead([a, b]);
  await write(a, "CREATE DATABASE lab");
  await write(a, "CREATE TABLE lab.t (a INT PRIMARY KEY, b INT)");
  await write(a, "CREATE TABLE lab.slow (a INT)");
  for (const held of holding) await holdUp(test, [a, b], held);
  await test.step("the holder of a newly inserted row is found", () => findsInserter(a));
  await workLong(test, [a, b]);
});

interface Holding {
  readonly name: string;
  /** The statements by which the client takes its locks on the replica. */
  readonly locks: readonly string[];
  /** The statements that the replica then receives. */
  readonly writes: readonly string[];
  readonly sentence: RegExp;
}

const holding: readonly Holding[] = [
  {
    name: "FLUSH TABLES WITH READ LOCK before transactions that are not applied",
    locks: ["FLUSH TABLES WITH READ LOCK"],
    writes: ["INSERT INTO lab.t VALUES (1, 1)", "INSERT INTO lab.t VALUES (2, 1)"],
    sentence: /killed \d .*\("Waiting for /,
  },
  {
    name: "FLUSH TABLES WITH READ LOCK where nothing is left to apply",
    locks: ["FLUSH TABLES WITH READ LOCK"],
    writes: [],
    sentence: /killed 1 .*\(FLUSH TABLES WITH READ LOCK\)/,
  },
  {
    name: "a dump that reads a table before an ALTER of it",
    locks: ["START TRANSACTION WITH CONSISTENT SNAPSHOT", "SELECT * FROM lab.t"],
    writes: ["ALTER TABLE lab.t ADD COLUMN c INT"],
    sentence: /killed \d .*\("Waiting for table metadata lock"\)/,
  },
  {
    name: "LOCK TABLES before a write",
    locks: ["LOCK TABLES lab.t READ"],
    writes: ["DELETE FROM lab.t WHERE a = 2"],
    sentence: /killed \d .*\("Waiting for table metadata lock"\)/,
  },
  {
    name: "locked rows before their change",
    locks: ["START TRANSACTION", "SELECT * FROM lab.t FOR SHARE"],
    writes: ["UPDATE lab.t SET b = 5"],
    sentence: /killed 1 client session .* with locked rows/,
  },
  {
    name: "a backup lock with nothing left to apply",
    locks: ["LOCK INSTANCE FOR BACKUP"],
    writes: [],
    sentence: /killed 1 .* backup lock$/,
  },
];

/** Promotes the second node while a client holds locks on it. */
async function holdUp(test: Deno.TestContext, [a, b]: Pair, held: Holding): Promise<void> {
  await test.step(held.name, async () => {
    await using client = await b.client("backup");
    for (const sql of held.locks) await client.query(sql, quick);
    for (const sql of held.writes) await write(a, sql);
    const said = await lead([b, a]);
    assert.ok(said.some((one) => held.sentence.test(one)), said.join("; "));
    await assert.rejects(client.query("SELECT 1", quick), { kind: "lost" }, "its session is gone");
    await write(b, `REPLACE INTO lab.t (a, b) VALUES (9, ${term})`);
    // Switch back to the first node, without any locks.
    assert.doesNotMatch((await lead([a, b])).join(), /killed/);
  });
}

async function findsInserter(node: DatabaseNode): Promise<void> {
  await using holder = await node.client();
  await using first = await node.client();
  await using second = await node.client();
  const insert = "INSERT IGNORE INTO lab.t (a) VALUES (77)";
  for (const sql of ["START TRANSACTION", insert]) await holder.query(sql, quick);
  const inserts = [first, second].map((client) => client.query(insert, { deadlineMs: 60_000 }));
  const query = (sql: string) => holder.query(sql, quick);
  await waitFor(async () => {
    // InnoDB refreshes its list only after 100 ms without a reader.
    await pause(150);
    return (await rowLockWaiters(query)).size === 2;
  });
  const expected = new Map([first, second].map(({ id }) => [id, new Set([holder.id])]));
  assert.deepEqual(await rowLockHolders(query), expected);
  await holder.query("COMMIT", quick);
  await Promise.all(inserts);
}

async function workLong(test: Deno.TestContext, [a, b]: Pair): Promise<void> {
  await test.step("a long-running applier causes no kill", async () => {
    await using client = await b.client("reader");
    for (const sql of ["START TRANSACTION", "SELECT * FROM lab.t"]) await client.query(sql, quick);
    await write(a, "INSERT INTO lab.slow SELECT SLEEP(4)");
    const said = await lead([b, a]);
    assert.ok(said.filter((one) => one.startsWith("wait until")).length > 1, said.join("; "));
    assert.doesNotMatch(said.join(), /killed/);
    assert.equal((await client.query("SELECT 1 AS one", quick)).length, 1);
  });
}

/** Promotes the first node; the second acknowledges its marker. Returns the progress messages. */
async function lead([leader, follower]: Pair): Promise<readonly string[]> {
  const said: string[] = [];
  const progress = (message: string) => void said.push(message);
  const replicas = [leader.replica, follower.replica];
  await leader.database.stopReceiver({ until: "", untilMs: 0 });
  await follower.database.fence(3_000);
  const ended = new AbortController();
  const late = setTimeout(() => ended.abort(new Error(said.join("; "))), promotionMs);
  const scope = { signal: ended.signal, isElectedProcess: () => true };
  const request = { clusterUuid, term: ++term, k: 1, promised: "", replicas, progress };
  const leading = leader.database.promote(request, scope).finally(() => clearTimeout(late));
  await Promise.all([leading, follower.followUntilSettled(leader)]);
  await follower.until("it reads", (seen) => seen.replication?.receiver === "running");
  return said;
}

/** Statement-based, so that it takes as long on the replica as on the primary. */
async function write(leader: DatabaseNode, sql: string): Promise<void> {
  await using client = await leader.client();
  await client.query("SET SESSION binlog_format = 'STATEMENT'", quick);
  await client.query(sql, quick);
}
