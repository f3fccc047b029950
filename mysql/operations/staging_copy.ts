/** Keeps a restored server from running the scheduled events of the cluster that it was copied from. */
import { quoteTable } from "../facts/engines.ts";
import {
  disableEvent,
  type EventRow,
  eventsQuery,
  notesQuery,
  readEvents,
  removeNote,
  setScheduler,
} from "../plans/events.ts";
import { readVersion } from "../version.ts";
import { setLogBin } from "../sql/binary_logging.ts";
import { flag, type Query, text } from "../sql/rows.ts";

export interface StagingCopy {
  /** The names of the events that were disabled. */
  readonly disabled: readonly string[];
  /** The FEDERATED engine is enabled, so a table may write to another server. */
  readonly hasFederated: boolean;
}

const stateQuery =
  "SELECT @@GLOBAL.event_scheduler AS scheduler, @@GLOBAL.super_read_only AS super_read_only";
const federatedQuery =
  "SELECT 1 FROM information_schema.ENGINES WHERE ENGINE = 'FEDERATED' AND SUPPORT <> 'NO'";

/** Changes the session's variables. The server keeps its GTID set, and stays read-only if it was. */
export async function prepareStagingCopy(query: Query): Promise<StagingCopy> {
  const hasFederated = (await query(federatedQuery)).length > 0;
  const events = await readActiveEvents(query);
  if (events.length > 0) await disableAll(query, events);
  return { disabled: events.map(quoteTable), hasFederated };
}

/** Includes the events that arrived by replication, because a new primary would enable them. */
async function readActiveEvents(query: Query): Promise<readonly EventRow[]> {
  return readEvents(await query(eventsQuery)).filter(({ state }) => state !== "off");
}

async function disableAll(query: Query, events: readonly EventRow[]): Promise<void> {
  const [state = {}] = await query(stateQuery);
  const hasScheduler = text(state, "scheduler") === "ON";
  // Overdue events would run as soon as super_read_only is off. After a failure, the scheduler stays off.
  if (hasScheduler) await query(setScheduler("OFF").sql);
  await query(setLogBin(false));
  await query("SET GLOBAL super_read_only = OFF");
  try {
    await removeNotes(query);
    for (const { sql } of events.flatMap(disableEvent)) await query(sql);
    const [left] = await readActiveEvents(query);
    if (left !== undefined) throw new Error(`Cannot disable the event ${quoteTable(left)}`);
    if (hasScheduler) await query(setScheduler("ON").sql);
  } finally {
    if (flag(state, "super_read_only")) await query("SET GLOBAL super_read_only = ON");
  }
}

/** The first primary of the copy would enable the events that production has recorded as enabled. */
async function removeNotes(query: Query): Promise<void> {
  const notes = notesQuery(await readVersion(query));
  if (notes === null) return;
  for (const row of await query(notes)) await query(removeNote(row));
}
