import assert from "node:assert/strict";
import type { ServerFacts } from "../facts/facts.ts";
import {
  execute,
  followerFacts,
  followerWith,
  type ModelServer,
  modelServer,
  sourceUuid,
  statementsOf,
} from "../../tests/fakes/mysql_server.ts";
import { discardRelayLog, follow, type FollowGoal, receivesOrRestarts } from "./plan_follow.ts";
import { stopForVote } from "./plan_apply.ts";
import { hasStep } from "./plan.ts";

const source = { host: "10.0.0.2", port: 3306, user: "repl", password: "secret" } as const;
const same: FollowGoal = { source, acknowledge: true };
const elsewhere: FollowGoal = { source: { ...source, host: "10.0.0.3" }, acknowledge: true };

interface Run {
  readonly server: ModelServer;
  readonly ran: readonly string[];
  readonly finished: boolean;
}

function runFollow(start: ModelServer, goal: FollowGoal, statementsMax = Infinity): Run {
  let server = start;
  const ran: string[] = [];
  for (let ask = 0; ask < 20; ask++) {
    const statements = statementsOf(follow(server.facts, goal));
    if (statements.length === 0) return { server, ran, finished: true };
    for (const { sql, what } of statements) {
      if (ran.length >= statementsMax) return { server, ran, finished: false };
      server = execute(server, sql);
      ran.push(what);
    }
  }
  throw new Error(`Following did not end: ${ran.join("\n")}`);
}

function assertFollows(server: ModelServer, goal: FollowGoal): void {
  const { facts, lost } = server;
  assert.equal(facts.replication?.sourceHost, goal.source.host);
  assert.equal(facts.replication?.user, goal.source.user);
  assert.equal(facts.replication?.receiver, "running");
  assert.equal(facts.replication?.applier, "running");
  assert.equal(facts.replication?.autoPosition, true);
  assert.equal(facts.semiSyncReplica.status, goal.acknowledge);
  assert.equal(facts.semiSyncSource.enabled, false);
  assert.equal(facts.superReadOnly, true);
  assert.equal(lost, "");
}

const pendingWork = `${sourceUuid}:5-20`;
const bare = {
  semiSyncSource: { ...followerFacts.semiSyncSource, installed: false },
  semiSyncReplica: { installed: false, enabled: false, status: false },
};
const stopped = { receiver: "stopped", applier: "stopped" } as const;

const starts: Readonly<Record<string, readonly [ServerFacts, FollowGoal]>> = {
  "a healthy replica": [followerFacts, same],
  "a fresh server": [followerWith({ replication: null }), same],
  "a fresh server without plugins": [followerWith({ ...bare, replication: null }), same],
  "a fresh server without plugins that may not acknowledge": [
    followerWith({ ...bare, replication: null }),
    { ...same, acknowledge: false },
  ],
  "another primary": [followerFacts, elsewhere],
  "another primary with work left": [followerWith({ received: pendingWork }), elsewhere],
  "another primary, applier stopped, work left": [
    followerWith({ received: pendingWork, replication: stopped }),
    elsewhere,
  ],
  "another primary, all stopped": [followerWith({ replication: stopped }), elsewhere],
  "another account": [followerFacts, { ...same, source: { ...source, user: "repl2" } }],
  "a replica of the same primary with a stopped receiver": [
    followerWith({ replication: { receiver: "stopped" } }),
    same,
  ],
  "a replica that must no longer acknowledge": [followerFacts, { ...same, acknowledge: false }],
  "a replica that acknowledges although its switch is off": [
    followerWith({ semiSyncReplica: { installed: true, enabled: false, status: true } }),
    { ...same, acknowledge: false },
  ],
  "a replica that should begin to acknowledge": [
    followerWith({ semiSyncReplica: { installed: true, enabled: false, status: false } }),
    same,
  ],
  "a former primary": [
    followerWith({
      replication: null,
      semiSyncSource: { ...followerFacts.semiSyncSource, enabled: true, status: true },
    }),
    same,
  ],
  "replication by file and position with work left": [
    followerWith({ received: pendingWork, replication: { autoPosition: false } }),
    elsewhere,
  ],
};

for (const [name, [facts, goal]] of Object.entries(starts)) {
  Deno.test(`follow() reaches its goal from ${name}`, () => {
    assertFollows(runFollow(modelServer(facts), goal).server, goal);
  });

  Deno.test(`follow() from ${name} can be interrupted after every statement`, () => {
    const whole = runFollow(modelServer(facts), goal).ran.length;
    for (let statementsMax = 0; statementsMax < whole; statementsMax++) {
      const first = runFollow(modelServer(facts), goal, statementsMax);
      // The agent fences a server that is not fully read-only, which takes this one statement here.
      const fenced = execute(first.server, "SET GLOBAL super_read_only = ON");
      assertFollows(runFollow(fenced, goal).server, goal);
    }
  });
}

Deno.test("follow() leaves a healthy replica untouched", () => {
  assert.equal(follow(followerFacts, same).kind, "done");
  const connecting = followerWith({
    replication: { receiver: "connecting" },
    semiSyncReplica: { installed: true, enabled: true, status: false },
  });
  assert.equal(follow(connecting, same).kind, "done");
});

Deno.test("follow() stops only the receiver to change the source, and polls in between", () => {
  const facts = followerWith({ received: pendingWork });
  assert.deepEqual(statementsOf(follow(facts, elsewhere)).map(({ what }) => what), [
    "stop the receiver",
  ]);
  const { ran, server } = runFollow(modelServer(facts), elsewhere);
  assert.deepEqual(ran, [
    "stop the receiver",
    "point the receiver at 10.0.0.3:3306",
    "start the receiver",
  ]);
  assert.ok(server.facts.executed.includes("1-20"));
});

Deno.test("follow() sets replica semi-sync before the receiver starts", () => {
  const { ran } = runFollow(modelServer(followerFacts), { ...same, acknowledge: false });
  assert.deepEqual(ran.at(-1), "start the receiver");
  assert.ok(ran.indexOf("disable semi-sync acknowledgements") < ran.length - 1);
});

Deno.test("follow() writes AUTO_POSITION for a first set-up only, and keeps the password secret", () => {
  const first = statementsOf(follow(followerWith({ replication: null }), same));
  const change = first.find(({ sql }) => sql.startsWith("CHANGE"));
  assert.match(change?.sql ?? "", /SOURCE_AUTO_POSITION = 1/);
  assert.equal(change?.secret, true);
  const frozen = followerWith({ replication: { receiver: "stopped" } });
  const again = statementsOf(follow(frozen, elsewhere)).find(({ sql }) => sql.startsWith("CHANGE"));
  assert.doesNotMatch(again?.sql ?? "", /AUTO_POSITION/);
});

Deno.test("follow() reconfigures an unchanged address only for a new password", () => {
  const plan = follow(followerFacts, { ...same, renew: true });
  assert.deepEqual(statementsOf(plan).map(({ what }) => what), ["stop the receiver"]);
});

const failed = {
  applier: "stopped",
  applierErrorNumber: 1062,
  applierError: "Duplicate\nentry",
} as const;

Deno.test("receivesOrRestarts() is true at each step of a change to acknowledging", () => {
  const goal = { ...same, acknowledge: false };
  let { server } = runFollow(modelServer(followerWith({ replication: failed })), goal);
  const receivers = new Set<string | undefined>();
  for (let finished = false; !finished;) {
    ({ server, finished } = runFollow(server, same, 1));
    receivers.add(server.facts.replication?.receiver);
    assert.equal(receivesOrRestarts(server.facts, source), true);
  }
  assert.deepEqual([...receivers], ["stopped", "running"]);
});

Deno.test("receivesOrRestarts() is false for a receiver that stays stopped", () => {
  const replication = { ...failed, receiver: "stopped" } as const;
  const operator = { receiver: true, applier: false, hold: null, delaySeconds: 0 };
  const stopped = [
    followerWith({ replication, operator }),
    followerWith({ replication: { ...replication, receiverErrorNumber: 13114 } }),
    followerWith({ replication: { ...replication, sourceHost: elsewhere.source.host } }),
    followerWith({ replication: { ...replication, relayLogSpace: 0 } }),
    followerWith({ replication: null }),
  ];
  for (const facts of stopped) assert.equal(receivesOrRestarts(facts, source), false);
});

const refusals: readonly (readonly [string, ServerFacts, FollowGoal, RegExp])[] = [
  ["a writable server", followerWith({ readOnly: false, superReadOnly: false }), same, /fence/],
  ["a server with a pending super_read_only", followerWith({ readOnly: false }), same, /fence/],
  ["a server with only read_only", followerWith({ superReadOnly: false }), same, /fence/],
  [
    "commits that wait",
    followerWith({ semiSyncSource: { ...followerFacts.semiSyncSource, waitSessions: 1 } }),
    same,
    /still wait/,
  ],
  [
    "to point an applier elsewhere that gave up",
    followerWith({ received: pendingWork, replication: { ...failed, receiver: "stopped" } }),
    elsewhere,
    /error 1062: "Duplicate entry"/,
  ],
];

for (const [name, facts, goal, wanted] of refusals) {
  Deno.test(`follow() refuses ${name}`, () => {
    const plan = follow(facts, goal);
    assert.match(plan.kind === "refuse" ? plan.reason : plan.kind, wanted);
  });
}

Deno.test("follow() keeps a voter receiving although its applier failed", () => {
  const facts = followerWith({ replication: { ...failed, receiver: "stopped" } });
  const statements = statementsOf(follow(facts, same));
  assert.deepEqual(statements.map(({ what }) => what), ["start the receiver"]);
});

Deno.test("follow() changes a failed applier's source only if writes need its acknowledgements", () => {
  const facts = followerWith({
    received: pendingWork,
    replication: { ...failed, receiver: "stopped" },
  });
  const statements = statementsOf(follow(facts, { ...elsewhere, replaceRelayLog: "needed" }));
  assert.equal(statements.at(-1)?.what, "delete the relay log");
});

Deno.test("follow() reconnects a held replica whose error does not name the expiry, as on 5.7", () => {
  const facts = followerWith({
    received: pendingWork,
    operator: { receiver: false, applier: true, hold: null, delaySeconds: 0 },
    replication: { applier: "stopped", receiver: "stopped", receiverErrorNumber: 2026 },
  });
  const goal = { ...same, renew: true, replaceRelayLog: "needed", cannotVerify: true } as const;
  assert.equal(statementsOf(follow(facts, goal)).at(-1)?.what, "delete the relay log");
});

Deno.test("follow() deletes a relay log for new login settings only if the source rejects the old ones", () => {
  const goal = { ...same, renew: true, replaceRelayLog: "needed" } as const;
  for (const held of [false, true]) {
    const lastStep = (receiverErrorNumber: number) => {
      const applier = held ? { applier: "stopped" } as const : failed;
      const facts = followerWith({
        received: pendingWork,
        operator: { receiver: false, applier: held, hold: null, delaySeconds: 0 },
        replication: { ...applier, receiver: "stopped", receiverErrorNumber },
      });
      return statementsOf(follow(facts, goal)).at(-1)?.what;
    };
    for (const error of [0, 2003, 2013, 2026]) assert.equal(lastStep(error), "start the receiver");
    for (const error of [1045, 3118, 3159]) assert.equal(lastStep(error), "delete the relay log");
  }
});

Deno.test("follow() retries an applier only after a transient error, and only if allowed", () => {
  const full = { ...failed, applierErrorNumber: 1114, applierError: "The table is full" };
  const resumed = { ...same, mayResume: true };
  const [start, ...more] = statementsOf(follow(followerWith({ replication: full }), resumed));
  assert.deepEqual([start?.what, more.length], ["start the applier", 0]);
  assert.equal(follow(followerWith({ replication: full }), same).kind, "done");
  assert.equal(follow(followerWith({ replication: failed }), resumed).kind, "done");
});

Deno.test("stopForVote() stops the receiver, and is done only with facts read after it", () => {
  const stop = statementsOf(stopForVote(followerFacts));
  assert.deepEqual(stop.map(({ sql }) => sql), ["STOP REPLICA IO_THREAD FOR CHANNEL ''"]);
  const connecting = followerWith({ replication: { receiver: "connecting" } });
  assert.equal(statementsOf(stopForVote(connecting)).length, 1);
  assert.equal(stopForVote(execute(modelServer(followerFacts), stop[0]!.sql).facts).kind, "done");
  assert.equal(stopForVote(followerWith({ replication: null })).kind, "done");
});

Deno.test("stopForVote() refuses a server that is writable or has waiting commits", () => {
  assert.equal(stopForVote(followerWith({ superReadOnly: false })).kind, "refuse");
  assert.equal(stopForVote(followerWith({ readOnly: false })).kind, "refuse");
  const semiSyncSource = { ...followerFacts.semiSyncSource, waitSessions: 1 };
  assert.equal(stopForVote(followerWith({ owned: "x:1", semiSyncSource })).kind, "refuse");
});

const torn = {
  applier: "stopped",
  applierErrorNumber: 13117,
  applierError: "corrupted data in log event",
} as const;

Deno.test("follow() resets the channel of a server that lost its relay log at startup", () => {
  const lost = { receiver: "stopped", applier: "stopped", relayLogSpace: 0 } as const;
  const { ran } = runFollow(modelServer(followerWith({ replication: lost })), {
    ...same,
    mayForget: true,
  });
  assert.equal(ran[1], "delete the unreadable relay log");
  assert.equal(ran.at(-1), "start the applier");
});

Deno.test("follow() deletes a corrupt relay log only on an uncertain voter", () => {
  const facts = followerWith({ received: pendingWork, replication: torn });
  const certain = follow(facts, elsewhere);
  assert.ok(certain.kind === "refuse" && /error 13117/.test(certain.reason));
  for (const goal of [same, elsewhere]) {
    const { server, ran } = runFollow(modelServer(facts), { ...goal, mayForget: true });
    assert.deepEqual(ran.slice(0, 2), [
      "stop receiver and applier",
      "delete the unreadable relay log",
    ]);
    assert.equal(server.facts.replication?.applier, "running");
    assert.equal(server.facts.replication?.receiver, "running");
    assert.equal(server.facts.replication?.sourceHost, goal.source.host);
  }
});

Deno.test("follow() keeps the relay log of an uncertain node whose applier failed on a row", () => {
  const failed = { ...torn, applierErrorNumber: 1062, applierError: "Duplicate entry" };
  const plan = follow(followerWith({ received: pendingWork, replication: failed }), {
    ...elsewhere,
    mayForget: true,
  });
  assert.equal(plan.kind, "refuse");
});

Deno.test("follow() refuses a source host name that the server would truncate", () => {
  const host = `${"a".repeat(57)}.lan`;
  const far = { ...same, source: { ...source, host } };
  const older = followerWith({ version: { major: 8, minor: 0, patch: 16, text: "8.0.16" } });
  const plan = follow(older, far);
  assert.ok(plan.kind === "refuse");
  assert.match(
    plan.reason,
    /host must have 1 to 60 bytes in MySQL 8\.0\.16: current value is "a+\.lan"$/,
  );
  assert.equal(follow(followerFacts, far).kind, "run");
});

Deno.test("deleting the relay log does not count as giving the channel a new source", () => {
  const facts = followerWith({ received: pendingWork, replication: { receiver: "stopped" } });
  const discard = discardRelayLog(facts, "needed");
  assert.ok(hasStep(discard, "stopReplica") && !hasStep(discard, "changeSource"));
  assert.ok(hasStep(follow(facts, elsewhere), "changeSource"));
});
