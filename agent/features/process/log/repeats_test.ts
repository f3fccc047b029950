import assert from "node:assert/strict";
import { RepeatFilter } from "./repeats.ts";

const nobody = { role: "follower", leader: null } as const;
const led = { role: "follower", leader: {} } as const;

Deno.test("a node without a leader logs its first elections, then only summaries", () => {
  const repeats = new RepeatFilter();
  const lines: string[] = [];
  const report = (message: string, state: typeof nobody | typeof led, at: number) => {
    const line = repeats.hear(message, state, at);
    if (line !== null) lines.push(line);
  };
  report("Following a in term 4", led, 0);
  report("No leader in term 4: a is gone", nobody, 900);
  for (let second = 1; second <= 600; second++) {
    report(`Candidate in term ${second}`, nobody, second * 1000);
    report(`No leader in term ${second}: no answer from a and b`, nobody, second * 1000 + 500);
  }
  const rounds = [1, 2, 3].flatMap((round) => [
    `Candidate in term ${round}`,
    `No leader in term ${round}: no answer from a and b`,
  ]);
  const count = (seconds: number, term: number) =>
    `Repeated ${2 * seconds} times in ${seconds} s: No leader in term 4: a is gone; ` +
    `Candidate in term ${term}; No leader in term ${term}: no answer from a and b`;
  assert.deepEqual(lines.slice(0, 8), [
    "Following a in term 4",
    "No leader in term 4: a is gone",
    ...rounds,
  ]);
  assert.deepEqual(lines.slice(8), [
    count(60, 63),
    count(180, 183),
    count(540, 543),
  ]);
});

Deno.test("a leader, or a follower with a leader, logs every message", () => {
  const repeats = new RepeatFilter();
  const leading = { role: "leader" } as const;
  for (let at = 0; at < 9; at++) {
    assert.equal(repeats.hear("Leading term 5", leading, at), "Leading term 5");
    assert.equal(
      repeats.hear("Candidate in term 6", { role: "candidate" }, at),
      "Candidate in term 6",
    );
  }
});
