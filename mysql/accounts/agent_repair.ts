/** Decides what has happened to the agent's account, and which rows restore it. */
import { quoteAccount } from "../sql/quote.ts";
import {
  type AccountName,
  type AgentRows,
  credentialsDiffer,
  limitsDiffer,
  lostPrivileges,
  ownRow,
  secondHash,
  withNewPassword,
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

export function judge(saved: SavedAccount, { rows, isReplaced, logsIn }: Observed): Verdict {
  const restore = { kind: "restore", rows: saved.rows, waits: false, addsPassword: false } as const;
  const before = ownRow(saved.rows, saved) ?? {};
  const now = ownRow(rows, saved);
  if (now === undefined) return { ...restore, what: isReplaced ? overwritten : "was dropped" };
  const lost = lostPrivileges(saved.rows, rows);
  const changes = [
    ...now.account_locked === "Y" ? ["was locked"] : [],
    ...now.password_expired === "Y" ? ["had its password expired"] : [],
    ...!logsIn && limitsDiffer(before, now) ? ["was restricted"] : [],
    ...lost.length > 3 ? ["lost its privileges"] : [],
    ...lost.length > 0 && lost.length <= 3 ? [`lost ${lost.join(", ")}`] : [],
  ];
  if (changes.length === 0 && logsIn) return { kind: "unrelated" };
  if (isReplaced) return { ...restore, what: overwritten };
  if (!credentialsDiffer(before, now)) {
    return changes.length > 0 ? { ...restore, what: changes.join(" and ") } : { kind: "unrelated" };
  }
  const own = saved.addedPassword ? secondHash(before) : before.authentication_string;
  const row = withNewPassword(before, now, logsIn ? secondHash(now) : own);
  const addsPassword = !logsIn && secondHash(row) !== undefined;
  const what = [...changes, ...logsIn ? [] : ["got another password"]].join(" and ");
  if (changes.length === 0 && !addsPassword) return { kind: "manual", what };
  const user = saved.rows.user.map((one) => one === before ? row : one);
  const waits = changes.length === 0;
  return { kind: "restore", what, rows: { ...saved.rows, user }, waits, addsPassword };
}

export function describeChange({ user, host }: AccountName, what: string): string {
  return `the agent's account ${quoteAccount(user, host)} ${what}`;
}
