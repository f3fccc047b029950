/** Recognizes the tables that a logged SQL statement changes. */
import { bodyBytesMax } from "../../mysql/binary_log/log_file.ts";
import { firstWord, readingsOf, withoutComments } from "../../mysql/sql/tokens.ts";
import type { TableName } from "../../mysql/verify/table.ts";
import { type Statement, touchesTable } from "../archive/statements.ts";

const name = '(?:`[^`]*`|"[^"]*"|[\\w$\\P{ASCII}])+';
const qualified = `${name}(?: ?\\. ?${name})?`;
/** Changes of rows are found by their values. The others change no table. */
const noDdl = new Set(
  `INSERT UPDATE DELETE REPLACE LOAD SELECT WITH DO CALL SAVEPOINT ROLLBACK XA SET GRANT REVOKE
    FLUSH ANALYZE OPTIMIZE`.split(/\s+/),
);
const otherObjects = "USER|ROLE|VIEW|TRIGGER|EVENT|FUNCTION|PROCEDURE|LIBRARY|TEMPORARY";
const harmlessDdl = new RegExp(
  `^(?:CREATE(?! UNIQUE\\b)|(?:ALTER|DROP|RENAME) (?:${otherObjects})|` +
    "ALTER (?:DATABASE|SCHEMA|INSTANCE|ALGORITHM|DEFINER|SQL SECURITY))\\b",
  "i",
);
const tableDdl =
  /^(ALTER TABLE|DROP (TABLES?|INDEX|DATABASE|SCHEMA)|RENAME TABLES?|TRUNCATE|CREATE UNIQUE)\b/i;
const alteredTable = new RegExp(`^ALTER TABLE ?${qualified}`, "iu");
const harmlessClause = [
  `ADD (?:INDEX|KEY)\\b ?(?:${name})? ?\\((?:[^()]|\\(\\d+\\))*\\)`,
  "(?:ALGORITHM|LOCK|AUTO_INCREMENT) ?=? ?\\w+",
].join("|");
const harmlessClauses = new RegExp(`^(?: ?(?:${harmlessClause}) ?(?:,|$))+$`, "iu");
/** A longer statement may have been cut, because a character has up to three bytes. */
const wholeLengthMax = bodyBytesMax / 4;

/** In case of doubt, a statement counts as a change. */
export function changesTable(statement: Statement, table: TableName): boolean {
  if (statement.table !== null || noDdl.has(firstWord(statement.text))) return false;
  const isWhole = statement.text.length <= wholeLengthMax;
  return readingsOf(statement.text).some((sql) => {
    if (harmlessDdl.test(sql)) return false;
    if (!tableDdl.test(sql)) return !isWhole || mentions(statement.text, table);
    const head = alteredTable.exec(sql)?.[0];
    if (head === undefined && !isWhole) return true;
    if (head !== undefined && isWhole && harmlessClauses.test(sql.slice(head.length))) return false;
    const text = head === undefined || /\b(RENAME|EXCHANGE)\b/i.test(sql) ? sql : head;
    // A search would divide the name at the schema's dot.
    if (table.schema.includes(".")) return mentions(text, table);
    return touchesTable({ ...statement, text }, `${table.schema}.${table.name}`);
  });
}

/** A run of quotes counts as one space, because a name doubles those that it contains. */
function mentions(sql: string, table: TableName): boolean {
  const plain = (text: string) => text.replace(/[`"]+/g, " ").toLowerCase();
  return [table.schema, table.name].some((part) =>
    new RegExp(`(?<![\\w$])${RegExp.escape(plain(part))}(?![\\w$])`).test(plain(sql))
  );
}

/** Such a statement does not name the parent table. */
export function dropsForeignKey({ table, text }: Statement): boolean {
  return table === null && firstWord(text) === "ALTER" &&
    readingsOf(text).some((sql) => /^ALTER TABLE\b.*\bDROP (FOREIGN KEY|CONSTRAINT)\b/is.test(sql));
}

const firstWords = "UPDATE|DELETE FROM|(?:INSERT|REPLACE)(?: IGNORE)? INTO|TRUNCATE(?: TABLE)?|" +
  "(?:ALTER|DROP) TABLE(?: IF EXISTS)?";
const firstTable = new RegExp(
  `^(?:${firstWords})(?: LOW_PRIORITY)?(?: IGNORE)? (?:(${name}) ?\\. ?)?(${name})`,
  "iu",
);

/** The first table of a common statement, for the advice after a refusal. */
export function namedTable({ text, database }: Omit<Statement, "table">): TableName | null {
  const [, schema, table] = firstTable.exec(withoutComments(text)) ?? [];
  if (table === undefined) return null;
  const unquoted = (name: string) => name.replace(/^[`"]|[`"]$/g, "").replaceAll("``", "`");
  return { schema: schema === undefined ? database : unquoted(schema), name: unquoted(table) };
}
