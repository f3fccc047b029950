/** The distinct statements of a segment, by which a search skips it. Row changes count once per table and verb. */
import { Buffer } from "node:buffer";
import { deflateRawSync, inflateRawSync } from "node:zlib";
import * as v from "valibot";
import type { LogFile } from "../../mysql/binary_log/log_file.ts";
import type { Segment } from "../repository/catalog.ts";
import type { Repository } from "../repository/repository.ts";
import { type Statement, statementsOf, totalRows } from "./statements.ts";

/** With binlog_rows_query_log_events, nearly every statement differs. Such a segment gets no index. */
const sqlLengthMax = 2 ** 17;

const indexSchema = v.array(
  v.object({
    text: v.string(),
    table: v.nullable(v.string()),
    database: v.string(),
    rowsMax: v.nullish(v.number(), null),
  }),
);

export interface IndexedStatement extends Statement {
  /** The rows of the largest transaction with this statement. Null if unknown, as in indexes up to 0.6.0. */
  readonly rowsMax: number | null;
}

export class StatementIndex {
  /** Null once it cannot be complete. */
  #statements: Map<string, IndexedStatement> | null = new Map();
  #sqlLength = 0;

  add(statements: readonly IndexedStatement[]): void {
    for (const statement of statements) this.#add(statement, statement.rowsMax);
  }

  async addLog(file: LogFile, start = file.header.length, end = file.size): Promise<void> {
    try {
      for (const transaction of file.transactions(start)) {
        if (this.#statements === null || transaction.start >= end) return;
        const statements = await statementsOf(file, transaction);
        const rows = totalRows(statements);
        for (const statement of statements) this.#add(statement, rows);
      }
    } catch {
      // An undecodable transaction is archived all the same. A search reads it and reports the error.
      this.#statements = null;
    }
  }

  /** For the segment's record, which is not encrypted itself. */
  encode({ keyFile }: Repository, recipients: readonly string[]): string[] | undefined {
    if (this.#statements === null) return undefined;
    const content = deflateRawSync(JSON.stringify([...this.#statements.values()]));
    return (keyFile?.seal(content, recipients) ?? [content]).map((copy) => copy.toBase64());
  }

  #add({ text, table, database }: Statement, rowsMax: number | null): void {
    const key = `${database}\0${text}`;
    const known = this.#statements?.get(key);
    if (known !== undefined && (known.rowsMax ?? Infinity) >= (rowsMax ?? Infinity)) return;
    this.#statements?.set(key, { text, table, database, rowsMax });
    if (known === undefined && table === null) this.#sqlLength += text.length;
    if (this.#sqlLength > sqlLengthMax) this.#statements = null;
  }
}

/** Null if the segment has no index that the key file opens. */
export function indexedStatements(
  { keyFile }: Repository,
  { statements = [] }: Segment,
): readonly IndexedStatement[] | null {
  for (const copy of statements.map((text) => Buffer.from(text, "base64"))) {
    const content = keyFile === null ? copy : keyFile.unseal(copy);
    if (content !== null) {
      return v.parse(indexSchema, JSON.parse(inflateRawSync(content).toString()));
    }
  }
  return null;
}
