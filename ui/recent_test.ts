import assert from "node:assert/strict";
import type { Job } from "../agent/api/schemas.ts";
import { type Change, failedRebuilds, jobsToShow, recentFailovers } from "./recent.ts";

const at = "2026-11-23T15:00:00.000Z";
const now = Date.parse(at) + 60_000;

function rebuild(node: string, number: number, state: Job["state"], more = {}): Job {
  const times = { startedAt: at, endedAt: at };
  const rest = { step: "S7", word: "NONE", sentence: "", progress: null };
  return { node, number, kind: "rebuild", state, ...times, ...rest, ...more };
}

Deno.test("a failed rebuild is shown for a day, or until the next real one", () => {
  const failed = rebuild("a", 1, "failed");
  const others = [rebuild("b", 2, "done"), rebuild("b", 1, "failed")];
  const refused = rebuild("a", 3, "failed", { step: "S1" });
  const jobs = [refused, rebuild("a", 2, "done", { dryRun: true }), failed, ...others];
  assert.deepEqual(failedRebuilds(jobs, now), [failed]);
  assert.deepEqual(failedRebuilds(jobs, now + 24 * 3_600_000), []);
});

Deno.test("dry runs are not listed", () => {
  const real = rebuild("a", 1, "done");
  const dryRuns = Array.from({ length: 10 }, (_, n) => rebuild("b", n, "done", { dryRun: true }));
  const running = rebuild("c", 1, "running", { dryRun: true });
  assert.deepEqual(jobsToShow([running], [...dryRuns, real]), [real]);
});

Deno.test("a crashed primary that is elected again is the newest failover", () => {
  const change = (previous: string | null, primary: string, name: string) =>
    ({ at, previous, primary, cause: { name, message: "" } }) as Change;
  const again = change("c", "c", "server_unavailable");
  const failover = change("a", "b", "silence");
  const changes = [again, change("b", "c", "handed_over"), failover, change(null, "a", "founding")];
  assert.deepEqual(recentFailovers(changes, now), [again, failover]);
  const planned = [change("a", "b", "named"), change("a", "b", "successor_missing")];
  assert.deepEqual(recentFailovers(planned, now), []);
});
