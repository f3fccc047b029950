/** Reads the checksums of one server's objects. */
import { globalPrivileges } from "../accounts/privileges.ts";
import { has } from "../capabilities.ts";
import { ownedOf } from "../facts/poll.ts";
import { formatLine, intersect, parse } from "../gtid.ts";
import { quoteString } from "../sql/quote.ts";
import { flag, integer, type Query, text } from "../sql/rows.ts";
import { withoutComments } from "../sql/tokens.ts";
import { readVersion } from "../version.ts";
import { bodyChecksum } from "./bodies.ts";
import { type Kind, sourcesOf } from "./kinds.ts";
import { checksumQuery, isComparable, isSameRelease, keySeparator, type Scope } from "./source.ts";

/** A bucket with its number of objects, or one object. */
export interface Entry {
  readonly id: string;
  readonly bucket: number;
  readonly count: number;
  readonly checksum: number;
}

export interface Reading {
  readonly entries: readonly Entry[];
  /** gtid_executed after the entries were read. */
  readonly executed: string;
}

export interface ReadRequest {
  readonly kind: Kind;
  /** The buckets whose objects are listed. Null lists the buckets themselves. */
  readonly buckets: readonly number[] | null;
  /** The transactions that the other server had at its last reading. */
  readonly after: string;
  /** Ignores the indexes of tables, unless they are unique. */
  readonly withoutIndexes?: boolean;
}

/** The server has not committed the transactions that the other one has. */
export class BehindError extends Error {
  readonly waitedMs: number;

  constructor(waitedMs: number) {
    super("replication is delayed, stopped or too far behind");
    this.waitedMs = waitedMs;
  }
}

const dropsTables = /^DROP (DATABASE|SCHEMA|TABLE)/i;
const waitSeconds = 10;
/** Without these, information_schema omits objects silently. */
const neededPrivileges = ["SELECT", "SHOW VIEW", "TRIGGER", "EVENT"];

/** @throws {Error} if the session's account cannot see all objects. */
export async function readIdentity(query: Query) {
  const grants = (await query("SHOW GRANTS")).map((row) => String(Object.values(row)[0]));
  const { account, granted } = globalPrivileges(grants);
  const missing = neededPrivileges.filter((name) => !granted.has(name));
  if (missing.length > 0 && !granted.has("ALL PRIVILEGES")) {
    throw new Error(`the agent's account ${account} lacks ${missing.join(", ")} on *.*`);
  }
  const [row = {}] = await query("SELECT @@version AS version, CURRENT_USER() AS account");
  const plugins = await query(
    "SELECT PLUGIN_NAME AS name FROM information_schema.PLUGINS " +
      "WHERE PLUGIN_TYPE = 'AUTHENTICATION' AND PLUGIN_STATUS = 'ACTIVE'",
  );
  const names = plugins.map((plugin) => text(plugin, "name"));
  return { version: text(row, "version"), account: text(row, "account"), plugins: names };
}

/** Reads a replica for one comparison. It waits only while the replica may catch up. */
export function replicaReader(query: Query, scope: Scope, mayCatchUp: boolean) {
  let seconds = mayCatchUp ? waitSeconds : 0;
  return async (request: ReadRequest): Promise<Reading> => {
    await waitFor(query, request.after, seconds).catch((error) => {
      seconds = 0;
      throw error;
    });
    return await read(query, scope, request);
  };
}

/** A replica can apply a transaction for whose acknowledgements the primary still waits. */
export async function readPrimary(query: Query, scope: Scope, request: ReadRequest) {
  if (request.after !== "") {
    const [row = {}] = await query("SELECT @@GLOBAL.gtid_owned AS owned");
    const committing = parse(ownedOf(text(row, "owned", "")));
    await waitFor(query, formatLine(intersect(committing, parse(request.after))));
  }
  return await read(query, scope, request);
}

/** @throws {BehindError} unless the server commits these transactions in time. */
export async function waitFor(query: Query, gtids: string, seconds = waitSeconds): Promise<void> {
  if (gtids === "") return;
  const isLate = seconds === 0
    ? `NOT GTID_SUBSET(${quoteString(gtids)}, @@GLOBAL.gtid_executed)`
    : `WAIT_FOR_EXECUTED_GTID_SET(${quoteString(gtids)}, ${seconds})`;
  const [row = {}] = await query(`SELECT ${isLate} AS late`);
  if (flag(row, "late")) throw new BehindError(seconds * 1_000);
}

async function read(query: Query, scope: Scope, request: ReadRequest): Promise<Reading> {
  const { kind, buckets, withoutIndexes } = request;
  const entries = new Map<string, Entry>();
  for (const source of sourcesOf(kind).filter((source) => isComparable(source, scope))) {
    if (source.isPart && entries.size === 0) break;
    const selected = withoutIndexes && source.withoutIndexes
      ? { ...source, where: `${source.where} AND ${source.withoutIndexes}` }
      : source;
    for (const row of await query(checksumQuery(selected, scope, buckets))) {
      const id = text(row, "id");
      const before = entries.get(id);
      // information_schema.COLUMNS also has the columns of views.
      if (source.isPart && before === undefined) continue;
      const body = source.body && buckets !== null && isSameRelease(scope)
        ? await bodyChecksum(query, source.body.type, id.split(keySeparator))
        : 0;
      entries.set(id, {
        id,
        bucket: integer(row, "bucket"),
        count: (before?.count ?? 0) + (source.isPart ? 0 : integer(row, "count")),
        checksum: (before?.checksum ?? 0) + integer(row, "checksum") + body,
      });
    }
  }
  if (buckets !== null) await refuseDuringDrop(query);
  return { entries: [...entries.values()], executed: await readExecuted(query) };
}

export async function readExecuted(query: Query): Promise<string> {
  const [row = {}] = await query("SELECT @@GLOBAL.gtid_executed AS executed");
  return text(row, "executed");
}

/** Without atomic DDL, tables disappear one by one before the statement gets its GTID. */
async function refuseDuringDrop(query: Query): Promise<void> {
  if (has(await readVersion(query), "the data dictionary")) return;
  const running = await query(
    "SELECT LEFT(INFO, 1000) AS info FROM information_schema.PROCESSLIST WHERE INFO LIKE '%DROP%'",
  );
  if (running.some((row) => dropsTables.test(withoutComments(text(row, "info"))))) {
    throw new Error("a DROP statement is running");
  }
}
