import assert from "node:assert/strict";
import type { Policy, RetentionRecord } from "../../../../backup/repository/retention_record.ts";
import { retentionFindings, RetentionGuard } from "./retention_guard.ts";

const hourMs = 3_600_000;
const yearMs = 365 * 24 * hourMs;
const usual = { keepCount: 2, keepDays: 7, keepMonths: 0 };
const monthly = { ...usual, keepMonths: 12 };

function members(policies: Record<string, Policy | null>) {
  return new Map(Object.entries(policies));
}

function recordOf(primary: string, policy: Policy): RetentionRecord {
  const guard = new RetentionGuard(primary, { record: null, leased: null });
  guard.policy(policy, null);
  return guard.beginRun(yearMs, 0).record;
}

function after(record: RetentionRecord, self: string): RetentionGuard {
  return new RetentionGuard(self, { record, leased: record.policy });
}

Deno.test("changes of primary shorten no setting, even if the first primary is down or removed", () => {
  const longer = [monthly, { ...usual, keepCount: 5 }, { ...usual, keepDays: 30 }];
  for (const kept of [...longer, { keepCount: 0, keepDays: 0, keepMonths: 0 }]) {
    for (const first of [{ a: kept }, { a: null }, {}]) {
      let record = recordOf("a", kept);
      for (const self of ["b", "c", "c"]) {
        const guard = after(record, self);
        assert.deepEqual(guard.policy(usual, null), kept);
        assert.deepEqual(guard.policy(usual, members({ ...first, b: usual, c: usual })), kept);
        record = guard.beginRun(yearMs, 0).record;
      }
    }
  }
});

Deno.test("settings that the record lacks come from the lease", () => {
  for (const record of [null, recordOf("b", usual)]) {
    const guard = new RetentionGuard("b", { record, leased: monthly });
    assert.deepEqual(guard.policy(usual, members({ a: null, b: usual })), monthly);
    assert.deepEqual(guard.policy(usual, members({ b: usual })), monthly);
    assert.deepEqual(guard.policy(usual, members({ a: usual, b: usual })), usual);
  }
});

Deno.test("a setting that is lowered on the primary applies at once, and no other does", () => {
  const guard = after(recordOf("a", monthly), "b");
  guard.policy(usual, null);
  assert.deepEqual(guard.policy({ ...usual, keepDays: 1 }, null), { ...monthly, keepDays: 1 });
  assert.deepEqual(after(recordOf("a", monthly), "a").policy(usual, null), usual);
  const unlimited = { keepCount: 0, keepDays: 0, keepMonths: 0 };
  for (const limited of [usual, { ...unlimited, keepCount: 3 }]) {
    assert.deepEqual(after(recordOf("a", unlimited), "a").policy(limited, null), limited);
  }
});

Deno.test("a differing setting is reported with the value that deletes nothing", () => {
  assert.deepEqual(retentionFindings(members({ a: usual, b: usual, c: null }), usual), []);
  for (const inForce of [usual, monthly]) {
    const found = retentionFindings(members({ a: monthly, b: usual }), inForce);
    assert.deepEqual(found.map(({ command }) => command?.line), [
      "xenon config set repository.keep-months 12 --cluster",
    ]);
  }
});

Deno.test("a jump of the clock does not advance retention, also for a new primary", () => {
  const guard = after(recordOf("a", usual), "b");
  guard.policy(usual, null);
  assert.equal(guard.beginRun(2 * yearMs, 0).now, yearMs);
  assert.equal(guard.beginRun(yearMs + hourMs, hourMs).now, yearMs + hourMs);
  assert.equal(guard.beginRun(0, 2 * hourMs).now, 0);
  assert.equal(guard.beginRun(yearMs + 3 * hourMs, 3 * hourMs).now, yearMs + 3 * hourMs);
  assert.equal(guard.beginRun(2 * yearMs, 50 * hourMs).now, yearMs + 50 * hourMs);
});

Deno.test("a new time is accepted after a day, across changes of primary", () => {
  let record = recordOf("a", usual);
  const accepted = ["a", "b", "c"].map((self, term) => {
    const guard = after(record, self);
    guard.policy(usual, null);
    guard.beginRun(2 * yearMs + term * 10 * hourMs, 0);
    const run = guard.beginRun(2 * yearMs + (term + 1) * 10 * hourMs, 10 * hourMs);
    record = run.record;
    return run.now > 2 * yearMs;
  });
  assert.deepEqual(accepted, [false, false, true]);
});

Deno.test("nothing expires while the clock is far behind", () => {
  const guard = after(recordOf("a", usual), "a");
  guard.policy(usual, null);
  const behind = guard.beginRun(0, 0);
  assert.deepEqual([behind.policy, behind.record.policy], [
    { ...usual, keepCount: 0, keepDays: 0 },
    usual,
  ]);
  for (const date of [yearMs - 60_000, 2 * yearMs]) {
    assert.deepEqual(guard.beginRun(date, 0).policy, usual);
  }
});
