import assert from "node:assert/strict";
import { parse } from "../../mysql/gtid.ts";
import { uuid } from "../../tests/fakes/catalog.ts";
import { memoryStorage } from "../../tests/fakes/undo_table.ts";
import { RowTracker } from "./row_tracker.ts";
import type { Row } from "./rows.ts";
import { RangeMatcher } from "./selection.ts";

/**
 * A row has one character for each column: the key, two values and an ignored one. A change is "1aa>1ba",
 * ">1aa" or "1aa>". A transaction starts with "*" if it is selected, with "?" if it may have been rolled
 * back, or with the numbers of those that it undoes and "!".
 */
function follow(transactions: readonly string[], hasChildren = false): RowTracker {
  const columns = [0, 1, 2, 3].map((at) => ({
    isKey: at === 0,
    isIgnored: at === 3,
    isGenerated: false,
    isJson: false,
  }));
  const tracker = new RowTracker(columns, memoryStorage(), { hasChildren });
  const matcher = new RangeMatcher({ from: 1, to: 1 });
  const rowOf = (text = "") =>
    text === ""
      ? null
      : [...text.padEnd(4)].map((one) =>
        one === "_" ? undefined : Uint8Array.of(one.charCodeAt(0))
      );
  for (const [index, text] of transactions.entries()) {
    const [, mark = "", numbers, changes = ""] = /^([*?]|([\d:-]+)!)?(.*)/.exec(text)!;
    const gtid = { source: uuid, number: BigInt(index + 1) };
    const isSelected = matcher.match({ ...gtid, at: Number(mark === "*") });
    const undone = numbers ? matcher.relate(gtid, parse(`${uuid}:${numbers}`)) : null;
    for (const [before, after] of changes.split(" ").map((change) => change.split(">"))) {
      const change = { before: rowOf(before), after: rowOf(after) };
      if (isSelected) tracker.select(change);
      else tracker.observe(change, { gtid, undone, isUncertain: mark === "?", isPurge: false });
    }
    tracker.endTransaction();
  }
  return tracker;
}

/** Each record as "OLD<NEW STATE". */
function describe(tracker: RowTracker): string {
  const shown = (row: Row | null) =>
    String.fromCharCode(...row?.map((value) => value![0]!) ?? []).trim();
  return [...tracker.records()].map((one) =>
    `${shown(tracker.row(one, "old"))}<${shown(tracker.row(one, "new"))} ${tracker.stateOf(one)}`
  ).join(", ");
}

/** The expected records, and then the transactions. */
const cases: Readonly<Record<string, readonly (readonly [string, ...string[]])[]>> = {
  "a row returns to its values before the first change": [
    ["1a<2c pending", "*1a>1b", "*1b>2c"],
    ["1a< pending", "*1a>1b", "*1b>"],
    ["1a<1b pending", "*1a>", "*>1b"],
    ["", "*>1a", "*1a>"],
  ],
  "work on other columns is kept, also between selected changes": [
    ["1ay<1cy pending", "*1ax>1bx", "1bx>1by", "*1by>1cy"],
    ["1ay<1bz pending", "*1ax>1bx", "1bx>1by", "*1by>1bz"],
    ["1ay< pending", "*1ax>1bx", "1bx>1by", "*1by>"],
    ["1ax2<1cx3 pending", "*1ax0>1bx1", "1bx1>1bx2", "*1bx2>1cx3", "1cx3>1cx4"],
    ["1ax<1bx pending", "*1ax>1bx", "1___>__y_"],
    ["1a<1a alreadyRestored", "*1a>1b 1b>1a", "1a>1c", "1c>"],
  ],
  "work on a selected column is a conflict, whatever it wrote": [
    ["15<16 changed", "*15>16", "16>15"],
    ["15<16 changed", "*15>16", "16>15", "15>16"],
    ["15<15 changed", "*15>16", "16>14", "*14>15"],
    ["15<16 changed", "*15>16", "1___>_6__"],
    ["15<19 changed", "*15>16", "*18>19"],
    ["<1ax changed", "*>1ax", "1ax>1ay"],
  ],
  "a later row with the same key is another row": [
    ["1a<1b missing", "*1a>1b", "1b>", ">1b"],
    ["1a<1b missing", "*1a>1b", "1b>2b", "3b>1b"],
    ["1a<1b missing", "*1a>1b", ">1b"],
    ["<1a alreadyRestored", "*>1a", "1a>", ">1a"],
    ["1a< duplicate, 1b< pending", "*1a>", ">1b", "*1b>"],
    ["1ax<1bx missing", "*1ax>1bx", "1bx>", ">1by", "1by>", "2:4!>1by"],
  ],
  "an inserted row counts as removed only if that is certain": [
    ["<1a changed", "*>1a", "?1a>"],
    ["<1a changed", "*>1a", "1a>2a"],
    ["<1b changed", "*>1a", "*1a>1b", "2!1b> >1a"],
  ],
  "rows that an earlier run has restored stay so": [
    ["1a<1b alreadyRestored", "*1a>1b", "1!1b>1a", "1a>1b"],
    ["1a< alreadyRestored", "*1a>", "1!>1a", "1a>"],
    ["1a<2a alreadyRestored, 2a<1a alreadyRestored", "*1a>0a 2a>1a 0a>2a", "1!1a> 2a> >1a >2a"],
    ["1a<1b alreadyRestored", "1b>1a", "*1a>1b", "2!1b>1a", "1!1a>1b"],
  ],
  "an undo of a part leaves the rest": [
    ["1a<1b pending", "*1a>1b", "*1b>1c", "2!1c>1b"],
    ["1ax<1ay pending", "*1ax>1by", "1!1by>1ay"],
    ["1b<1c changed", "1a>1b", "*1b>1c", "1-2!1c>1a"],
  ],
  "an undo that is undone no longer counts": [
    [
      "1a<1b pending, 2a< pending, <3a pending",
      "*1a>1b 2a> >3a",
      "1!1b>1a >2a 3a>",
      "2!1a>1b 2a> >3a",
    ],
    ["1a<1b alreadyRestored", "*1a>1b", "1!1b>1a", "2!1a>1b", "3!1b>1a"],
    ["1a<1b alreadyRestored", "*1a>1b", "1!1b>1a", "2!1a>1b", "1!1b>1a"],
    ["1ax<1by changed", "*1ax>1by", "1!1by>1ax", "2!1ax>1bx"],
  ],
  "a marker also names the transactions whose changes its filters kept": [
    ["15a<16a changed", "*15a>16a", "16a>15a", "15a>15b", "1-3!15b>15a"],
    ["15a<16b changed", "*15a>16b", "16b>15c", "1-2!15c>15a"],
    ["11a<10a changed", "*11a>10a", "10a>11a", "11a>10a", "10a>10b", "2-4!10b>10a"],
    ["11a<10a changed", "*11a>10a", "10a>11a 11a>10b", "2!10b>10a"],
  ],
  "a deleted row stays so if its key was deleted again": [
    ["1aa< missing", "*1aa>", ">1aa", "1aa>1ba", "1ba>"],
    ["1aa< pending", "*1aa>", ">1zz", "1zz>2zz"],
    ["1aa< pending", "*1aa>", ">1zz", "2!1zz>"],
  ],
  "a conflict ends if its only cause is undone": [
    ["1a<1b pending", "*1a>1b", "1b>1c 1c>1d", "2!1d>1b"],
    ["1a<1b pending", "*1a>1b", "1b>1c", "2!1c> >1b"],
    ["1a<1b alreadyRestored", "*1a>1b", "1b>1c", "1-2!1c>1a"],
    ["11a<10b changed", "*11a>10b", "10b>10c", "10c>11c", "11c>10c", "2!10c>10b"],
    ["1a<1b pending", "*1a>1b", "1b>", "2!>1b"],
    ["1a<1b changed", "*1a>1b", "1b>1c", "1c>1b", "1b>1d", "4!1d>1b"],
  ],
  "a stranger that an undo in the log has changed is reported": [
    ["1a<1b missing", "*1a>1b", "1b>", ">1b", "1!1b>1a"],
  ],
  "records keep a fixed order": [
    ["2a<2b pending, 1a< pending, <8a pending, <7b pending", "*>7a >8a 2a> 1a> 7a>7b >2b"],
  ],
};

for (const [name, list] of Object.entries(cases)) {
  Deno.test(name, () => {
    for (const [expected, ...log] of list) {
      assert.equal(describe(follow(log)), expected, log.join(" | "));
    }
  });
}

Deno.test("in a table with children, only one transaction can replace a row", () => {
  assert.equal(describe(follow(["*1aa> >1zz"], true)), "1aa<1zz pending");
  for (const log of [["*1aa>", "*>1zz"], ["*1aa>2aa", "*>1zz", "*2aa>"]]) {
    assert.equal(describe(follow(log, true)), "1aa< pending, <1zz pending");
  }
});

Deno.test("the log shows which row has the old key", () => {
  const later = [">1zz", ">1aa9", ">1aa 1aa>1ba", ">1zz 1zz>2zz"];
  assert.deepEqual(
    later.map((one) => follow(["*1aa>", one]).stateByOldKey(1)),
    ["duplicate", "alreadyRestored", "duplicate", "pending"],
  );
  assert.equal(follow(["*1aa>2aa", ">1aa"]).stateByOldKey(1), "duplicate");
});
