import assert from "node:assert/strict";
import type { SemiSyncSourceFacts, ServerFacts } from "../../../../mysql/facts/facts.ts";
import { followerFacts } from "../../../../tests/fakes/mysql_server.ts";
import {
  type CommitMemory,
  continuesUnacknowledged,
  noCommits,
  watchCommits,
} from "./commit_check.ts";

const uuid = "3e11fa47-71ca-11e1-9e33-c80aa9429562";
const pollMs = 250;

interface Poll
  extends Partial<SemiSyncSourceFacts>, Partial<Pick<ServerFacts, "owned" | "purged">> {
  readonly last: number;
  readonly requests: number;
  readonly bypasses?: number;
}

function after(...polls: readonly Poll[]): CommitMemory {
  return polls.reduce(
    (memory, { last, requests, bypasses = 0, owned = "", purged = "", ...source }, index) => {
      const counters = { requests, bypasses };
      const semiSyncSource = {
        ...followerFacts.semiSyncSource,
        ...{ enabled: true, status: true, waitForCount: 2, counters, ...source },
      };
      const facts = {
        ...followerFacts,
        executed: `${uuid}:1-${last}`,
        owned,
        purged,
        semiSyncSource,
      };
      return watchCommits(memory, facts, { k: 2, at: index * pollMs });
    },
    noCommits,
  );
}

const idle = [{ last: 5, requests: 5 }, { last: 5, requests: 5 }];

Deno.test("commits that waited are not reported", () => {
  assert.equal(after(...idle, { last: 9, requests: 6 }).set, "");
  // Counted after the previous poll had read its GTID set.
  assert.equal(after(...idle, { last: 5, requests: 6 }, { last: 6, requests: 6 }).set, "");
  const slow = { last: 5, requests: 6, owned: `${uuid}:6` };
  assert.equal(after(slow, slow, slow, { last: 6, requests: 6 }).set, "");
  assert.equal(after(...idle, { last: 9, requests: 5, purged: `${uuid}:6-9` }).set, "");
});

Deno.test("commits that did not wait are named, whatever the settings show", () => {
  for (
    const poll of [
      { requests: 5 },
      { requests: 6, bypasses: 1 },
      { requests: 6, enabled: false },
      { requests: 6, status: false },
      { requests: 6, waitForCount: 1 },
    ]
  ) assert.equal(after(...idle, { last: 7, ...poll }).set, `${uuid}:6-7`);
});

Deno.test("a correction of the settings ends it without a fence", () => {
  const off = [...idle, { last: 6, requests: 5, enabled: false }, { last: 7, requests: 6 }];
  assert.equal(after(...off).set, `${uuid}:6-7`);
  assert.equal(continuesUnacknowledged(after(...off), 4 * pollMs), false);
  assert.equal(after(...off, { last: 8, requests: 7 }).set, "");
});

Deno.test("commits that keep bypassing semi-sync count as continuing for 30 s", () => {
  const polls = [6, 7, 8, 9, 10].map((last) => ({ last, requests: 5 }));
  assert.equal(continuesUnacknowledged(after(...idle, ...polls.slice(0, -1)), 1_250), false);
  assert.equal(continuesUnacknowledged(after(...idle, ...polls), 1_500), true);
  assert.equal(continuesUnacknowledged(after(...idle, ...polls), 31_500), false);
});
