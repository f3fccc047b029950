/** Reads definitions and checksums on one connection. It writes nothing. */
import type { Connection } from "../client/client.ts";
import { DatabaseError } from "../client/client_error.ts";
import { ownedOf } from "../facts/poll.ts";
import { quoteString } from "../sql/quote.ts";
import { integer, type Row, text } from "../sql/rows.ts";
import {
  boundaryQuery,
  checksumQuery,
  type KeyRange,
  smallChecksumQuery,
  smallRowsMax,
} from "./checksum_sql.ts";
import { decodeTable, shapeOf, type Table, tableLike, type TableName } from "./table.ts";
import type { Checksum, GtidPosition, ListedTable, TableDigest } from "./compared_server.ts";
import { readVersion, type Version } from "../version.ts";
import { quoteTable } from "../facts/engines.ts";
import { systemSchemasSql } from "../facts/tables.ts";

const shapeCharactersMax = 500_000;
const queryMs = 60_000;
/** A table without a usable index is read by one query. */
const scanMs = 24 * 3_600_000;
/** ER_BAD_DB_ERROR and ER_NO_SUCH_TABLE. */
const missingErrors = [1049, 1146];
/** Also ER_BAD_FIELD_ERROR, ER_KEY_DOES_NOT_EXITS and ER_TABLE_DEF_CHANGED. */
const changedErrors = [...missingErrors, 1054, 1176, 1412];

/** Whether a query failed because DDL changed its table. */
export function isTableChanged(error: unknown): boolean {
  return error instanceof DatabaseError && changedErrors.includes(error.errno);
}

function checksumOf(row: Row): Checksum {
  return { rows: integer(row, "count"), sum: text(row, "sum") };
}

export class TableReader {
  /** SHOW COLUMNS and SHOW INDEX are slow, and thousands of tables usually share a few definitions. */
  readonly #shapes = new Map<string, Table>();
  #shapeCharacters = 0;

  private constructor(readonly connection: Connection, readonly version: Version) {}

  /** Changes the session's settings. The caller closes the connection. */
  static async open(connection: Connection): Promise<TableReader> {
    const limit = { deadlineMs: queryMs };
    // Before 5.7.20, the session settings lack it.
    await connection.query("SET SESSION TRANSACTION ISOLATION LEVEL REPEATABLE READ", limit);
    await connection.query("SET SESSION lock_wait_timeout = 10", limit);
    const version = await readVersion((sql) => connection.query(sql, limit));
    return new TableReader(connection, version);
  }

  query(sql: string, deadlineMs = queryMs): Promise<readonly Row[]> {
    return this.connection.query(sql, { deadlineMs });
  }

  /** The tables outside MySQL's own schemas, ordered by `compareNames`. */
  async tables(
    after: TableName | null = null,
    limit = Number.MAX_SAFE_INTEGER,
  ): Promise<readonly ListedTable[]> {
    // MySQL silently omits the tables and columns that an account may not read.
    const grants = (await this.query("SHOW GRANTS")).flatMap(Object.values).join("\n");
    if (
      !/^GRANT (ALL|SELECT)\b.* ON \*\.\* TO/m.test(grants) ||
      /^REVOKE (ALL|SELECT)\b/m.test(grants)
    ) {
      throw new Error(
        "The agent's account cannot read all tables: grant it SELECT, LOCK TABLES ON *.*",
      );
    }
    const order = "CAST(TABLE_SCHEMA AS BINARY), CAST(TABLE_NAME AS BINARY)";
    const { schema = "", name = "" } = after ?? {};
    const from = `FROM information_schema.TABLES WHERE TABLE_SCHEMA NOT IN (${systemSchemasSql}) ` +
      `AND (${order}) > (${quoteString(schema)}, ${quoteString(name)}) ` +
      "AND TABLE_TYPE = 'BASE TABLE'";
    const names = "SELECT TABLE_SCHEMA AS db, TABLE_NAME AS name";
    const list = (bound: string) =>
      this.query(
        `${names}, IFNULL(DATA_LENGTH, 0) AS bytes, IFNULL(TABLE_ROWS, 0) AS count ` +
          `${from}${bound} ORDER BY ${order} LIMIT ${limit}`,
        scanMs,
      );
    // MySQL reads the statistics before it sorts, so without a bound each page would open all later tables.
    const [last] = limit === Number.MAX_SAFE_INTEGER
      ? []
      : await this.query(`${names} ${from} ORDER BY ${order} LIMIT ${limit - 1}, 1`, scanMs);
    const end = last && [text(last, "db"), text(last, "name")].map(quoteString).join(", ");
    let rows = await list(end ? ` AND (${order}) <= (${end})` : "");
    // A table was dropped meanwhile, and a short page would look like the last one.
    if (end && rows.length < limit) rows = await list("");
    return rows.map((row) => ({
      schema: text(row, "db"),
      name: text(row, "name"),
      bytes: Number(row.bytes),
      rows: Number(row.count),
    }));
  }

  /** Null if there is no such table. */
  async describe(name: TableName): Promise<Table | null> {
    const quoted = quoteTable(name);
    try {
      const created = await this.#createStatement(quoted);
      // A view has this name.
      if (created === "") return null;
      const shape = shapeOf(name, created);
      const known = this.#shapes.get(shape);
      if (known !== undefined) return tableLike(known, name, created);
      const columns = await this.query(`SHOW FULL COLUMNS FROM ${quoted}`);
      const indexes = await this.query(`SHOW INDEX FROM ${quoted}`);
      const series = `${this.version.major}.${this.version.minor}`;
      const table = decodeTable(name, { created, columns, indexes, series });
      // DDL between those statements must not affect other tables.
      if (shapeOf(name, await this.#createStatement(quoted)) === shape) {
        this.#remember(shape, table);
      }
      return table;
    } catch (error) {
      if (error instanceof DatabaseError && missingErrors.includes(error.errno)) return null;
      throw error;
    }
  }

  async #createStatement(quoted: string): Promise<string> {
    const [row = {}] = await this.query(`SHOW CREATE TABLE ${quoted}`);
    return text(row, "Create Table", "");
  }

  #remember(shape: string, table: Table): void {
    if ((this.#shapeCharacters += shape.length) > shapeCharactersMax) {
      this.#shapes.clear();
      this.#shapeCharacters = shape.length;
    }
    this.#shapes.set(shape, table);
  }

  /** The start of `range` with about this many rows; `range` itself if it has no more. */
  async firstRows(table: Table, range: KeyRange, rows: number): Promise<KeyRange> {
    if (table.key.length === 0) return range;
    const [row] = await this.scan(table, boundaryQuery(table, range, rows));
    if (row === undefined) return range;
    const through = table.key.map((_, at) => text(row, `k${at}`));
    return through.join() === range.through?.join() ? range : { after: range.after, through };
  }

  async checksum(table: Table, range: KeyRange): Promise<Checksum> {
    const [row = {}] = await this.scan(table, checksumQuery(table, range));
    return checksumOf(row);
  }

  async digest(name: TableName): Promise<TableDigest | null> {
    const table = await this.describe(name);
    if (table?.engine !== "InnoDB") return null;
    const checksum = await this.smallChecksum(table);
    return checksum && { ...checksum, definition: table.definition };
  }

  /** Null unless the table is small. */
  async smallChecksum(table: Table): Promise<Checksum | null> {
    const [row = {}] = await this.scan(table, smallChecksumQuery(table));
    const checksum = checksumOf(row);
    return checksum.rows > smallRowsMax ? null : checksum;
  }

  /** One statement, because a round trip costs more than a small range. */
  async checksums(table: Table, ranges: readonly KeyRange[]): Promise<readonly Checksum[]> {
    const selects = ranges.map((range, part) => checksumQuery(table, range, part));
    return (await this.scan(table, `${selects.join(" UNION ALL ")} ORDER BY part`)).map(checksumOf);
  }

  /** Runs a query with key values. Those are user data, so its error quotes neither it nor MySQL. */
  async scan(table: TableName, sql: string): Promise<readonly Row[]> {
    try {
      return await this.query(sql, scanMs);
    } catch (error) {
      if (!(error instanceof DatabaseError)) throw error;
      const { kind, code, errno } = error;
      const cause = kind === "sql" ? `MySQL error ${errno} (${code})` : "the connection was lost";
      throw new DatabaseError(`Cannot read ${quoteTable(table)}: ${cause}`, { kind, code, errno });
    }
  }

  /** `owned` is read first, so a commit that ends in between is in one of the two. */
  async position(): Promise<GtidPosition> {
    const [row = {}] = await this.query(
      "SELECT @@GLOBAL.gtid_owned AS owned, @@GLOBAL.gtid_executed AS executed",
    );
    return { executed: text(row, "executed"), owned: ownedOf(text(row, "owned", "")) };
  }

  /** Whether the server has executed `gtids` within `waitMs`. */
  async hasExecuted(gtids: string, waitMs: number): Promise<boolean> {
    if (gtids === "") return true;
    const wait = `WAIT_FOR_EXECUTED_GTID_SET(${quoteString(gtids)}, ${waitMs / 1_000})`;
    const [row = {}] = await this.query(`SELECT ${wait} AS late`, waitMs + queryMs);
    return text(row, "late") === "0";
  }

  /** Replaces the previous snapshot. */
  async startSnapshot(): Promise<void> {
    await this.query("START TRANSACTION WITH CONSISTENT SNAPSHOT, READ ONLY");
  }
}
