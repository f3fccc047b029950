/** Loads the rows of a restored table into the imported table, and verifies the result. */
import type { Buffer } from "node:buffer";
import { plural } from "../../lib/text.ts";
import { has } from "../../mysql/capabilities.ts";
import { quoteTable } from "../../mysql/facts/engines.ts";
import { quoteIdentifier } from "../../mysql/sql/quote.ts";
import { text } from "../../mysql/sql/rows.ts";
import { describeRange, type KeyRange, wholeTable } from "../../mysql/verify/checksum_sql.ts";
import { tableLabel, type TableName } from "../../mysql/verify/table.ts";
import type { TableReader } from "../../mysql/verify/table_reader.ts";
import type { DefinedColumn } from "./definition.ts";
import { jsonExpression, selectJson, splitJson, typesChecksum } from "./json.ts";
import { type ImportOptions, type PlannedTable, temporaryName } from "./plan.ts";
import { computingSettings, withSettings, writeMs } from "./session.ts";
import { hexLiteral, importedValue, isNumbered } from "./sql.ts";

/** With one more row in hexadecimal, a statement stays below the 4 MB that MySQL 5.7 accepts. */
const batchBytes = 2 ** 19;
const batchRows = 2_000;
/** Counted for each JSON_TABLE in a statement, for which the server opens a temporary table. */
const subqueryBytes = 8_192;
const comparedRows = 100_000;
const checkMs = 24 * 3_600_000;
const scaled = /^(float|double)\(.*\)/;

export async function importRows(options: ImportOptions, planned: PlannedTable): Promise<void> {
  const { primary, progress } = options;
  const { table } = planned;
  const stored = planned.columns.filter(({ isGenerated }) => !isGenerated);
  await using inserter = await prepareInsert(primary, planned, stored);
  let rows = 0;
  for await (const batch of readLiterals(options, table, stored)) {
    rows += batch.length;
    await inserter.insert(batch.join());
    await progress(`Copying ${tableLabel(table)}: ${plural(rows, "row")}`);
  }
}

/**
 * Yields the rows of the source's table as lists for INSERT. Large values are in variables of the
 * primary's session, which the next batch replaces.
 */
export async function* readLiterals(
  { source, primary, jsonAsText, read }:
    & Pick<ImportOptions, "source" | "primary" | "jsonAsText">
    & {
      /** Selects these values from some of the rows. By default all rows are read. */
      readonly read?: (values: string) => Promise<AsyncIterable<readonly (Buffer | null)[]>>;
    },
  table: TableName,
  stored: readonly Pick<DefinedColumn, "name" | "type">[],
): AsyncGenerator<readonly string[]> {
  const readsTypes = !jsonAsText && has(source.version, "the function JSON_TABLE");
  const columns = stored.map(({ name, type }) => ({
    ...importedValue(name, type),
    ...type === "json" && readsTypes && { select: selectJson(name) },
    isJson: type === "json",
  }));
  const values = columns.map(({ select }) => select).join() || "1";
  const rows = await read?.(values) ??
    source.connection.streamBytes(`SELECT ${values} FROM ${quoteTable(table)}`);
  const batch: string[] = [];
  let bytes = 0;
  for await (const row of rows) {
    const values: string[] = [];
    let rowBytes = 0;
    for (const [index, { literal, isJson }] of columns.entries()) {
      const value = row[index] ?? null;
      if (value === null) {
        values.push("NULL");
        continue;
      }
      const { text, types } = isJson && readsTypes
        ? splitJson(value)
        : { text: value, types: null };
      rowBytes += text.length;
      const sql = rowBytes <= batchBytes || text.length < 100
        ? literal(text)
        : await sendInParts(primary, table, `@value${index}`, text);
      values.push(isJson ? jsonExpression(sql, text, types) : sql);
      if (isJson) bytes += subqueryBytes * (values.at(-1)!.split("(SELECT ").length - 1);
    }
    batch.push(`(${values.join()})`);
    bytes += Math.max(rowBytes, batch.at(-1)!.length);
    if (bytes <= batchBytes && batch.length < batchRows) continue;
    bytes = 0;
    yield batch.splice(0);
  }
  if (batch.length > 0) yield batch;
}

/**
 * An expression such as DATE(stamp) must be computed with the server's settings. Values that need UTC
 * then pass through a temporary table. So do those of FLOAT(M,D) and DOUBLE(M,D), which may have more
 * digits after ALTER TABLE or INSERT ... SELECT: MySQL rounds a literal, but not a column.
 */
export async function prepareInsert(
  primary: TableReader,
  { staging, computes, replaces }: Pick<PlannedTable, "staging" | "computes"> & {
    /** For a table that has rows. The errors then quote no values. */
    readonly replaces?: boolean;
  },
  columns: readonly Pick<DefinedColumn, "name" | "type" | "collation">[],
) {
  const run = async (sql: string) =>
    void await (replaces ? primary.scan(staging, sql) : primary.query(sql, writeMs));
  const names = columns.map(({ name }) => name);
  const insert = `${replaces ? "REPLACE" : "INSERT"} INTO ${quoteTable(staging)} (${names})`;
  const direct = (rows: string) => run(`${insert} VALUES ${rows}`);
  const done = { [Symbol.asyncDispose]: () => Promise.resolve() };
  const rounds = columns.some(({ type }) => scaled.test(type));
  if (!computes && !rounds) return { ...done, insert: direct };
  const { forLiterals, forTable } = await computingSettings(primary);
  await closeTable(primary, staging);
  if (!rounds && !columns.some(({ type }) => /^(timestamp|json)/.test(type))) {
    return {
      ...done,
      insert: (rows: string) => withSettings(primary, forLiterals, () => direct(rows)),
    };
  }
  const batch = quoteTable({ ...staging, name: temporaryName() });
  const definitions = columns.map(({ name, type, collation }) => {
    if (isNumbered(type)) return `${name} BIGINT UNSIGNED`;
    const collate = collation && `COLLATE ${quoteIdentifier(collation)}`;
    return `${name} ${type.replace(scaled, "$1")} ${collate} NULL`;
  });
  await run(`CREATE TEMPORARY TABLE ${batch} (${definitions}) ENGINE=InnoDB`);
  return {
    async insert(rows: string) {
      await run(`INSERT INTO ${batch} VALUES ${rows}`);
      await withSettings(primary, forTable, () => run(`${insert} SELECT * FROM ${batch}`));
      await run(`DELETE FROM ${batch}`);
    },
    async [Symbol.asyncDispose]() {
      if (primary.connection.usable) await run(`DROP TEMPORARY TABLE ${batch}`);
    },
  };
}

/** An open table keeps its expressions as they were resolved with the settings of an earlier statement. */
async function closeTable(primary: TableReader, table: TableName): Promise<void> {
  await primary.query(`FLUSH LOCAL TABLES ${quoteTable(table)}`);
}

/** As one literal, a large value would exceed max_allowed_packet or this program's heap. */
async function sendInParts(
  primary: TableReader,
  table: TableName,
  variable: string,
  value: Buffer,
): Promise<string> {
  for (let start = 0; start < value.length; start += 2 * batchBytes) {
    const part = hexLiteral(value.subarray(start, start + 2 * batchBytes));
    const joined = start === 0 ? part : `CONCAT(${variable}, ${part})`;
    await primary.scan(table, `SET ${variable} = ${joined}`);
  }
  const [row = {}] = await primary.query(`SELECT LENGTH(${variable}) AS bytes`);
  if (Number(row.bytes) === value.length) return variable;
  throw new Error(`A value has ${value.length} bytes: raise max_allowed_packet`);
}

/** Throws unless the imported table has the same rows and sound indexes. Returns the number of rows and their checksum. */
export async function verifyRows(options: ImportOptions, planned: PlannedTable): Promise<string> {
  const { rows, sum } = await compareRows(options, planned);
  await compareJsonTypes(options, planned);
  await checkIndexes(options, planned, rows);
  return `${plural(rows, "row")}, checksum ${sum} on both servers`;
}

const otherSettings =
  "The table's expressions may need another time_zone or sql_mode than the primary's";

async function compareRows({ source, primary, progress }: ImportOptions, planned: PlannedTable) {
  const { table, staging, computes } = planned;
  let rows = 0;
  let sum = 0n;
  for (let rest: KeyRange | null = wholeTable; rest !== null;) {
    await progress(`Comparing ${tableLabel(table)}: ${plural(rows, "row")}`);
    const range: KeyRange = await source.firstRows(table, rest, comparedRows);
    const [expected, found] = await Promise.all([
      source.checksum(table, range),
      primary.checksum({ ...table, ...staging }, range),
    ]);
    if (found.rows !== expected.rows || found.sum !== expected.sum) {
      const hasJson = table.columns.some(({ type }) => type === "json");
      throw new Error([
        `The copy of ${tableLabel(table)} has another checksum than the restored table for ` +
        describeRange(table.key, range),
        ...computes ? [otherSettings] : [],
        ...hasJson ? ["If a JSON value is the cause, --json-as-text copies its text"] : [],
      ].join(". "));
    }
    rows += found.rows;
    sum += BigInt(found.sum);
    rest = range.through && { after: range.through, through: null };
  }
  return { rows, sum };
}

/** Checksums cover only the text of a JSON value. */
async function compareJsonTypes(options: ImportOptions, { table, staging }: PlannedTable) {
  const { source, primary, report, progress, jsonAsText } = options;
  const hasJsonTable = [source, primary].every(({ version }) =>
    has(version, "the function JSON_TABLE")
  );
  for (const { name } of table.columns.filter(({ type }) => type === "json")) {
    const column = tableLabel({ ...table, name: `${table.name}.${name}` });
    await progress(`Comparing the JSON types of ${column}`);
    const quoted = quoteIdentifier(name);
    const sum = typesChecksum(quoted, hasJsonTable);
    const read = async (server: TableReader, of: TableName) =>
      text((await server.scan(of, `SELECT ${sum} AS sum FROM ${quoteTable(of)}`))[0] ?? {}, "sum");
    const [expected, found] = await Promise.all([read(source, table), read(primary, staging)]);
    // Early releases of MySQL 5.7 cannot tell a decimal from a double in a whole document.
    const fractions = `SELECT 1 FROM ${quoteTable(table)} ` +
      `WHERE CAST(${quoted} AS CHAR) REGEXP '(^|[[ ])-?[0-9]+[.][0-9]+([],}]|$)' LIMIT 1`;
    const isCertain = has(source.version, "the function JSON_STORAGE_SIZE") ||
      (await source.scan(table, fractions)).length === 0;
    if (expected === found && isCertain) continue;
    const change = `dates, decimals or binary values inside the JSON of ${column}`;
    if (jsonAsText) report(`Warning: ${change} became strings or other numbers`);
    else throw new Error(`Some ${change} cannot keep their types: accept that with --json-as-text`);
  }
}

/** With the settings of the server's clients, because an index on an expression may be sound for others. */
async function checkIndexes(
  { primary, progress }: ImportOptions,
  planned: PlannedTable,
  rows: number,
) {
  const { table, staging, computedIndexes } = planned;
  await progress(`Checking the indexes of ${tableLabel(table)}`);
  await closeTable(primary, staging);
  await withSettings(primary, "SET SESSION time_zone = DEFAULT, sql_mode = DEFAULT", async () => {
    const checked = await primary.query(`CHECK TABLE ${quoteTable(staging)}`, checkMs);
    // An engine without indexes on disk answers with a note.
    if (checked.at(-1)?.Msg_text !== "OK" && checked.some((row) => row.Msg_type !== "note")) {
      const messages = checked.slice(-3).map((row) => text(row, "Msg_text")).join("; ");
      throw new Error(`The copy of ${tableLabel(table)} fails CHECK TABLE: ${messages}`);
    }
    for (const index of rows > 0 ? computedIndexes : []) {
      if (await findsRows(primary, staging, { index, rows })) continue;
      const label = tableLabel({ schema: tableLabel(table), name: index });
      throw new Error(
        `The index ${label} would not find all rows. ` +
          otherSettings,
      );
    }
  });
}

/**
 * CHECK TABLE accepts an entry whose expression now has another result. Under READ UNCOMMITTED, InnoDB
 * computes it again for each entry, and skips those that differ.
 */
async function findsRows(
  primary: TableReader,
  table: TableName,
  { index, rows }: { readonly index: string; readonly rows: number },
): Promise<boolean> {
  await primary.query("SET SESSION TRANSACTION ISOLATION LEVEL READ UNCOMMITTED");
  await primary.query(`HANDLER ${quoteTable(table)} OPEN AS copied`);
  try {
    const read = `HANDLER copied READ ${quoteIdentifier(index)} FIRST LIMIT ${rows - 1}, 1`;
    return (await Array.fromAsync(primary.connection.streamBytes(read))).length === 1;
  } finally {
    if (primary.connection.usable) {
      await primary.query("HANDLER copied CLOSE");
      await primary.query("SET SESSION TRANSACTION ISOLATION LEVEL REPEATABLE READ");
    }
  }
}
