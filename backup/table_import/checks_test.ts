import assert from "node:assert/strict";
import { checkNames, checkSelected, checkTargets, type ImportRequest } from "./checks.ts";
import { lowerCase } from "../../mysql/sql/names.ts";
import { nameRule, type Targets } from "../restore/table_names.ts";
import { allTables, parseTablePattern } from "../restore/target.ts";

const patternsOf = (names: string) => names.split(",").map((name) => parseTablePattern(name)!);
const orders = { schema: "lab", name: "orders" };

function check(names: string, given: Partial<ImportRequest> = {}, found: Partial<Targets> = {}) {
  const request = {
    patterns: patternsOf(names),
    into: undefined,
    selection: allTables,
    excluded: [],
    rule: nameRule("1"),
    ...given,
  };
  checkNames(request);
  checkTargets(request, {
    nameMode: "1",
    existing: [],
    readOnlySchemas: [],
    copySession: null,
    ...found,
  });
  return checkSelected(request);
}

Deno.test("names follow lower_case_table_names of their server", () => {
  const rule = nameRule("0");
  assert.equal(lowerCase("İΟΔΟΣ"), "iοδοσ");
  assert.throws(() => check("Lab.Orders", {}, { existing: [orders] }), /lab.orders exists/);
  check("lab.Orders", { rule }, { nameMode: "0", existing: [orders] });
  check("lab.Orders,lab.orders");
  assert.throws(() => check("lab.Orders,lab.orders", { rule }), /Two tables/);
  assert.throws(() => check("a.t,b.T", { into: "c" }), /Two tables would become c.t/);
});

Deno.test("names that no imported table can have are refused", () => {
  assert.throws(() => check("MySQL.user"), /own schema/);
  assert.throws(() => check("lab", { into: "sys" }), /own schema/);
  for (const into of ["", "a ", "😀", "a".repeat(65)]) {
    assert.throws(() => check("lab", { into }), /does not accept/);
  }
  check("lab", { into: "é".repeat(64) });
});

Deno.test("an import needs tables that the restore selects", () => {
  const only = { selection: { only: patternsOf("LAB.orders"), exclude: [] } };
  const exclude = { selection: { only: [], exclude: patternsOf("LAB.orders") } };
  check("lab,lab.Orders", only);
  check("lab", exclude);
  assert.match(check("lab.other", only).join(), /--only leaves out/);
  assert.throws(() => check("lab.Orders", exclude), /--exclude leaves out/);
});

Deno.test("a table without rows in the backup is refused only if it would be imported", () => {
  const excluded = [{ ...orders, engine: "MyISAM" }];
  assert.throws(() => check("lab", { excluded }), /lacks the rows/);
  check("lab", { excluded }, { existing: [orders] });
  check("lab.other", { excluded });
  check("lab", { excluded: [{ ...orders, engine: "MEMORY" }] });
});
