import assert from "node:assert/strict";
import { Buffer } from "node:buffer";
import { zstdCompressSync } from "node:zlib";
import { formatLine } from "../../mysql/gtid.ts";
import { fakeBinaryLog, insertEvents, payloadEvent, query } from "../../tests/fakes/binary_log.ts";
import { uuid } from "../../tests/fakes/catalog.ts";
import { openLogFile } from "../../mysql/binary_log/files.ts";
import { gtidOf, LogFile } from "../../mysql/binary_log/log_file.ts";
import { statementsOf, summarizeStatements, touchesTable } from "./statements.ts";

function open(content: Uint8Array): LogFile {
  const path = Deno.makeTempFileSync();
  try {
    Deno.writeFileSync(path, content);
    return openLogFile(path);
  } finally {
    Deno.removeSync(path);
  }
}

async function summaryOf(events: readonly Uint8Array[]): Promise<string> {
  using file = open(
    fakeBinaryLog({ transactions: [{ gtid: `${uuid}:1`, ends: "innodb", events }] }),
  );
  const [transaction] = file.transactions();
  return summarizeStatements(await statementsOf(file, transaction!));
}

Deno.test("a compressed transaction of any size names exactly its tables", async () => {
  for (const [rowBytes, count] of [[10, 1], [777, 5_000], [100_001, 700]] as const) {
    const orders = Array(count).fill(insertEvents("shop", "orders", rowBytes)).flat();
    const content = Buffer.concat([...orders, ...insertEvents("shop", "last")]);
    assert.equal(
      await summaryOf([payloadEvent(zstdCompressSync(content), content.length)]),
      "INSERT rows in shop.orders; INSERT rows in shop.last",
    );
  }
});

Deno.test("a summary has no password hash and no control character", async () => {
  const of = (sql: string) => summaryOf([query(sql, false)]);
  assert.equal(
    await of("ALTER USER a IDENTIFIED WITH 'p' AS 'hash'"),
    "ALTER USER a IDENTIFIED <hidden>",
  );
  assert.equal(await of("SET PASSWORD FOR a = 'hash'"), "SET PASSWORD <hidden>");
  assert.equal(await of("DROP\n TABLE \x1b[2J"), "DROP TABLE [2J");
  assert.equal(await summaryOf([]), "(empty transaction)");
});

Deno.test("a statement touches a table by its whole name, in the right schema", () => {
  const cases = [
    ["DROP TABLE `Orders`", "shop", true],
    ["DROP TABLE `shop`.`orders`", "other", true],
    ["DROP DATABASE IF EXISTS shop", "", true],
    ["DROP TABLE orders", "other", false],
    ["DROP TABLE other.orders", "shop", false],
    ["DROP TABLE orders_old", "shop", false],
  ] as const;
  for (const [text, database, expected] of cases) {
    assert.equal(touchesTable({ text, database, table: null }, "shop.orders"), expected, text);
  }
});

for (const series of ["5.7", "8.0", "8.4", "9.7"]) {
  Deno.test(`a stored log of MySQL ${series} is read as its server lists it`, async () => {
    const path = new URL(`../../tests/fixtures/binary_logs/${series}.json`, import.meta.url);
    const { base64, ...listed } = JSON.parse(Deno.readTextFileSync(path));
    using file = open(Uint8Array.fromBase64(base64.join("")));
    const found = [...file.transactions()];
    assert.deepEqual({
      previous: formatLine(file.previous),
      transactions: found.map((one) => ({ gtid: gtidOf(one), start: one.start })),
      end: found.at(-1)?.end,
    }, listed);
    const summaries: string[] = [];
    for (const one of found) summaries.push(summarizeStatements(await statementsOf(file, one)));
    assert.deepEqual(summaries, [
      "CREATE TABLE shop.orders (id INT PRIMARY KEY, note TEXT)",
      ...["INSERT", "UPDATE", "DELETE"].map((verb) => `${verb} rows in shop.orders`),
    ]);
  });
}
