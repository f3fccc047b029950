/** The simulations of one host, and the injected bugs that they must find. */
import assert from "node:assert/strict";
import { detect } from "../../agent/features/mysql/watch/detection.ts";
import { follow } from "../../mysql/plans/plan_follow.ts";
import { threadStatement } from "../../mysql/plans/statements.ts";
import { trackThreads } from "../../mysql/replication/thread_tracking.ts";
import type { Violation } from "./checkers.ts";
import { realThreadRules, runReplicaThreads, type ThreadRules } from "./replica_threads.ts";
import { runServerHealth } from "./server_health.ts";

/** Use HOST_SEEDS=20000 for a long run. */
const seeds = Number(Deno.env.get("HOST_SEEDS") ?? 200);
const bugSeedsMax = 2_000;

function firstViolation(seedsMax: number, run: (seed: number) => Violation | null): string | null {
  for (let seed = 1; seed <= seedsMax; seed++) {
    const violation = run(seed);
    if (violation !== null) return `seed ${seed}: ${violation.message}`;
  }
  return null;
}

Deno.test("a healthy server is never called hung, and a hung one is within its limit", () => {
  assert.equal(firstViolation(seeds, runServerHealth), null);
});

Deno.test("an operator's STOP is never undone, and no other stop is taken for one", () => {
  assert.equal(firstViolation(seeds, runReplicaThreads), null);
});

const needless = /it is called/;
const missed = /it is not detected/;

const detectionBugs: readonly (readonly [string, RegExp, typeof detect])[] = [
  [
    "a suspension of the agent counts against the server",
    needless,
    (state, seen, now) => seen.kind === "awake" ? state : detect(state, seen, now),
  ],
  ["a second suspension counts although the server has responded", needless, (state, seen, now) => {
    const next = detect(state, seen, now);
    const isOutdated = seen.kind === "answered" && seen.generation !== state.generation;
    return isOutdated ? { ...next, wasSuspended: state.wasSuspended } : next;
  }],
  [
    "the commits of a silent server go unnoticed",
    needless,
    (state, seen, now) => seen.kind === "binlogRead" ? state : detect(state, seen, now),
  ],
  [
    "a stalled binary log always means a frozen disk",
    needless,
    (state, seen, now) => seen.kind === "diskProbed" ? state : detect(state, seen, now),
  ],
  [
    "a server that works without committing is waited for without limit",
    missed,
    (state, seen, now) => detect(state, seen, { ...now, busyMs: Infinity }),
  ],
  [
    "a silent process is not examined",
    missed,
    (state, seen, now) => seen.kind === "sampled" ? state : detect(state, seen, now),
  ],
];

for (const [name, expected, bug] of detectionBugs) {
  Deno.test(`the simulator finds the injected bug: ${name}`, () => {
    assert.match(firstViolation(bugSeedsMax, (seed) => runServerHealth(seed, bug)) ?? "", expected);
  });
}

const undone = /undoes an operator's STOP/;
const mistaken = /is held, although/;

const threadBugs: readonly (readonly [string, RegExp, Partial<ThreadRules>])[] = [
  ["a poll that overlaps a statement counts", mistaken, {
    track: (state, seen) =>
      trackThreads(state, seen.kind === "poll" ? { ...seen, mark: state.mark } : seen),
  }],
  ["a STOP that timed out is forgotten", mistaken, {
    track: (state, seen) =>
      trackThreads(state, seen.kind === "unknown" ? { ...seen, kind: "refused" } : seen),
  }],
  ["a restart of the agent forgets its running STOP", mistaken, {
    track(state, seen) {
      const next = trackThreads(state, seen);
      return { ...next, record: next.record && { ...next.record, stopping: [] } };
    },
  }],
  ["a shutdown counts as an operator's STOP", mistaken, {
    track: (state, seen) => seen.kind === "shutdown" ? state : trackThreads(state, seen),
  }],
  ["a STOP that never took effect stays pending", undone, {
    track: (state, seen) => trackThreads({ ...state, stoppingPolls: 0 }, seen),
  }],
  ["a KILL of any session explains a stopped receiver", undone, {
    track(state, seen) {
      if (seen.kind !== "counters" || seen.counters === null) return trackThreads(state, seen);
      return trackThreads(state, { ...seen, counters: { ...seen.counters, stops: 0 } });
    },
  }],
  ["a change of the source ends with a START of both threads", undone, {
    follow(facts, goal) {
      const plan = follow(facts, goal);
      if (plan.kind !== "run" || plan.statements[0]?.kind !== "changeSource") return plan;
      if (facts.operator?.applier) return plan;
      return { ...plan, statements: [plan.statements[0], threadStatement(facts, "startReplica")] };
    },
  }],
];

for (const [name, expected, bug] of threadBugs) {
  Deno.test(`the simulator finds the injected bug: ${name}`, () => {
    const run = (seed: number) => runReplicaThreads(seed, { ...realThreadRules, ...bug });
    assert.match(firstViolation(bugSeedsMax, run) ?? "", expected);
  });
}
