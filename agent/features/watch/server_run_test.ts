import assert from "node:assert/strict";
import { ServerRun } from "./server_run.ts";

const ends: readonly (readonly [string, boolean, (run: ServerRun) => void])[] = [
  ["that answered until then was killed", true, (run) => run.answers()],
  ["whose door had closed was asked to stop", false, (run) => {
    run.answers();
    run.refuses();
  }],
  ["that never answered may have been asked to stop", false, () => {}],
  ["that still refuses at its start was killed later", true, (run) => {
    run.refuses();
    run.answers();
  }],
  ["that was left to a job is not known", false, (run) => {
    run.answers();
    run.forget();
  }],
];

for (const [which, killed, happens] of ends) {
  Deno.test(`a server ${which}`, () => {
    const run = new ServerRun();
    happens(run);
    run.ended();
    assert.deepEqual([run.killed, run.answered], [killed, false]);
  });
}
