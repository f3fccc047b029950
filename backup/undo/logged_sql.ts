/** Recognizes the tables that a logged SQL statement changes. Pure. */
import { bodyBytesMax } from "../../mysql/binary_log/log_file.ts";
import { firstWord } from "../../mysql/sql/tokens.ts";
import type { TableName } from "../../mysql/verify/table.ts";
import {
  isSameName,
  isTableTerm,
  namesTable,
  parseStatement,
  type Reading,
  type Statement,
  termAfter,
} from "../archive/statement_text.ts";
import { type Alteration, mayMoveColumns, readAlteration } from "./alterations.ts";

/** This and the next pattern match the first word of a statement, in upper case. */
const dml = /^(INSERT|UPDATE|DELETE|REPLACE|LOAD|SELECT|WITH|DO|CALL)$/;
const withoutEffect = /^(SAVEPOINT|ROLLBACK|XA|SET|GRANT|REVOKE|FLUSH|ANALYZE|OPTIMIZE)$/;
const otherObjects = "USER|ROLE|VIEW|TRIGGER|EVENT|FUNCTION|PROCEDURE|LIBRARY|TEMPORARY";
/** DDL that changes no existing table, such as `CREATE TABLE t` or `DROP VIEW v`. */
const harmlessDdl = new RegExp(
  `^(CREATE (?!UNIQUE )\\w+|(ALTER|DROP|RENAME) (${otherObjects})|` +
    "ALTER (DATABASE|SCHEMA|INSTANCE|ALGORITHM|DEFINER|SQL SECURITY)) ",
);
/** DDL that may change the rows or the keys of a table, such as `RENAME TABLE a TO b`. */
const tableDdl =
  /^(ALTER TABLE|DROP (TABLES?|INDEX|DATABASE|SCHEMA)|RENAME TABLES?|TRUNCATE|CREATE UNIQUE) /;
/**
 * Checksum tools read a table in statement format, and write to another. It matches the words
 * before `t` in `REPLACE INTO t SELECT`.
 */
const singleTarget =
  /^((INSERT|REPLACE) (IGNORE )?INTO |UPDATE (?=\S+ SET )|DELETE FROM (?=\S+ WHERE ))/;
/** A longer statement may have been cut, because a character has up to three bytes. */
const wholeLengthMax = bodyBytesMax / 4;

/** "rows" is a change in statement format, and "ddl" may change what the logged values mean. */
export type Effect = "rows" | "ddl" | Alteration;

/** Null if the statement leaves the table alone. In case of doubt, it counts as a change. */
export function effectOn(statement: Statement, table: TableName): Effect | null {
  const { text, database, isUndecodable } = statement;
  const word = firstWord(text);
  if (statement.table !== null || withoutEffect.test(word)) return null;
  const readings = parseStatement(text).filter(({ shape }) => !harmlessDdl.test(shape));
  if (isUndecodable && readings.length > 0) return dml.test(word) ? "rows" : "ddl";
  const isIn = (sql: Reading) => namesTable(sql, database, table);
  if (dml.test(word)) {
    const isTarget = (sql: Reading) => {
      const target = termAfter(sql, singleTarget);
      return target === undefined ? isIn(sql) : isTableTerm(target, database, table);
    };
    return readings.some(isTarget) ? "rows" : null;
  }
  const isWhole = text.length <= wholeLengthMax;
  const isChanged = readings.some((sql) => {
    if (!tableDdl.test(sql.shape)) return !isWhole || mentions(sql, table);
    const altered = termAfter(sql, /^ALTER TABLE /);
    if (altered === undefined) return !isWhole || isIn(sql);
    return isTableTerm(altered, database, table) ||
      / (RENAME|EXCHANGE) /.test(sql.shape) && isIn(sql) && readAlteration(text) === null;
  });
  if (!isChanged) return null;
  return isWhole && readAlteration(text) || "ddl";
}

/** For a statement whose effect is "ddl": whether each column of the table has kept its position. */
export function keepsColumns({ text, isUndecodable }: Statement): boolean {
  return !isUndecodable && text.length <= wholeLengthMax && !mayMoveColumns(text);
}

/** Whether the statement may have changed the data of any table. */
export function changesData(statement: Statement): boolean {
  const { text, isUndecodable } = statement;
  if (isUndecodable) return effectOn(statement, { schema: "", name: "" }) !== null;
  return dml.test(firstWord(text)) ||
    parseStatement(text).some(({ shape }) => tableDdl.test(shape)) && readAlteration(text) === null;
}

function mentions({ terms }: Reading, { schema, name }: TableName): boolean {
  return terms.flat().some((one) => isSameName(schema, one) || isSameName(name, one));
}

/** Such a statement does not name the parent table. */
export function dropsForeignKey({ table, text }: Statement): boolean {
  return table === null && firstWord(text) === "ALTER" &&
    parseStatement(text).some(({ shape }) =>
      /^ALTER TABLE .* DROP (FOREIGN KEY|CONSTRAINT) /.test(shape)
    );
}

const firstWords = "UPDATE|DELETE FROM|(INSERT|REPLACE)( IGNORE)? INTO|TRUNCATE( TABLE)?|" +
  "(ALTER|DROP) TABLE( IF EXISTS)?";
/** The words before `t` in `UPDATE IGNORE t` or `DROP TABLE IF EXISTS t`. */
const beforeFirstTable = new RegExp(`^(${firstWords})( LOW_PRIORITY)?( IGNORE)? `);

/** The first table of a common statement, for the advice after a refusal. */
export function namedTable(statement: Omit<Statement, "table">): TableName | null {
  const [first, second] = termAfter(parseStatement(statement.text)[0]!, beforeFirstTable) ?? [];
  if (first === undefined || statement.isUndecodable) return null;
  return second === undefined
    ? { schema: statement.database, name: first }
    : { schema: first, name: second };
}
