import assert from "node:assert/strict";
import { type FenceSituation, killReason } from "./kill_decision.ts";

const pending = { kind: "pending", stage: "started", reason: "no response" } as const;
const refused = { ...pending, kind: "failed", error: "refused" } as const;
const denied = { ...refused, error: "denied" } as const;
const hour = { elapsedMs: 3_600_000 };

const slowPrimary: FenceSituation = {
  kind: "fence",
  result: pending,
  writable: "yes",
  replaceable: true,
  lossless: true,
  frozen: false,
  stopping: false,
  shutdownDue: false,
  elapsedMs: 500,
  fenceMs: 500,
  busyMs: 30_000,
};

const waitedFor: Record<string, Partial<FenceSituation>> = {
  "an overloaded primary": { elapsedMs: 29_999 },
  "a primary with many sessions": { ...hour, result: { ...pending, stage: "writesBlocked" } },
  "a slow fence": { ...hour, result: { ...pending, unresponsiveMs: 20_000 } },
  "a rollback": { ...hour, result: { ...pending, stage: "sessionsClosed" } },
  "a shutdown after the sessions were closed": { result: { ...refused, stage: "sessionsClosed" } },
  "a rollback at systemd's timeout": {
    shutdownDue: true,
    result: { ...pending, stage: "sessionsClosed" },
  },
  "a single server": { ...hour, replaceable: false, lossless: false },
  "the shutdown of a single server": { replaceable: false, result: refused },
  "a slow replica or candidate": { ...hour, writable: "no", stopping: true },
  "a frozen replica": { ...hour, writable: "no", frozen: true },
  "a start or shutdown": { ...hour, writable: "no", result: refused, stopping: true },
  "a shutdown that began before the agent": {
    writable: "presumed",
    result: refused,
    stopping: true,
  },
  "a wrong password at the agent's start": { ...hour, writable: "presumed", result: denied },
};

const killed: Record<string, readonly [Partial<FenceSituation>, RegExp]> = {
  "waiting commits": [{ result: { kind: "unsafe", reason: "commits wait" } }, /commits wait/],
  "open sessions at systemd's timeout": [
    { shutdownDue: true, result: { ...pending, stage: "writesBlocked" } },
    /could confirm/,
  ],
  "a frozen primary": [{ frozen: true }, /progress/],
  "a frozen primary at the agent's start": [{ frozen: true, writable: "presumed" }, /progress/],
  "a frozen replica that must stop": [
    { ...hour, writable: "no", frozen: true, stopping: true },
    /progress/,
  ],
  "a primary that shuts down": [{ elapsedMs: 0, result: refused }, /shutting down/],
  "a primary without semi-sync": [{ lossless: false }, /after 500 ms/],
  "a primary that locks the agent out": [{ result: denied }, /after 500 ms/],
  "an unfenced primary that must stop": [
    { elapsedMs: 0, result: denied, stopping: true },
    /shutdown/,
  ],
  "a primary that never responds": [{ elapsedMs: 30_000 }, /for 30000 ms/],
};

Deno.test("a server that can do no harm is waited for", () => {
  for (const [name, change] of Object.entries(waitedFor)) {
    assert.equal(killReason({ ...slowPrimary, ...change }), null, name);
  }
});

Deno.test("a server that could confirm a commit, or has stopped making progress, is killed", () => {
  for (const [name, [change, reason]] of Object.entries(killed)) {
    assert.match(killReason({ ...slowPrimary, ...change }) ?? "", reason, name);
  }
});
