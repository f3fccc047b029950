/**
 * The promote, follow, freeze and fence plans against real servers, with an unacknowledged commit.
 */

import assert from "node:assert/strict";
import { waitFor } from "../../../sandbox/wait.ts";
import type { Connection } from "../../../mysql/client/client.ts";
import { dialectOf } from "../../../mysql/sql/dialect.ts";
import { noopCommit } from "../../../mysql/sql/empty_transaction.ts";
import { factQueries, readFacts } from "../../../mysql/facts/poll.ts";
import { executedAndReceived, type ServerFacts } from "../../../mysql/facts/facts.ts";
import { compare, count, formatLine, subtract } from "../../../mysql/gtid.ts";
import { deadlinesMs, type Plan, type Statement } from "../../../mysql/plans/plan.ts";
import { fence, type FenceFacts, fenceSql, fenceStart } from "../../../mysql/plans/plan_fence.ts";
import { follow } from "../../../mysql/plans/plan_follow.ts";
import {
  afterRun,
  planPromote,
  type PromoteGoal,
  reconcilePlan,
} from "../../../mysql/plans/plan_promote.ts";
import {
  accountRows,
  accountsQuery,
  isUsable,
} from "../../../mysql/accounts/replication_account.ts";
import { parseSysvars } from "../../../mysql/sql/sysvars.ts";
import { connectAsRoot } from "../../../sandbox/sandbox.ts";
import { parseVersion } from "../../../mysql/version.ts";
import { LabServer } from "../support/lab.ts";
import { stopForVote } from "../../../mysql/plans/plan_apply.ts";

const deadlineMs = 10_000;
const asksMax = 60;
const clusterUuid = "3e11fa47-71ca-11e1-9e33-c80aa9429562";
const nudgeUuid = "4e11fa47-71ca-11e1-9e33-c80aa9429562";
const account = { user: "repl", password: "it's\\a `secret`" } as const;

/** One server with the connection of its work queue. */
interface Node {
  readonly lab: LabServer;
  readonly work: Connection;
}

async function startNode(serverId: number): Promise<Node> {
  const lab = await LabServer.start(serverId);
  return { lab, work: await connectAsRoot(lab.sandbox, deadlineMs) };
}

async function look({ work, lab }: Node): Promise<ServerFacts> {
  const read = parseVersion(lab.sandbox.version.text);
  assert.ok(read.ok);
  const queries = factQueries(dialectOf(read.version));
  return readFacts({
    settings: await work.query(queries.settings, { deadlineMs }),
    semiSync: await work.query(queries.semiSync, { deadlineMs }),
    replication: await work.query(queries.replication, { deadlineMs }),
    binaryLog: await work.query(queries.binaryLog, { deadlineMs }),
  });
}

/** Runs a plan until it is done. */
async function runPlan(node: Node, ask: (facts: ServerFacts) => Plan | Promise<Plan>) {
  const ran: Statement[] = [];
  for (let at = 0; at < asksMax; at++) {
    const plan = await ask(await look(node));
    if (plan.kind === "refuse") throw new Error(plan.reason);
    if (plan.kind === "done") return ran;
    const marker = await connectAsRoot(node.lab.sandbox, deadlineMs);
    for (const next of plan.statements) {
      const connection = next.connection === "marker" ? marker : node.work;
      const limit = next.deadline === "acknowledged" ? deadlineMs : deadlinesMs[next.deadline];
      await connection.query(next.sql, { deadlineMs: limit });
      ran.push(next);
    }
    await marker.close();
  }
  throw new Error(`Plan did not end: ${ran.map(({ what }) => what).join("; ")}`);
}

async function lead(node: Node, term: bigint, k: number) {
  let goal: PromoteGoal = {
    clusterUuid,
    term,
    k,
    leaderSysvars: parseSysvars("sync_binlog=default; innodb_flush_log_at_trx_commit=1"),
    leaderSysvarsApplied: false,
    replicationAccounts: [{
      ...account,
      present: false,
      given: true,
      hasPassword: true,
      native: false,
    }],
    staysReadOnly: false,
  };
  let asked: Plan = { kind: "done" };
  return await runPlan(node, async (facts) => {
    if (asked.kind === "run") goal = afterRun(goal, asked.statements);
    const rows = accountRows(await node.work.query(accountsQuery([account.user]), { deadlineMs }));
    const present = isUsable(rows, account.user);
    const made = { ...account, present, given: true, hasPassword: true, native: false };
    goal = { ...goal, replicationAccounts: [made] };
    asked = planPromote(facts, goal);
    return asked;
  });
}

function followNode(node: Node, source: Node, acknowledge = true) {
  const { port, bindAddress: host } = source.lab.sandbox;
  const { user, password } = account;
  const address = { host, port, user, password, heartbeatPeriodSeconds: 0.5 };
  return runPlan(node, (facts) => follow(facts, { source: address, acknowledge }));
}

/** Fences as the agent does, on separate connections. Returns the actions in order. */
async function fenceNode(node: Node): Promise<readonly string[]> {
  await using eyes = await connectAsRoot(node.lab.sandbox, deadlineMs);
  await using asking = await connectAsRoot(node.lab.sandbox, deadlineMs);
  const killedIds = new Set<number>();
  const agentConnectionIds = new Set([eyes.id, asking.id, node.work.id]);
  let request: FenceFacts["request"] = "none";
  let memory = fenceStart;
  const happened: string[] = [];
  for (let at = 0; at < 1000; at++) {
    const around = { request, killedIds, agentConnectionIds };
    const step = fence(memory, { ...await lookForFence(eyes, node), ...around });
    memory = step.memory;
    for (const action of step.actions) {
      if (action.kind !== "wait") happened.push(action.kind);
      if (action.kind === "requestSuperReadOnly") {
        request = "pending";
        void asking.query(fenceSql.requestSuperReadOnly, { deadlineMs })
          .then(() => request = "completed");
      } else if (action.kind === "kill") {
        for (const id of action.ids) {
          await eyes.query(fenceSql.kill(id), { deadlineMs });
          killedIds.add(id);
        }
      } else if (action.kind === "semiSyncOff") {
        const { semiSyncSource } = dialectOf(node.lab.sandbox.version);
        await eyes.query(`SET GLOBAL ${semiSyncSource.enabled} = OFF`, { deadlineMs });
      } else if (action.kind === "done" || action.kind === "unsafe") return happened;
    }
  }
  throw new Error(`Fence did not end: ${happened.join(", ")}`);
}

async function lookForFence(eyes: Connection, node: Node) {
  const [row] = await eyes.query(fenceSql.look, { deadlineMs });
  const sessions = await eyes.query(fenceSql.sessions, { deadlineMs });
  return {
    superReadOnly: Number(row?.["super_read_only"]) === 1,
    readOnly: Number(row?.["read_only"]) === 1,
    owned: String(row?.["gtid_owned"]),
    sessions: sessions.map((session) => ({
      id: Number(session["Id"]),
      user: String(session["User"] ?? ""),
      host: String(session["Host"] ?? ""),
      command: String(session["Command"] ?? ""),
      state: String(session["State"] ?? ""),
      info: String(session["Info"] ?? ""),
    })),
    semiSyncSourceEnabled: (await look(node)).semiSyncSource.enabled,
    xaPending: (await eyes.query(fenceSql.xaRecover, { deadlineMs })).length,
  };
}

Deno.test("plans on real servers: bootstrap, failover and reconciliation with two nodes", async (test) => {
  const a = await startNode(1);
  await using _a = a.lab;
  const b = await startNode(2);
  await using _b = b.lab;
  await using _workA = a.work;
  await using _workB = b.work;
  await found(test, a, b);
  await failOver(test, a, b);
});

async function found(test: Deno.TestContext, a: Node, b: Node): Promise<void> {
  await test.step("fenced servers are read-only, and stopForVote() is done without a source", async () => {
    for (const node of [a, b]) {
      assert.deepEqual((await fenceNode(node)).at(-1), "done");
      assert.deepEqual(await runPlan(node, stopForVote), []);
    }
  });

  await test.step("the first primary becomes writable without acknowledgements and has one marker", async () => {
    await lead(a, 1n, 0);
    const facts = await look(a);
    assert.deepEqual([facts.readOnly, facts.superReadOnly], [false, false]);
    assert.ok(facts.executed.includes(`${clusterUuid}:1`));
    await a.work.query("CREATE DATABASE lab", { deadlineMs });
    await a.work.query("CREATE TABLE lab.t (a INT PRIMARY KEY)", { deadlineMs });
  });

  await test.step("a replica without plugins installs them, replicates and acknowledges", async () => {
    await b.work.query("SET GLOBAL super_read_only = OFF", { deadlineMs });
    const { semiSyncSource, semiSyncReplica } = dialectOf(b.lab.sandbox.version);
    await b.work.query(`UNINSTALL PLUGIN ${semiSyncSource.plugin}`, { deadlineMs });
    await b.work.query(`UNINSTALL PLUGIN ${semiSyncReplica.plugin}`, { deadlineMs });
    await fenceNode(b);
    await followNode(b, a);
    await waitFor(async () => (await look(b)).semiSyncReplica.status, "the follower acknowledges");
    assert.deepEqual(await followNode(b, a), []);
    assert.deepEqual([(await look(b)).superReadOnly, (await look(b)).readOnly], [true, true]);
  });

  await test.step("the next term needs one acknowledgement, and fills in markers", async () => {
    await fenceNode(a);
    await lead(a, 3n, 1);
    await runPlan(a, (facts) => reconcilePlan(facts, { clusterUuid, term: 3n }));
    assert.ok((await look(a)).executed.includes(`${clusterUuid}:1-3`));
    await a.work.query("INSERT INTO lab.t VALUES (1)", { deadlineMs });
    let asked = 0;
    await runPlan(a, (facts) => asked++ === 0 ? noopCommit(facts, nudgeUuid) : { kind: "done" });
    assert.ok((await look(a)).executed.includes(`${nudgeUuid}:1`));
  });
}

async function failOver(test: Deno.TestContext, a: Node, b: Node): Promise<void> {
  await test.step("turning replica semi-sync off restarts the receiver", async () => {
    const ran = await followNode(b, a, false);
    assert.equal(ran[0]?.what, "stop the receiver");
    assert.equal((await look(b)).semiSyncReplica.status, false);
    await followNode(b, a);
    await waitFor(async () => (await look(b)).semiSyncReplica.status, "the follower acknowledges");
  });

  await test.step("a fence confirms no waiting commit", async () => {
    await runPlan(b, stopForVote);
    const client = await connectAsRoot(a.lab.sandbox, deadlineMs);
    const heard = client.change("INSERT INTO lab.t VALUES (2)", { deadlineMs })
      .then(() => "success", () => "an error");
    await waitFor(
      async () => (await look(a)).semiSyncSource.waitSessions === 1,
      "the commit waits",
    );
    const waiting = (await look(a)).owned;
    assert.equal(waiting, `${(await look(a)).serverUuid}:${waiting.split(":")[1]}`);
    const happened = await fenceNode(a);
    assert.deepEqual(happened, ["requestSuperReadOnly", "kill", "semiSyncOff", "done"]);
    assert.equal(await heard, "an error");
    await client.close();
    const extra = subtract(executedAndReceived(await look(a)), executedAndReceived(await look(b)));
    assert.equal(formatLine(extra), waiting);
  });

  await test.step("the replica becomes primary once the former primary acknowledges its marker", async () => {
    const opening = lead(b, 4n, 1);
    await waitFor(async () => (await look(b)).owned === `${clusterUuid}:4`, "the marker waits");
    await followNode(a, b);
    const ran = await opening;
    assert.equal(ran.filter(({ sql }) => sql === "COMMIT").length, 1);
    await runPlan(b, (facts) => reconcilePlan(facts, { clusterUuid, term: 4n }));
    assert.equal((await look(b)).replication, null);
    await b.work.query("INSERT INTO lab.t VALUES (3)", { deadlineMs });
    await waitFor(async () => {
      return compare(executedAndReceived(await look(a)), executedAndReceived(await look(b))) ===
        "ahead";
    }, "the old leader has all");
    assert.equal(
      count(subtract(executedAndReceived(await look(a)), executedAndReceived(await look(b)))),
      1n,
    );
  });
}
