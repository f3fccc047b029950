/**
 * Scheduled events run only on the primary. A replica marks every replicated event as disabled,
 * including those that their owner disabled, so a new primary cannot tell the two apart.
 *
 * The primary therefore keeps a record (the "note") of which events are enabled, with the time of
 * each one's last change. The note is an attribute of a replication account, so it is replicated
 * like the events. The next primary restores the state of every event that has not changed since,
 * and takes over the value of event_scheduler.
 *
 * Each member changes its own events, without the binary log: a logged ALTER EVENT would stop the
 * applier of a replica that lacks the event. It does so only as the primary, because turning
 * super_read_only off on a replica would admit privileged clients. A former primary therefore keeps
 * its enabled events; see `SchedulerPause`, and `ReplicaEvents` for the one exception.
 */

import { isDeepStrictEqual } from "node:util";
import { isRecord } from "../../lib/json.ts";
import { flag, integer, type Row, rowsOf, text } from "../sql/rows.ts";
import { type Statement, statement } from "./plan.ts";
import { quoteAccount, quoteIdentifier, quoteString } from "../sql/quote.ts";
import type { Sysvars } from "../sql/sysvars.ts";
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
  /** A one-time event. */
  readonly once: boolean;
  /** A one-time event whose time has passed. Only the server that began to run it knows that. */
  readonly over: boolean;
}

/** The primary's record of its events. */
export interface EventNote {
  readonly term: number;
  /** A sequence number, since a later note may be stored on another account. */
  readonly number: number;
  readonly on: readonly EventKey[];
  readonly off: readonly EventKey[];
  /** The one-time events that a primary may have left unfinished. Absent if there are none. */
  readonly overdue?: readonly EventKey[];
  /** Absent if the primary recorded no value, as while all events are disabled. */
  readonly scheduler?: SchedulerNote;
}

export interface SchedulerNote {
  readonly value: "ON" | "OFF";
  /** The mysqld process that had this value. Any other value there is an operator's change. */
  readonly run: string;
  /** When this value was first recorded, in Unix seconds. Notes of 0.7.0 have no time. */
  readonly since?: number;
  /** The other value, if that server would get it at its next start. */
  readonly next?: "ON" | "OFF";
}

/**
 * The value that a new primary takes over; null if it keeps `own`. A server that has been restarted
 * with the value that its predecessor's option files have too is following the operator's change.
 */
export function inheritedScheduler(
  note: SchedulerNote | undefined,
  own: { readonly value: string; readonly run: string; readonly startedAt: number },
): SchedulerNote["value"] | null {
  if (note === undefined || note.run === own.run) return null;
  const isConfigured = note.next === own.value && own.startedAt >= (note.since ?? Infinity);
  return isConfigured ? null : note.value;
}

export const schedulerQuery = "SELECT @@GLOBAL.event_scheduler AS scheduler";

const ofScheduler = "WHERE VARIABLE_NAME = 'event_scheduler'";
/** For a server that has `notesQuery`. */
export const schedulerSourceQuery = "SELECT UNIX_TIMESTAMP() AS now, " +
  `(SELECT VARIABLE_VALUE FROM performance_schema.persisted_variables ${ofScheduler}) AS persisted, ` +
  `(SELECT VARIABLE_SOURCE FROM performance_schema.variables_info ${ofScheduler}) AS source`;

/** Has a row if the scheduler would run an event as soon as super_read_only is off. */
export const enabledEventsQuery = "SELECT 1 FROM information_schema.EVENTS " +
  "WHERE @@GLOBAL.event_scheduler = 'ON' AND STATUS = 'ENABLED' LIMIT 1";

/** The server's time zone tables may be empty. */
const isOver = "COALESCE(CONVERT_TZ(EXECUTE_AT, TIME_ZONE, '+00:00') <= UTC_TIMESTAMP(), " +
  "EXECUTE_AT IS NOT NULL)";

/** Whether an operator's list of variables has event_scheduler. */
export function setsScheduler({ settings }: Sysvars): boolean {
  return settings.some(({ name }) => name === "event_scheduler");
}

export function setScheduler(value: SchedulerNote["value"]): Statement {
  return statement(`SET GLOBAL event_scheduler = ${value}`, `set event_scheduler to ${value}`);
}

/** Includes the change time, so an altered event no longer matches. */
type EventKey = readonly [schema: string, name: string, alteredAt: number];

const selectEvents = "SELECT EVENT_SCHEMA AS event_schema, EVENT_NAME AS name, " +
  "DEFINER AS definer, STATUS AS status, SQL_MODE AS sql_mode, " +
  "CHARACTER_SET_CLIENT AS character_set, COLLATION_CONNECTION AS collation, " +
  `UNIX_TIMESTAMP(LAST_ALTERED) AS altered_at, ${isOver} AS is_over, ` +
  "EXECUTE_AT IS NOT NULL AS is_once FROM information_schema.EVENTS";

export const eventsQuery = `${selectEvents} ORDER BY EVENT_SCHEMA, EVENT_NAME`;

/** The rows of `eventsQuery` for the enabled events, whatever the state of the scheduler. */
export const allEnabledEventsQuery = `${selectEvents} WHERE STATUS = 'ENABLED'`;

/** The one-time events among those. */
export const pendingEventsQuery = `${allEnabledEventsQuery} AND EXECUTE_AT IS NOT NULL`;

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
    once: flag(row, "is_once"),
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
  return `SELECT USER AS user, JSON_EXTRACT(ATTRIBUTE, '$.${attribute}') AS note ` +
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
  const { term, number, on, off, overdue, scheduler } = found as Readonly<Record<string, unknown>>;
  if (typeof term !== "number" || typeof number !== "number") return null;
  const note = { term, number, on: keysOf(on), off: keysOf(off), ...overdueField(keysOf(overdue)) };
  const { value: state, run, since, next } = isRecord(scheduler) ? scheduler : {};
  if (!isSwitch(state) || typeof run !== "string") return note;
  const start = { ...typeof since === "number" && { since }, ...isSwitch(next) && { next } };
  return { ...note, scheduler: { value: state, run, ...start } };
}

/** The third value of event_scheduler, DISABLED, changes only with a restart. */
export function isSwitch(value: unknown): value is SchedulerNote["value"] {
  return value === "ON" || value === "OFF";
}

function overdueField(overdue: readonly EventKey[]): Pick<EventNote, "overdue"> {
  return overdue.length > 0 ? { overdue } : {};
}

function keysOf(list: unknown): readonly EventKey[] {
  if (!Array.isArray(list)) return [];
  return list.filter((key): key is EventKey =>
    Array.isArray(key) && typeof key[0] === "string" && typeof key[1] === "string" &&
    typeof key[2] === "number"
  );
}

export interface Restoration {
  /** To be run while the scheduler is stopped. */
  readonly statements: readonly Statement[];
  /**
   * To be run afterwards. A starting scheduler takes a one-time event for finished if it has ever run on
   * this server, although it may have got a new time since.
   */
  readonly afterwards: readonly Statement[];
  /** The names of the events that stay disabled, because their state is not recorded. */
  readonly unknown: readonly string[];
  /** The same for one-time events that the previous primary may have begun to run. */
  readonly over: readonly string[];
}

/** Gives replicated events the state that they had on the previous primary. */
export function restoreEvents(events: readonly EventRow[], note: EventNote | null): Restoration {
  const statements: Statement[] = [];
  const afterwards: Statement[] = [];
  const unknown: string[] = [];
  const over: string[] = [];
  const on = new Set(note?.on.map(String));
  const off = new Set(note?.off.map(String));
  for (const event of events.filter(({ state }) => state === "replica")) {
    const key = String(keyOf(event));
    if (off.has(key)) statements.push(...disableEvent(event));
    else if (event.over) over.push(quoteTable(event));
    else if (!on.has(key) || !isPlain(event)) unknown.push(quoteTable(event));
    else (event.once ? afterwards : statements).push(...alter(event, "ENABLE"));
  }
  return { statements, afterwards, unknown, over };
}

/** For the primary's own events. A scheduler that meets super_read_only forgets the one that is due. */
export function requeueOverdue(events: readonly EventRow[]): readonly Statement[] {
  return events.filter((event) => event.over && event.state === "on" && isPlain(event))
    .flatMap((event) => alter(event, "ENABLE"));
}

/**
 * For a new primary's own events that need an operator's decision, the statements that make them look
 * replicated, so that `restoreEvents` reports them. Another primary may have begun an overdue one. A
 * disabled one ran on that primary, or was reported there.
 */
export function markDoubtful(
  events: readonly EventRow[],
  note: EventNote | null,
  version: Version,
): readonly Statement[] {
  const names = (keys: readonly EventKey[] = []) =>
    new Set(keys.map(([schema, name]) => quoteTable({ schema, name })));
  const on = names(note?.on);
  const overdue = names(note?.overdue);
  const isDoubtful = (event: EventRow) =>
    event.state === "on"
      ? event.over
      : event.state === "off" && (event.over ? overdue : on).has(quoteTable(event));
  return markReplicated(events.filter(isDoubtful), version);
}

/** Gives events the state that replication gives them, in which no scheduler runs them. */
export function markReplicated(
  events: readonly EventRow[],
  version: Version,
): readonly Statement[] {
  const change = `DISABLE ON ${has(version, "DISABLE ON REPLICA") ? "REPLICA" : "SLAVE"}`;
  return events.filter(isPlain).flatMap((event) => alter(event, change));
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
  const unfinished = events.filter(({ state, over }) => state === "replica" && over).map(keyOf);
  const now = {
    on: those("on"),
    off: those("off"),
    ...overdueField(unfinished),
    ...scheduler && { scheduler },
  };
  const { on = [], off = [], overdue, number = 0 } = newest ?? {};
  if (
    isDeepStrictEqual(
      {
        on,
        off,
        ...overdue && { overdue },
        ...newest?.scheduler && { scheduler: newest.scheduler },
      },
      now,
    )
  ) {
    return null;
  }
  // A note from the upstream of a former standby may have a higher term.
  return { term: Math.max(term, newest?.term ?? 0), number: number + 1, ...now };
}

/** Stores the note on one of the cluster's replication accounts. */
export function writeNote(user: string, note: EventNote): Statement {
  // MySQL merges the attribute with the previous one, and only null removes a key.
  const scheduler = note.scheduler ? { next: null, ...note.scheduler } : null;
  const value = quoteString(
    JSON.stringify({ [attribute]: { ...note, overdue: note.overdue ?? null, scheduler } }),
  );
  const sql = `ALTER USER IF EXISTS ${quoteAccount(user, "%")} ATTRIBUTE ${value}`;
  return statement(sql, "record which scheduled events are enabled", {
    deadline: "acknowledged",
    connection: "marker",
  });
}

/** For a row of `notesQuery`. */
export function removeNote(row: Row): string {
  const account = quoteAccount(text(row, "user"), "%");
  return `ALTER USER ${account} ATTRIBUTE '{"${attribute}": null}'`;
}

/** ER_EVENT_DOES_NOT_EXIST: the event was dropped meanwhile. */
const noSuchEvent = 1539;
/** ER_LOCK_WAIT_TIMEOUT, as under a backup lock. All events are then tried again later. */
const lockWaitTimeout = 1205;

/**
 * ALTER EVENT takes the definer, sql_mode, character set and time from the session, so all four are
 * set to the event's own. A definer that no longer exists only causes a note. The scheduler must be
 * stopped meanwhile, because it would count an event's next run from that time.
 */
function alter(event: EventRow, change: string): readonly Statement[] {
  const name = quoteTable(event);
  const at = event.definer.lastIndexOf("@");
  const user = event.definer.slice(0, at);
  const host = event.definer.slice(at + 1);
  const definer = `${user === "" ? "``" : quoteIdentifier(user)}@${quoteIdentifier(host)}`;
  const session = `SET SESSION sql_mode = ${quoteString(event.sqlMode)}, ` +
    `character_set_client = ${quoteString(event.characterSet)}, ` +
    `collation_connection = ${quoteString(event.collation)}, ` +
    `timestamp = ${event.alteredAt}, lock_wait_timeout = 1`;
  const sql = `ALTER DEFINER = ${definer} EVENT ${name} ${change}`;
  const what = `${change === "ENABLE" ? "enable" : "disable"} the event ${name}`;
  const on = { connection: "marker" } as const;
  return [
    statement(session, `use the session settings of the event ${name}`, on),
    statement(sql, what, {
      ...on,
      deadline: "thread",
      allowedErrors: [noSuchEvent],
      mayFail: true,
      fatalErrors: [lockWaitTimeout],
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
