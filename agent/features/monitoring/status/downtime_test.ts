import assert from "node:assert/strict";
import type { State } from "../../../../raft/model/state.ts";
import type { Config } from "../../../../raft/model/types.ts";
import { gtidPositions } from "../../../schemas/positions.ts";
import { DowntimeEstimator } from "./downtime.ts";

const uuid = "00000000-0000-0000-0000-00000000000a";
const ids = ["a:1", "b:1", "c:1"];
const config = {
  id: "a:1",
  source: { id: "a:1", host: "a", port: 3306 },
  heartbeatMs: 250,
  electionMs: 1_200,
  leaseMs: 1_000,
  positions: gtidPositions,
} as unknown as Config;

interface Had {
  readonly position: number;
  readonly unapplied?: number;
  /** Its priority is 0. */
  readonly closed?: boolean;
}

/** The state of a writable leader; `others` has the replies of b and c. */
function leading(at: number, own: number, others: readonly [Had, Had]): State {
  const replies = others.map(({ position, unapplied = 0, closed }, index) => [ids[index + 1], {
    position: position === 0 ? "" : `${uuid}:1-${position}`,
    unapplied,
    ...closed
      ? { ineligible: "it takes no writes", ineligibleName: "priority_zero" }
      : { ineligible: null },
    receivingFrom: "a:3306",
    acknowledges: true,
  }]);
  const members = ids.map((id) => ({ id, kind: "voter" }));
  return {
    role: "leader",
    stage: "leading",
    heartbeatAt: at,
    acks: { "b:1": at, "c:1": at },
    server: { position: `${uuid}:1-${own}`, unapplied: 0, purged: "" },
    replies: Object.fromEntries(replies),
    durable: { membership: { cluster: "x", epoch: 1, members } },
  } as unknown as State;
}

type Replicas = (second: number) => readonly [Had, Had];

/** The estimates after three seconds of polls. The primary ends with 4000 transactions. */
function estimated(others: Replicas, writesPerMs = 1) {
  const estimate = new DowntimeEstimator();
  let state = leading(0, 1_000, others(0));
  for (let at = 0; at <= 3_000; at += 250) {
    state = leading(at, 4_000 - (3_000 - at) * writesPerMs, others(at / 1_000));
    estimate.observe(state, state.server, at);
  }
  return { ...estimate.now(config, state), budgeted: estimate.backlog(config, state)?.left };
}

function saidOf(others: Replicas): string | undefined {
  return estimated(others).message;
}

Deno.test("with caught-up replicas the downtime is one election", () => {
  const caughtUp = (second: number): [Had, Had] => {
    const position = 1_000 + 1_000 * second;
    return [{ position, unapplied: 3 }, { position: position - 200 }];
  };
  assert.equal(saidOf(caughtUp), "about 1.5 s");
});

Deno.test("each replica's relay log is counted at its own apply rate", () => {
  // b applies 400 a second, c 500.
  const behind = (second: number): [Had, Had] => [
    { position: 1_000 + 1_000 * second, unapplied: 600 * second },
    { position: 1_000 + 1_000 * second, unapplied: 500 * second + 500 },
  ];
  assert.equal(saidOf(behind), "about 4.7 s: b:1 has 1800 received transactions to apply");
});

Deno.test("one lagging replica counts while clients write, because only it may have the last write", () => {
  const behind: Replicas = (second) => [
    { position: 1_000 + 1_000 * second },
    { position: 1_000 + 1_000 * second, unapplied: 500 * second + 500 },
  ];
  assert.deepEqual(estimated(behind), {
    ms: 4_200,
    crashMs: 4_200,
    message: "about 1.5 s to 4.2 s: c:1 has 2000 received transactions to apply",
    budgeted: 2_000,
  });
  const ended: Replicas = (
    second,
  ) => [{ position: 4_000 }, { position: 4_000, unapplied: 3_000 - 100 * second }];
  assert.deepEqual(estimated(ended, 0), {
    ms: 1_520,
    crashMs: 200,
    message: "about 1.5 s",
    budgeted: 0,
  });
});

Deno.test("a replica that is behind in receiving cannot win, however little it has to apply", () => {
  const behind: Replicas = (second) => [
    { position: 300 + 1_000 * second },
    { position: 1_000 + 1_000 * second, unapplied: 500 * second + 500 },
  ];
  assert.equal(saidOf(behind), "about 4.2 s: c:1 has 2000 received transactions to apply");
});

Deno.test("a backlog counts before its rate is known, and a server's first poll is no rate", () => {
  const burst = (second: number): Had => ({
    position: 1_000 + 1_000 * second,
    unapplied: second < 3 ? 0 : 240,
  });
  assert.equal(estimated((second) => [burst(second), burst(second)]).crashMs, 320);
  const restarted: Replicas = (second) => [
    { position: 1_000 + 1_000 * second },
    { position: second < 1 ? 0 : 2_200 + 100 * second },
  ];
  assert.equal(estimated(restarted).crashMs, 10_200);
});

Deno.test("one stalled applier is predicted, but does not count for the budget", () => {
  const { message, budgeted } = estimated((second) => [
    { position: 1_000 + 1_000 * second },
    { position: 1_000 + 1_000 * second, unapplied: 1_000 * second + 9 },
  ]);
  assert.match(message ?? "", /^about 1.5 s to an hour or more: c:1/);
  assert.equal(budgeted, 0);
});

Deno.test("a lagging node with priority 0 counts, because only it may have the last write", () => {
  const behind = (second: number): [Had, Had] => [
    { position: 1_000 + 1_000 * second },
    { position: 1_000 + 1_000 * second, unapplied: 500 * second + 500, closed: true },
  ];
  assert.equal(
    saidOf(behind),
    "about 1.5 s to 4.2 s: c:1 has 2000 received transactions to apply before it can pass on transactions that only it may have",
  );
  const caughtUp = (second: number): [Had, Had] => {
    const position = 1_000 + 1_000 * second;
    return [{ position }, { position, unapplied: 3, closed: true }];
  };
  assert.equal(saidOf(caughtUp), "about 1.5 s");
});

Deno.test("a replica that has much to receive delays the new primary", () => {
  const behind = (second: number): [Had, Had] => [
    { position: 1_000 + 1_000 * second },
    { position: 1_000 + 240 * second },
  ];
  assert.equal(saidOf(behind), "about 8.9 s: c:1 has 1780 transactions to receive");
});

Deno.test("a stalled applier gives the longest estimate", () => {
  const stopped = (second: number): Had => ({
    position: 1_000 + 1_000 * second,
    unapplied: 1_000 * second + 9,
  });
  assert.equal(
    saidOf((second) => [stopped(second), stopped(second)]),
    "an hour or more: c:1 has 3009 received transactions to apply",
  );
});

Deno.test("there is no estimate on a follower, or without an eligible replica", () => {
  const estimate = new DowntimeEstimator();
  const state = leading(0, 1, [{ position: 1 }, { position: 1 }]);
  assert.equal(estimate.now(config, { ...state, acks: {} } as unknown as State), null);
  assert.equal(estimate.now(config, { ...state, role: "follower" } as unknown as State), null);
});

Deno.test("a replica reports its apply time once its rate is known", () => {
  const estimate = new DowntimeEstimator();
  const follower = { role: "follower" } as unknown as State;
  const after = (ms: number, unapplied: number) =>
    estimate.observe(follower, { position: `${uuid}:1-10000`, unapplied }, ms);
  assert.equal(after(0, 0), 0);
  assert.equal(after(250, 5_000), 0, "it may be through in a moment");
  assert.equal(after(750, 4_900), 0);
  // 300 in 1500 ms.
  assert.equal(after(1_750, 4_700), 23_500);
  assert.equal(after(2_000, 0), 0);
});
