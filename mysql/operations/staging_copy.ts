/** Keeps a restored server from running the scheduled events, and accepting the passwords, of the original cluster. */
import { isAgentAccount } from "../accounts/agent_account.ts";
import { newPassword } from "../accounts/new_password.ts";
import { exemptFromPolicy, passwordPlugins } from "../accounts/passwords.ts";
import { anyMemberAccountPattern } from "../accounts/replication_account.ts";
import { has } from "../capabilities.ts";
import { DatabaseError, secretReason } from "../client/client_error.ts";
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
import { quoteAccount, quoteString } from "../sql/quote.ts";
import { flag, type Query, text } from "../sql/rows.ts";

export interface StagingAccounts {
  /** The users of the original's agents and replicas, apart from those with generated names. */
  readonly original: readonly string[];
  /** The user at localhost that the restore has given a new password. */
  readonly restoredAdmin: string;
  readonly newSecret: () => string;
}

export interface StagingCopy {
  /** The accounts whose passwords were replaced. */
  readonly accounts: readonly string[];
  /** The names of the events that were disabled. */
  readonly disabled: readonly string[];
  /** The FEDERATED engine is enabled, so a table may write to another server. */
  readonly hasFederated: boolean;
}

const stateQuery =
  "SELECT @@GLOBAL.event_scheduler AS scheduler, @@GLOBAL.super_read_only AS super_read_only";
const federatedQuery =
  "SELECT 1 FROM information_schema.ENGINES WHERE ENGINE = 'FEDERATED' AND SUPPORT <> 'NO'";
const accountsQuery = "SELECT User AS user, Host AS host, plugin, Repl_slave_priv AS replicates, " +
  "CONCAT(User, '@', Host) = CURRENT_USER() AS is_own FROM mysql.user WHERE authentication_string <> ''";

/** Changes the session's variables. The server keeps its GTID set, and stays read-only if it was. */
export async function prepareStagingCopy(
  query: Query,
  users: StagingAccounts,
): Promise<StagingCopy> {
  const hasFederated = (await query(federatedQuery)).length > 0;
  const events = await readActiveEvents(query);
  const [state = {}] = await query(stateQuery);
  const hasScheduler = text(state, "scheduler") === "ON";
  // Overdue events would run as soon as super_read_only is off. After a failure, the scheduler stays off.
  if (hasScheduler) await query(setScheduler("OFF").sql);
  await query(setLogBin(false));
  await query("SET GLOBAL super_read_only = OFF");
  try {
    if (events.length > 0) await disableAll(query, events);
    if (hasScheduler) await query(setScheduler("ON").sql);
    const accounts = await replacePasswords(query, users);
    return { disabled: events.map(quoteTable), hasFederated, accounts };
  } finally {
    if (flag(state, "super_read_only")) await query("SET GLOBAL super_read_only = ON");
  }
}

/** The accounts are kept, because one may be the definer of a view or routine. */
async function replacePasswords(
  query: Query,
  { original, restoredAdmin, newSecret }: StagingAccounts,
): Promise<readonly string[]> {
  const hasSecondary = has(await readVersion(query), "RETAIN CURRENT PASSWORD");
  const replaced = [];
  for (const row of await query(accountsQuery)) {
    const user = text(row, "user");
    const name = quoteAccount(user, text(row, "host"));
    const isMember = text(row, "replicates") === "Y" &&
      new RegExp(anyMemberAccountPattern).test(user);
    const isOriginal = original.includes(user) || user === restoredAdmin || isMember ||
      isAgentAccount(user) || user.startsWith("xenon_trial_");
    if (!isOriginal || !passwordPlugins.includes(text(row, "plugin"))) continue;
    if (hasSecondary) await query(`ALTER USER ${name} DISCARD OLD PASSWORD`);
    if (flag(row, "is_own") || name === quoteAccount(restoredAdmin, "localhost")) continue;
    const password = quoteString(newPassword(newSecret()));
    const sql = `ALTER USER ${name} IDENTIFIED BY ${password} ${exemptFromPolicy}`;
    await query(sql).catch((error) => {
      if (!(error instanceof DatabaseError)) throw error;
      throw new Error(`Cannot replace the password of ${name}: ${secretReason(error)}`);
    });
    replaced.push(name);
  }
  return replaced;
}

/** Includes the events that arrived by replication, because a new primary would enable them. */
async function readActiveEvents(query: Query): Promise<readonly EventRow[]> {
  return readEvents(await query(eventsQuery)).filter(({ state }) => state !== "off");
}

async function disableAll(query: Query, events: readonly EventRow[]): Promise<void> {
  await removeNotes(query);
  for (const { sql } of events.flatMap(disableEvent)) await query(sql);
  const [left] = await readActiveEvents(query);
  if (left !== undefined) throw new Error(`Cannot disable the event ${quoteTable(left)}`);
}

/** The first primary of the copy would enable the events that production has recorded as enabled. */
async function removeNotes(query: Query): Promise<void> {
  const notes = notesQuery(await readVersion(query));
  if (notes === null) return;
  for (const row of await query(notes)) await query(removeNote(row));
}
