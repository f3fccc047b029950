import assert from "node:assert/strict";
import {
  noRestarts,
  noteAnswer,
  noteStart,
  type RestartHistory,
  restartWaitMs,
} from "./restart.ts";

function startedTimes(count: number, at: number): RestartHistory {
  let history = noRestarts;
  for (let start = 0; start < count; start++) history = noteStart(history, at);
  return history;
}

Deno.test("restartWaitMs() does not delay the first start", () => {
  assert.equal(restartWaitMs(noRestarts, 12345), 0);
});

Deno.test("restartWaitMs() doubles from one second to one minute", () => {
  const waits = [1, 2, 3, 4, 5, 6, 7, 8, 100].map((count) =>
    restartWaitMs(startedTimes(count, 0), 0)
  );
  assert.deepEqual(waits, [1000, 2000, 4000, 8000, 16000, 32000, 60000, 60000, 60000]);
});

Deno.test("restartWaitMs() counts the time that has passed since the start", () => {
  assert.equal(restartWaitMs(startedTimes(3, 10_000), 11_500), 2_500);
  assert.equal(restartWaitMs(startedTimes(3, 10_000), 14_000), 0);
});

Deno.test("a server that responded for five seconds is restarted immediately", () => {
  const answering = noteAnswer(startedTimes(9, 0), 3_000);
  assert.equal(restartWaitMs(noteAnswer(answering, 8_000), 8_000), 0);
  assert.equal(restartWaitMs(noteAnswer(answering, 7_999), 8_000), 52_000);
});

Deno.test("responses of an earlier process do not reset the backoff", () => {
  const again = noteStart(noteAnswer(startedTimes(9, 0), 3_000), 60_000);
  assert.equal(restartWaitMs(noteAnswer(again, 63_000), 63_000), 57_000);
});

Deno.test("a server that never comes up is retried once a minute", () => {
  assert.equal(restartWaitMs(noteStart(startedTimes(9, 0), 60_000), 60_000), 60_000);
});
