/** Builds binary log files for tests, with only the events that xenon parses. */
import { dataViewOf, eventType, headerBytes, magic } from "../../mysql/binary_log/events.ts";
import { LogFile } from "../../mysql/binary_log/log_file.ts";
import { type LogEnd, readTail, summarizeLog } from "../../mysql/binary_log/tail.ts";

export interface FakeTransaction {
  /** `uuid:number`. */
  readonly gtid: string;
  /**
   * An InnoDB commit, a non-transactional change, an empty transaction, atomic DDL, non-atomic DDL,
   * or a truncated transaction.
   */
  readonly ends: "innodb" | "firm" | "empty" | "ddl" | "firmDdl" | "torn";
  /** The commit time in milliseconds, which MySQL 5.7 does not log. */
  readonly at?: number;
  /** The events between BEGIN and the end. */
  readonly events?: readonly Uint8Array[];
  /** The text and the default database of DDL. */
  readonly ddl?: readonly [sql: string, database: string];
  /** The connection, and the second in which its statement began. */
  readonly session?: readonly [threadId: number, startedAt: number];
}

const checksumBytes = 4;
const crc32Algorithm = 1;
const tableMapEvent = 19;
const rowsEvent = 30;

/** The bytes of one file. */
export function fakeBinaryLog(
  { version = "9.7.4", before = [], transactions, closed = false, inUse = !closed }: {
    readonly version?: string;
    /** `uuid:first-last` of the files before. */
    readonly before?: readonly string[];
    readonly transactions: readonly FakeTransaction[];
    readonly closed?: boolean;
    /** Crash recovery clears this flag and appends no event. */
    readonly inUse?: boolean;
  },
): Uint8Array {
  const format = event(eventType.formatDescription, [
    ...bytesOf(4, 2),
    ...text(version, 50),
    ...bytesOf(0, 39),
    crc32Algorithm,
  ]);
  format[headerBytes - 2] = Number(inUse);
  const parts = [
    magic,
    format,
    event(eventType.previousGtids, [...bytesOf(before.length, 8), ...before.flatMap(intervalOf)]),
    ...transactions.flatMap(eventsOf),
    ...(closed ? [event(eventType.stop, [])] : []),
  ];
  return Uint8Array.from(parts.flatMap((part) => [...part]));
}

/** The tail of such a file, as the agent reads it. */
export async function endOfLog(bytes: Uint8Array, transactions = Infinity): Promise<LogEnd> {
  const file = new LogFile("binlog.000001", bytes);
  return await readTail(file, await summarizeLog(file), transactions);
}

function eventsOf(
  { gtid, ends, at, events = [], ddl, session = [0, 0] }: FakeTransaction,
): readonly Uint8Array[] {
  const [uuid = "", number = ""] = gtid.split(":");
  const time = at === undefined ? [] : [...bytesOf(0, 17), ...bytesOf(at * 1_000, 7)];
  const named = event(eventType.gtid, [
    0,
    ...uuidBytes(uuid),
    ...bytesOf(Number(number), 8),
    ...time,
  ]);
  const inSession = (bytes: Uint8Array) => {
    dataViewOf(bytes).setUint32(headerBytes, session[0], true);
    dataViewOf(bytes).setUint32(0, session[1], true);
    return bytes;
  };
  const begun = [named, inSession(query("BEGIN", false)), ...events];
  switch (ends) {
    case "innodb":
      return [...begun, event(eventType.xid, bytesOf(7, 8))];
    case "firm":
      return [...begun, event(rowsEvent, []), query("COMMIT", false)];
    case "empty":
      return [...begun, query("COMMIT", false)];
    case "torn":
      return begun;
    case "ddl":
    case "firmDdl":
      return [
        named,
        inSession(query(ddl?.[0] ?? "CREATE TABLE t (a INT)", ends === "ddl", ddl?.[1])),
      ];
  }
}

/** The events of an INSERT. */
export function insertEvents(schema: string, table: string, rowBytes = 0): readonly Uint8Array[] {
  const names = [schema, table].flatMap((name) => [name.length, ...text(name, name.length + 1)]);
  return [
    event(tableMapEvent, [...bytesOf(1, 8), ...names]),
    event(rowsEvent, [...bytesOf(1, 8), ...Array(rowBytes).fill(0)]),
  ];
}

/** The event of binlog_transaction_compression, from a zstd frame and the size of its content. */
export function payloadEvent(frame: Uint8Array, bytes: number): Uint8Array {
  return event(eventType.payload, [2, 1, 0, 3, 9, 0xfe, ...bytesOf(bytes, 8), 0, ...frame]);
}

export function query(sql: string, undoable: boolean, database = ""): Uint8Array {
  const name = new TextEncoder().encode(database);
  const status = [0, ...bytesOf(0, 4), ...(undoable ? [17, ...bytesOf(9, 8)] : [])];
  const fixed = [...bytesOf(0, 8), name.length, ...bytesOf(0, 2), ...bytesOf(status.length, 2)];
  return event(eventType.query, [...fixed, ...status, ...name, 0, ...text(sql, sql.length)]);
}

function event(type: number, body: readonly number[]): Uint8Array {
  const bytes = headerBytes + body.length + checksumBytes;
  const header = [...bytesOf(0, 4), type, ...bytesOf(1, 4), ...bytesOf(bytes, 4), ...bytesOf(0, 6)];
  return Uint8Array.from([...header, ...body, ...bytesOf(0, checksumBytes)]);
}

function intervalOf(range: string): readonly number[] {
  const [uuid = "", numbers = ""] = range.split(":");
  const [first = 0, last = 0] = numbers.split("-").map(Number);
  return [...uuidBytes(uuid), ...bytesOf(1, 8), ...bytesOf(first, 8), ...bytesOf(last + 1, 8)];
}

function uuidBytes(uuid: string): readonly number[] {
  return [...Uint8Array.fromHex(uuid.replaceAll("-", ""))];
}

/** The lowest byte first. */
function bytesOf(value: number, count: number): readonly number[] {
  return Array.from({ length: count }, (_, index) => Math.floor(value / 256 ** index) % 256);
}

function text(value: string, count: number): readonly number[] {
  const bytes = [...new TextEncoder().encode(value)];
  return [...bytes, ...bytesOf(0, count - bytes.length)];
}
