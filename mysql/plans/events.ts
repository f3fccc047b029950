/**
 * Events of the scheduler run on the leader only. A replica switches off every event that it receives, also
 * one that its owner had switched off, so a new leader cannot tell the two apart.
 *
 * Therefore a leader writes down which events run and which do not, each with the time of its last change. The
 * note is an attribute of a replication account, so it is replicated like the events themselves. The next
 * leader restores what did not change since.
 */

import { flag, integer, type Row, rowsOf, text } from "../sql/rows.ts";
import { type Statement, statement } from "./plan.ts";
import { quoteAccount, quoteIdentifier, quoteString } from "../sql/quote.ts";
import { has } from "../capabilities.ts";
import type { Version } from "../version.ts";

/** One event as the server lists it. */
export interface EventRow {
  readonly schema: string;
  readonly name: string;
  readonly definer: string;
  /** "replica": switched off as it came by replication. */
  readonly state: "on" | "off" | "replica";
  readonly sqlMode: string;
  readonly characterSet: string;
  readonly collation: string;
  /** In seconds; the same on all servers. */
  readonly alteredAt: number;
  /** It was for one time, which is over, and stays afterwards: nobody knows whether it ran. */
  readonly over: boolean;
}

/** What a leader wrote down. */
export interface EventNote {
  readonly term: number;
  /** Counts the notes, as a later one may stand at another account. */
  readonly number: number;
  readonly on: readonly EventKey[];
  readonly off: readonly EventKey[];
}

/** An event is another one after a change. */
type EventKey = readonly [schema: string, name: string, alteredAt: number];

export const eventsQuery = "SELECT EVENT_SCHEMA AS event_schema, EVENT_NAME AS name, " +
  "DEFINER AS definer, STATUS AS status, SQL_MODE AS sql_mode, " +
  "CHARACTER_SET_CLIENT AS character_set, COLLATION_CONNECTION AS collation, " +
  "UNIX_TIMESTAMP(LAST_ALTERED) AS altered_at, ON_COMPLETION = 'PRESERVE' AND " +
  // The server may lack the names of time zones.
  "COALESCE(CONVERT_TZ(EXECUTE_AT, TIME_ZONE, '+00:00') <= UTC_TIMESTAMP(), " +
  "EXECUTE_AT IS NOT NULL) AS is_over " +
  "FROM information_schema.EVENTS ORDER BY EVENT_SCHEMA, EVENT_NAME";

/** Reads the rows of `eventsQuery`. */
export function readEvents(rows: unknown): readonly EventRow[] {
  return rowsOf(rows).map((row) => ({
    schema: text(row, "event_schema"),
    name: text(row, "name"),
    definer: text(row, "definer"),
    state: stateOf(text(row, "status")),
    sqlMode: text(row, "sql_mode", ""),
    characterSet: text(row, "character_set"),
    collation: text(row, "collation"),
    alteredAt: integer(row, "altered_at"),
    over: flag(row, "is_over"),
  }));
}

/** SLAVESIDE_DISABLED in earlier versions. */
function stateOf(status: string): EventRow["state"] {
  if (status === "ENABLED") return "on";
  return status === "DISABLED" ? "off" : "replica";
}

const attribute = "xenon_events";

/** All notes of leaders; null where accounts have no attributes, before 8.0.21. */
export function notesQuery(version: Version): string | null {
  if (!has(version, "attributes of accounts")) return null;
  return `SELECT JSON_EXTRACT(ATTRIBUTE, '$.${attribute}') AS note ` +
    `FROM information_schema.USER_ATTRIBUTES WHERE JSON_CONTAINS_PATH(ATTRIBUTE, 'one', '$.${attribute}')`;
}

/** The newest note; null for none. */
export function newestNote(rows: unknown): EventNote | null {
  const notes = rowsOf(rows).flatMap((row) => readNote(row) ?? []);
  return notes.toSorted((one, other) => other.term - one.term || other.number - one.number)[0] ??
    null;
}

function readNote(row: Row): EventNote | null {
  const value = row["note"];
  // Drivers hand JSON over as text or read already.
  const found: unknown = typeof value === "string" ? JSON.parse(value) : value;
  if (typeof found !== "object" || found === null) return null;
  const { term, number, on, off } = found as Readonly<Record<string, unknown>>;
  if (typeof term !== "number" || typeof number !== "number") return null;
  return { term, number, on: keysOf(on), off: keysOf(off) };
}

function keysOf(list: unknown): readonly EventKey[] {
  if (!Array.isArray(list)) return [];
  return list.filter((key): key is EventKey =>
    Array.isArray(key) && typeof key[0] === "string" && typeof key[1] === "string" &&
    typeof key[2] === "number"
  );
}

/** What a leader does about events that came by replication, and whose will nobody knows. */
export function restoreEvents(
  events: readonly EventRow[],
  note: EventNote | null,
): { readonly statements: readonly Statement[]; readonly unknown: readonly string[] } {
  const statements: Statement[] = [];
  const unknown: string[] = [];
  for (const event of events.filter(({ state }) => state === "replica")) {
    const has = (keys: readonly EventKey[] = []) => keys.some((key) => isSame(key, keyOf(event)));
    if (has(note?.off)) statements.push(...alter(event, "DISABLE"));
    else if (has(note?.on) && !event.over && isPlain(event)) {
      statements.push(...alter(event, "ENABLE"));
    } else unknown.push(nameOf(event));
  }
  return { statements, unknown };
}

/** The next note; null where the newest one says the same. Events that nobody decided about are left out. */
export function nextNote(
  events: readonly EventRow[],
  newest: EventNote | null,
  term: number,
): EventNote | null {
  const those = (state: EventRow["state"]) =>
    events.filter((event) => event.state === state).map(keyOf);
  const now = { on: those("on"), off: those("off") };
  const { on = [], off = [], number = 0 } = newest ?? {};
  if (JSON.stringify({ on, off }) === JSON.stringify(now)) return null;
  return { term, number: number + 1, ...now };
}

/** Writes the note to an account of the cluster's own. */
export function writeNote(user: string, note: EventNote): Statement {
  const value = quoteString(JSON.stringify({ [attribute]: note }));
  const sql = `ALTER USER ${quoteAccount(user, "%")} ATTRIBUTE ${value}`;
  return statement(sql, "write down which events run", {
    deadline: "acknowledged",
    connection: "marker",
  });
}

/** ER_EVENT_DOES_NOT_EXIST: it was dropped meanwhile. */
const noSuchEvent = 1539;

/**
 * Whoever alters an event becomes its definer, and gives it the sql_mode and the character set of his session:
 * all of that is kept. A definer that is gone is only a note to the server.
 */
function alter(event: EventRow, change: "ENABLE" | "DISABLE"): readonly Statement[] {
  const name = nameOf(event);
  const at = event.definer.lastIndexOf("@");
  const [user, host] = [event.definer.slice(0, at), event.definer.slice(at + 1)];
  const definer = `${user === "" ? "``" : quoteIdentifier(user)}@${quoteIdentifier(host)}`;
  const session = `SET SESSION sql_mode = ${quoteString(event.sqlMode)}, ` +
    `character_set_client = ${quoteString(event.characterSet)}, ` +
    `collation_connection = ${quoteString(event.collation)}`;
  const sql = `ALTER DEFINER = ${definer} EVENT ${name} ${change}`;
  const what = `${change === "ENABLE" ? "let the event run here" : "keep the event off"}: ${name}`;
  const on = { connection: "marker" } as const;
  return [
    statement(session, `speak as the owner of the event ${name}`, on),
    statement(sql, what, {
      ...on,
      deadline: "acknowledged",
      allowedErrors: [noSuchEvent],
      mayFail: true,
    }),
  ];
}

/** In another character set than ours the server would read another name. */
function isPlain(event: EventRow): boolean {
  return event.characterSet.startsWith("utf8") ||
    // deno-lint-ignore no-control-regex
    /^[\x00-\x7f]*$/.test(`${event.schema}${event.name}${event.definer}`);
}

function keyOf({ schema, name, alteredAt }: EventRow): EventKey {
  return [schema, name, alteredAt];
}

function isSame(one: EventKey, other: EventKey): boolean {
  return one.every((part, index) => part === other[index]);
}

function nameOf({ schema, name }: EventRow): string {
  return `${quoteIdentifier(schema)}.${quoteIdentifier(name)}`;
}
