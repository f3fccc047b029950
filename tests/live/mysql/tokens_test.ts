/** The tokenizer finds the comments and quotes that a real server finds. */
import assert from "node:assert/strict";
import fc from "fast-check";
import { DatabaseError } from "../../../mysql/client/client_error.ts";
import { quotings, tokensOf, withoutComments } from "../../../mysql/sql/tokens.ts";
import { findMysqld } from "../../lab/checkout.ts";
import { connectAsXenon, LabServer } from "../support/lab.ts";
import { testWithSeries } from "../support/series.ts";

const noise = fc.constantFrom(
  ..."-- -- --\n --\r\n --\t --\x01 # /* */ /*+ * / ' \" ` \\ \n \r ,9 x é".split(" "),
  " ",
);
const content = fc.array(noise, { maxLength: 4 }).map((parts) => parts.join(""));
const between = (open: string, close: string) => content.map((text) => open + text + close);
const gap = fc.array(
  fc.oneof(
    fc.constantFrom(" ", "\n", "--\n", "--", "-", "/*!50000 */", "/*! +1*/", "/*!50000 *2*/"),
    ...["-- ", "--", "#"].map((open) => between(open, "\n")),
    between("/*", "*/"),
    between("/*!50000 ", "*/"),
  ),
  { maxLength: 3 },
).map((parts) => parts.join(""));
const value = fc.oneof(
  fc.constantFrom("1", "2 -", "3 *", "4"),
  ...["'", '"'].map((quote) => between(quote, quote)),
  ...["`", '"'].map((quote) => between(`5 AS ${quote}a`, `z${quote}`)),
);
const statement = fc.array(fc.tuple(gap, value, gap), { minLength: 1, maxLength: 2 })
  .chain((items) => gap.map((first) => `${first}SELECT ${items.map((item) => item.join(""))}`));

async function compareWithServer(mysqld: string): Promise<void> {
  await using server = await LabServer.start(1, [], mysqld);
  await using connection = await connectAsXenon(server.sandbox);
  const query = (sql: string) => connection.query(sql, { deadlineMs: 30_000 });
  /** Its values. Null for an invalid one. */
  const outcome = async (sql: string) => {
    try {
      const rows = await query(sql);
      return Object.values(rows[0] ?? {}).map(String);
    } catch (error) {
      if (error instanceof DatabaseError && error.kind === "sql") return null;
      throw error;
    }
  };
  for (const quoting of quotings) {
    await query(`SET sql_mode = '${quoting}'`);
    let valid = 0;
    const property = fc.asyncProperty(statement, async (sql) => {
      assert.equal([...tokensOf(sql, quoting)].map(({ text }) => text).join(""), sql);
      const expected = await outcome(sql);
      if (expected === null) return;
      valid++;
      const actual = await outcome(withoutComments(sql, quoting));
      assert.deepEqual(new Set(actual), new Set(expected));
    });
    await fc.assert(property, { numRuns: 4_000 });
    assert.ok(valid > 300, `only ${valid} statements were valid`);
  }
}

const name = "a statement without its comments has the same result";

Deno.test(name, async () => await compareWithServer(await findMysqld()));

for (const series of ["8.0", "5.7"] as const) {
  await testWithSeries(
    `${name} on ${series}`,
    { series: [series] },
    (_, [mysqld = ""]) => compareWithServer(mysqld),
  );
}
