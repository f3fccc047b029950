import assert from "node:assert/strict";
import { withoutValues } from "../../backup/undo/refusal.ts";
import { unfiltered } from "../../backup/undo/selection.ts";
import { DatabaseError } from "../../mysql/client/client_error.ts";
import { explain } from "../exit.ts";
import { render } from "../output/output.ts";
import { undoCommandFor } from "./command_text.ts";
import { planLines, restoreAdvice, resultOutput, reviewOutput } from "./messages.ts";

Deno.test("names and values cannot control the terminal", () => {
  const text = "a\n\u001b[2J\u009b\u202e";
  const name = { schema: "shop", name: "t\n" };
  const counts = {
    inserted: 0,
    updated: 1,
    deleted: 0,
    pending: 1,
    restored: 0,
    alreadyRestored: 0,
  };
  const values = [{
    column: text,
    isKey: true,
    isChanged: true,
    isUtc: false,
    before: text,
    after: null,
  }];
  const extent = {
    gtid: "a:1-2",
    firstGtid: "a:1",
    transactions: 2,
    committedAt: 0,
    lastCommittedAt: 0,
    otherTables: [name],
  };
  const groups = [
    { change: "updated", columns: ["price", text], selected: true, count: 2 } as const,
  ];
  const lines = planLines(
    {
      ...extent,
      tables: [{
        ...name,
        ...counts,
        conflicts: 0,
        reasons: {},
        groups,
        addedColumns: [],
        recomputedColumns: [],
      }],
    },
    [{ ...name, kind: "updated", conflict: null, values }],
    { tables: [], verbs: [], columns: ["price"] },
  );
  assert.equal(lines.length, 7);
  assert.match(lines[3]!, /2 updates of price \(kept: their changes of a/);
  assert.doesNotMatch(lines.join(), /[\p{Cc}\p{Cf}]/u);
});

Deno.test("the error of a statement shows no row value", () => {
  const details = { kind: "sql", code: "ER_DUP_ENTRY", errno: 1062 } as const;
  for (
    const error of [new DatabaseError("ann", details), Object.assign(new Error("ann"), details)]
  ) {
    assert.match(explain(withoutValues(error)).stderr, /^xenon: [a-z ]+MySQL error 1062 \(\w+\);/);
  }
});

Deno.test("the exit code is 0 only if the JSON says complete", () => {
  const extent = {
    gtid: "a:1",
    firstGtid: "a:1",
    transactions: 1,
    committedAt: 0,
    lastCommittedAt: 0,
    otherTables: [],
  };
  const counts = {
    inserted: 0,
    updated: 1,
    deleted: 0,
    pending: 0,
    restored: 1,
    alreadyRestored: 0,
    conflicts: 0,
  };
  const table = {
    schema: "shop",
    name: "t",
    ...counts,
    reasons: {},
    groups: [],
    addedColumns: [],
    recomputedColumns: [],
  };
  const result = {
    ...extent,
    dryRun: false,
    tables: [table],
    conflictsFile: null,
    warnings: [],
    reverseCommand: null,
  };
  const warnings = [{ reason: "after", message: "more", command: null, changes: [] } as const];
  const review = { ...result, statements: 1, caveats: [] };
  const files = { sqlFile: "/undo.sql", conflictsFile: null };
  const outputs = [
    [0, resultOutput(result)],
    [3, resultOutput({ ...result, warnings })],
    [3, resultOutput({ ...result, warnings, dryRun: true })],
    [3, resultOutput({ ...result, tables: [{ ...table, conflicts: 1 }] })],
    [0, reviewOutput(review, unfiltered, files)],
    [3, reviewOutput({ ...review, warnings }, unfiltered, files)],
  ] as const;
  for (const [expected, output] of outputs) {
    const { code, stdout } = render(output, {
      format: "json",
      env: { color: false, columns: null },
    });
    assert.deepEqual([code, JSON.parse(stdout).complete], [expected, expected === 0]);
  }
});

Deno.test("the advice copies each schema separately, and quotes names", () => {
  assert.equal(
    restoreAdvice("a:7", [{ schema: "x", name: "t" }, { schema: "y", name: "t,u" }]).split(": ")[1],
    "xenon restore --before a:7 --copy x.t --into x_before_7; " +
      "xenon restore --before a:7 --copy 'y.`t,u`' --into y_before_7",
  );
});

Deno.test("the command that continues an undo has its filters and paths", () => {
  const selection = { ...unfiltered, range: { from: 0, to: 2 }, columns: ["price"] };
  assert.equal(
    undoCommandFor(selection, { dir: "/large disk", mysqld: "/opt/mysqld" }),
    "xenon undo --from 1970-01-01T00:00:00Z --to 1970-01-01T00:00:00.002Z " +
      "--column price --dir '/large disk' --mysqld /opt/mysqld",
  );
});
