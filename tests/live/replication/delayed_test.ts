/** A delayed replica as a member: it keeps its delay, and a failover works beside it. */
import assert from "node:assert/strict";
import type { Lab } from "../../../lab/lab.ts";
import type { LabNode } from "../../../lab/lab_node.ts";
import { openAgents, statusLines } from "../support/agents_lab.ts";
import {
  acknowledges,
  countRows,
  patienceMs,
  primaryOf,
  replica,
  rolesOf,
  sql,
  until,
  untilStatus,
  write,
  xenon,
} from "./holds_lab.ts";
import { assertSafe, assertSameData } from "../support/safety.ts";

const delay = 3600;

Deno.test("a delayed replica is a member that never becomes the primary", async (test) => {
  await using lab = await openAgents(patienceMs);
  const roles = await rolesOf(lab);
  await assertSameData(roles);
  const [, , c] = roles;
  await sql(
    c,
    "STOP REPLICA SQL_THREAD",
    `CHANGE REPLICATION SOURCE TO SOURCE_DELAY = ${delay}`,
    "START REPLICA SQL_THREAD",
  );
  const steps = [
    ["it is healthy, and gets no reads from a load balancer", healthy],
    ["it keeps its delay when it is removed and added", addedAgain],
    ["a transaction that only it received, unacknowledged, does not block a failover", ahead],
    ["it keeps its delay through a rebuild", rebuilt],
  ] as const;
  for (const [name, step] of steps) {
    const passed = await test.step(name, async () => {
      await step(lab, c);
      assert.ok(await lab.waitHealthy(patienceMs), await statusLines(lab));
      await until(lab, "it stops acknowledging", async () => !await acknowledges(c));
      assertSafe((await replica(c)).delay === delay, "the delay was reset");
    });
    if (!passed) return;
  }
  await test.step("when only it has acknowledged writes, the printed command promotes it", async () => {
    const [a, b] = await othersOf(lab, c);
    await b.end();
    await write(a, 20);
    const rows = await countRows(a);
    await a.end();
    await b.startAgent();
    await untilStatus(lab, b, /not elected: .*the voter may have acknowledged/);
    await untilStatus(lab, c, /"xenon mysql release --clear-delay"/);
    await xenon(lab, c, "mysql", "release", "--clear-delay");
    assertSafe(await countRows(await primaryOf(lab)) === rows, "acknowledged rows were lost");
    await a.startAgent();
    assert.ok(await lab.waitHealthy(patienceMs), await statusLines(lab));
    await assertSameData(await rolesOf(lab));
  });
});

async function othersOf(lab: Lab, delayed: LabNode): Promise<readonly [LabNode, LabNode]> {
  const [primary, one, other] = await rolesOf(lab);
  return [primary, one === delayed ? other : one];
}

async function healthy(lab: Lab, c: LabNode): Promise<void> {
  await write(await primaryOf(lab), 5);
  await untilStatus(lab, c, /it is a delayed replica \((SOURCE|MASTER)_DELAY = 3600\)$/);
  assert.deepEqual((await c.status())?.troubles, []);
  const answer = await fetch(`http://${c.id}/replica`);
  assert.match(await answer.text(), /delayed or held/);
  assert.equal(answer.status, 503);
}

async function addedAgain(lab: Lab, c: LabNode): Promise<void> {
  const a = await primaryOf(lab);
  await xenon(lab, a, "cluster", "remove", c.id);
  await write(a, 5);
  await xenon(lab, a, "cluster", "add", c.id);
  assertSafe(await countRows(c) === 0, "the delay was not kept");
}

/** B's agent goes on reporting that it acknowledges, so C gets a commit for which no client gets an answer. */
async function ahead(lab: Lab, c: LabNode): Promise<void> {
  // MySQL 5.7 cannot rewind that commit on the former primary.
  if ((await c.status())?.mysql.version.startsWith("5.")) return;
  const [a, b] = await othersOf(lab, c);
  const rows = await countRows(a);
  const { received } = await replica(c);
  c.signalAgent("SIGSTOP");
  await sql(b, "STOP REPLICA IO_THREAD");
  const commit = write(a, 1).then(() => "committed", () => "failed");
  await until(lab, "c has the commit", async () => (await replica(c)).received !== received);
  await a.end();
  assert.equal(await commit, "failed");
  c.signalAgent("SIGCONT");
  await xenon(lab, b, "mysql", "release");
  assert.equal(await primaryOf(lab), b);
  assert.equal(await countRows(b), rows);
  await write(b, 5);
  assert.match(await Deno.readTextFile(c.logPath), /Deleting the relay log.*the primary lacks/);
  assertSafe(await countRows(c) === 0, "the delay was not kept");
  await a.startAgent();
}

async function rebuilt(lab: Lab, c: LabNode): Promise<void> {
  // MySQL 5.7 has no clone plugin, and these hosts have no xtrabackup.
  if ((await c.status())?.mysql.version.startsWith("5.")) return;
  await xenon(lab, c, "mysql", "rebuildme", "--force");
}
