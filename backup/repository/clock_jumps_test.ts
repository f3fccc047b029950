import assert from "node:assert/strict";
import { backup, catalog, day, history, segment, upTo } from "../../tests/fakes/catalog.ts";
import { beginningOf } from "./catalog.ts";
import { withPlausibleTimes } from "./clock_jumps.ts";
import { admissionOf, claimFor, observedClaim, presentOf, rivalOf } from "./ownership.ts";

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

/** The claim of "new", while the owner renews its lease every 10 s or not at all. */
async function claimBeside(renewedAt: number, { isRunning }: { readonly isRunning: boolean }) {
  let waitedMs = 0;
  const read = () => {
    const owner = lease("c", renewedAt + (isRunning ? waitedMs - waitedMs % 10_000 : 0));
    return Promise.resolve(catalog({ leases: [owner, lease("new", now)] }));
  };
  const claim = await observedClaim(read, "new", {
    date: () => now + waitedMs,
    sleep: (ms) => Promise.resolve(void (waitedMs += ms)),
    report: () => {},
  });
  return ["problem" in claim ? claim.problem : claim.dismissed, waitedMs];
}

Deno.test("a lease in the future needs a claim, which is accepted only if it is not renewed", async () => {
  const ahead = catalog({ leases: [lease("c", future), lease("new", now)] });
  assert.deepEqual(admissionOf(ahead, "new", now), { kind: "refused", owner: "c" });
  const refusal = "the cluster c is still archiving there";
  for (const at of [now + 360_000, future]) {
    assert.deepEqual(await claimBeside(at, { isRunning: true }), [refusal, 30_000]);
    assert.deepEqual(await claimBeside(at, { isRunning: false }), [["c"], 30_000]);
  }
  assert.deepEqual(await claimBeside(now, { isRunning: true }), [refusal, 0]);
  assert.deepEqual(await claimBeside(now - day, { isRunning: false }), [["c"], 0]);
});

Deno.test("the future lease of another cluster does not make a running owner seem lost", () => {
  const running = catalog({
    segments: [segment(2, 20, { lastAt: future })],
    leases: [lease("c", now), lease("copy", future)],
  });
  assert.ok("problem" in claimFor(running, "copy", now));
});

Deno.test("only the lease of the current owner tells the present", () => {
  const leases = [lease("c", future), lease("new", now)];
  assert.equal(presentOf(catalog({ leases }), now), future);
  const histories = [history(1), history(2, { cluster: "new", parent: 1 })];
  assert.equal(presentOf(catalog({ histories, leases }), now - day), now);
});
