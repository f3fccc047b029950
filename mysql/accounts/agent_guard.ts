/**
 * Restores the agent's account through a session that is already open. Each agent does that on its
 * own server and without a transaction, because the account can differ between the servers.
 */
import { isDeepStrictEqual } from "node:util";
import { type GtidSet, intersect, isEmpty } from "../gtid.ts";
import { quoteAccount } from "../sql/quote.ts";
import type { Query } from "../sql/rows.ts";
import type { Version } from "../version.ts";
import {
  describeChange,
  judge,
  lossOf,
  overwritten,
  type Repair,
  type SavedAccount,
} from "./agent_repair.ts";
import {
  type AccountName,
  ownRow,
  readAgentRows,
  secondHash,
  writeAgentRows,
} from "./agent_rows.ts";
import { isLoaded, readTableCreation, showAccount } from "./login_cache.ts";
import { Settling } from "./settling.ts";

export interface AgentGuardParts {
  readonly query: Query;
  /** The account that a new login gets; null if the server refuses it. */
  readonly logIn: () => Promise<AccountName | null>;
  /** The name that the agent tries first. */
  readonly user: () => string;
  /** Runs statements without binary logging, also on a read-only server. */
  readonly write: (statements: readonly string[]) => Promise<void>;
  /** The transactions that this server has received, but not applied. */
  readonly backlog: (version: Version) => Promise<GtidSet>;
  readonly now: () => number;
}

export interface GuardCheck {
  readonly version: Version;
  /** See `Settling`. With 0, a repair does not wait for the applier either. */
  readonly settleMs: number;
  /** The size of the grant tables. */
  readonly size: string;
  /** See `readTableCreation`. */
  readonly created: string;
}

export type AgentOutcome =
  | { readonly kind: "unchanged" }
  | { readonly kind: "saved"; readonly saved: SavedAccount }
  | { readonly kind: "restored"; readonly saved: SavedAccount; readonly change: string }
  | { readonly kind: "pending" | "password"; readonly change: string }
  | { readonly kind: "failed"; readonly change: string; readonly error: unknown };

/** The time to update the password file after a manual change of the password. */
const passwordFileMs = 60_000;
const firstLoginEveryMs = 30_000;
const unchanged = { kind: "unchanged" } as const;

export class AgentGuard {
  readonly #parts: AgentGuardParts;
  readonly #settling: Settling;
  #triedAt = -Infinity;
  /** Its rows are written, but not in effect yet. */
  #unfinished: Repair | null = null;
  /** What remains of the backlog from when the repair of a missing account became due. */
  #awaited: GtidSet | null = null;

  constructor(parts: AgentGuardParts) {
    this.#parts = parts;
    this.#settling = new Settling(parts.now);
  }

  async check(saved: SavedAccount | null, check: GuardCheck): Promise<AgentOutcome> {
    const { query, user } = this.#parts;
    const { version, size, created, settleMs } = check;
    if (saved === null || saved.user !== user()) return await this.#saveFirst(version);
    if (this.#unfinished !== null) return await this.#restore(saved, this.#unfinished, version);
    const rows = await readAgentRows(query, saved, version);
    const unchangedMs = this.#settling.update([rows, size, created]);
    if (unchangedMs < settleMs) this.#awaited = null;
    const isReplaced = created !== saved.created;
    if (isDeepStrictEqual(rows, saved.rows)) {
      return isReplaced ? { kind: "saved", saved: { ...saved, created } } : unchanged;
    }
    const read = await this.#readWorking(version);
    const working = read !== null && hasUnloadedHash(saved, read) ? null : read;
    // An account for another host is as good, if it has the privileges.
    if (
      working !== null && lossOf(saved, { rows: working.rows, isReplaced, version }).length === 0
    ) {
      const hasSecond = secondHash(ownRow(working.rows, working) ?? {}) !== undefined;
      const addedPassword = saved.addedPassword && hasSecond;
      return { kind: "saved", saved: { ...working, addedPassword } };
    }
    const verdict = judge(saved, { rows, isReplaced, version, logsIn: working !== null });
    if (verdict.kind === "unrelated") return unchanged;
    if (verdict.kind === "manual" || verdict.waits && unchangedMs < passwordFileMs) {
      return { kind: "password", change: describeChange(saved, verdict.what) };
    }
    const mayBeCreated = settleMs > 0 && ownRow(rows, saved) === undefined;
    if (unchangedMs < settleMs || mayBeCreated && await this.#awaitsApplier(version)) {
      return { kind: "pending", change: describeChange(saved, verdict.what) };
    }
    // The checks above took time, in which the next table of a dump may have been replaced.
    if (!isDeepStrictEqual(rows, await readAgentRows(query, saved, version))) return unchanged;
    return await this.#restore(saved, verdict, version);
  }

  /**
   * The backlog may have a CREATE USER, which would fail after a repair. Later transactions do not
   * count, because a busy replica always has some.
   */
  async #awaitsApplier(version: Version): Promise<boolean> {
    const backlog = await this.#parts.backlog(version);
    this.#awaited = intersect(this.#awaited ?? backlog, backlog);
    return !isEmpty(this.#awaited);
  }

  async #restore(saved: SavedAccount, repair: Repair, version: Version): Promise<AgentOutcome> {
    const change = describeChange(saved, repair.what);
    try {
      if (this.#unfinished === null) await this.#parts.write(writeAgentRows(repair.rows));
      this.#unfinished = repair;
      // A flush would also activate the other accounts of a dump, which is the operator's decision.
      if (repair.what !== overwritten || await this.#show(saved) !== saved.shown) {
        await this.#parts.write(["FLUSH LOCAL PRIVILEGES"]);
      }
      const addedPassword = saved.addedPassword || repair.addsPassword;
      const restored = { ...await this.#read(saved, version), addedPassword };
      this.#unfinished = null;
      return { kind: "restored", saved: restored, change };
    } catch (error) {
      return { kind: "failed", change, error };
    }
  }

  async #saveFirst(version: Version): Promise<AgentOutcome> {
    const now = this.#parts.now();
    if (now - this.#triedAt < firstLoginEveryMs) return unchanged;
    this.#triedAt = now;
    const saved = await this.#readWorking(version);
    return saved === null ? unchanged : { kind: "saved", saved };
  }

  /** Null unless a new login works, and would also work after a restart. */
  async #readWorking(version: Version): Promise<SavedAccount | null> {
    const { query, logIn, user } = this.#parts;
    const account = await logIn();
    if (account?.user !== user()) return null;
    const read = await this.#read(account, version);
    const row = ownRow(read.rows, account);
    if (row?.account_locked !== "N" || row.password_expired !== "N") return null;
    const credentials = { plugin: row.plugin ?? "", hash: row.authentication_string ?? "" };
    return await isLoaded(query, { ...account, ...credentials }) ? read : null;
  }

  async #read({ user, host }: AccountName, version: Version): Promise<SavedAccount> {
    const { query } = this.#parts;
    const rows = await readAgentRows(query, { user, host }, version);
    const created = await readTableCreation(query);
    const shown = await this.#show({ user, host });
    return { user, host, rows, created, shown, addedPassword: false };
  }

  async #show({ user, host }: AccountName): Promise<string> {
    const name = quoteAccount(user, host);
    const { query } = this.#parts;
    const definition = await showAccount(query, `SHOW CREATE USER ${name}`);
    return `${definition}\n${await showAccount(query, `SHOW GRANTS FOR ${name}`)}`;
  }
}

/** The hash has changed only in the table. `isLoaded` cannot tell that with every setting of 5.7. */
function hasUnloadedHash(before: SavedAccount, now: SavedAccount): boolean {
  const hashOf = (account: SavedAccount) => ownRow(account.rows, account)?.authentication_string;
  return now.shown === before.shown && hashOf(now) !== hashOf(before);
}
