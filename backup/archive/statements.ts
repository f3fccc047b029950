/** Extracts the statements, changed tables and row counts of a transaction, for searching and for showing it. */
import {
  eventType,
  isBegin,
  type QueryEvent,
  readQuery,
  withoutPasswords,
} from "../../mysql/binary_log/events.ts";
import type { LogFile, Transaction } from "../../mysql/binary_log/log_file.ts";
import {
  knownMapOf,
  RowCounter,
  type RowVerb,
  rowVerbOf,
  tableIdOf,
  type TableMap,
} from "../../mysql/binary_log/row_events.ts";
import { removesData, type Statement } from "./statement_text.ts";
import { type EventPart, visitEvents } from "./transaction_events.ts";

export interface CountedStatement extends Statement {
  /** Null for SQL. */
  readonly verb: RowVerb | null;
  /** Null if it may have changed rows that the binary log does not list. */
  readonly rows: number | null;
  /** Whether the binary log has the old and new values of all that it changed. */
  readonly reversible: boolean;
}

/** The server logs these with password hashes. */
const accountStatement = /^\s*(CREATE USER|ALTER USER|GRANT)\b.*\bIDENTIFIED\b/is;
/** The server writes these itself, so their spelling is fixed. */
const controlStatement = /^(SAVEPOINT|ROLLBACK|XA)\b/;
const unknownTable: TableMap = { database: "", table: "", columns: null };
/** The number of SQL statements from which the list of a transaction may be incomplete. */
export const statementsMax = 1_000;
const utf8 = new TextDecoder();

/** Beyond `statementsMax`, it keeps up to as many SQL statements for which `isWanted` is true. */
export async function statementsOf(
  file: LogFile,
  transaction: Transaction,
  isWanted: (statement: Statement) => boolean = () => false,
): Promise<readonly CountedStatement[]> {
  const collector = new Collector(isWanted);
  await visitEvents(file, transaction, (part) => collector.add(part));
  return collector.statements;
}

export function rowsText(verb: RowVerb, database: string, table: string): string {
  return `${verb} rows in ${database}.${table}`;
}

/** Null if the rows of any statement are unknown. */
export function totalRows(statements: readonly CountedStatement[]): number | null {
  return statements.reduce((sum: number | null, { rows }) => addRows(sum, rows), 0);
}

function addRows(a: number | null, b: number | null): number | null {
  return a === null || b === null ? null : a + b;
}

class Collector {
  readonly #found = new Map<string, CountedStatement>();
  readonly #tables = new Map<number, TableMap>();
  readonly #isWanted: (statement: Statement) => boolean;
  #sqlCount = 0;
  /** DDL is logged without BEGIN. */
  #begun = false;
  /** These two belong to the current row event. */
  #table = unknownTable;
  #counter: RowCounter | null = null;

  constructor(isWanted: (statement: Statement) => boolean) {
    this.#isWanted = isWanted;
  }

  get statements(): readonly CountedStatement[] {
    return [...this.#found.values()];
  }

  add(part: EventPart): number | null {
    const { type, bytes } = part;
    const verb = rowVerbOf(type);
    if (verb !== undefined) return this.#addRows(verb, part);
    if (type === eventType.tableMap) {
      this.#tables.set(tableIdOf(bytes), knownMapOf(bytes));
    } else if (type === eventType.query && isBegin(bytes)) {
      this.#begun = true;
    } else if (type === eventType.rowsQuery) {
      const text = utf8.decode(bytes.subarray(1));
      this.#keepSql({ text, database: "", rows: 0, reversible: true });
    } else if (type === eventType.query || type === eventType.loadQuery) {
      this.#addQuery(readQuery(bytes, type));
    }
    return null;
  }

  #addRows(verb: RowVerb, { type, bytes, offset, bodyBytes }: EventPart): number | null {
    if (offset === 0) {
      this.#table = this.#tables.get(tableIdOf(bytes)) ?? unknownTable;
      const { columns } = this.#table;
      this.#counter = columns && new RowCounter(type, columns, bytes, bodyBytes);
    }
    const next = this.#counter?.read(bytes, offset) ?? null;
    if (next !== null) return next;
    const { database, table } = this.#table;
    const text = rowsText(verb, database, table);
    const key = `${verb}\0${database}\0${table}`;
    const earlier = this.#found.get(key) ?? { rows: 0, reversible: true };
    const rows = addRows(earlier.rows, this.#counter?.rows ?? null);
    const reversible = earlier.reversible && this.#counter?.hasFullImages === true;
    this.#found.set(key, { text, table, database, verb, rows, reversible });
    return null;
  }

  #addQuery(query: QueryEvent): void {
    const { text, database } = query;
    const isUndecodable = query.isUndecodable && !controlStatement.test(text);
    this.#begun ||= text.startsWith("XA START");
    if (text === "COMMIT") return;
    this.#keepSql({
      // No hash may reach the index. Other statements stay searchable in full.
      text: accountStatement.test(text) ? withoutPasswords(text) : text,
      database,
      ...isUndecodable && { isUndecodable },
      rows: isUndecodable || this.#mayChangeRows(text) ? null : 0,
      reversible: text.startsWith("SAVEPOINT"),
    });
  }

  #mayChangeRows(sql: string): boolean {
    if (!this.#begun) return removesData(sql);
    // The rows of CREATE TABLE ... SELECT follow as row events.
    return !controlStatement.test(sql) && !sql.startsWith("CREATE TABLE");
  }

  /** Row summaries need no such limit, because they are bounded by the number of tables. */
  #keepSql(sql: Omit<CountedStatement, "table" | "verb">): void {
    if (this.#sqlCount >= 2 * statementsMax) return;
    const statement = { ...sql, table: null, verb: null };
    if (this.#sqlCount >= statementsMax && !this.#isWanted(statement)) return;
    if (!this.#found.has(sql.text)) this.#sqlCount++;
    this.#found.set(sql.text, statement);
  }
}

/** One line that is safe to print in a terminal. */
export function summarizeStatements(statements: readonly Statement[], lengthMax = 200): string {
  const describe = ({ text, isUndecodable }: Statement) =>
    (isUndecodable ? "(cannot be decoded) " : "") + withoutPasswords(text);
  const text = statements.map(describe).join("; ")
    .replace(/[\s\p{Cc}\p{Cf}]+/gu, " ").trim() || "(empty transaction)";
  return text.length > lengthMax ? `${text.slice(0, lengthMax - 3)}...` : text;
}
