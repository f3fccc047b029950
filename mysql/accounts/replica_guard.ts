/**
 * Finds the replication accounts with which replicas could not log in to this server, now or after its
 * restart. It changes nothing: the primary repairs them, and so does a promotion.
 */
import { quoteString } from "../sql/quote.ts";
import { type Query, type Row, text } from "../sql/rows.ts";
import type { GuardCheck } from "./agent_guard.ts";
import { overwritten } from "./agent_repair.ts";
import { isLoaded } from "./login_cache.ts";
import { passwordPlugins } from "./passwords.ts";
import { anyHost } from "./replication_account.ts";
import { Settling } from "./settling.ts";

export interface Damage {
  readonly user: string;
  /** Completes "the account ...". Null if this agent has never seen it. */
  readonly what: string | null;
  /** Only DROP USER removes what remains of it. Otherwise it keeps an operator's additions. */
  readonly drops: boolean;
  /** A repair has had no effect, so it is only reported. */
  readonly persists?: true;
}

export interface ReplicaGuardParts {
  readonly query: Query;
  /** Whether the server rejects all configured passwords. */
  readonly rejectsPassword: (user: string) => Promise<boolean>;
  /** How often the primary has repaired this account. */
  readonly repairsOf: (user: string) => number;
  readonly now: () => number;
}

export class ReplicaGuard {
  readonly #parts: ReplicaGuardParts;
  readonly #settling: Settling;
  /** The credentials with which each account was last intact. */
  readonly #intact = new Map<string, string>();
  /** For an account that differs in the server's memory, its `repairsOf` when that was first seen. */
  readonly #unloaded = new Map<string, number>();
  #created = "";
  #last: { readonly state: string; readonly found: readonly Damage[] } | null = null;

  constructor(parts: ReplicaGuardParts) {
    this.#parts = parts;
    this.#settling = new Settling(parts.now);
  }

  /** Null while the accounts are still changing. */
  async check(
    users: readonly string[],
    { size, created, settleMs }: Omit<GuardCheck, "version">,
  ): Promise<readonly Damage[] | null> {
    const { query, repairsOf } = this.#parts;
    const rows = await query(
      "SELECT User AS user, plugin, authentication_string AS hash, account_locked AS locked, " +
        "password_expired AS expired, Repl_slave_priv AS replicates, ssl_type FROM mysql.user " +
        `WHERE Host = '${anyHost}' AND User IN (${users.map((user) => quoteString(user))})`,
    );
    const state = JSON.stringify([users, rows, created, users.map(repairsOf)]);
    const unchangedMs = this.#settling.update([state, size]);
    const isFirst = this.#last === null && rows.length === users.length;
    if (unchangedMs < settleMs && !isFirst) return null;
    if (state === this.#last?.state) return this.#last.found;
    const isReplaced = created !== this.#created;
    const found: Damage[] = [];
    for (const user of users) {
      const row = rows.find((one) => text(one, "user") === user);
      const damage = await this.#examine(user, row);
      if (damage === null) continue;
      const what = isReplaced && !damage.persists ? overwritten : damage.what;
      found.push({ ...damage, user, what: this.#intact.has(user) ? what : null });
    }
    if (found.every(({ persists }) => persists)) this.#created = created;
    this.#last = { state, found };
    return found;
  }

  async #examine(user: string, row: Row | undefined): Promise<Omit<Damage, "user"> | null> {
    if (row === undefined) return { what: "was dropped", drops: true };
    const { query, rejectsPassword, repairsOf } = this.#parts;
    const plugin = text(row, "plugin");
    const hash = text(row, "hash", "");
    const tls = text(row, "ssl_type");
    if (["X509", "SPECIFIED"].includes(tls)) {
      return { what: "was changed to require a client certificate", drops: true };
    }
    const credentials = `${plugin} ${hash}`;
    const before = this.#intact.get(user);
    if (credentials !== before || this.#unloaded.has(user)) {
      const changed = { what: "got another password", drops: true };
      if (await isLoaded(query, { user, host: anyHost, plugin, hash })) this.#unloaded.delete(user);
      else if (!this.#unloaded.has(user)) this.#unloaded.set(user, repairsOf(user));
      if (this.#unloaded.get(user) === repairsOf(user)) return changed;
      if (!passwordPlugins.includes(plugin) && before !== undefined) return changed;
      // A local login may have no TLS.
      const canTest = before !== undefined && tls === "" && text(row, "locked") === "N";
      if (canTest && await rejectsPassword(user)) return { ...changed, drops: false };
    }
    if (text(row, "locked") === "Y") return { what: "was locked", drops: false };
    if (text(row, "expired") === "Y") return { what: "had its password expired", drops: false };
    if (text(row, "replicates") !== "Y") return { what: "lost REPLICATION SLAVE", drops: false };
    this.#intact.set(user, credentials);
    if (!this.#unloaded.has(user)) return null;
    return {
      what: "differs between mysql.user and SHOW CREATE USER",
      drops: false,
      persists: true,
    };
  }
}
