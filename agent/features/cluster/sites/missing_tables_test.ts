import assert from "node:assert/strict";
import { missingTables } from "./missing_tables.ts";

Deno.test("all names are compared, and rows only while there is time", async () => {
  const tables = Array.from({ length: 1_000 }, (_, index) => ({ db: "d", name: `t${index}` }));
  const local = (sql: string) => Promise.resolve(sql.includes("LIMIT") ? [] : tables.slice(0, -1));
  const source = (sql: string) =>
    Promise.resolve(sql.includes("LIMIT") ? [{ position: 0 }] : tables);
  let batches = 2;
  assert.equal(
    await missingTables(local, source, { readRows: () => batches-- > 0 }),
    "this cluster lacks the data of `d`.`t999`, `d`.`t0`, `d`.`t200`",
  );
});
