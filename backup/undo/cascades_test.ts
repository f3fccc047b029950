import assert from "node:assert/strict";
import { definition, tableLog } from "../../tests/fakes/undo_table.ts";
import { cascadingAncestors, type Define, selectedCascades } from "./cascades.ts";
import { type Filters, unfiltered } from "./selection.ts";

const named = (name: string) => ({ schema: "shop", name });

/** The column `a` of c references the key of t, and that of g the key of c. */
function family(actions: string): Define {
  const names = ["t", "c", "g"];
  const table = definition();
  const to = (name: string | undefined, own: number, other: string) =>
    name
      ? [{ columns: [table.columns[own]!], other: named(name), otherColumns: [other], actions }]
      : [];
  return ({ name }) => {
    const at = names.indexOf(name);
    const keys = { parents: to(names[at - 1], 1, "id"), children: to(names[at + 1], 0, "a") };
    return Promise.resolve({ ...table, name, ...keys });
  };
}

Deno.test("a kept change matters if it cascades into changes that the filters select", async () => {
  const tables = [named("c")];
  const cases: readonly (readonly [string, string, Partial<Filters>, string])[] = [
    ["ON DELETE CASCADE", "123>", { tables }, "c"],
    ["ON DELETE CASCADE", "123>", { tables: [named("g")] }, "g"],
    ["ON DELETE CASCADE", "123>", { tables, verbs: ["UPDATE"] }, ""],
    ["ON DELETE RESTRICT", "123>", { tables }, ""],
    ["ON DELETE SET NULL", "123>", { verbs: ["UPDATE"] }, "c"],
    ["ON DELETE SET NULL", "123>", { tables, verbs: ["DELETE"] }, ""],
    ["ON DELETE SET NULL", "123>", { tables, columns: ["b"] }, ""],
    ["ON UPDATE CASCADE", "123>223", { tables }, "c"],
    ["ON UPDATE CASCADE", "123>233", { columns: ["a"] }, "c"],
    ["ON UPDATE CASCADE", "123>133", { tables }, ""],
  ];
  for (const [actions, change, filters, expected] of cases) {
    const define = family(actions);
    const log = tableLog([change], { ...filters, table: (await define(named("t")))! });
    const found = await selectedCascades(log, { ...unfiltered, ...filters }, define);
    assert.equal(
      found.map(({ name }) => name).join(),
      expected,
      JSON.stringify([actions, filters]),
    );
  }
});

Deno.test("only foreign keys that cascade lead to ancestors", async () => {
  const names = async (actions: string) =>
    (await cascadingAncestors([named("g")], family(actions))).map(({ name }) => name);
  assert.deepEqual(await names("ON DELETE CASCADE"), ["c", "t"]);
  assert.deepEqual(await names(""), []);
});
