/** Servers that lose acknowledged transactions: their votes elect no primary, and they recover. */
import assert from "node:assert/strict";
import { poll } from "../../../lab/lab.ts";
import type { LabNode } from "../../../lab/lab_node.ts";
import { tableName } from "../../../lab/workload.ts";
import type { Connection } from "../../../mysql/client/client.ts";
import { openAgents, statusLines } from "../support/agents_lab.ts";
import { xenon } from "../replication/holds_lab.ts";
import { assertSafe } from "../support/safety.ts";

const patienceMs = 60_000;
const statementMs = 10_000;
const rows = 10;

Deno.test("a server whose relay log was renamed elects no primary that lacks the lost rows", async () => {
  await using lab = await openAgents(patienceMs);
  const leader = await lab.leader();
  const [keeper, other] = lab.nodes.filter((node) => node !== leader);
  assert.ok(leader !== null && keeper !== undefined && other !== undefined);

  // This replica keeps receiving and acknowledging while its applier waits for the lock.
  await using client = await keeper.root(statementMs);
  await ask(client, `LOCK TABLES ${tableName} READ`);
  await other.end();
  await writeRows(leader);

  for (const node of [keeper, leader]) await node.end();
  // A new host name has this effect if relay_log is not set.
  const { myCnfPath } = keeper.sandbox;
  const options = Deno.readTextFileSync(myCnfPath);
  Deno.writeTextFileSync(myCnfPath, `${options}relay_log=other\n`);
  await Promise.all([keeper.startAgent(), other.startAgent()]);

  // The election is either won, or lost for lack of a valid vote.
  const outcome = await poll(patienceMs, async () => {
    const status = await other.status();
    if (status?.role === "LEADER") return "won";
    return status?.sentence.includes("needs the votes of all voters") ? "lost" : null;
  });
  assert.equal(outcome, "lost", await statusLines(lab));

  await leader.startAgent();
  const next = await lab.waitForLeader(patienceMs);
  assert.ok(next !== null, await statusLines(lab));
  assertSafe(await countRows(next) === rows, `${next.id} lost acknowledged writes`);
  // Replication was reconfigured automatically on the server that lost its relay log.
  assert.ok(await lab.waitHealthy(patienceMs), await statusLines(lab));
  assert.ok(await hasRows(keeper, rows), await statusLines(lab));

  // A manual reset on a running server is detected too, and repaired once replication is released.
  const follower = lab.nodes.find((node) => node !== next);
  assert.ok(follower !== undefined);
  await using hands = await follower.root(statementMs);
  await resetWithUnapplied(hands, next);
  const noticed = await poll(patienceMs, async () => {
    const status = await follower.status();
    return status?.sentence.includes("uncertain: its relay log was purged") ? true : null;
  });
  assert.ok(noticed, await statusLines(lab));
  await xenon(lab, follower, "mysql", "release");
  assert.ok(await lab.waitHealthy(patienceMs), await statusLines(lab));
  assert.ok(await hasRows(follower, rows + 1), await statusLines(lab));
});

/** A reset after everything was applied loses nothing, and the agent may correctly ignore it. */
async function resetWithUnapplied(replica: Connection, leader: LabNode): Promise<void> {
  await ask(replica, "STOP REPLICA SQL_THREAD");
  await using client = await leader.root(statementMs);
  await ask(client, `INSERT INTO ${tableName} VALUES (${rows + 1})`);
  const unapplied = "SELECT 1 FROM performance_schema.replication_connection_status " +
    "WHERE NOT GTID_SUBSET(RECEIVED_TRANSACTION_SET, @@GLOBAL.gtid_executed)";
  assert.ok(await poll(patienceMs, async () => (await ask(replica, unapplied))[0] ?? null));
  for (const sql of ["STOP REPLICA", "RESET REPLICA"]) await ask(replica, sql);
}

async function writeRows(leader: LabNode): Promise<void> {
  await using client = await leader.root(statementMs);
  for (let number = 1; number <= rows; number++) {
    await ask(client, `INSERT INTO ${tableName} VALUES (${number})`);
  }
}

async function countRows(node: LabNode): Promise<number> {
  await using client = await node.root(statementMs);
  const [row] = await ask(client, `SELECT COUNT(*) AS count FROM ${tableName}`);
  return Number(row?.["count"]);
}

async function hasRows(node: LabNode, count: number): Promise<boolean> {
  const all = await poll(patienceMs, async () => await countRows(node) === count ? true : null);
  return all ?? false;
}

function ask(client: Connection, sql: string): ReturnType<Connection["query"]> {
  return client.query(sql, { deadlineMs: statementMs });
}
