/**
 * Tells two transactions with the same GTID apart, as after a server returned from a snapshot.
 * Replication preserves a transaction's times, which only a binary log dump reveals.
 */
import { Buffer } from "node:buffer";
import type { Connection } from "../client/client.ts";
import { DatabaseError } from "../client/client_error.ts";
import { fromInterval, type GtidSet, parse, subtract } from "../gtid.ts";
import { text } from "../sql/rows.ts";
import {
  dataViewOf,
  eventType,
  type Gtid,
  GtidDecoder,
  headerBytes,
  isGtidEvent,
  readHeader,
  readQuery,
} from "./events.ts";

export interface CommitIdentity {
  readonly serverId: number;
  /** The original commit time; null if it came from MySQL 5.7. */
  readonly committedAt: number | null;
  /** The start of its first statement, if that changed rows. */
  readonly rowsAt: number | null;
  readonly empty: boolean;
}

/** The server may have to read one whole file, and sends a heartbeat every second meanwhile. */
const limits = { deadlineMs: 300_000, silenceMs: 10_000 };
const comBinlogDumpGtid = 0x1e;
const dumpFlag = { nonBlocking: 1, throughGtid: 4 };
/** The log was purged or is unreadable, or the account lacks REPLICATION SLAVE. */
const unavailable = [1236, 1227, 1045];

/** An empty transaction with another server ID only skips the original. */
export function isReused(one: CommitIdentity, other: CommitIdentity): boolean {
  if (one.empty && other.empty) return false;
  if ((one.empty || other.empty) && one.serverId !== other.serverId) return false;
  const key = one.committedAt && other.committedAt ? "committedAt" : "rowsAt";
  return one[key] !== null && other[key] !== null && one[key] !== other[key];
}

/** Null if the server cannot send the transaction. Closes the connection. */
export async function readIdentity(
  connection: Connection,
  { source, number }: Gtid,
): Promise<CommitIdentity | null> {
  let found: CommitIdentity | null = null;
  const isLast = (event: Uint8Array) => {
    const view = dataViewOf(event);
    const { type } = readHeader(view);
    if (isGtidEvent(type)) {
      const { at, ...gtid } = new GtidDecoder().read(view, 0);
      if (gtid.source !== source || gtid.number !== number) return true;
      const committedAt = at % 1_000 === 0 ? null : at;
      found = { serverId: view.getUint32(5, true), committedAt, rowsAt: null, empty: false };
      return false;
    }
    const sql = type === eventType.query ? readQuery(event.subarray(headerBytes)).text : "";
    if (found === null || sql.startsWith("BEGIN") || type === eventType.rowsQuery) return false;
    const rowsAt = type === eventType.tableMap ? view.getUint32(0, true) : null;
    found = { ...found, rowsAt, empty: sql.startsWith("COMMIT") };
    return true;
  };
  try {
    const executed = await prepareDump(connection);
    const wanted = fromInterval(source, { first: number, last: number });
    await connection.readDump(
      dumpRequest(subtract(executed, wanted)),
      isLast,
      limits,
    );
    return found;
  } catch (error) {
    if (error instanceof DatabaseError && unavailable.includes(error.errno)) return null;
    throw error;
  } finally {
    connection.destroy();
  }
}

/** Makes the session accept checksums and heartbeats. Returns the executed GTIDs. */
export async function prepareDump(connection: Connection): Promise<GtidSet> {
  const query = (sql: string) => connection.query(sql, { deadlineMs: limits.silenceMs });
  for (const name of ["master", "source"]) {
    await query(`SET @${name}_binlog_checksum = 'CRC32', @${name}_heartbeat_period = 1000000000`);
  }
  const [row = {}] = await query("SELECT @@GLOBAL.gtid_executed AS executed");
  return parse(text(row, "executed"));
}

/** Requests everything except `excluded`. Only with a server ID does the dump wait for new events. */
export function dumpRequest({ sources }: GtidSet, serverId = 0): Uint8Array {
  const long = (value: bigint) => new Uint8Array(BigUint64Array.of(value).buffer);
  const tagged = sources.keys().some((source) => source.includes(":"));
  const size = BigInt(sources.size);
  const parts: Uint8Array[] = [long(tagged ? 1n << 56n | size << 8n | 1n : size)];
  for (const [source, intervals] of sources) {
    const [uuid = "", tag = ""] = source.split(":");
    parts.push(Buffer.from(uuid.replaceAll("-", ""), "hex"));
    if (tagged) parts.push(Uint8Array.of(tag.length << 1), Buffer.from(tag));
    parts.push(long(BigInt(intervals.length)));
    for (const { first, last } of intervals) parts.push(long(first), long(last + 1n));
  }
  // Command, flags, server ID, length of the file name, position, and length of the set.
  const request = Buffer.concat([Buffer.alloc(23), ...parts]);
  request.set([comBinlogDumpGtid, dumpFlag.throughGtid | (serverId ? 0 : dumpFlag.nonBlocking)]);
  request.writeUInt32LE(serverId, 3);
  request.writeUInt32LE(4, 11);
  request.writeUInt32LE(request.length - 23, 19);
  return request;
}
