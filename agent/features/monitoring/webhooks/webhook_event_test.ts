/** Which node sends which event, and when. */
import assert from "node:assert/strict";
import type { LeadershipRecord, Lost, Won } from "../../../schemas/history.ts";
import { plannedEvents } from "./webhook_event.ts";

const start = Date.parse("2026-07-31T15:58:33Z");
const won: Won = {
  kind: "won",
  cluster: "c",
  term: 7,
  node: "b:1",
  at: new Date(start).toISOString(),
  revision: 2,
  before: { id: "a:1", term: 6 },
  stood: "named",
  unreachableMs: 200,
  votes: [],
  steps: [{ name: "elected", message: "elected", ms: 10 }],
  openMs: 250,
};
const lost: Lost = {
  kind: "lost",
  cluster: "c",
  term: 6,
  node: "a:1",
  at: new Date(start - 100).toISOString(),
  revision: 1,
  reasons: [{ name: "server_unavailable", health: "dead" }],
  message: "my server is dead",
  opened: true,
  downtimeMs: 320,
  givenUp: "",
  pendingRequest: null,
};

const planned = (
  self: string,
  parts: readonly LeadershipRecord[],
  leaderlessSinceMs: number | null = null,
) => plannedEvents({ self, parts, leaderlessSinceMs });

Deno.test("the elected node reports a change as soon as it has the former leader's record", () => {
  const [told, ...more] = planned("b:1", [won, lost]);
  assert.deepEqual([told?.dueMs, more], [start + 250, []]);
  const { text, id, leader, before, cause, writesAway } = told?.event ?? {};
  assert.deepEqual([id, leader, before, cause?.name], ["c-7", "b:1", "a:1", "server_unavailable"]);
  assert.deepEqual(cause, { name: "server_unavailable", sentence: "MySQL on a:1 was down" });
  assert.deepEqual(writesAway, { ms: 320, atMost: false });
  assert.equal(text, "b:1 is now the primary: MySQL on a:1 was down; write downtime: 0.3 s");
  assert.deepEqual(planned("a:1", [won, lost]), [], "nobody else tells it");
  assert.equal(planned("b:1", [won])[0]?.dueMs, start + 250 + 5_000, "a dead host tells nothing");
  assert.deepEqual(planned("b:1", [{ ...won, openMs: null }]), [], "it never opened");
});

Deno.test("a former leader reports a missing leader while there is none", () => {
  const alone = { ...lost, downtimeMs: null };
  const [told] = planned("a:1", [alone], start);
  assert.equal(told?.dueMs, start + 30_000);
  assert.deepEqual([told?.event.type, told?.event.leader], ["leader_missing", null]);
  assert.equal(
    told?.event.text,
    "a:1 is no longer the leader, and no other leader is known: MySQL on a:1 was down",
  );
  assert.deepEqual(planned("a:1", [alone], null), [], "somebody leads");
  assert.deepEqual(planned("a:1", [alone, won], start), [], "somebody was elected later");
});

/** An interim leader; see raft/switchover/interim.ts. */
const between: Won = {
  ...won,
  node: "p:1",
  stood: "silence",
  unreachableMs: 1_200,
  steps: [{ name: "elected", message: "elected", ms: 100 }],
  openMs: null,
};
const handedOn: Lost = {
  ...lost,
  ...{
    term: 7,
    node: "p:1",
    at: new Date(start + 500).toISOString(),
    opened: false,
    downtimeMs: 90,
  },
  reasons: [{ name: "handed_over", node: "b:1" }],
};
const next: Won = {
  ...won,
  ...{ term: 8, at: new Date(start + 510).toISOString(), before: { id: "p:1", term: 7 } },
};

Deno.test("a crash is reported as the cause even if an interim leader followed it", () => {
  const told = (parts: readonly LeadershipRecord[]) => {
    const { id, text, before, cause, writesAway } = planned("b:1", parts)[0]?.event ?? {};
    return [id, text, before, cause?.name, writesAway];
  };
  assert.deepEqual(told([next, handedOn, between, lost]), [
    "c-8",
    "b:1 is now the primary: MySQL on a:1 was down; write downtime: 0.3 s",
    "a:1",
    "server_unavailable",
    { ms: 320, atMost: false },
  ]);
  // If the host is down, the interim leader knows since when.
  assert.deepEqual(told([next, handedOn, between]), [
    "c-8",
    "b:1 is now the primary: a:1 was unreachable for 1.2 s; write downtime: at most 1.7 s",
    "a:1",
    "silence",
    { ms: 1_200 - 100 + 500 + 90, atMost: true },
  ]);
  // A leader that became writable is not skipped.
  const opened = { ...between, openMs: 200 };
  assert.equal(told([next, { ...handedOn, opened: true }, opened, lost])[3], "handed_over");
});

Deno.test("an elected node that stays read-only reports that there is no primary", () => {
  const [told, ...more] = planned("p:1", [between, lost], start);
  assert.deepEqual([told?.dueMs, more], [start + 30_000, []]);
  const { id, type, text, leader, before } = told?.event ?? {};
  assert.deepEqual([id, type, leader, before], ["c-7-missing", "leader_missing", null, "a:1"]);
  assert.equal(
    text,
    "p:1 was elected but is read-only, so there is no writable primary: MySQL on a:1 was down",
  );
  assert.deepEqual(planned("p:1", [between, lost], null), [], "somebody takes writes");
  assert.deepEqual(planned("p:1", [between, lost, next], start), [], "the next one was elected");
  assert.deepEqual(planned("p:1", [between, lost, handedOn], start), [], "it handed over");
});
