import assert from "node:assert/strict";
import { tableLog } from "../../tests/fakes/undo_table.ts";
import type { TableLog } from "./table_log.ts";

function oldRows({ tracker }: TableLog) {
  return [...tracker.records()].map((one) =>
    tracker.row(one, "old")?.map((value) => value ?? "_").join("")
  );
}

Deno.test("filters select kinds and columns, and the groups count what is kept too", () => {
  const changes = ["100>111", "111>122", ">200", "300>301", "400>"];
  assert.deepEqual(oldRows(tableLog(changes, { verbs: ["DELETE"] })), ["400"]);
  const log = tableLog(changes, { columns: ["A"] });
  assert.deepEqual(oldRows(log), ["102"]);
  assert.deepEqual([...log.groups.values()].map(Object.values), [
    ["updated", ["a", "b"], true, 2],
    ["inserted", [], false, 1],
    ["updated", ["b"], false, 1],
    ["deleted", [], false, 1],
  ]);
});

Deno.test("an event from before a column was added needs the name of that column", () => {
  assert.ok(tableLog(["15>16"]).hasOtherColumns);
  assert.ok(tableLog(["1555>"], { added: ["a"] }).hasOtherColumns);
  assert.deepEqual(oldRows(tableLog(["15>16", "25>26", "276>288"], { added: ["a"] })), [
    "1_5",
    "275",
  ]);
});
