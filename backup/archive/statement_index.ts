/** The distinct statements of a segment, by which a search skips it. Row changes count once per table and verb. */
import { Buffer } from "node:buffer";
import { deflateRawSync, inflateRawSync } from "node:zlib";
import * as v from "valibot";
import { isPortable } from "../../mysql/binary_log/character_sets.ts";
import type { LogFile } from "../../mysql/binary_log/log_file.ts";
import type { RowVerb } from "../../mysql/binary_log/row_events.ts";
import { jsonSlices } from "../repository/part_list.ts";
import type { SegmentRecord } from "../repository/records.ts";
import type { Repository } from "../repository/repository.ts";
import type { Statement } from "./statement_text.ts";
import { rowsText, statementsOf, totalRows } from "./statements.ts";

/** With binlog_rows_query_log_events, nearly every statement differs. Such a segment gets no index. */
const sqlLengthMax = 2 ** 17;

/** About 25 MB of the JavaScript heap. A segment that changes more tables gets no index either. */
const tablesMax = 200_000;
const verbs = ["INSERT", "UPDATE", "DELETE"] as const satisfies readonly RowVerb[];
/** In place of `rowsMax`. */
const absent = -1;

const indexSchema = v.array(
  v.object({
    text: v.string(),
    table: v.nullable(v.string()),
    database: v.string(),
    rowsMax: v.nullish(v.number(), null),
    isUndecodable: v.optional(v.boolean()),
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
  /** The position in `#rows`, by database and table. An object for each row change would take ten times the memory. */
  readonly #tables = new Map<string, number>();
  /** The `rowsMax` of each table and verb. Infinity is unknown. */
  readonly #rows: number[] = [];

  add(statements: Iterable<IndexedStatement>): void {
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
  encode(
    { keyFile }: Pick<Repository, "keyFile">,
    recipients: readonly string[],
  ): string[] | undefined {
    if (this.#statements === null) return undefined;
    const chunks: Uint8Array[] = [];
    for (const all = this.#all(this.#statements);;) {
      const json = JSON.stringify(
        Array.from({ length: 1_000 }, () => all.next().value).filter(Boolean),
      );
      if (json === "[]") break;
      chunks.push(Buffer.from(`${chunks.length === 0 ? "" : ","}${json.slice(1, -1)}`));
    }
    const content = deflateRawSync(Buffer.concat([Buffer.from("["), ...chunks, Buffer.from("]")]));
    return (keyFile?.seal(content, recipients) ?? [content]).map((copy) => copy.toBase64());
  }

  *#all(others: ReadonlyMap<string, IndexedStatement>): Generator<IndexedStatement, undefined> {
    yield* others.values();
    for (const [key, start] of this.#tables) {
      const [database = "", table = ""] = key.split("\0");
      for (const [at, verb] of verbs.entries()) {
        const rows = this.#rows[start + at]!;
        if (rows === absent) continue;
        const text = rowsText(verb, database, table);
        yield { text, table, database, rowsMax: rows === Infinity ? null : rows };
      }
    }
  }

  #add({ text, table, database, isUndecodable = false }: Statement, rowsMax: number | null): void {
    if (this.#statements === null) return;
    if (table !== null) {
      const verb = verbs.findIndex((verb) => text === rowsText(verb, database, table));
      if (verb >= 0) return this.#addRows([database, table].join("\0"), verb, rowsMax);
    }
    const key = [database, text, isUndecodable].join("\0");
    const known = this.#statements.get(key);
    if (known !== undefined && (known.rowsMax ?? Infinity) >= (rowsMax ?? Infinity)) return;
    this.#statements.set(key, { text, table, database, rowsMax, isUndecodable });
    if (known === undefined) this.#sqlLength += text.length;
    if (this.#sqlLength > sqlLengthMax) this.#statements = null;
  }

  #addRows(key: string, verb: number, rowsMax: number | null): void {
    const start = this.#tables.get(key) ?? this.#rows.length;
    if (start === this.#rows.length) {
      this.#tables.set(key, start);
      this.#rows.push(...verbs.map(() => absent));
    }
    this.#rows[start + verb] = Math.max(this.#rows[start + verb]!, rowsMax ?? Infinity);
    if (this.#tables.size > tablesMax) this.#statements = null;
  }
}

/**
 * Null if the record has no index that the key file opens.
 *
 * @param words in lower case. Row changes that lack one of them may be left out, which saves decoding them.
 */
export function indexedStatements(
  { keyFile }: Pick<Repository, "keyFile">,
  { statements = [] }: Pick<SegmentRecord, "statements">,
  words: readonly string[] = [],
): IteratorObject<IndexedStatement> | null {
  // --text ignores quotes, so a name with quotes matches other words.
  const mayMatch = (json: string) =>
    json.includes('"table":null') || /[`\\]/.test(json) ||
    words.every((word) => json.toLowerCase().includes(word));
  for (const copy of statements.map((text) => Buffer.from(text, "base64"))) {
    const content = keyFile === null ? copy : keyFile.unseal(copy);
    if (content === null) continue;
    return jsonSlices(inflateRawSync(content).subarray(1, -1), "text")
      .map((slice) => `[${slice}]`).filter(mayMatch)
      .flatMap((json) => v.parse(indexSchema, JSON.parse(json))).map(withDecoding);
  }
  return null;
}

/** Indexes up to 0.9.0 have no `isUndecodable`, and took most character sets for UTF-8. */
function withDecoding(
  { isUndecodable, ...statement }: v.InferOutput<typeof indexSchema>[number],
): IndexedStatement {
  return isUndecodable ?? (statement.table === null && !isPortable(statement.text))
    ? { ...statement, rowsMax: null, isUndecodable: true }
    : statement;
}
