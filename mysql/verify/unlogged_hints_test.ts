import assert from "node:assert/strict";
import { DatabaseError } from "../client/client_error.ts";
import { tableLabel } from "./table.ts";
import { readWrittenTables } from "./unlogged_hints.ts";

/** The statements ran in the schema shop. `scans` are the queries that open tables. */
async function written(statements: readonly (string | null)[], scanError?: number) {
  const scans: string[] = [];
  const tables = await readWrittenTables((sql) => {
    if (!sql.includes("UPDATE_TIME")) {
      return Promise.resolve(statements.map((statement) => ({ db: "shop", statement })));
    }
    scans.push(sql);
    if (scanError === undefined) return Promise.resolve([{ db: "shop", name: "updated" }]);
    return Promise.reject(new DatabaseError("", { kind: "sql", code: "", errno: scanError }));
  }, 0);
  return { tables: tables.map(tableLabel), scans };
}

Deno.test("each written user table is listed once, and no table that was only read", async () => {
  const { tables } = await written([
    "INSERT INTO `a` SELECT * FROM `read` ON DUPLICATE KEY UPDATE `column` = ?",
    "UPDATE `crm` . `b` SET `column` = ?",
    "DELETE FROM `c`",
    "TRUNCATE TABLE `a`",
    "UPDATE `mysql` . `user` SET `Host` = ?",
  ]);
  assert.deepEqual(tables, ["shop.a", "crm.b", "shop.c", "shop.updated"]);
});

Deno.test("the tables of all schemas are opened only if statements were not recorded", async () => {
  assert.deepEqual((await written([])).scans, []);
  assert.match((await written(["DELETE FROM `a`"])).scans.join(), /SCHEMA IN \('shop'\)/);
  assert.match((await written(["DELETE FROM `a`", null])).scans.join(), /SCHEMA NOT IN/);
});

Deno.test("a timeout while opening tables keeps the named ones, and other errors are thrown", async () => {
  assert.deepEqual((await written(["DELETE FROM `a`"], 3024)).tables, ["shop.a"]);
  await assert.rejects(written(["DELETE FROM `a`"], 1142), { errno: 1142 });
});
