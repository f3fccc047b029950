import assert from "node:assert/strict";
import {
  isEnding,
  isReleased,
  livenessOf,
  mayBecomeServer,
  parseProcessStat,
  type ProcessStat,
} from "./process_stat.ts";

const line = statLine({});

interface StatChange {
  readonly name?: string;
  readonly state?: string;
  readonly flags?: number;
  readonly threads?: number;
  readonly signals?: number;
}

function statLine(change: StatChange) {
  const { name = "mysqld", state = "S", flags = 4194304, threads = 31, signals = 0 } = change;
  return `4512 (${name}) ${state} 4468 4468 2160 0 -1 ${flags} 124867 307 0 0 35 103 0 0 20 0` +
    ` ${threads} 0 81227 1010577408 136437 18446744073709551615 1 1 0 0 0 ${signals} 0\n`;
}

function statOf(change: StatChange): ProcessStat {
  const stat = parseProcessStat(statLine(change));
  assert.ok(stat !== undefined);
  return stat;
}

Deno.test("parseProcessStat() reads id, state, flags, threads and start time", () => {
  assert.deepEqual(parseProcessStat(line), {
    pid: 4512,
    parent: 4468,
    session: 2160,
    state: "S",
    flags: 4194304,
    threads: 31,
    startTime: "81227",
    killed: false,
  });
});

Deno.test("parseProcessStat() is not fooled by a name with spaces and parentheses", () => {
  const stat = parseProcessStat(statLine({ name: "a) Z 1 (b c" }));
  assert.equal(stat?.state, "S");
  assert.equal(stat?.startTime, "81227");
});

Deno.test("parseProcessStat() returns undefined for malformed text", () => {
  for (const text of ["", "4512", "4512 (mysqld", "4512 (mysqld) S 1 2", "x (y) S 1 2 3 4 5 z"]) {
    assert.equal(parseProcessStat(text), undefined, text);
  }
});

Deno.test("livenessOf() names each state of a process", () => {
  const of = (state: string) => livenessOf(parseProcessStat(statLine({ state })), "81227");
  assert.deepEqual(
    ["R", "S", "I", "D", "T", "t", "Z", "X"].map(of),
    [
      "running",
      "running",
      "running",
      "uninterruptible",
      "stopped",
      "stopped",
      "dead",
      "dead",
    ],
  );
});

Deno.test("livenessOf() reports an exiting process as dead while its state is still R", () => {
  assert.equal(livenessOf(parseProcessStat(statLine({ flags: 4194304 | 0x4 })), "81227"), "dead");
});

Deno.test("livenessOf() reports a reused pid as dead", () => {
  assert.equal(livenessOf(parseProcessStat(line), "81228"), "dead");
  assert.equal(livenessOf(undefined, "81227"), "dead");
});

Deno.test("isEnding() detects a pending SIGKILL, and no other signal", () => {
  const of = (change: StatChange) => isEnding(statOf(change));
  assert.equal(of({}), false);
  assert.equal(of({ signals: 256 }), true);
  assert.equal(of({ signals: 16384 | 256 }), true);
  assert.equal(of({ signals: 16384 }), false);
  assert.equal(of({ state: "Z" }), true);
});

Deno.test("mayBecomeServer() is false for kernel threads and exiting processes", () => {
  const of = (change: StatChange) => mayBecomeServer(statOf(change));
  assert.equal(of({}), true);
  assert.equal(of({ flags: 0x208040 }), false);
  assert.equal(of({ flags: 4194304 | 0x4 }), false);
  assert.equal(of({ signals: 256 }), false);
});

Deno.test("isReleased() waits for the last thread of a dead process", () => {
  const of = (threads: number, state = "Z") =>
    isReleased(parseProcessStat(statLine({ state, threads })), "81227");
  assert.equal(of(1), true);
  assert.equal(of(2), false);
  assert.equal(of(1, "S"), false);
  assert.equal(isReleased(undefined, "81227"), true);
  assert.equal(isReleased(parseProcessStat(line), "1"), true);
});
