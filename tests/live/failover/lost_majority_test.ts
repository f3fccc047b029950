/** Two of three hosts are permanently lost, and `xenon cluster failover` promotes the last one. */
import assert from "node:assert/strict";
import { type Lab, poll } from "../../../lab/lab.ts";
import type { LabNode } from "../../../lab/lab_node.ts";
import { tableName } from "../../../lab/workload.ts";
import { describeResult, succeeded } from "../../../lib/process.ts";
import { openAgents, statusLines } from "../support/agents_lab.ts";
import { assertSafe } from "../support/safety.ts";

const patienceMs = 60_000;
const quick = { deadlineMs: 10_000 };
/** Written and acknowledged before the two are lost, and received by one of them only. */
const lostNumber = 7;

/** The former primary, the replica that loses all its data, and the survivor. */
interface Cast {
  readonly lab: Lab;
  readonly led: LabNode;
  readonly burned: LabNode;
  readonly last: LabNode;
}

Deno.test("the last of three nodes is promoted, and the others return as new members", async (t) => {
  await using lab = await openAgents(patienceMs);
  const led = await lab.waitForLeader(patienceMs);
  const [burned, last] = lab.nodes.filter((node) => node !== led);
  assert.ok(led !== null && burned !== undefined && last !== undefined);
  const cast = { lab, led, burned, last };
  await t.step(
    "without a majority, the command reports the possible loss and the next step",
    () => lose(cast),
  );
  await t.step("the survivor becomes writable after confirmation", () => goOn(cast));
  await t.step("the former primary stays read-only, and reports why", () => returned(cast));
  await t.step("both nodes are added again, and the cluster is healthy", () => takenBack(cast));
});

async function lose({ lab, led, burned, last }: Cast): Promise<void> {
  last.signalAgent("SIGSTOP");
  await execute(last, "STOP REPLICA IO_THREAD");
  await execute(led, `INSERT INTO ${tableName} VALUES (${lostNumber})`);
  await Promise.all([led, burned].map((node) => node.end()));
  Deno.removeSync(burned.sandbox.dataDirectory, { recursive: true });
  last.signalAgent("SIGCONT");
  await lab.xenon(last, ["mysql", "release"]);

  const refused = await lab.xenon(last, ["cluster", "failover", "--to", last.id]);
  assert.ok(!succeeded(refused), describeResult(refused));
  assert.match(refused.stderrTail, new RegExp(`${led.id}: was the last primary \\(term 1\\b`));
  assert.match(refused.stderrTail, /next: .*--allow-data-loss$/m);
  const why = await lab.xenon(last, ["why"]);
  assert.match(
    why.stdoutTail,
    new RegExp(`permanently lost[^]*xenon cluster failover --to ${last.id}`),
  );
}

async function goOn({ lab, burned, led, last }: Cast): Promise<void> {
  const { cluster = null } = await last.status() ?? {};
  assert.ok(cluster !== null);
  const words = ["cluster", "failover", "--to", last.id, "--allow-data-loss"];
  const unnamed = await lab.xenon(last, words);
  assert.match(unnamed.stderrTail, /without a terminal/);
  const done = await lab.xenon(last, [...words, "--cluster", cluster.slice(0, 8)]);
  assert.ok(succeeded(done), describeResult(done));
  assert.match(
    done.stdoutTail,
    new RegExp(`^Forced failover complete: ${last.id} is the primary without .*n=1, q=1, k=0`),
  );
  await execute(last, `INSERT INTO ${tableName} VALUES (${lostNumber + 1})`);
  const status = await last.status();
  assert.deepEqual(status?.members, [last.id]);
  assert.match(status?.margin.sentence ?? "", /^ASYNC: one voter/);
  const locked = await poll(patienceMs, async () => {
    const rows = await execute(
      last,
      "SELECT COUNT(*) AS n FROM mysql.user WHERE user LIKE 'repl%' AND account_locked = 'Y'",
    );
    return Number(rows[0]?.n) >= [led, burned].length ? true : null;
  });
  assert.ok(locked, "the accounts of the evicted nodes are not locked");
}

async function returned({ lab, led, last }: Cast): Promise<void> {
  await led.startAgent();
  const status = await poll(patienceMs, async () => {
    const seen = await led.status();
    const [reason] = seen?.reasons ?? [];
    return reason?.name === "left_out" && reason.transactions !== null ? seen : null;
  });
  assert.ok(status !== undefined, await statusLines(lab));
  assert.match(
    status.sentence,
    /^Not a member: .*only this server has .*xenon mysql rebuildme --from=/,
  );
  assert.equal(status.mysql.option, "READONLY");
  const rows = await execute(led, `SELECT number FROM ${tableName} WHERE number = ${lostNumber}`);
  assertSafe(rows.length === 1, "an acknowledged write was rewound");
  assert.equal((await lab.leader())?.id, last.id);
}

async function takenBack({ lab, led, burned, last }: Cast): Promise<void> {
  const refused = await lab.xenon(last, ["cluster", "add", led.id]);
  assert.match(refused.stderrTail, /transactions that this cluster lacks/);
  const long = { deadlineMs: 240_000 };
  const words = ["mysql", "rebuildme", `--from=${last.id}`, "--force"];
  const rebuilt = await lab.xenon(led, words, long);
  assert.ok(succeeded(rebuilt), describeResult(rebuilt));
  await burned.resetDataDirectory();
  assert.ok(await poll(patienceMs, async () => await burned.healthy() || null));
  const added = await lab.xenon(last, ["cluster", "add", `${led.id},${burned.id}`, "--wait"], long);
  assert.ok(succeeded(added), describeResult(added));
  assert.ok(await lab.waitHealthy(patienceMs), await statusLines(lab));
}

async function execute(node: LabNode, sql: string) {
  await using root = await node.root(quick.deadlineMs);
  return await root.query(sql, quick);
}
