import assert from "node:assert/strict";
import { settle } from "../../tests/fakes/clock.ts";
import { DatabaseError } from "../client/client_error.ts";
import { applierHasFailed, type ReplicationFacts } from "../facts/facts.ts";
import { followerFacts, followerWith } from "../../tests/fakes/mysql_server.ts";
import { isApplierHeld, isReceiverHeld } from "./operator_holds.ts";
import { follow } from "../plans/plan_follow.ts";
import type { ThreadRecord } from "./thread_tracking.ts";
import { KilledAppliers, ReplicationThreads } from "./threads.ts";

const stopped = { receiver: "stopped", applier: "stopped" } as const;

class Replica {
  readonly lines: string[] = [];
  record: ThreadRecord | null = null;
  threads = this.newAgent();

  newAgent(): ReplicationThreads {
    return new ReplicationThreads({
      read: () => this.record,
      write: (record) => void (this.record = record),
      written: () => Promise.resolve(),
      hold: () => null,
      isMember: () => true,
      log: (_, line) => void this.lines.push(line),
    });
  }

  poll(replication: Partial<ReplicationFacts> = {}, startedAt = 100, mark = this.threads.mark) {
    return this.threads.observe({ ...followerWith({ replication }), startedAt }, mark);
  }
}

function running(): Replica {
  const replica = new Replica();
  replica.poll();
  return replica;
}

Deno.test("a thread that stops without an error in the same server run is held", () => {
  const replica = running();
  replica.threads = replica.newAgent();
  assert.ok(isApplierHeld(replica.poll(stopped)));
  assert.ok(isReceiverHeld(replica.poll(stopped, 200)));
  assert.ok(!isApplierHeld(replica.poll({}, 200)));
});

Deno.test("threads that a server restart or an error stopped are not held", () => {
  assert.ok(!isApplierHeld(running().poll(stopped, 200)));
  assert.ok(!isApplierHeld(running().poll({ applier: "stopped", applierErrorNumber: 1205 })));
  assert.ok(!isReceiverHeld(running().poll({ receiver: "stopped", receiverErrorNumber: 13114 })));
});

Deno.test("a START that fails between two polls ends the hold of a receiver", () => {
  const failed = { receiver: "stopped", receiverErrorNumber: 13114 } as const;
  const started = running();
  const restarted = running();
  for (const replica of [started, restarted]) {
    assert.ok(isReceiverHeld(replica.poll({ receiver: "stopped" })));
  }
  assert.ok(!isReceiverHeld(started.poll(failed)));
  assert.ok(isReceiverHeld(restarted.poll(failed, 200)), "a server restart is not a START");
  assert.ok(isReceiverHeld(restarted.poll(failed, 200)), "the error is not new");
});

Deno.test("a thread that a shutdown ended is held only until the restart", async () => {
  const replica = running();
  replica.poll({ applier: "stopped" });
  await replica.threads.trackShutdown(() => Promise.resolve());
  assert.ok(isReceiverHeld(replica.poll(stopped)));
  replica.threads = replica.newAgent();
  const { operator } = replica.poll(stopped, 200);
  assert.deepEqual([operator?.receiver, operator?.applier], [false, true]);
});

Deno.test("an applier with an UNTIL stays held after a server restart", () => {
  const replica = running();
  replica.poll({ until: "SQL_BEFORE_GTIDS" });
  assert.ok(isApplierHeld(replica.poll(stopped, 200)));
});

Deno.test("an applier that is first seen stopped beside a running receiver is held", () => {
  assert.ok(isApplierHeld(new Replica().poll({ applier: "stopped" })));
  assert.ok(!isApplierHeld(new Replica().poll(stopped)));
});

Deno.test("a STOP of the agent that takes effect late is not taken for an operator's", async () => {
  const replica = running();
  const late = new DatabaseError("late", { kind: "timeout", code: "ETIMEDOUT", errno: 0 });
  await assert.rejects(replica.threads.track("stopReceiver", () => Promise.reject(late)), late);
  replica.poll();
  assert.ok(!isReceiverHeld(replica.poll({ receiver: "stopped" })));
});

Deno.test("a slow STOP that outlasts the agent is not taken for an operator's", () => {
  const replica = running();
  void replica.threads.track("stopApplier", () => new Promise(() => {}));
  replica.threads = replica.newAgent();
  replica.poll();
  assert.ok(!isApplierHeld(replica.poll({ applier: "stopped" })));
});

Deno.test("a STOP of the receiver that never took effect does not hide an operator's", async () => {
  const replica = running();
  const late = new DatabaseError("late", { kind: "timeout", code: "ETIMEDOUT", errno: 0 });
  await assert.rejects(replica.threads.track("stopReceiver", () => Promise.reject(late)), late);
  for (let polls = 0; polls <= 300; polls++) replica.poll();
  assert.ok(isReceiverHeld(replica.poll({ receiver: "stopped" })));
});

Deno.test("a poll that overlaps a statement for the receiver shows a stopped applier", async () => {
  const replica = running();
  const { mark } = replica.threads;
  await replica.threads.track("stopReceiver", () => Promise.resolve());
  assert.ok(isApplierHeld(replica.poll(stopped, 100, mark)));
});

Deno.test("a poll that began before a START of the agent proves no stop", async () => {
  const replica = running();
  replica.poll(stopped, 200);
  const { mark } = replica.threads;
  await replica.threads.track("startReplica", () => Promise.resolve());
  assert.ok(!isApplierHeld(replica.poll(stopped, 200, mark)));
  assert.deepEqual(replica.lines, [
    "Started the replication receiver (IO thread): the server was restarted",
    "Started the replication applier (SQL thread): the server was restarted",
  ]);
});

Deno.test("a manual START ends a hold, even if an election stops the receiver before a poll", async () => {
  const replica = running();
  assert.ok(isReceiverHeld(replica.poll({ receiver: "stopped" })));
  await replica.threads.track("stopReceiver", () => Promise.resolve());
  assert.ok(!isReceiverHeld(replica.poll({ receiver: "stopped" })));
});

Deno.test("a poll that began before a manual START proves no stop", async () => {
  const replica = running();
  await replica.threads.track("stopReceiver", () => Promise.resolve());
  const { mark } = replica.threads;
  replica.poll();
  assert.ok(!isReceiverHeld(replica.poll({ receiver: "stopped" }, 100, mark)));
});

Deno.test("a recreated channel gets the delay that the replica had", () => {
  const replica = running();
  const delayed = replica.poll({ delaySeconds: 3600 });
  const rebuilt = { ...delayed, serverUuid: "another", startedAt: 200, replication: null };
  const source = { host: "b", port: 3306, user: "repl", password: "secret" };
  const facts = replica.threads.observe(rebuilt, replica.threads.mark);
  const plan = follow(facts, { source, acknowledge: true });
  assert.ok(plan.kind === "run");
  assert.ok(plan.statements.some(({ sql }) => sql.includes("SOURCE_DELAY = 3600")));
});

Deno.test("a killed receiver is not held, unless a STOP may have ended it", async () => {
  for (
    const [kills, stops, held] of [[1, 0, false], [0, 1, true], [1, 1, true], [0, 0, true]] as const
  ) {
    const replica = running();
    const detect = (receiver: "running" | "stopped", counters: Record<string, number>) => {
      const rows = Object.entries(counters).map(([Variable_name, Value]) => ({
        Variable_name,
        Value,
      }));
      return replica.threads.detectKill(
        followerWith({ replication: { receiver } }),
        () => Promise.resolve(rows),
      );
    };
    await detect("running", { Com_kill: 0, Com_replica_stop: 0 });
    await settle();
    const detection = detect("stopped", { Com_kill: kills, Com_replica_stop: stops });
    assert.ok(isReceiverHeld(replica.poll({ receiver: "stopped" })), "until the cause is known");
    await detection;
    assert.equal(isReceiverHeld(replica.poll({ receiver: "stopped" })), held);
  }
});

const torn = followerWith({ replication: { applier: "stopped", applierErrorNumber: 13121 } });
const applying = followerWith({ replication: { applier: "running" } });

function gaveUp(facts: typeof torn): boolean {
  return facts.replication !== null && applierHasFailed(facts.replication);
}

Deno.test("the error of an applier that the agent killed is ignored until it runs again", () => {
  const ended = new KilledAppliers();
  assert.equal(gaveUp(ended.withoutKillError(torn)), true, "nobody ended it");
  ended.note(0);
  assert.equal(gaveUp(ended.withoutKillError(torn)), true);
  ended.note(2);
  // A poll that started before the kill.
  ended.withoutKillError(applying);
  assert.equal(gaveUp(ended.withoutKillError(torn)), false);
  assert.equal(gaveUp(ended.withoutKillError(torn)), false);
  ended.withoutKillError(applying);
  assert.equal(gaveUp(ended.withoutKillError(torn)), true, "another run of the applier");
});

Deno.test("the error is not ignored if received transactions remain unapplied", () => {
  const ended = new KilledAppliers();
  ended.note(1);
  const received = followerFacts.executed.replace("-10", "-11");
  assert.equal(gaveUp(ended.withoutKillError({ ...torn, received })), true);
});
