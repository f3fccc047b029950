/** Replaces the expressions that SHOW CREATE TABLE prints with those in the data dictionary. */
import type { TableName } from "../../mysql/facts/engines.ts";
import { quoteString } from "../../mysql/sql/quote.ts";
import { type Row, text } from "../../mysql/sql/rows.ts";
import type { TableReader } from "../../mysql/verify/table_reader.ts";
import { changeList, nameOf } from "./sql.ts";
import { isTable } from "../restore/table_names.ts";

const list = /\(/;
/** Ends at the parenthesis in `b int GENERATED ALWAYS AS (a + 1)` or `b int DEFAULT (rand())`. */
const columnExpression = / (GENERATED ALWAYS AS|DEFAULT) \(/;

/** `items` are the lines of the definition, and `rows` describe the columns with which they begin. */
export async function withExpressions(
  server: TableReader,
  name: TableName,
  { items, rows }: { readonly items: readonly string[]; readonly rows: readonly Row[] },
): Promise<readonly string[]> {
  const parts = await server.query(
    "SELECT INDEX_NAME AS name, SEQ_IN_INDEX AS part, EXPRESSION AS expression " +
      `FROM information_schema.STATISTICS WHERE ${isTable(name)} AND EXPRESSION IS NOT NULL`,
  );
  const exact: string[] = [];
  for (const [index, item] of items.entries()) {
    const own = nameOf(item);
    const row = rows[index];
    if (row !== undefined) {
      const expression = text(row, "expression", "") || text(row, "fallback", "");
      exact.push(withExpression(item, columnExpression, expression));
    } else if (item.trimStart().startsWith("CONSTRAINT")) {
      const [check = {}] = await server.query(
        "SELECT CHECK_CLAUSE AS expression FROM information_schema.CHECK_CONSTRAINTS " +
          `WHERE CONSTRAINT_SCHEMA = ${quoteString(name.schema)} ` +
          `AND CONSTRAINT_NAME = ${quoteString(own)}`,
      );
      exact.push(withExpression(item, list, text(check, "expression")));
    } else {
      exact.push(changeList(item, list, (printed) =>
        printed.map((part, at) => {
          const found = parts.find((row) => row.name === own && Number(row.part) === at + 1);
          return found === undefined ? part : withExpression(part, list, text(found, "expression"));
        })));
    }
  }
  return exact;
}

const escapes: Readonly<Record<string, string>> = { 0: "\0", n: "\n", r: "\r", Z: "\x1a" };

/** information_schema shows each byte of an expression as one character, and escapes it like a string. */
function withExpression(item: string, start: RegExp, shown: string): string {
  const bytes = shown.replace(/\\(.)/gs, (_, escaped) => escapes[escaped] ?? escaped);
  return /[^\0-\xff]/.test(bytes) ? item : changeList(item, start, () => [bytes]);
}
