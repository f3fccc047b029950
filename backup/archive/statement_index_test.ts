import assert from "node:assert/strict";
import { deflateRawSync } from "node:zlib";
import { type IndexedStatement, indexedStatements, StatementIndex } from "./statement_index.ts";
import { touchesTable } from "./statement_text.ts";

const unencrypted = { keyFile: null };
const drop = { text: 'DROP TABLE `,{"text":`', table: null, database: "shop", rowsMax: null };

function rows(verb: string, table: string, rowsMax: number | null): IndexedStatement {
  return { text: `${verb} rows in shop.${table}`, table, database: "shop", rowsMax };
}

function stored(statements: Iterable<IndexedStatement>, words: readonly string[] = []) {
  const index = new StatementIndex();
  index.add(statements);
  const record = { statements: index.encode(unencrypted, []) };
  return indexedStatements(unencrypted, record, words)?.toArray();
}

const inserts = (count: number) => Array(count).keys().map((at) => rows("INSERT", `t${at}`, 1));

Deno.test("an index keeps the largest count of each table and verb", () => {
  const counts = [rows("INSERT", "a", 5), rows("INSERT", "a", 0), rows("DELETE", "a", null)];
  assert.deepEqual(stored([...counts, rows("DELETE", "a", 9), drop]), [drop, counts[0], counts[2]]);
  assert.deepEqual(stored([]), []);
});

Deno.test("a search decodes only the parts of a large index that have its words, or SQL", () => {
  assert.equal(stored([drop, ...inserts(5_000)])?.length, 5_001);
  const found = stored([drop, ...inserts(5_000)], ["shop", "t4321"])!;
  assert.ok(found.length < 2_500, `${found.length} statements`);
  assert.deepEqual(found.filter(({ table }) => table === null || table === "t4321"), [
    drop,
    rows("INSERT", "t4321", 1),
  ]);
});

Deno.test("a segment with more tables than fit in memory gets no index", () => {
  assert.equal(stored(inserts(200_001)), undefined);
});

Deno.test("an index of 0.9.0 does not vouch for text that another character set may have had", () => {
  const texts = ["TRUNCATE auftr\ufffdge", "TRUNCATE é", "TRUNCATE `auftr{ge`", "TRUNCATE `t`"];
  const old = texts.map((text) => ({ ...drop, text }));
  const record = { statements: [deflateRawSync(JSON.stringify(old)).toBase64()] };
  const read = indexedStatements(unencrypted, record)!.toArray();
  assert.deepEqual(read.map((one) => touchesTable(one, "aufträge")), [true, true, true, false]);
  assert.deepEqual(stored(read), read);
  assert.deepEqual(stored(old), old);
});
