/** Decides what has happened to the agent's account, and which rows restore it. */
import { applierHasFailed, type ReplicationFacts } from "../facts/facts.ts";
import { quoteAccount } from "../sql/quote.ts";
import type { Version } from "../version.ts";
import {
  type AccountName,
  type AgentRows,
  credentialsDiffer,
  limitsDiffer,
  lostPrivileges,
  lostRequired,
  ownRow,
  secondHash,
  type StoredRow,
  withNewPassword,
  withPrivileges,
} from "./agent_rows.ts";

/** The account as it was when a new login last worked. */
export interface SavedAccount extends AccountName {
  readonly rows: AgentRows;
  /** See `readTableCreation`. */
  readonly created: string;
  /** SHOW CREATE USER and SHOW GRANTS. */
  readonly shown: string;
  /** An operator has set a new password, and the agent has added its own as the second. */
  readonly addedPassword: boolean;
}

export interface Observed {
  readonly rows: AgentRows;
  /** mysql.user is a new table. */
  readonly isReplaced: boolean;
  /** A new login works, with the credentials of `rows`. */
  readonly logsIn: boolean;
  readonly version: Version;
}

export interface Repair {
  readonly kind: "restore";
  /** Completes "the account ...". */
  readonly what: string;
  readonly rows: AgentRows;
  /** Only the password has changed, and the operator may be about to update the password file. */
  readonly waits: boolean;
  readonly addsPassword: boolean;
}

export type Verdict =
  | Repair
  /** The login fails for another reason, such as a wrong password file or a password's age. */
  | { readonly kind: "unrelated" }
  /** The agent's password could only replace the one that the operator has set. */
  | { readonly kind: "manual"; readonly what: string };

export const overwritten = "was overwritten by a dump of the mysql schema";

/** The privileges to restore. None if an operator has revoked some, but left the required ones. */
export function lossOf(
  saved: SavedAccount,
  { rows, isReplaced, version }: Omit<Observed, "logsIn">,
): readonly string[] {
  const restores = isReplaced || lostRequired(saved.rows, rows, version);
  return restores ? lostPrivileges(saved.rows, rows) : [];
}

export function judge(saved: SavedAccount, observed: Observed): Verdict {
  const { rows, isReplaced, logsIn } = observed;
  const restore = { kind: "restore", rows: saved.rows, waits: false, addsPassword: false } as const;
  const before = ownRow(saved.rows, saved) ?? {};
  const now = ownRow(rows, saved);
  if (now === undefined) return { ...restore, what: isReplaced ? overwritten : "was dropped" };
  const lost = lossOf(saved, observed);
  const changes = [
    ...now.account_locked === "Y" ? ["was locked"] : [],
    ...now.password_expired === "Y" ? ["had its password expired"] : [],
    ...!logsIn && limitsDiffer(before, now) ? ["was restricted"] : [],
    ...lost.length > 3 ? ["lost its privileges"] : [],
    ...lost.length > 0 && lost.length <= 3 ? [`lost ${lost.join(", ")}`] : [],
  ];
  if (changes.length === 0 && logsIn) return { kind: "unrelated" };
  if (isReplaced) return { ...restore, what: overwritten };
  const rowsFor = (row: StoredRow) => withPrivileges(row, { now, before: saved.rows, lost });
  if (!credentialsDiffer(before, now)) {
    if (changes.length === 0) return { kind: "unrelated" };
    return { ...restore, what: changes.join(" and "), rows: rowsFor(before) };
  }
  const own = saved.addedPassword ? secondHash(before) : before.authentication_string;
  const row = withNewPassword(before, now, logsIn ? secondHash(now) : own);
  const addsPassword = !logsIn && secondHash(row) !== undefined;
  const what = [...changes, ...logsIn ? [] : ["got another password"]].join(" and ");
  if (changes.length === 0 && !addsPassword) return { kind: "manual", what };
  const waits = changes.length === 0;
  return { kind: "restore", what, rows: rowsFor(row), waits, addsPassword };
}

export function describeChange({ user, host }: AccountName, what: string): string {
  return `the agent's account ${quoteAccount(user, host)} ${what}`;
}

/** Whether the applier has stopped because this account exists, as it does after a repair. */
export function blocksCreation({ user, host }: AccountName, channel: ReplicationFacts): boolean {
  return existingAccounts(channel)?.includes(`'${user}'@'${host}'`) ?? false;
}

/** The accounts on whose CREATE USER the applier has stopped, as its error lists them; else null. */
export function existingAccounts(channel: ReplicationFacts): string | null {
  if (!applierHasFailed(channel) || channel.applierErrorNumber !== 1396) return null;
  const error = channel.workerError || channel.applierError;
  return /Operation CREATE USER failed(.*?)' on query/.exec(error)?.[1] ?? null;
}
