/**
 * Scheduled events run only on the primary. A replica marks every replicated event as disabled,
 * including those that their owner disabled, so a new primary cannot tell the two apart.
 *
 * The primary therefore keeps a record (the "note") of which events are enabled, with the time of
 * each one's last change. The note is an attribute of a replication account, so it is replicated
 * like the events. The next primary restores the state of every event that has not changed since,
 * and takes over the value of event_scheduler.
 */

import { isRecord } from "../../lib/json.ts";
import { flag, integer, type Row, rowsOf, text } from "../sql/rows.ts";
import { type Statement, statement } from "./plan.ts";
import { quoteAccount, quoteIdentifier, quoteString } from "../sql/quote.ts";
import { has } from "../capabilities.ts";
import type { Version } from "../version.ts";
import { quoteTable } from "../facts/engines.ts";

/** One event as the server lists it. */
export interface EventRow {
  readonly schema: string;
  readonly name: string;
  readonly definer: string;
  /** "replica": disabled because it arrived by replication. */
  readonly state: "on" | "off" | "replica";
  readonly sqlMode: string;
  readonly characterSet: string;
  readonly collation: string;
  /** In seconds; the same on all servers. */
  readonly alteredAt: number;
  /** A preserved one-time event whose time has passed. It is unknown whether it ran. */
  readonly over: boolean;
}

/** The primary's record of its events. */
export interface EventNote {
  readonly term: number;
  /** A sequence number, since a later note may be stored on another account. */
  readonly number: number;
  readonly on: readonly EventKey[];
  readonly off: readonly EventKey[];
  /** Absent while all events are disabled, and in the notes of older agents. */
  readonly scheduler?: SchedulerNote;
}

export interface SchedulerNote {
  readonly value: "ON" | "OFF";
  /** The mysqld process that had this value. Any other value there is an operator's change. */
  readonly run: string;
}

export const schedulerQuery = "SELECT @@GLOBAL.event_scheduler AS scheduler";

export function setScheduler(value: SchedulerNote["value"]): Statement {
  return statement(`SET GLOBAL event_scheduler = ${value}`, `set event_scheduler to ${value}`);
}

/** Includes the change time, so an altered event no longer matches. */
type EventKey = readonly [schema: string, name: string, alteredAt: number];

export const eventsQuery = "SELECT EVENT_SCHEMA AS event_schema, EVENT_NAME AS name, " +
  "DEFINER AS definer, STATUS AS status, SQL_MODE AS sql_mode, " +
  "CHARACTER_SET_CLIENT AS character_set, COLLATION_CONNECTION AS collation, " +
  "UNIX_TIMESTAMP(LAST_ALTERED) AS altered_at, ON_COMPLETION = 'PRESERVE' AND " +
  // The server's time zone tables may be empty.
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

/** The query for all notes; null before 8.0.21, which has no account attributes. */
export function notesQuery(version: Version): string | null {
  if (!has(version, "account attributes")) return null;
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
  // The driver returns JSON as text or already parsed.
  const found: unknown = typeof value === "string" ? JSON.parse(value) : value;
  if (typeof found !== "object" || found === null) return null;
  const { term, number, on, off, scheduler } = found as Readonly<Record<string, unknown>>;
  if (typeof term !== "number" || typeof number !== "number") return null;
  const note = { term, number, on: keysOf(on), off: keysOf(off) };
  const { value: state, run } = isRecord(scheduler) ? scheduler : {};
  const isValid = (state === "ON" || state === "OFF") && typeof run === "string";
  return isValid ? { ...note, scheduler: { value: state, run } } : note;
}

function keysOf(list: unknown): readonly EventKey[] {
  if (!Array.isArray(list)) return [];
  return list.filter((key): key is EventKey =>
    Array.isArray(key) && typeof key[0] === "string" && typeof key[1] === "string" &&
    typeof key[2] === "number"
  );
}

/** The statements that restore replicated events, and the names of those whose state is unknown. */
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
    } else unknown.push(quoteTable(event));
  }
  return { statements, unknown };
}

/** Keeps the event's character set, unless the server would then misread its name. */
export function disableEvent(event: EventRow): readonly Statement[] {
  return alter(isPlain(event) ? event : { ...event, characterSet: "utf8mb4" }, "DISABLE");
}

/** The next note; null if nothing changed. Events with an unknown state are omitted. */
export function nextNote(
  events: readonly EventRow[],
  newest: EventNote | null,
  term: number,
  scheduler?: SchedulerNote,
): EventNote | null {
  const those = (state: EventRow["state"]) =>
    events.filter((event) => event.state === state).map(keyOf);
  const now = { on: those("on"), off: those("off"), ...scheduler && { scheduler } };
  const { on = [], off = [], number = 0 } = newest ?? {};
  if (JSON.stringify({ on, off, scheduler: newest?.scheduler }) === JSON.stringify(now)) {
    return null;
  }
  // A note from the upstream of a former standby may have a higher term.
  return { term: Math.max(term, newest?.term ?? 0), number: number + 1, ...now };
}

/** Stores the note on one of the cluster's replication accounts. */
export function writeNote(user: string, note: EventNote): Statement {
  // MySQL merges the attribute with the previous one, and only null removes a key.
  const value = quoteString(
    JSON.stringify({ [attribute]: { ...note, scheduler: note.scheduler ?? null } }),
  );
  const sql = `ALTER USER IF EXISTS ${quoteAccount(user, "%")} ATTRIBUTE ${value}`;
  return statement(sql, "record which scheduled events are enabled", {
    deadline: "acknowledged",
    connection: "marker",
  });
}

/** ER_EVENT_DOES_NOT_EXIST: the event was dropped meanwhile. */
const noSuchEvent = 1539;

/**
 * ALTER EVENT takes the definer, sql_mode and character set from the session, so all three are set
 * to the event's own. A definer that no longer exists only causes a note.
 */
function alter(event: EventRow, change: "ENABLE" | "DISABLE"): readonly Statement[] {
  const name = quoteTable(event);
  const at = event.definer.lastIndexOf("@");
  const user = event.definer.slice(0, at);
  const host = event.definer.slice(at + 1);
  const definer = `${user === "" ? "``" : quoteIdentifier(user)}@${quoteIdentifier(host)}`;
  const session = `SET SESSION sql_mode = ${quoteString(event.sqlMode)}, ` +
    `character_set_client = ${quoteString(event.characterSet)}, ` +
    `collation_connection = ${quoteString(event.collation)}`;
  const sql = `ALTER DEFINER = ${definer} EVENT ${name} ${change}`;
  const what = `${change.toLowerCase()} the event ${name}`;
  const on = { connection: "marker" } as const;
  return [
    statement(session, `use the session settings of the event ${name}`, on),
    statement(sql, what, {
      ...on,
      deadline: "acknowledged",
      allowedErrors: [noSuchEvent],
      mayFail: true,
    }),
  ];
}

/** Under another character set the server would misread a non-ASCII name. */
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
