import assert from "node:assert/strict";
import { definition, memoryStorage, tableLog } from "../../tests/fakes/undo_table.ts";
import { readAlteration } from "./alterations.ts";
import { writeImages } from "./images.ts";
import { Dependencies } from "./order.ts";
import { alterationRefusal, hiddenCascades, writeRefusals } from "./rules.ts";
import { States } from "./states.ts";
import type { TableLog } from "./table_log.ts";

const { pages } = memoryStorage();
const other = { schema: "shop", name: "other" };
function imagesOf(log: TableLog) {
  const format = { event: new Uint8Array(), hasChecksums: false };
  const { table, statements } = writeImages(log, { index: 0, first: 0, pages }, format);
  Array.from(statements);
  return [table];
}

function refuses(change: string, clauses: string, table = definition()): boolean {
  const log = tableLog([change], { table, added: ["b"] });
  log.steps.push(...readAlteration(`ALTER TABLE t ${clauses}`)!);
  return alterationRefusal(log) !== null;
}

Deno.test("a redefined column must accept the logged values with their meaning", () => {
  assert.ok(!refuses("123>", "MODIFY b TINYINT COMMENT 'x'"));
  assert.ok(refuses("123>", "MODIFY b TINYINT UNSIGNED", definition({ type: "tinyint unsigned" })));
  assert.ok(refuses("123>", "MODIFY b TINYINT NOT NULL", definition({ isNullable: false })));
});

Deno.test("a deleted row needs a known and valid value for an added column", () => {
  assert.ok(!refuses("12>13", "ADD b INT, ALTER b DROP DEFAULT"));
  assert.ok(refuses("12>", "ADD b INT, ALTER b DROP DEFAULT"));
  for (const fallback of ["null", "constant"] as const) {
    const table = definition({ fallback });
    const parents = [{ columns: table.columns.slice(2), other, otherColumns: ["id"], actions: "" }];
    assert.equal(refuses("12>", "ADD b INT", { ...table, parents }), fallback === "constant");
  }
  assert.throws(() => imagesOf(tableLog(["12>", "223>"], { added: ["b"] })), { reason: "ddl" });
});

Deno.test("a later unique key does not identify earlier rows", () => {
  const table = definition();
  assert.ok(!refuses("123>", "ADD UNIQUE (id)", table));
  assert.ok(refuses("123>", "ADD UNIQUE (id)", { ...table, key: { ...table.key, name: "`id`" } }));
});

Deno.test("only a cascade that a selected change could start is hidden", () => {
  const table = definition();
  const hidden = (actions: string) => {
    const children = [{ columns: table.key.columns, other, otherColumns: ["t"], actions }];
    return ["123>", "123>223", "123>133", ">123"]
      .filter((one) =>
        hiddenCascades(tableLog([one], { table: { ...table, children } })).length > 0
      );
  };
  assert.deepEqual(["ON DELETE SET NULL", "ON UPDATE CASCADE", ""].map(hidden), [["123>"], [
    "123>223",
  ], []]);
});

Deno.test("only a trigger that a pending change would fire is an obstacle", () => {
  const states = new States(pages, [{ first: 0, records: [1] }]);
  const fires = (event: string) => {
    const log = tableLog(["123>"], {
      table: { ...definition(), triggers: [{ name: "r", event, body: "" }] },
    });
    return [...writeRefusals(imagesOf(log), new Dependencies(pages, 1).order(), states)].length > 0;
  };
  assert.deepEqual(["INSERT", "UPDATE", "DELETE"].filter(fires), ["INSERT"]);
  states.set(0, "alreadyRestored");
  assert.ok(!fires("INSERT"));
});
