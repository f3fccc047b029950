import assert from "node:assert/strict";
import { backup, catalog, day, history, segment, upTo } from "../../tests/fakes/catalog.ts";
import { beginningOf } from "./catalog.ts";
import { withPlausibleTimes } from "./clock_jumps.ts";
import { admissionOf, claimFor, rivalOf } from "./ownership.ts";

const now = 40 * day;
const future = 400 * day;

function lease(cluster: string, renewedAt: number) {
  return { cluster, renewedAt, durationMs: 30_000 };
}

Deno.test("a misdated backup gets the latest time that its transactions allow", () => {
  const daysOf = (wrong: number, takenAt: number) => {
    const backups = [10, 20, 30].map((last) => backup(last, last === wrong ? { takenAt } : {}));
    return withPlausibleTimes(catalog({ backups }), now).backups
      .map(({ takenAt }) => Math.ceil(takenAt / day));
  };
  assert.deepEqual(daysOf(10, future), [20, 20, 30]);
  assert.deepEqual(daysOf(20, -future), [10, 30, 30]);
  assert.deepEqual(daysOf(30, future), [10, 20, 40]);
});

Deno.test("a jump of the clock does not move the beginning of a history", () => {
  const times = (at: number) => ({ firstAt: at, lastAt: at });
  const behind = [segment(2, 3), segment(4, 5, times(-future)), segment(6, 7)];
  assert.equal(beginningOf(history(1), behind), day);
  const ahead = [segment(2, 3, times(future)), segment(4, 5)];
  assert.equal(beginningOf(history(1, { createdAt: future }), ahead), 4 * day);
});

Deno.test("data with future times does not make a lost cluster seem to run", () => {
  const lost = catalog({
    backups: [backup(10, { takenAt: future })],
    segments: [segment(2, 20, { lastAt: future })],
    leases: [lease("c", 30 * day)],
  });
  assert.deepEqual(admissionOf(lost, "new", now), { kind: "admitted" });
  const own = history(2, { cluster: "new", parent: 1, start: upTo(20), createdAt: now });
  const leases = [...lost.leases, lease("new", now)];
  assert.equal(rivalOf({ ...lost, histories: [history(1), own], leases }, own), undefined);
});

Deno.test("a lease in the future needs a claim, which is then accepted", () => {
  const lost = catalog({ leases: [lease("c", future), lease("new", now)] });
  assert.deepEqual(admissionOf(lost, "new", now), { kind: "refused", owner: "c" });
  assert.deepEqual(claimFor(lost, "new", now), { cluster: "new", at: now, dismissed: ["c"] });
});
