import assert from "node:assert/strict";
import { exemptFromPolicy } from "../accounts/passwords.ts";
import type { ServerFacts } from "../facts/facts.ts";
import {
  clusterUuid,
  execute,
  followerFacts,
  followerWith,
  ModelError,
  type ModelServer,
  modelServer,
  ownUuid,
  sourceUuid,
  statementsOf,
} from "../../tests/fakes/mysql_server.ts";
import {
  afterRun,
  planPromote,
  type PromoteGoal,
  reconcilePlan,
  rotateBinaryLog,
} from "./plan_promote.ts";
import type { Plan, Statement } from "./plan.ts";
import { noopCommit } from "../sql/empty_transaction.ts";
import { parseSysvars } from "../sql/sysvars.ts";

const goal: PromoteGoal = {
  clusterUuid,
  term: 5n,
  k: 1,
  leaderSysvars: parseSysvars("sync_binlog=default; event_scheduler=on"),
  leaderSysvarsApplied: false,
  replicationAccounts: ["repl_a", "repl_b"].map((user) => {
    const seen = { present: false, given: false, hasPassword: true, native: false };
    return { user, password: "pass'word", ...seen };
  }),
  staysReadOnly: false,
};

/** Its settings are applied after the accounts, in the same round. */
const withoutScheduler: PromoteGoal = {
  ...goal,
  leaderSysvars: parseSysvars("sync_binlog=default; max_connections=500"),
};

/** Created by an earlier primary with another password, so replicas are refused. */
const formerAccounts = {
  accounts: goal.replicationAccounts.map(({ user }) => `'${user}'@'%'`),
  passwordsGiven: false,
};

/** The goal with what an account query would find now. */
function goalFor(server: ModelServer, wanted: PromoteGoal): PromoteGoal {
  const replicationAccounts = wanted.replicationAccounts.map((account) => ({
    ...account,
    present: server.accounts.includes(`'${account.user}'@'%'`),
  }));
  return { ...wanted, replicationAccounts };
}

/** As the agent remembers it. */
function givenAfter(wanted: PromoteGoal, ran: readonly Statement[]): PromoteGoal {
  if (!ran.some(({ sql }) => sql.startsWith("ALTER USER"))) return wanted;
  const replicationAccounts = wanted.replicationAccounts.map((account) => {
    return { ...account, given: true };
  });
  return { ...wanted, replicationAccounts };
}

interface Run {
  readonly server: ModelServer;
  readonly ran: readonly Statement[];
  readonly finished: boolean;
}

const asksMax = 20;

/**
 * Runs the plan until done, or stops after `statementsMax` statements as if the agent had crashed.
 */
function runPromotion(start: ModelServer, wanted: PromoteGoal, statementsMax = Infinity): Run {
  let server = start;
  let present = wanted;
  const ran: Statement[] = [];
  for (let ask = 0; ask < asksMax; ask++) {
    present = goalFor(server, present);
    const statements = statementsOf(planPromote(server.facts, present));
    if (statements.length === 0) return { server, ran, finished: true };
    for (const next of statements) {
      if (ran.length >= statementsMax) {
        return { server: { ...server, gtidNext: "", unlogged: false }, ran, finished: false };
      }
      server = execute(server, next.sql);
      ran.push(next);
    }
    present = givenAfter(afterRun(present, statements), statements);
  }
  throw new Error(`Promotion did not end: ${ran.map(({ sql }) => sql).join("\n")}`);
}

function assertLeads(server: ModelServer, k: number): void {
  const { facts } = server;
  assert.equal(facts.readOnly, false);
  assert.equal(facts.superReadOnly, false);
  assert.equal(facts.semiSyncSource.enabled, k > 0);
  if (k > 0) assert.equal(facts.semiSyncSource.waitForCount, k);
  assert.ok(facts.executed.includes(`${clusterUuid}:5`));
  assert.equal(server.lost, "");
}

function settingsOf(facts: ServerFacts) {
  return { semiSyncSource: { ...facts.semiSyncSource, installed: false } };
}

const loose = { ...followerFacts.durability, syncBinlog: 1000, flushLogAtTrxCommit: 2 };

/** States from which a promotion must always reach a writable primary. */
const starts: Readonly<Record<string, readonly [ServerFacts, PromoteGoal]>> = {
  "an up-to-date replica": [followerFacts, goal],
  "a replica that has not applied all": [
    followerWith({ received: `${sourceUuid}:5-20` }),
    goal,
  ],
  "a stopped applier with work left": [
    followerWith({ received: `${sourceUuid}:5-20`, replication: { applier: "stopped" } }),
    goal,
  ],
  "a server without a source": [followerWith({ replication: null }), goal],
  "a server without plugins": [followerWith(settingsOf(followerFacts)), goal],
  "loose durability": [followerWith({ durability: loose }), goal],
  "k = 0": [followerFacts, { ...goal, k: 0 }],
  "k = 2": [followerFacts, { ...goal, k: 2 }],
  "k = 0 with semi-sync left on": [
    followerWith({
      semiSyncSource: { ...followerFacts.semiSyncSource, enabled: true, status: true },
      replication: null,
    }),
    { ...goal, k: 0 },
  ],
};

for (const [name, [facts, wanted]] of Object.entries(starts)) {
  Deno.test(`promote() promotes ${name}`, () => {
    assertLeads(runPromotion(modelServer(facts), wanted).server, wanted.k);
  });

  Deno.test(`promote() of ${name} can be interrupted after every statement`, () => {
    const whole = runPromotion(modelServer(facts), wanted).ran.length;
    for (let statementsMax = 0; statementsMax < whole; statementsMax++) {
      const first = runPromotion(modelServer(facts), wanted, statementsMax);
      assert.equal(first.finished, false);
      const second = runPromotion(first.server, wanted);
      assert.ok(second.finished, `after ${statementsMax}`);
      assertLeads(second.server, wanted.k);
    }
  });
}

Deno.test("promote() orders its steps: relay log, accounts, semi-sync, settings, marker, writable", () => {
  const facts = followerWith({ received: `${sourceUuid}:5-20` });
  const { ran } = runPromotion(modelServer(facts), withoutScheduler);
  assert.deepEqual(ran.map(({ what }) => what), [
    "stop the receiver",
    "wait until 10 received transactions are applied",
    "stop the applier",
    "turn super_read_only off, keeping read_only on",
    "create replication account repl_a, repl_b",
    "grant privileges to replication account repl_a, repl_b",
    "set up replication account repl_a, repl_b",
    "remove the semi-sync timeout",
    "turn source semi-sync on",
    "set sync_binlog",
    "set max_connections",
    "choose the GTID: write the marker of term 5, acknowledged by 1",
    "begin: write the marker of term 5, acknowledged by 1",
    "write the marker of term 5, acknowledged by 1",
    "make the server writable",
  ]);
  const closed = runPromotion(modelServer(facts), { ...withoutScheduler, staysReadOnly: true });
  assert.deepEqual(closed.ran, ran.slice(0, -1), "who never takes writes does all but the last");
});

Deno.test("promote() marks statements with passwords as secret", () => {
  const { ran } = runPromotion(modelServer(followerFacts), goal);
  const holding = ran.filter(({ sql }) => sql.includes("pass''word"));
  assert.equal(holding.length, 2);
  assert.ok(holding.every(({ secret }) => secret));
  assert.ok(ran.every(({ what }) => !what.includes("pass")));
});

Deno.test("promote() sets the password of existing accounts once, without binary logging", () => {
  const start = modelServer(followerFacts, formerAccounts);
  const { server, ran } = runPromotion(start, goal);
  assertLeads(server, 1);
  const words = ran.map(({ what }) => what);
  const at = words.indexOf("set the password of replication account repl_a, repl_b");
  assert.ok(at >= 0 && at < words.indexOf("turn source semi-sync on"), words.join("; "));
  const keep = "IDENTIFIED BY 'pass''word' RETAIN CURRENT PASSWORD";
  assert.equal(
    ran[at]?.sql,
    `ALTER USER 'repl_a'@'%' ${keep}, 'repl_b'@'%' ${keep} ${exemptFromPolicy}`,
  );
  assert.equal(ran[at]?.secret, true);
  assert.ok(!server.facts.executed.includes(`${ownUuid}:`), "nothing that others could lack");
  const given = givenAfter(goal, ran);
  const again = runPromotion(modelServer(followerFacts, { ...formerAccounts, ...server }), given);
  assert.ok(again.ran.every(({ sql }) => !/USER|sql_log_bin/.test(sql)));
});

Deno.test("promote() sets all passwords after an interruption", () => {
  const start = modelServer(followerFacts, formerAccounts);
  const whole = runPromotion(start, goal).ran.length;
  for (let statementsMax = 0; statementsMax < whole; statementsMax++) {
    const first = runPromotion(start, goal, statementsMax);
    assertLeads(runPromotion(first.server, goal).server, 1);
  }
  const one = { ...start, accounts: ["'repl_a'@'%'"] };
  assertLeads(runPromotion(one, goal).server, 1);
});

const offline = followerWith({ offlineMode: true });

Deno.test("promote() lets replicas log in before the marker where offline_mode was left ON", () => {
  for (const k of [0, 1, 2]) {
    const { server, ran } = runPromotion(modelServer(offline), { ...goal, k });
    assertLeads(server, k);
    assert.equal(server.facts.offlineMode, false);
    const statements = ran.map(({ sql }) => sql);
    const admitted = statements.indexOf("SET GLOBAL offline_mode = OFF");
    assert.ok(admitted < statements.indexOf("COMMIT"));
    assert.ok(admitted > statements.indexOf("SET GLOBAL rpl_semi_sync_source_enabled = ON"));
  }
});

Deno.test("promote() waits for a marker that hangs, and does not write it twice", () => {
  const hanging = modelServer(followerWith({ replication: null }), { ackers: 0 });
  assert.throws(() => runPromotion(hanging, goal), /did not end/);
  const { server, ran } = runPromotion(hanging, goal, 20);
  assert.equal(server.facts.owned, `${clusterUuid}:5`);
  assert.equal(server.facts.readOnly, true);
  assert.equal(ran.filter(({ sql }) => sql === "COMMIT").length, 1);
  assert.match(ran.at(-1)?.what ?? "", /wait until 1 replica acknowledges the marker of term 5/);
  assertLeads(runPromotion({ ...server, ackers: 1 }, goal).server, 1);
});

Deno.test("promote() never makes accounts or loosens semi-sync while a marker waits", () => {
  const hanging = modelServer(followerWith({ replication: null }), { ackers: 0 });
  const { server } = runPromotion(hanging, goal, 20);
  const forgotten = { ...server, accounts: [] };
  const statements = statementsOf(planPromote(forgotten.facts, goalFor(forgotten, goal)));
  assert.ok(statements.every(({ sql }) => !/CREATE USER|= OFF/.test(sql)));
});

Deno.test("promote() refuses if the operator's settings break durability", () => {
  const careless = { ...goal, leaderSysvars: parseSysvars("sync_binlog=1000") };
  const start = modelServer(followerFacts, { accounts: ["'repl'@'%'"] });
  assert.throws(() => runPromotion(start, careless), /sync_binlog is 1000 and must be 1/);
});

const refusals: readonly (readonly [string, ServerFacts, RegExp])[] = [
  [
    "a writable server",
    followerWith({ readOnly: false, superReadOnly: false }),
    /writable.*fence it first/,
  ],
  [
    "a server that another request is just closing",
    followerWith({ readOnly: false, superReadOnly: true }),
    /fence it first/,
  ],
  [
    "a failed applier",
    followerWith({
      received: `${sourceUuid}:1-20`,
      replication: { applier: "stopped", applierErrorNumber: 1062, applierError: "Duplicate" },
    }),
    /applier stopped with error 1062/,
  ],
  ["filters", followerWith({ filters: ["Binlog_Do_DB"] }), /Binlog_Do_DB/],
];

for (const [name, facts, wanted] of refusals) {
  Deno.test(`promote() refuses ${name}`, () => {
    const plan = planPromote(facts, goal);
    assert.equal(plan.kind, "refuse");
    assert.match(plan.kind === "refuse" ? plan.reason : "", wanted);
  });
}

function leader(change: Partial<ServerFacts>): ServerFacts {
  return {
    ...followerWith({ replication: null, readOnly: false, superReadOnly: false }),
    executed: `${clusterUuid}:5`,
    semiSyncSource: {
      ...followerFacts.semiSyncSource,
      enabled: true,
      status: true,
      timeoutMs: 4_294_967_295,
    },
    ...change,
  };
}

const present = goal.replicationAccounts.map((account) => {
  return { ...account, present: true, given: true };
});

Deno.test("a promotion whose count was lowered may end with the count at which it began", () => {
  const outcome = (k: number, waitForCount: number) => {
    const semiSyncSource = { ...leader({}).semiSyncSource, waitForCount };
    return planPromote(leader({ semiSyncSource }), { ...goal, k, initialCount: k + 1 }).kind;
  };
  assert.deepEqual([1, 2].map((count) => outcome(0, count)), ["done", "refuse"]);
  assert.deepEqual([1, 2, 3].map((count) => outcome(1, count)), ["done", "done", "refuse"]);
});

Deno.test("promote() is done only while every invariant of a primary holds", () => {
  const ready = { ...goal, leaderSysvarsApplied: true, replicationAccounts: present };
  assert.equal(planPromote(leader({}), ready).kind, "done");
  assert.equal(planPromote(leader({}), { ...ready, k: 2 }).kind, "refuse");
  assert.equal(planPromote(leader({}), { ...ready, k: 0 }).kind, "refuse");
  const source = leader({}).semiSyncSource;
  const broken: readonly Partial<ServerFacts>[] = [
    { semiSyncSource: { ...source, enabled: false } },
    { semiSyncSource: { ...source, waitForCount: 2 } },
    { semiSyncSource: { ...source, timeoutMs: 10_000 } },
    { semiSyncSource: { ...source, waitNoReplica: false } },
    { durability: loose },
    { executed: `${clusterUuid}:4` },
    { replication: followerFacts.replication },
  ];
  for (const change of broken) {
    assert.equal(planPromote(leader(change), ready).kind, "refuse", JSON.stringify(change));
  }
});

function settle(facts: ServerFacts): Plan {
  return reconcilePlan(facts, goal);
}

Deno.test("reconcilePlan() resets the source and writes missing markers", () => {
  const stopped = {
    ...followerFacts.replication!,
    receiver: "stopped",
    applier: "stopped",
  } as const;
  const start = leader({ executed: `${clusterUuid}:2:5,${sourceUuid}:1-10`, replication: stopped });
  let server = modelServer({ ...start, received: `${sourceUuid}:1-10` });
  for (const next of statementsOf(settle(server.facts))) server = execute(server, next.sql);
  assert.equal(server.facts.replication, null);
  assert.ok(server.facts.executed.includes(`${clusterUuid}:1-5`), server.facts.executed);
  assert.equal(server.lost, "");
  assert.equal(settle(server.facts).kind, "done");
});

Deno.test("reconcilePlan() limits the markers per run and skips one that is waiting", () => {
  const many = reconcilePlan(leader({}), { clusterUuid, term: 1000n });
  assert.equal(statementsOf(many).filter(({ sql }) => sql === "COMMIT").length, 32);
  const waiting = settle(leader({ executed: `${clusterUuid}:2-5`, owned: `${clusterUuid}:1` }));
  assert.equal(waiting.kind, "done");
});

Deno.test("reconcilePlan() refuses a read-only server and keeps unapplied transactions", () => {
  assert.equal(settle(followerFacts).kind, "refuse");
  const plan = settle(leader({ received: `${sourceUuid}:1-3` }));
  assert.match(
    plan.kind === "refuse" ? plan.reason : "",
    /3 received transactions are not applied/,
  );
});

Deno.test("noopCommit() uses the next free number of its own UUID", () => {
  const plan = noopCommit(leader({ executed: `${ownUuid}:1-3`, owned: `${ownUuid}:4` }), ownUuid);
  assert.equal(statementsOf(plan)[0]?.sql, `SET SESSION gtid_next = '${ownUuid}:5'`);
  assert.equal(noopCommit(followerFacts, ownUuid).kind, "refuse");
});

Deno.test("noopCommit() stops at two unacknowledged commits", () => {
  let server = modelServer(leader({ executed: `${clusterUuid}:5` }));
  const owned: string[] = [];
  for (let asked = 0; asked < 10; asked++) {
    for (const { sql } of statementsOf(noopCommit(server.facts, ownUuid))) {
      const gtid = /gtid_next = '(.*:\d+)'/.exec(sql)?.[1];
      if (gtid !== undefined) owned.push(gtid);
    }
    server = { ...server, facts: { ...server.facts, owned: owned.join(",") } };
  }
  assert.deepEqual(owned, [`${ownUuid}:1`, `${ownUuid}:2`]);
  const released = { ...server.facts, owned: "", executed: `${clusterUuid}:5,${owned.join(",")}` };
  assert.equal(statementsOf(noopCommit(released, ownUuid))[0]?.sql.includes(`${ownUuid}:3`), true);
});

Deno.test("the model refuses what a server refuses, so the tests above can fail", () => {
  const closed = modelServer(followerFacts);
  assert.throws(() => execute(closed, "COMMIT"), ModelError);
  assert.throws(() => execute(closed, "SET GLOBAL read_only = OFF"), ModelError);
  assert.throws(() => execute(closed, "DROP TABLE x"), ModelError);
});

Deno.test("an account that is refused stops a promotion only where its acknowledgement is needed", () => {
  const [first] = goal.replicationAccounts;
  assert.ok(first !== undefined);
  const made = (present: readonly boolean[]) => {
    const replicationAccounts = present.map((present, index) => {
      return { ...first, user: `repl_${index}`, present, given: true };
    });
    const seen = followerWith({ replication: null });
    const statements = statementsOf(
      planPromote(seen, { ...withoutScheduler, replicationAccounts }),
    );
    return statements.filter(({ sql }) => /repl_/.test(sql)).map(({ mayFail }) => mayFail);
  };
  assert.deepEqual(made([true, true, false]), [true, true, true]);
  assert.deepEqual(made([true, false, false]), [false, false, false]);
});

Deno.test("a long binary log is rotated, unless nothing would wait for it or a commit could block it", () => {
  const rotates = (megabytes: number, source: Partial<ServerFacts["semiSyncSource"]>, k = 1) => {
    const binlogEnd = { file: "binlog.000001", position: megabytes * 2 ** 20 };
    const semiSyncSource = { ...followerFacts.semiSyncSource, ...source };
    return rotateBinaryLog(followerWith({ binlogEnd, semiSyncSource }), k).length > 0;
  };
  assert.deepEqual([rotates(1, {}), rotates(2, {})], [false, true]);
  assert.deepEqual([rotates(2, { clients: 1 }), rotates(20, { clients: 1 })], [false, true]);
  assert.equal(rotates(500, {}, 0), false);
  assert.equal(rotates(500, { enabled: true }), false);
});

Deno.test("a scheduler that the primary's settings start is on before super_read_only goes off", () => {
  const { ran, server } = runPromotion(modelServer(followerFacts), goal);
  const order = ran.flatMap(({ sql }) => /event_scheduler|super_read_only/.exec(sql) ?? []);
  assert.deepEqual(order, ["event_scheduler", "super_read_only"]);
  assertLeads(server, 1);
});
