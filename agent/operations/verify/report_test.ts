import assert from "node:assert/strict";
import {
  describeSummary,
  type Member,
  summarizeReport,
  type TableChunk,
  verdictOf,
  withChunk,
} from "./report.ts";
import { onlyCopyAdvice, onlyCopyResult } from "./only_copy.ts";
import type { Checkpoint, VerifyReport } from "../../schemas/verify.ts";

/** The first member is the primary. */
function reportOf(...changes: readonly Partial<Member>[]): VerifyReport {
  const usual = { serverUuid: "", suspectSince: null, selected: true, skipped: null };
  const members = changes.map((change, at) => {
    return { id: "abc".charAt(at), ...usual, differingTables: 0, uncomparedTables: 0, ...change };
  });
  return { savedAt: 0, selection: [], primary: "a", members, tables: 0, rows: 0, differences: [] };
}

const suspect = { suspectSince: 1 };
const differs = { differingTables: 1 };
const away = { skipped: "down" };

Deno.test("a member is cleared or blamed only against a primary that can be trusted", () => {
  const verdicts = (report: VerifyReport, finished = true) =>
    report.members.map((one) => verdictOf(report, one, finished)).join(" ");
  const cases = [
    [reportOf({}, suspect, differs), "verified verified differs"],
    [reportOf({}, away, { uncomparedTables: 1 }), "verified unknown unknown"],
    [reportOf(suspect, suspect, suspect), "verified verified verified"],
    [reportOf(suspect, suspect, away), "unknown unknown unknown"],
    [reportOf(suspect, {}, differs), "verified verified differs"],
    [reportOf(suspect, suspect, differs), "differs unknown unknown"],
    [reportOf(suspect, suspect, { ...suspect, ...differs }), "unknown unknown differs"],
    [{ ...reportOf({}, suspect, differs), selection: ["shop"] }, "unknown unknown differs"],
  ] as const;
  for (const [report, expected] of cases) assert.equal(verdicts(report), expected);
  assert.equal(verdicts(reportOf({}, suspect, differs), false), "unknown unknown differs");
});

Deno.test("the result is equal only if everything that was selected was compared", () => {
  const result = (report: VerifyReport, finished = true) =>
    summarizeReport(report, { node: "a", job: 1, endedAt: 0, finished }).result;
  assert.equal(result(reportOf({}, {}, { ...away, selected: false })), "equal");
  assert.equal(result(reportOf({}, {}), false), "incomplete");
  assert.equal(result(reportOf({}, {}, away)), "incomplete");
  assert.equal(result(reportOf({}, { uncomparedTables: 1 })), "incomplete");
  assert.equal(result(reportOf({}, differs, away)), "different");
});

/** Each number is the key of a row that the replica lacks. */
function chunkOf(keys: readonly number[], change: Partial<TableChunk> = {}): TableChunk {
  const key = [{ name: "id", type: "int", collation: "", nullable: false }];
  const differences = keys.map((id) => {
    const range = { after: [`${id - 1}`], through: [`${id}`], primaryRows: 1, replicaRows: 0 };
    return { replica: "b", kind: "rows", range } as const;
  });
  return { first: false, key, rows: 10, differences, cursor: null, ...change };
}

function reportAfter(...chunks: readonly TableChunk[]): VerifyReport {
  const start: Checkpoint = { report: reportOf({}, {}), finished: null, current: null };
  return chunks.reduce((all, one) => withChunk(all, { schema: "s", name: "t" }, one), start).report;
}

const unfinished = { first: true, cursor: { layout: "", after: ["10"] } };

Deno.test("adjacent ranges are joined across chunks", () => {
  assert.deepEqual(
    reportAfter(chunkOf([3, 10], unfinished), chunkOf([11])).differences[0]?.ranges,
    [
      { keyRange: "`id` > 2 AND `id` <= 3", primaryRows: 1, replicaRows: 0 },
      { keyRange: "`id` > 9 AND `id` <= 11", primaryRows: 2, replicaRows: 0 },
    ],
  );
});

Deno.test("a table that starts again loses its earlier results", () => {
  const { rows, differences } = reportAfter(chunkOf([3], unfinished), chunkOf([], { first: true }));
  assert.deepEqual([rows, differences], [10, []]);
});

Deno.test("the last listed range covers all further differences", () => {
  const [found] = reportAfter(chunkOf(Array.from({ length: 500 }, (_, at) => 2 * at))).differences;
  assert.equal(found?.ranges.length, 100);
  assert.equal(found?.ranges.at(-1)?.keyRange, "`id` > 197 AND `id` <= 998");
});

Deno.test("a member with rows that no other has is never the one to rebuild", () => {
  const rows = (node: string, replicaRows: number) =>
    ({
      node,
      table: "d.t",
      kind: "rows",
      ranges: [{ keyRange: "", primaryRows: 5, replicaRows }],
    }) as const;
  const cases = [
    [[rows("b", 9)], {}, "b"],
    [[{ ...rows("b", 5), kind: "extra" }], {}, "b"],
    [[rows("b", 0), rows("c", 0)], {}, "a"],
    [[rows("b", 0)], {}, ""],
    [[rows("b", 9), rows("c", 9)], {}, ""],
    [[rows("b", 9)], { skipsChanges: true }, ""],
    [[rows("b", 5)], { unlogged: true }, "b"],
  ] as const;
  for (const [differences, second, holder] of cases) {
    const advice = onlyCopyAdvice({ ...reportOf({}, second, {}), differences });
    assert.equal(advice.map((line) => line[0]).join(), holder);
    assert.equal(advice.join().includes("rebuildme"), holder === "a");
  }
});

Deno.test("only a complete run without a difference ends the warning about unlogged writes", () => {
  const ends = (report: VerifyReport, finished = true) =>
    onlyCopyResult({ ...report, startedAt: 7 }, report.members[1]!, finished).equalSince === 7;
  assert.ok(ends(reportOf({}, {}, {})));
  assert.ok(!ends(reportOf({}, {}, {}), false));
  assert.ok(!ends(reportOf({}, away, {})));
  assert.ok(!ends(reportOf({}, {}, differs)));
  assert.ok(!ends(reportOf({}, {}, { selected: false })));
  assert.ok(!ends({ ...reportOf({}, {}, {}), selection: ["shop"] }));
});

Deno.test("a table that only a replica has is no proof of unlogged writes", () => {
  const differences = [{ node: "b", table: "d.t", kind: "extra", ranges: [] }] as const;
  const report = { ...reportOf({}, differs, {}), differences };
  assert.deepEqual(onlyCopyResult(report, report.members[1]!, true), { extraRows: true });
  assert.doesNotMatch(onlyCopyAdvice(report).join(), /binary log/);
});

Deno.test("a table whose rows were skipped is not called equal", () => {
  const skipped = chunkOf([], { first: true, rows: 0, rowsOmitted: "it stores no rows" });
  const job = { node: "a", job: 1, endedAt: 0, finished: true };
  const all = summarizeReport(reportAfter(chunkOf([]), skipped), job);
  assert.equal(all.result, "equal");
  assert.match(describeSummary(all), /; the rows of 1 table were not compared$/);
  const alone = summarizeReport({ ...reportAfter(skipped), selection: ["s.t"] }, job);
  assert.equal(alone.result, "incomplete");
  assert.doesNotMatch(describeSummary(alone), /equal/);
});

Deno.test("the rows of a MEMORY table are no unlogged writes", () => {
  const onlyCopies = (change: Partial<TableChunk>) => {
    const report = reportAfter(chunkOf([3], change));
    return onlyCopyResult(report, report.members[0]!, true).onlyCopies;
  };
  assert.deepEqual([onlyCopies({}), onlyCopies({ inMemory: true })], [["s.t"], undefined]);
});

Deno.test("a member that cannot be compared hides no unlogged writes", () => {
  const missing = (node: string) => ({ node, table: "d.t", kind: "missing", ranges: [] }) as const;
  const skips = { skipsChanges: true };
  const cases = [
    [{}, away, ["b"], true],
    [{}, skips, ["b", "c"], true],
    [{}, {}, ["b"], false],
    [{}, { ...away, skippedLate: true }, ["b"], false],
    [{}, { selected: false }, ["b"], false],
    [skips, away, ["b"], false],
    [skips, skips, ["b", "c"], false],
  ] as const;
  for (const [b, c, lacking, expected] of cases) {
    const report = { ...reportOf({}, b, c), differences: lacking.map(missing) };
    assert.equal("onlyCopies" in onlyCopyResult(report, report.members[0]!, true), expected);
  }
});
