import assert from "node:assert/strict";
import type { LeadershipRecord } from "../../../schemas/history.ts";
import {
  type HealthMemory,
  type PrimaryStatus,
  redundancyEvents,
  watchHealth,
} from "./health_events.ts";

type Period = readonly [seconds: number, primary: string, fault?: "replica" | "backup"];

/** The events that the node `self` sends, each with its time in seconds. */
function sentBy(self: string, ...periods: readonly Period[]): string {
  let memory: HealthMemory = { record: { open: [], events: [] }, differsSince: {} };
  let at = 0;
  for (const [seconds, id, fault] of periods) {
    const status: PrimaryStatus = {
      ...{ id, cluster: "c", term: 1, quorum: { n: 3, q: 2, k: 1 } },
      tolerance: { losses: fault === "replica" ? 0 : 1, message: "", reasons: [] },
      warnings: fault === "backup" ? [{ name: "backup_overdue", message: "" }] : [],
    };
    for (const end = at + 1_000 * seconds; at < end; at += 5_000) {
      memory = watchHealth(memory, status, { self, at, date: at });
    }
  }
  return memory.record.events.map(({ type, at }) => `${type} ${at / 1_000}`).join(", ");
}

Deno.test("a fault that lasts a minute causes one event, and its end another", () => {
  assert.equal(
    sentBy("a", [300, "a", "replica"], [60, "a"]),
    "tolerance_reduced 60, tolerance_restored 310",
  );
  assert.equal(
    sentBy("a", [300, "a", "backup"], [60, "a"]),
    "backup_failing 60, backup_resumed 310",
  );
  assert.equal(sentBy("a", [55, "a", "replica"], [5, "a"], [55, "a", "replica"]), "");
});

Deno.test("a new primary reports the end of what the former one has reported", () => {
  const periods: Period[] = [[100, "a", "backup"], [5, "b"], [95, "b", "backup"], [60, "b"]];
  assert.equal(sentBy("a", ...periods), "backup_failing 60");
  assert.equal(sentBy("b", ...periods), "backup_resumed 210");
});

Deno.test("an event has the name of its cause for programs, and its title for people", () => {
  const status: PrimaryStatus = {
    ...{ id: "a", cluster: "c", term: 1, quorum: { n: 3, q: 2, k: 1 } },
    tolerance: { losses: 0, message: "", reasons: [{ name: "silent", node: "b" }] },
    warnings: [{ name: "backup_overdue", message: "s3cret" }],
  };
  const memory = { record: { open: [], events: [] }, differsSince: { tolerance: 0, backup: 0 } };
  const { events } = watchHealth(memory, status, { self: "a", at: 60_000, date: 0 }).record;
  assert.deepEqual(events.map(({ name }) => name), ["silent", "backup_overdue"]);
  assert.deepEqual(events.map(({ text }) => text), [
    "The cluster tolerates 0 instead of 1 failures. b: The agent does not respond to the leader. See xenon why",
    "Backups are failing. A backup failed or is late. See xenon why",
  ]);
});

Deno.test("a node sends its own changes of redundancy, with the term in which they happened", () => {
  const at = (ms: number) => new Date(ms).toISOString();
  const parts = [9, 2].map((term) => ({ node: "a", cluster: "c", term, at: at(term) }));
  const own = { node: "a", kind: "redundancy_reduced", at: at(5), message: "Too few" };
  const events = [own, { ...own, node: "b" }, { ...own, kind: "read_only" }];
  assert.deepEqual(redundancyEvents("a", events, parts as LeadershipRecord[]), [
    { type: own.kind, name: own.kind, at: 5, cluster: "c", term: 2, text: "Too few" },
  ]);
});
