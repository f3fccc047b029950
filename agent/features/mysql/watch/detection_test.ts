import assert from "node:assert/strict";
import { followerFacts } from "../../../../tests/fakes/mysql_server.ts";
import { detect, type Moment, newDetection, type Observation } from "./detection.ts";

const now: Moment = {
  ...{ at: 0, hungMs: 1_000, busyMs: 30_000, diskTimeoutMs: 0, stoppedMs: 300, patienceMs: 0 },
  ...{ paused: false, isRecorded: false, isPrimary: false },
};
const answers: Observation = {
  kind: "answered",
  poll: { kind: "seen", facts: followerFacts },
  ...{ begun: 0, generation: 0, located: true },
};
const refuses: Observation = {
  kind: "failed",
  poll: { kind: "failed", reason: "refused", message: "nobody listens" },
};

const ends: readonly (readonly [string, boolean, readonly Observation[]])[] = [
  ["that answered until then was killed", true, [answers]],
  ["that refused connections was asked to stop", false, [answers, refuses]],
  ["that never answered may have been asked to stop", false, []],
  ["that still refuses at its start was killed later", true, [refuses, answers]],
  ["that was left to a job is not known", false, [answers, { kind: "controlled", reason: "job" }]],
];

for (const [which, expected, observations] of ends) {
  Deno.test(`a server ${which}`, () => {
    const before = observations.reduce((state, seen) => detect(state, seen, now), newDetection(0));
    const { killed, run } = detect(before, { kind: "exited", reason: "gone" }, now);
    assert.deepEqual([killed, run], [expected, "new"]);
  });
}
