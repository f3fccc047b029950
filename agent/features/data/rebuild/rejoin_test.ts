import assert from "node:assert/strict";
import { FakeClock } from "../../../../tests/fakes/clock.ts";
import { noRejoin, rejoinDue, type RejoinFacts, watchRejoin } from "./rejoin.ts";

const invalid = { role: "INVALID", leader: "c:1", jobRuns: false, onlyCopy: false };

/** The seconds at which a rebuild starts, given the node's state at each second. */
function begun(looks: (second: number) => Omit<RejoinFacts, "at">, seconds: number): number[] {
  let memory = noRejoin;
  const found: number[] = [];
  for (let second = 0; second < seconds; second++) {
    const due = rejoinDue(memory, { at: 1_000 * second, ...looks(second) });
    memory = due.memory;
    if (due.begin) found.push(second);
  }
  return found;
}

Deno.test("rejoinDue() starts a rebuild when the node stays INVALID, and backs off after failures", () => {
  assert.deepEqual(begun(() => invalid, 600), [5, 65, 185, 425]);
});

Deno.test("rejoinDue() waits for a leader, and while a job runs", () => {
  assert.deepEqual(begun(() => ({ ...invalid, leader: "" }), 100), []);
  assert.deepEqual(begun(() => ({ ...invalid, jobRuns: true }), 100), []);
  assert.deepEqual(begun((second) => ({ ...invalid, jobRuns: second < 10 }), 20), [15]);
});

Deno.test("rejoinDue() never discards data that exists only here", () => {
  assert.deepEqual(begun(() => ({ ...invalid, onlyCopy: true }), 600), []);
});

Deno.test("rejoinDue() ignores a brief INVALID state, and resets when the node is healthy", () => {
  assert.deepEqual(
    begun((second) => second % 4 === 3 ? { ...invalid, role: "CANDIDATE" } : invalid, 40),
    [],
  );
  const again = (second: number) => second === 30 ? { ...invalid, role: "FOLLOWER" } : invalid;
  assert.deepEqual(begun(again, 60), [5, 36]);
});

Deno.test("watchRejoin() starts rebuilds only while it is enabled, and after an upgrade", async () => {
  const clock = new FakeClock();
  let wanted = false;
  let mixed = true;
  let begins = 0;
  const stop = watchRejoin({
    clock,
    log: { write: () => {} },
    wanted: () => wanted,
    facts: () => invalid,
    hasMixedVersions: () => Promise.resolve(mixed),
    begin: () => Promise.resolve(void begins++),
  });
  await clock.advance(20_000);
  assert.equal(begins, 0, "the configuration leaves it to a person");
  wanted = true;
  await clock.advance(20_000);
  assert.equal(begins, 0, "the rebuild would be refused");
  mixed = false;
  await clock.advance(1_000);
  assert.equal(begins, 1, "the wait was no failed attempt");
  stop();
  assert.equal(clock.waiting, 0);
});
