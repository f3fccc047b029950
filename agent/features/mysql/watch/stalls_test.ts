/** How the monitor handles a server that is slow, stalled or frozen. */
import assert from "node:assert/strict";
import { followerFacts } from "../../../../tests/fakes/mysql_server.ts";
import { Stage } from "../../../../tests/fakes/watched_server.ts";
import type { PollResult } from "../../../../mysql/database_types.ts";

/** A poll of a server that cannot report the end of its binary log. */
function blockedPoll(written: string, waitSessions = 0): PollResult {
  const semiSyncSource = { ...followerFacts.semiSyncSource, waitSessions };
  const facts = { ...followerFacts, semiSyncSource, binlogEnd: null, blockedBinlogToken: written };
  return { kind: "seen", facts };
}

const stuck = "hung: its binary log is stalled: check its disk";

Deno.test("a stalled binary log means hung, unless commits wait for acknowledgements", async () => {
  const stage = new Stage();
  stage.watch.start();
  stage.look = blockedPoll("100", 1);
  await stage.clock.advance(30_000);
  assert.equal(stage.watch.condition, "blocked");
  stage.look = blockedPoll("100");
  await stage.clock.advance(900);
  assert.equal(stage.watch.condition, "alive", "patience begins when the last of them got through");
  await stage.clock.advance(600);
  assert.equal(stage.watch.condition, stuck);
  stage.look = blockedPoll("200");
  await stage.clock.advance(200);
  assert.equal(stage.watch.condition, "alive", "there is space again");
  stage.watch.stop();
});

Deno.test("a longer limit for disk stalls does not raise the poll timeout", async () => {
  const stage = new Stage();
  stage.stallMs = 15_000;
  stage.watch.start();
  stage.look = blockedPoll("100");
  await stage.clock.advance(14_000);
  assert.equal(stage.watch.condition, "alive");
  const said = stage.lines.filter((line) => line.startsWith("The binary log is stalled"));
  assert.equal(said.length, 1);
  stage.look = { kind: "seen", facts: followerFacts };
  await stage.clock.advance(500);
  stage.look = { kind: "failed", reason: "timeout", message: "slow" };
  await stage.clock.advance(1_500);
  assert.match(stage.watch.condition, /^hung: the server has not answered for 1\d\d\d ms/);
  stage.look = blockedPoll("200");
  await stage.clock.advance(16_000);
  assert.equal(stage.watch.condition, stuck);
  stage.watch.stop();
});

Deno.test("a stall caused by the agent is not a hang and does not raise the timeout", async () => {
  const stage = new Stage();
  stage.look = { kind: "seen", facts: followerFacts };
  stage.watch.start();
  await stage.clock.advance(500);
  stage.look = { kind: "failed", reason: "stalled", message: "no answer within 1000 ms" };
  await stage.clock.advance(2_500);
  assert.equal(stage.watch.condition, "alive");
  stage.lookMs = 900;
  stage.look = { kind: "seen", facts: followerFacts, stalled: true };
  await stage.clock.advance(1_500);
  stage.lookMs = 0;
  stage.look = { kind: "failed", reason: "timeout", message: "slow" };
  await stage.clock.advance(900 + 1_500);
  assert.match(stage.watch.condition, /^hung: the server has not answered for 1\d\d\d ms/);
  stage.watch.stop();
});

Deno.test("a saturated thread pool gets busy-timeout, and never counts as frozen", async () => {
  const stage = new Stage();
  stage.look = { kind: "seen", facts: followerFacts };
  stage.watch.start();
  await stage.clock.advance(500);
  stage.look = { kind: "failed", reason: "timeout", message: "slow", pooled: true };
  await stage.clock.advance(29_000);
  assert.equal(stage.watch.condition, "alive");
  await stage.clock.advance(2_000);
  assert.match(stage.watch.condition, /^hung/);
  assert.equal(stage.watch.frozen, false);
  stage.watch.stop();
});

/** Kinds of long outage. */
const outages: readonly (readonly [string, (stage: Stage, lost: boolean) => void])[] = [
  ["death", (stage, lost) => void (stage.runs = !lost)],
  ["job", (stage, lost) => void (stage.controlReason = lost ? "a rebuild has it" : null)],
  ["full disk", () => {}],
];

/** The binary log is locked when the outage begins; `look` is the poll result ten minutes later. */
async function recovered(
  set: (stage: Stage, lost: boolean) => void,
  look: PollResult,
): Promise<Stage> {
  const stage = new Stage();
  stage.startable = false;
  stage.look = blockedPoll("100");
  stage.watch.start();
  await stage.clock.advance(500);
  set(stage, true);
  await stage.clock.advance(600_000);
  set(stage, false);
  stage.look = look;
  await stage.clock.advance(800);
  assert.equal(stage.watch.condition, "alive");
  return stage;
}

for (const [outage, set] of outages) {
  Deno.test(`a server's ${outage} does not count as latency or raise the timeout`, async () => {
    const stage = await recovered(set, { kind: "seen", facts: followerFacts });
    stage.look = { kind: "failed", reason: "timeout", message: "slow" };
    await stage.clock.advance(1_500);
    assert.match(stage.watch.condition, /^hung: the server has not answered for 1\d\d\d ms/);
    stage.watch.stop();
  });

  Deno.test(`a binary log stall after a server's ${outage} is timed from its own start`, async () => {
    const stage = await recovered(set, blockedPoll(outage === "full disk" ? "200" : "100"));
    stage.watch.stop();
  });
}

Deno.test("a primary is not blocked for a minute while its replicas are logging in", async () => {
  const stage = new Stage();
  const semiSyncSource = { ...followerFacts.semiSyncSource, waitSessions: 1 };
  const facts = { ...followerFacts, semiSyncSource };
  stage.look = { kind: "seen", facts, replicasLoggingIn: true };
  stage.watch.start();
  await stage.clock.advance(50_000);
  assert.equal(stage.watch.condition, "alive");
  await stage.clock.advance(15_000);
  assert.equal(stage.watch.condition, "blocked");
  stage.watch.stop();
});

Deno.test("a leader with a witness first gets the time to lower its wait count", async () => {
  const stage = new Stage();
  const members = ["voter", "voter", "witness"].map((kind, id) => ({ id, kind }));
  Object.assign(stage.state.durable, { membership: { members } });
  stage.leads = true;
  stage.timing.raft = { electionMs: 10_000, minAcknowledgements: 0 };
  const semiSyncSource = { ...followerFacts.semiSyncSource, waitSessions: 1 };
  stage.look = {
    kind: "seen",
    facts: { ...followerFacts, semiSyncSource, replication: null },
    deadlocked: true,
  };
  stage.watch.start();
  await stage.clock.advance(9_000);
  assert.equal(stage.watch.condition, "blocked");
  await stage.clock.advance(2_000);
  assert.match(stage.watch.condition, /^hung: an account change waits/);
  stage.watch.stop();
});

Deno.test("a server whose logins are deadlocked with an account change counts as hung", async () => {
  const stage = new Stage();
  stage.look = { kind: "seen", facts: followerFacts, deadlocked: true };
  stage.watch.start();
  await stage.clock.advance(1_000);
  assert.match(stage.watch.condition, /^hung: an account change waits/);
  stage.look = { kind: "seen", facts: followerFacts };
  await stage.clock.advance(1_000);
  assert.equal(stage.watch.condition, "alive");
  stage.watch.stop();
});

Deno.test("the primary's process is checked every 20 ms for a SIGSTOP or a crash", async () => {
  const look = { kind: "seen", facts: followerFacts };
  const stage = Object.assign(new Stage(), { follows: false, look });
  stage.watch.start();
  await stage.clock.advance(1_000);
  stage.glances = 0;
  await stage.clock.advance(1_000);
  assert.equal(stage.glances, 50);
  Object.assign(stage, { frozen: true, lookMs: 5_000 });
  await stage.clock.advance(250);
  assert.equal(stage.watch.condition, "alive");
  await stage.clock.advance(110);
  assert.match(stage.watch.condition, /SIGSTOP/);
  stage.runs = false;
  await stage.clock.advance(20);
  assert.equal(stage.watch.condition, "dead: the server process has exited");
  stage.watch.stop();
});

Deno.test("a suspension of the agent does not count against the server, but only once", async () => {
  const stage = new Stage();
  const timeout = stage.look;
  stage.look = { kind: "seen", facts: followerFacts };
  stage.watch.start();
  await stage.clock.advance(1_000);
  stage.look = timeout;
  stage.clock.freeze(5_000);
  await stage.clock.advance(600);
  assert.equal(stage.watch.condition, "alive");
  stage.clock.freeze(5_000);
  await stage.clock.advance(200);
  assert.match(stage.watch.condition, /^hung: the server has not answered/);
  stage.watch.stop();
});

/** A server that has responded, and then changes as given. */
async function changedTo(change: Partial<Stage>): Promise<Stage> {
  const stage = new Stage();
  const { look } = stage;
  stage.look = { kind: "seen", facts: followerFacts };
  stage.watch.start();
  await stage.clock.advance(1_000);
  return Object.assign(stage, { look }, change);
}

Deno.test("a silent server is not hung while it commits, and gets busy-timeout after that", async () => {
  const stage = await changedTo({ commits: true, cpuShare: 1 });
  const { watch, clock } = stage;
  await clock.advance(120_000);
  assert.equal(watch.note, "MySQL is overloaded: it still commits, but has not answered for 2 min");
  stage.commits = false;
  await clock.advance(29_000);
  assert.deepEqual([watch.condition, watch.frozen], ["alive", false]);
  await clock.advance(2_000);
  assert.match(watch.condition, /^hung/);
  assert.equal(watch.frozen, false);
  stage.cpuShare = 0;
  await clock.advance(1_500);
  assert.equal(watch.frozen, true);
  watch.stop();
});

Deno.test("commits are seen on a server that has not answered since the agent started", async () => {
  const { watch, clock } = Object.assign(new Stage(), { commits: true, cpuShare: 1 });
  watch.start();
  await clock.advance(120_000);
  assert.doesNotMatch(watch.condition, /^hung/);
  assert.equal(watch.note, "MySQL is overloaded: it still commits, but has not answered for 2 min");
  watch.stop();
});

Deno.test("a binary log that stalls on a working disk gets busy-timeout", async () => {
  const { watch, clock } = await changedTo({ look: blockedPoll("100"), disksWork: true });
  await clock.advance(29_000);
  assert.deepEqual([watch.condition, watch.note], [
    "alive",
    "the binary log has been stalled for 29 s",
  ]);
  await clock.advance(2_000);
  assert.deepEqual([watch.condition, watch.frozen], [stuck, false]);
  watch.stop();
});

Deno.test("a poll that outlasts busy-timeout does not make a growing log look stalled", async () => {
  const stage = await changedTo({ lookMs: 35_000, disksWork: true });
  for (let written = 100; written <= 600; written += 100) {
    stage.look = blockedPoll(String(written));
    await stage.clock.advance(20_000);
    assert.equal(stage.watch.condition, "alive");
  }
  stage.watch.stop();
});

for (const lookMs of [600, 900, 2_500]) {
  Deno.test(`polls of ${lookMs} ms do not make a working disk look frozen`, async () => {
    const stage = await changedTo({ look: blockedPoll("100"), lookMs, disksWork: true });
    const { watch, clock } = stage;
    for (let seconds = 0; seconds < 25; seconds += 0.5) {
      await clock.advance(500);
      assert.deepEqual([watch.condition, watch.frozen], ["alive", false]);
    }
    watch.stop();
  });

  Deno.test(`a failed disk is found with polls of ${lookMs} ms`, async () => {
    const { watch, clock } = await changedTo({ look: blockedPoll("100"), lookMs });
    await clock.advance(1_000 + 3 * lookMs);
    assert.deepEqual([watch.condition, watch.frozen], [stuck, true]);
    watch.stop();
  });
}

Deno.test("a disk that failed in an earlier stall is tested again", async () => {
  const stage = await changedTo({ look: blockedPoll("100") });
  const { watch, clock } = stage;
  await clock.advance(2_000);
  Object.assign(stage, { look: { kind: "seen", facts: followerFacts }, disksWork: true });
  await clock.advance(600_000);
  Object.assign(stage, { look: blockedPoll("200"), lookMs: 2_500 });
  await clock.advance(3_000);
  assert.deepEqual([watch.condition, watch.frozen], ["alive", false]);
  watch.stop();
});

Deno.test("the shutdown of a stalled server is reported with its duration", async () => {
  const stage = await changedTo({});
  await stage.clock.advance(2_000);
  stage.look = { kind: "failed", reason: "refused", message: "nobody listens" };
  await stage.clock.advance(120_000);
  assert.match(stage.watch.condition, /shutting down/);
  assert.deepEqual([stage.watch.note, stage.watch.frozen], [
    "mysqld has been shutting down for 2 min",
    false,
  ]);
  stage.watch.stop();
});

Deno.test("a start that began before the agent is reported, and never counts as frozen", async () => {
  const { watch, clock } = Object.assign(new Stage(), { startPhase: "upgrade" });
  watch.start();
  await clock.advance(120_000);
  assert.deepEqual([watch.note, watch.frozen], [
    "mysqld has been starting for 2 min: upgrade",
    false,
  ]);
  watch.stop();
});

Deno.test("waiting commits do not count as blocked during an overload", async () => {
  const stage = await changedTo({ cpuShare: 1 });
  await stage.clock.advance(2_000);
  stage.look = blockedPoll("100", 1);
  await stage.clock.advance(9_000);
  assert.equal(stage.watch.condition, "alive");
  await stage.clock.advance(2_000);
  assert.equal(stage.watch.condition, "blocked");
  stage.watch.stop();
});

Deno.test("a rotation may wait for as long as a transaction is being sent", async () => {
  const look = blockedPoll("100", 1);
  const stage = await changedTo({ look: { ...look, sendsBinlog: true } as PollResult });
  await stage.clock.advance(120_000);
  assert.equal(stage.watch.condition, "blocked");
  stage.look = look;
  await stage.clock.advance(61_000);
  assert.equal(stage.watch.condition, stuck);
  stage.watch.stop();
});
