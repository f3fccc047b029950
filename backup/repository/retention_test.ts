import assert from "node:assert/strict";
import fc from "fast-check";
import { parse } from "../../mysql/gtid.ts";
import { type Catalog, isUnreadable, lineageOf, rangesOf } from "./catalog.ts";
import {
  backup,
  catalog,
  day,
  history,
  otherUuid,
  segment,
  upTo,
} from "../../tests/fakes/catalog.ts";
import { withPlausibleTimes } from "./clock_jumps.ts";
import { type Expiry, expiryOf, replacedIn } from "./retention.ts";

function expired(
  all: Catalog,
  [keepCount, keepDays]: readonly [number, number],
  own = all.histories.at(-1)!,
) {
  return expiryOf(all, { history: own, policy: { keepCount, keepDays }, now: 40 * day }).expired
    .map((
      { name },
    ) => name);
}

const steady = catalog({
  backups: [backup(10), backup(20), backup(30)],
  segments: [segment(2, 9), segment(10, 19), segment(20, 29), segment(30, 40)],
});

Deno.test("binary logs expire with the last backup that needs them", () => {
  assert.deepEqual(expired(steady, [2, 0]), ["b10", "s2-9", "s10-19"]);
  assert.deepEqual(expired(steady, [0, 0]), []);
});

Deno.test("keep-days keeps the backup before its oldest point", () => {
  assert.deepEqual(expired(steady, [1, 15]), ["b10", "s2-9", "s10-19"]);
  assert.deepEqual(expired(steady, [0, 1]), ["b20", "b10", "s2-9", "s10-19", "s20-29"]);
});

Deno.test("keep-days also holds if the clock was ahead when the history began", () => {
  const histories = [history(1, { createdAt: 400 * day })];
  assert.deepEqual(expired({ ...steady, histories }, [1, 15]), ["b10", "s2-9", "s10-19"]);
});

Deno.test("a damaged backup does not count, and nothing expires without a usable one", () => {
  const damaged = backup(30, { damaged: true });
  assert.deepEqual(expired({ ...steady, backups: [backup(20), damaged] }, [1, 0]), [
    "s2-9",
    "s10-19",
  ]);
  assert.deepEqual(expired({ ...steady, backups: [damaged] }, [1, 0]), []);
});

Deno.test("a new history keeps its parent's backup until it has its own", () => {
  const fork = history(2, { parent: 1, start: upTo(25), createdAt: 41 * day });
  const all = { ...steady, histories: [history(1), fork] };
  assert.deepEqual(expired(all, [1, 0]), ["b10", "s2-9", "s10-19"]);
});

Deno.test("a restored copy deletes nothing of a cluster that still runs, nor the reverse", () => {
  const fork = history(2, { cluster: "copy", parent: 1, start: upTo(25), createdAt: 32 * day });
  const gtids = parse(`${upTo(25)},${otherUuid}:1`);
  const backups = [...steady.backups, backup(33, { history: 2, gtids })];
  const all = { ...steady, histories: [history(1), fork], backups };
  assert.deepEqual(expired(all, [1, 0]), []);
  assert.ok(!expired(all, [1, 0], history(1)).includes("b33"));
});

Deno.test("every point of the last keep-days stays recoverable", () => {
  const days = fc.uniqueArray(fc.integer({ min: 2, max: 39 }), { minLength: 1 });
  fc.assert(
    fc.property(
      days,
      days,
      fc.tuple(fc.nat(3), fc.integer({ min: 1, max: 45 })),
      (taken, cuts, policy) => {
        const ends = [1, ...cuts.sort((a, b) => a - b), 40];
        const segments = ends.slice(1).map((last, index) => segment(ends[index]! + 1, last));
        const all = catalog({ backups: taken.map((last) => backup(last)), segments });
        const gone = expired(all, policy);
        const kept = <T extends { name: string }>(items: readonly T[]) =>
          items.filter(({ name }) => !gone.includes(name));
        const rest = catalog({ backups: kept(all.backups), segments: kept(segments) });
        const [range, ...more] = rangesOf(lineageOf(rest, history(1)));
        assert.deepEqual([range?.to, more], [40 * day, []]);
        assert.ok(range!.from <= Math.max(40 - policy[1], Math.min(...taken)) * day);
        assert.ok(rest.backups.length >= Math.min(policy[0], taken.length));
      },
    ),
  );
});

Deno.test("a damaged segment is removed only once it is completely replaced", () => {
  const damaged = [segment(2, 5, { damaged: true }), segment(6, 9, { damaged: true })];
  const replaced = replacedIn(catalog({ segments: [...damaged, segment(2, 8)] }), 0);
  assert.deepEqual(replaced.map(({ name }) => name), ["s2-5"]);
});

const weekly = {
  ...steady,
  backups: [10, 20, 30].flatMap((last) => [
    backup(last),
    backup(last + 2, { base: `b${last}` }),
    backup(last + 4, { base: `b${last}` }),
  ]),
};

Deno.test("keep-count counts full backups, and a base is removed after its differential ones", () => {
  assert.deepEqual(expired(weekly, [2, 0]), ["b14", "b12", "b10", "s2-9", "s10-19"]);
});

Deno.test("keep-days keeps the base of its oldest backup, and the binary logs since that base", () => {
  assert.deepEqual(expired(weekly, [0, 15]), ["b22", "b14", "b12", "b10", "s2-9", "s10-19"]);
});

Deno.test("the first full backup of a month stays without binary logs, for keep-months", () => {
  const policy = { keepCount: 1, keepDays: 0, keepMonths: 1 };
  const namesAt = (date: string) => {
    const { expired, monthly } = expiryOf(weekly, {
      history: history(1),
      policy,
      now: Date.parse(date),
    });
    return [monthly, expired].map((items) => items.map(({ name }) => name).join(" "));
  };
  assert.deepEqual(namesAt("1970-02-28"), ["b10", "b24 b22 b14 b12 b20 s2-9 s10-19 s20-29"]);
  assert.deepEqual(namesAt("1970-03-01"), ["", "b24 b22 b14 b12 b20 b10 s2-9 s10-19 s20-29"]);
});

const drill = { name: "", node: "a", seconds: 1, message: "" };
const failedOnBase = { ...drill, endedAt: 25 * day, ok: false, backup: "b20", unreadable: true };

Deno.test("a base that a drill could not read does not replace the backups before it", () => {
  const all = { ...weekly, drills: [failedOnBase] };
  assert.deepEqual(expired(all, [2, 0]), ["s2-9"]);
  assert.deepEqual(expired(all, [0, 15]), ["b22", "b12", "s2-9"]);
});

Deno.test("a drill that has read a base still counts after its differential backup has expired", () => {
  const passed = { ...drill, endedAt: 26 * day, ok: true, backup: "b24", base: "b20" };
  assert.equal(isUnreadable({ ...steady, drills: [failedOnBase, passed] }, backup(20)), false);
});

Deno.test("a backup with a wrong time neither displaces others nor outlasts them", () => {
  for (const takenAt of [400 * day, -300 * day]) {
    const all = (wrong: number) => ({
      ...steady,
      backups: [10, 20, 25, 30].map((last) => backup(last, last === wrong ? { takenAt } : {})),
    });
    assert.deepEqual(expired(all(20), [2, 0]), ["b20", "b10", "s2-9", "s10-19"]);
    assert.deepEqual(expired(all(30), [2, 0]), ["b20", "b10", "s2-9", "s10-19"]);
    assert.deepEqual(expired(all(25), [1, 18]), ["b10", "s2-9", "s10-19"]);
    const policy = { keepCount: 1, keepDays: 0, keepMonths: 24 };
    const { monthly } = expiryOf(all(20), { history: history(1), policy, now: 40 * day });
    assert.deepEqual(monthly.map(({ name }) => name), ["b10"]);
  }
});

Deno.test("a clock that is behind deletes no more than a right one", () => {
  const policy = { keepCount: 1, keepDays: 0, keepMonths: 1 };
  const at = (now: number) => expiryOf(weekly, { history: history(1), policy, now });
  const names = ({ expired }: Expiry) => expired.map(({ name }) => name);
  assert.deepEqual(names(at(-300 * day)), names(at(40 * day)));
});

Deno.test("a drill with a time in the future does not hide later ones", () => {
  const future = { ...drill, endedAt: 400 * day, ok: true, backup: "b20" };
  const all = withPlausibleTimes({ ...steady, drills: [failedOnBase, future] }, 40 * day);
  assert.equal(all.drills.at(-1), failedOnBase);
  assert.equal(isUnreadable(all, backup(20)), true);
});

Deno.test("a misdated backup does not displace a monthly one", () => {
  const policy = { keepCount: 1, keepDays: 0, keepMonths: 12 };
  const histories = [history(1), history(2, { parent: 1, start: upTo(65), createdAt: 65 * day })];
  for (const own of histories) {
    const misdated = backup(70, { history: own.number, takenAt: 2 * day });
    const all = catalog({ histories, backups: [backup(4), backup(35), backup(62), misdated] });
    // After the jump, and during it.
    for (const now of [71 * day, 2 * day]) {
      const { expired } = expiryOf(all, { history: own, policy, now });
      assert.deepEqual(expired.map(({ name }) => name), []);
    }
  }
});

Deno.test("while the clock is behind, an older history does not take a place of keep-count", () => {
  const own = history(2, { parent: 1, start: upTo(15), createdAt: 15 * day });
  const backups = [backup(10), backup(20, { history: 2 }), backup(30, { history: 2 })];
  const all = catalog({ histories: [history(1), own], backups });
  for (const now of [40 * day, -325 * day]) {
    const { expired } = expiryOf(all, { history: own, policy: { keepCount: 2, keepDays: 0 }, now });
    assert.deepEqual(expired.map(({ name }) => name), ["b10"]);
  }
});
