import assert from "node:assert/strict";
import { parse } from "../../mysql/gtid.ts";
import { uuid } from "../../tests/fakes/catalog.ts";
import { memoryStore } from "../../tests/fakes/undo_table.ts";
import { RowTracker } from "./row_tracker.ts";
import type { Row } from "./rows.ts";
import { RangeMatcher } from "./selection.ts";

/**
 * A row has one character for each column: the key, two values and an ignored one. A change is "1aa>1ba",
 * ">1aa" or "1aa>". A transaction starts with "*" if it is selected, with "?" if it may have been rolled
 * back, or with the numbers of those that it undoes and "!". Returns each record as "OLD<NEW STATE".
 */
function track(...transactions: readonly string[]): string {
  const columns = [0, 1, 2, 3].map((at) => ({
    isKey: at === 0,
    isIgnored: at === 3,
    isGenerated: false,
    isJson: false,
  }));
  const tracker = new RowTracker(columns, memoryStore());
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
      else tracker.observe(change, { gtid, undone, isUncertain: mark === "?" });
    }
    tracker.endTransaction();
  }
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
  "a conflict ends if its first cause is undone": [
    ["1a<1b pending", "*1a>1b", "1b>1c", "1c>1d", "3!1d>1c", "2!1c>1b"],
    ["1a<1b pending", "*1a>1b", "1b>", "2!>1b"],
    ["1a<1b changed", "*1a>1b", "1b>1c", "1c>1b", "1b>1d", "4!1d>1b"],
  ],
  "a stranger that xenon 0.7.0 has changed is reported": [
    ["1a<1b missing", "*1a>1b", "1b>", ">1b", "1!1b>1a"],
  ],
  "records have the order of released markers": [
    ["2a<2b pending, 1a< pending, <8a pending, <7b pending", "*>7a >8a 2a> 1a> 7a>7b >2b"],
  ],
};

for (const [name, list] of Object.entries(cases)) {
  Deno.test(name, () => {
    for (const [expected, ...log] of list) assert.equal(track(...log), expected, log.join(" | "));
  });
}
