/** Two servers get a witness under writes, fail over, and replace the witness. */
import assert from "node:assert/strict";
import { Ledger } from "../../../lab/ledger.ts";
import { Locator } from "../../../lab/locator.ts";
import { tableName, Workload } from "../../../lab/workload.ts";
import { describeResult } from "../../../lib/process.ts";
import { connectAsRoot } from "../../../lab/sandbox.ts";
import { pause } from "../../../lib/real_clock.ts";
import { Ward, type WardNode } from "../support/bad_input_lab.ts";
import { assertSafe } from "../support/safety.ts";

const deadlineMs = 10_000;
const returnMs = 60_000;
const account = { user: "writer", password: "password of the writers" };

Deno.test("a witness joins two servers under writes, and they then survive the loss of one", async () => {
  await using ward = new Ward();
  const timing = "patient";
  const [one, two, witness, other] = await Promise.all([
    ward.start({ timing }),
    ward.start({ timing }),
    ward.start({ timing, witness: true }),
    ward.start({ timing, witness: true }),
  ]);
  const [leader, second] = await founded(one, two);
  await prepare(leader);
  const ledger = new Ledger();
  await using locator = new Locator([leader.id, second.id]);
  await using workload = new Workload({ locator, ledger, account, writers: 4 });
  locator.start();
  workload.start();
  await acknowledged(ledger, 0);

  assert.match(await report(second, "add", witness.id, "--wait"), /joined as witness/);
  await leader.until((status) => status?.quorum.n === 3 && status.witness === witness.id);
  await leader.until((status) => status?.margin.losses === 1);
  // Under an unsettled list, the replica would need the vote of the leader too.
  const stored = Deno.readTextFileSync(`${second.stateDirectory}/state.json`);
  assert.doesNotMatch(stored, /"unsettled":\s*true/);

  Deno.kill(Number(Deno.readTextFileSync(leader.sandbox.pidFile)), "SIGKILL");
  await second.until((status) => status?.role === "LEADER" && status.promotion === "");
  await acknowledged(ledger, performance.now());

  // Its host is permanently lost.
  await witness.endAgent();
  const replaced = await report(second, "add", other.id, "--wait");
  assert.match(replaced, new RegExp(`${witness.id} is no longer the witness, and leaves`));
  await second.until((status) => status?.quorum.n === 3 && status.witness === other.id);
  await acknowledged(ledger, performance.now());
  await workload.stop();
  const missing = await lost(second, ledger);
  assertSafe(missing.length === 0, `Acknowledged writes are lost: ${JSON.stringify(missing)}`);

  await settingForAll([leader, second, other]);

  assert.match(
    await report(second, "remove", other.id, "--wait"),
    /it stops voting\n[^]*Two voters/,
  );
  await second.until((status) => status?.quorum.n === 2 && status.members.length === 2);
});

/** One command writes the setting to each node's config file, and keeps the rest of the file. */
async function settingForAll(nodes: readonly [WardNode, ...WardNode[]]): Promise<void> {
  const texts = () => nodes.map((node) => Deno.readTextFileSync(node.configPath));
  const before = texts();
  const words = ["config", "set", "log.level", "DEBUG", "--cluster", "--yes"];
  const result = await nodes[0].xenon(...words);
  assert.deepEqual(result.ended, { how: "exit", code: 0 }, describeResult(result));
  assert.match(
    result.stdoutTail,
    /log\.level: "INFO" -> "DEBUG", effective immediately\nWritten on /,
  );
  assert.deepEqual(texts().map((text) => text.replace('level = "DEBUG"\n', "")), before);
  const refused = await nodes[0].xenon(
    "config",
    "set",
    "raft.election-timeout",
    "200",
    "--cluster",
  );
  assert.match(refused.stderrTail, /nothing was changed/);
}

/** Runs `xenon cluster ...` on the node. */
async function report(node: WardNode, ...words: readonly string[]): Promise<string> {
  const result = await node.xenon("cluster", ...words);
  assert.deepEqual(result.ended, { how: "exit", code: 0 }, describeResult(result));
  return result.stdoutTail;
}

/** Returns the leader first. */
async function founded(one: WardNode, two: WardNode): Promise<readonly [WardNode, WardNode]> {
  await report(one, "add", two.id, "--wait");
  const status = await two.until((status) => (status?.leader ?? "") !== "");
  const nodes = status?.leader === one.id ? [one, two] as const : [two, one] as const;
  await nodes[0].until((seen) => seen?.mysql.option === "READWRITE");
  return nodes;
}

async function prepare(leader: WardNode): Promise<void> {
  await using connection = await connectAsRoot(leader.sandbox, deadlineMs);
  const [database] = tableName.split(".");
  const statements = [
    `CREATE DATABASE ${database}`,
    `CREATE TABLE ${tableName} (number BIGINT NOT NULL PRIMARY KEY)`,
    `CREATE USER ${account.user} IDENTIFIED BY '${account.password}'`,
    `GRANT ALL ON ${database}.* TO ${account.user}`,
  ];
  for (const sql of statements) await connection.query(sql, { deadlineMs });
}

/** Waits for a write that was sent and acknowledged after this moment. */
async function acknowledged(ledger: Ledger, afterAt: number): Promise<void> {
  const endsAt = performance.now() + returnMs;
  while ((ledger.acknowledged.at(-1)?.sentAt ?? 0) <= afterAt) {
    assert.ok(performance.now() < endsAt, "no write was acknowledged in a minute");
    await pause(20);
  }
}

/** Acknowledged writes that the primary lacks. */
async function lost(leader: WardNode, ledger: Ledger): Promise<readonly number[]> {
  await using connection = await connectAsRoot(leader.sandbox, deadlineMs);
  const rows = await connection.query(`SELECT number FROM ${tableName}`, { deadlineMs });
  const there = new Set(rows.map((row) => Number(row["number"])));
  return ledger.acknowledged.map(({ integer }) => integer).filter((one) => !there.has(one));
}
