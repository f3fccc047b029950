import assert from "node:assert/strict";
import type { Match } from "../../backup/archive/find.ts";
import { catalog, day, segment, uuid } from "../../tests/fakes/catalog.ts";
import { findOutput, type Sources } from "./find_output.ts";

function update(number: number, updated: number, more: Partial<Match> = {}): Match {
  return {
    gtid: `${uuid}:${number}`,
    at: day,
    history: 1,
    statement: "UPDATE rows in shop.customers",
    rows: { inserted: 0, updated, deleted: 0, complete: true },
    tables: 1,
    reversible: true,
    serverVersion: "8.4.2",
    ...more,
  };
}

function outputOf(matches: readonly Match[], limited = false) {
  const archive = catalog({ segments: [segment(2, 3), segment(5, 5)] });
  return findOutput(
    { matches, limited, damage: [] },
    { catalog: archive, primary: null },
    5 * day + 4_000,
  );
}

function hintsOf(matches: readonly Match[], limited = false) {
  return outputOf(matches, limited).text?.match(/(?<=: )xenon .*/g);
}

Deno.test("a search is incomplete without the primary, or if its period has a gap", () => {
  const found = { matches: [], limited: false, damage: [] };
  const isComplete = (sources: Partial<Sources>) =>
    findOutput(found, { catalog: null, primary: "searched", ...sources }, 9 * day).complete;
  assert.equal(isComplete({}), true);
  assert.equal(isComplete({ catalog: catalog({}), primary: null }), true);
  assert.equal(isComplete({ primary: { problem: "refused" } }), false);
  const withGap = catalog({ segments: [segment(2, 3), segment(5, 5), segment(6, 7)] });
  assert.equal(isComplete({ catalog: withGap }), false);
  assert.equal(isComplete({ catalog: withGap, since: 4 * day }), false);
  assert.equal(isComplete({ catalog: withGap, since: 6 * day }), true);
});

Deno.test("the hint names a transaction only if no other matches", () => {
  const restore = `xenon restore --before ${uuid}:7`;
  assert.deepEqual(hintsOf([update(7, 9)]), [`xenon undo ${uuid}:7`, restore]);
  assert.deepEqual(hintsOf([update(7, 9, { reversible: false })]), [restore]);
  assert.deepEqual(hintsOf([update(7, 9, { serverVersion: "5.7.44-log" })]), [restore]);
  assert.deepEqual(hintsOf([update(7, 9, { history: null })]), [`xenon undo ${uuid}:7`]);
  assert.match(outputOf([update(7, 9, { history: null })]).text ?? "", /not archived yet/);
  const general = ["xenon undo GTID", "xenon restore --before GTID"];
  assert.deepEqual(hintsOf([update(7, 9), update(8, 1)]), general);
  assert.deepEqual(hintsOf([update(7, 9)], true), general);
  assert.equal(hintsOf([]), null);
});

Deno.test("the output says where the archive ends, and what it lacks", () => {
  for (const { text = "", notes } of [outputOf([]), outputOf([update(7, 1)])]) {
    assert.match(text, /The archive ends at 1970-01-06T\S+ \(4 s ago\)/);
    assert.deepEqual(notes, [`the archive lacks these transactions: ${uuid}:4`]);
  }
});

Deno.test("among hundreds of matches, only the unusual ones have their own line", () => {
  const matches = Array.from({ length: 575 }, (_, at) => update(at, 1 + at % 2));
  matches[20] = update(20, 100_000, { tables: 2 });
  matches[30] = update(30, 0, { rows: { inserted: 0, updated: 0, deleted: 0, complete: false } });
  const { text = "", table } = outputOf(matches);
  assert.ok(text.split("\n").length < 15, text);
  assert.match(text, /^286 transactions, each with: 1 updated /);
  assert.match(text, /:20 +100000 updated in 2 tables .*\n.*:30 +rows unknown /);
  assert.equal(table.rows.length, 575);
});
