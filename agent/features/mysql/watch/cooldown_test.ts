import assert from "node:assert/strict";
import type { Durable, Membership } from "../../../../raft/model/types.ts";
import type { LeadershipRecord, Lost } from "../../../schemas/history.ts";
import { cooldownOf, keepsLossyPrimary } from "./cooldown.ts";

const date = Date.parse("2026-12-24T03:00:00Z");
const minute = 60_000;

function slow(minutesAgo: number, more: Partial<Lost> = {}): Lost {
  return {
    kind: "lost",
    cluster: "ours",
    term: 1,
    node: "a",
    at: new Date(date - minutesAgo * minute).toISOString(),
    revision: 1,
    reasons: [{ name: "server_unavailable", health: "hung", slow: true }],
    message: "",
    opened: true,
    downtimeMs: null,
    givenUp: "",
    pendingRequest: null,
    ...more,
  };
}

function after(parts: readonly Lost[], pause: Durable["pause"] = null, forMs = 10 * minute) {
  const membership = { cluster: "ours" } as Membership;
  return cooldownOf(parts, { membership, pause }, { date, forMs });
}

Deno.test("a cooldown starts after the second slow primary, and names the command that ends it", () => {
  assert.deepEqual(after([slow(11), slow(2), slow(40)]), {
    leftMs: 8 * minute,
    until: "2026-12-24T03:08:00.000Z",
    patienceMs: 10_000,
    message: "cooldown for another 8 min after two failovers caused by a slow MySQL: the " +
      'primary may be unresponsive for 10 s ("xenon cluster resume" ends the cooldown)',
  });
});

const without: Readonly<Record<string, readonly Lost[]>> = {
  "one slow leader": [slow(1)],
  "two that are far apart": [slow(1), slow(12)],
  "two of long ago": [slow(10), slow(11)],
  "a server that was stopped": [
    slow(1),
    slow(2, { reasons: [{ name: "server_unavailable", health: "hung" }] }),
  ],
  "one of another cluster": [slow(1), slow(2, { cluster: "theirs" })],
  "a clock that is an hour ahead": [slow(-60), slow(-59)],
  "a time that is none": [slow(1), slow(2, { at: "soon" })],
};

for (const [what, parts] of Object.entries(without)) {
  Deno.test(`no cooldown after ${what}`, () => assert.equal(after(parts), null));
}

Deno.test("cluster resume ends a cooldown, and two more slow primaries start the next", () => {
  const resumed = { number: 1, reason: "", until: date - 3 * minute };
  assert.equal(after([slow(5), slow(4), slow(2)], resumed), null);
  assert.equal(after([slow(4), slow(2), slow(1)], resumed)?.leftMs, 9 * minute);
});

Deno.test("a duration of 0 disables the cooldown", () => {
  assert.equal(after([slow(-0.5), slow(-0.5)], null, 0), null);
});

Deno.test("a switchover for packet loss counts only if another member has won", () => {
  const left = slow(1, { reasons: [], pendingRequest: "link_lossy" });
  const durable = { membership: { cluster: "ours" } as Membership, pause: null };
  const keeps = (...winners: string[]) => {
    const won = winners.map((node, index) =>
      ({ kind: "won", cluster: "ours", term: 2 + index, node, at: left.at }) as LeadershipRecord
    );
    return keepsLossyPrimary([left, ...won], durable, { date, forMs: 10 * minute });
  };
  assert.deepEqual([keeps("b"), keeps("b", "a"), keeps(), keeps("a")], [true, true, true, false]);
});
