/** How the monitor handles a server that crashes or loses its files. */
import assert from "node:assert/strict";
import { followerFacts } from "../../../../tests/fakes/mysql_server.ts";
import { Stage } from "../../../../tests/fakes/watched_server.ts";
import { StartError } from "../../../../mysql/server/restart.ts";

Deno.test("a server without data is not started, and the status names the fix", async () => {
  const stage = new Stage();
  stage.runs = false;
  stage.emptyDirectory = "/db/data";
  stage.watch.start();
  await stage.clock.advance(5_000);
  assert.deepEqual(stage.done, []);
  assert.match(
    stage.watch.condition,
    /"\/db\/data" is empty: rebuild it with "xenon mysql rebuildme"/,
  );
  await assert.rejects(async () => {
    const started = stage.watch.startNow();
    await stage.clock.advance(200);
    await started;
  }, /^Error: its data directory "\/db\/data" is empty/);
  stage.emptyDirectory = null;
  await stage.clock.advance(1_000);
  assert.deepEqual(stage.done, ["start"]);
  stage.watch.stop();
});

Deno.test("a server whose disk is full is not started before there is space", async () => {
  const stage = new Stage();
  stage.runs = false;
  stage.fullDirectory = "/db/data";
  stage.watch.start();
  await stage.clock.advance(120_000);
  assert.deepEqual(stage.done, []);
  assert.match(stage.watch.condition, /^dead: the disk of its data directory "\/db\/data" is full/);
  stage.fullDirectory = null;
  await stage.clock.advance(1_000);
  assert.deepEqual(stage.done, ["start"]);
  stage.watch.stop();
});

Deno.test("no rewind is attempted while the disk is full", async () => {
  const stage = new Stage();
  stage.runs = false;
  stage.fullDirectory = "/db/data";
  stage.beforeStart = () => void stage.done.push("rewind");
  stage.watch.start();
  await stage.clock.advance(5_000);
  stage.fullDirectory = null;
  await stage.clock.advance(1_000);
  assert.deepEqual(stage.done, ["rewind", "start"]);
  stage.watch.stop();
});

Deno.test("a server that systemd started on a full disk is reported as waiting for space", async () => {
  const stage = new Stage();
  stage.look = { kind: "seen", facts: followerFacts };
  stage.watch.start();
  await stage.clock.advance(1_000);
  stage.runs = false;
  stage.fullDirectory = "/db/data";
  await stage.clock.advance(200);
  stage.runs = true;
  stage.look = { kind: "failed", reason: "refused", message: "nobody listens" };
  await stage.clock.advance(1_000);
  assert.match(stage.watch.condition, /^dead: the disk of its data directory "\/db\/data" is full/);
  stage.look = { kind: "seen", facts: followerFacts };
  await stage.clock.advance(1_000);
  assert.equal(stage.watch.condition, "alive");
  stage.watch.stop();
});

Deno.test("a start that an operator's stop ends is not a failed start", async () => {
  const stage = new Stage();
  stage.runs = false;
  stage.startable = false;
  stage.watch.start();
  while (stage.lines.length === 0) await stage.clock.advance(1);
  stage.stopped = true;
  await stage.clock.advance(900);
  assert.deepEqual(stage.lines, ["Starting the server because it is not running"]);
  stage.watch.stop();
});

Deno.test("a failed start is logged once, on one line", async () => {
  const stage = new Stage();
  stage.runs = false;
  stage.startable = false;
  stage.watch.start();
  await stage.clock.advance(900);
  assert.equal(stage.watch.condition, "dead: it exited during startup: see its error log");
  assert.deepEqual(stage.lines.slice(0, 2), [
    "Starting the server because it is not running",
    "The server exited during startup; its log says: | no memory",
  ]);
  stage.watch.stop();
});

Deno.test("a server that systemd starts is also reported as starting", async () => {
  const stage = new Stage();
  Object.assign(stage, { runs: false, upgrading: true });
  stage.watch.start();
  await stage.clock.advance(900);
  stage.runs = true;
  await stage.clock.advance(900);
  assert.deepEqual([stage.watch.condition, stage.done], ["it is still starting", []]);
  stage.watch.stop();
});

Deno.test("a slow start, as after an upgrade, is reported as starting", async () => {
  const stage = new Stage();
  stage.runs = false;
  stage.watch.start();
  await stage.clock.advance(900);
  assert.deepEqual(stage.done, ["start"]);
  assert.equal(stage.watch.condition, "it is still starting");
  assert.equal(stage.watch.starting, true);
  stage.frozen = true;
  await stage.clock.advance(900);
  assert.equal(stage.watch.starting, false, "nobody waits for one that is stopped");
  stage.watch.stop();
});

Deno.test("a start that has taken ten minutes is no longer expected to end soon", async () => {
  const stage = new Stage();
  stage.runs = false;
  stage.watch.start();
  await stage.clock.advance(1_000);
  stage.clock.freeze(598_000);
  assert.equal(stage.watch.starting, true);
  await stage.clock.advance(2_000);
  assert.equal(stage.watch.starting, false);
  stage.watch.stop();
});

Deno.test("restarts of a crashing server back off, and the status shows it", async () => {
  const stage = new Stage();
  stage.look = { kind: "seen", facts: followerFacts };
  stage.watch.start();
  for (let deaths = 0; deaths < 4; deaths++) {
    while (!stage.runs) await stage.clock.advance(100);
    await stage.clock.advance(1_000);
    assert.equal(stage.watch.starting, false);
    stage.runs = false;
    stage.look = { kind: "failed", reason: "refused", message: "nobody listens" };
    await stage.clock.advance(1_000);
    if (deaths < 3) stage.look = { kind: "seen", facts: followerFacts };
  }
  assert.match(stage.watch.condition, /^dead: it crashed soon after starting.*"xenon mysql start"/);
  stage.watch.stop();
});

Deno.test("a server whose data directory was emptied is killed, so that it stops acknowledging", async () => {
  const stage = new Stage();
  stage.look = { kind: "seen", facts: { ...followerFacts, dataDirectory: "/db/data" } };
  // The option files name another directory than the server does.
  stage.emptyDirectory = "/var/lib/mysql";
  stage.watch.start();
  await stage.clock.advance(3_000);
  assert.deepEqual(stage.done, []);
  stage.emptyDirectory = "/db/data";
  await stage.clock.advance(2_000);
  assert.deepEqual(stage.done, ["kill"]);
  assert.match(
    stage.lines.join("\n"),
    /Killing the server because its data directory "\/db\/data" has been emptied/,
  );
  assert.match(stage.watch.condition, /rebuild it with "xenon mysql rebuildme"/);
  stage.watch.stop();
});

Deno.test("a start that creates no process reports its cause without error log lines", async () => {
  const causes = [
    [
      new Error("Cannot use mysqld: there is no program /x"),
      "dead: Cannot use mysqld: there is no program /x",
    ],
    [
      new StartError('Cannot start "x" as it ended at once', "old log lines"),
      'dead: Cannot start "x" as it ended at once: see its error log',
    ],
  ] as const;
  for (const [startError, condition] of causes) {
    const stage = new Stage();
    Object.assign(stage, { runs: false, startError });
    stage.watch.start();
    await stage.clock.advance(5_000);
    assert.equal(stage.watch.condition, condition);
    stage.watch.stop();
  }
});

Deno.test("a server is started after its package upgrade, not during it", async () => {
  const stage = new Stage();
  stage.runs = false;
  stage.upgrading = true;
  stage.watch.start();
  await stage.clock.advance(10_000);
  assert.deepEqual(stage.done, []);
  assert.match(stage.watch.condition, /package is being upgraded/);
  stage.upgrading = false;
  await stage.clock.advance(1_000);
  assert.deepEqual(stage.done, ["start"]);
  stage.watch.stop();
});

Deno.test("a start is dropped if an operator stops the server during its checks", async () => {
  const stage = new Stage();
  stage.runs = false;
  stage.beforeStart = () => void (stage.stopped = true);
  stage.watch.start();
  await stage.clock.advance(5_000);
  assert.deepEqual(stage.done, []);
  stage.watch.stop();
});

Deno.test("a start is dropped if a job takes control during its checks", async () => {
  const stage = new Stage();
  stage.runs = false;
  stage.beforeStart = () => void (stage.controlReason = "job 1 is rebuilding it");
  stage.watch.start();
  await stage.clock.advance(5_000);
  assert.deepEqual(stage.done, []);
  stage.watch.stop();
});

Deno.test("only a very long timing makes polls, checks and searches less frequent", async () => {
  const cases = [
    { heartbeatMs: 1_000, hungMs: 60_000, leads: false, expected: [60, 750, 15] },
    { heartbeatMs: 5_000, hungMs: 2_000, leads: false, expected: [60, 750, 15] },
    { heartbeatMs: 5_000, hungMs: 60_000, leads: false, expected: [10, 75, 3] },
    { heartbeatMs: 5_000, hungMs: 60_000, leads: true, expected: [30, 75, 3] },
  ];
  for (const { heartbeatMs, hungMs, leads, expected } of cases) {
    const timing = { raft: { heartbeatMs }, mysql: { hungMs } };
    const look = { kind: "seen", facts: followerFacts };
    const stage = Object.assign(new Stage(), { follows: false, leads, look, timing });
    stage.watch.start();
    await stage.clock.advance(3_000);
    Object.assign(stage, { polls: 0, glances: 0 });
    await stage.clock.advance(15_000);
    const { polls, glances } = stage;
    Object.assign(stage, { runs: false, stopped: true });
    await stage.clock.advance(200);
    assert.match(stage.watch.condition, /^dead/);
    stage.searches = 0;
    await stage.clock.advance(15_000);
    assert.deepEqual([polls, glances, stage.searches], expected);
    stage.watch.stop();
  }
});
