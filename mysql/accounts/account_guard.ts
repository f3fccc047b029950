/** Watches the agent's account and the replication accounts, on a session that stays open for that. */
import { endOf } from "../../lib/real_clock.ts";
import { has } from "../capabilities.ts";
import { Connection } from "../client/client.ts";
import { DatabaseError } from "../client/client_error.ts";
import { PasswordRing } from "../client/password_ring.ts";
import { keepOutOfDigests } from "../client/session_settings.ts";
import { emptySet, type GtidSet, parse, subtract, union } from "../gtid.ts";
import type { Executor } from "../operations/executor.ts";
import { statement } from "../plans/plan.ts";
import { superReadOnlyOff, superReadOnlyOn } from "../plans/statements.ts";
import { setLogBin } from "../sql/binary_logging.ts";
import { dialectOf } from "../sql/dialect.ts";
import { flag, integer, type Query, text } from "../sql/rows.ts";
import type { Version } from "../version.ts";
import { AgentGuard, type AgentOutcome } from "./agent_guard.ts";
import type { SavedAccount } from "./agent_repair.ts";
import type { AccountName } from "./agent_rows.ts";
import { readTableCreation } from "./login_cache.ts";
import type { ReplicaAccounts } from "./replica_accounts.ts";
import { type Damage, ReplicaGuard } from "./replica_guard.ts";
import type { ReplicaName } from "./replication_account.ts";

export interface GuardRequest {
  readonly version: Version;
  readonly saved: SavedAccount | null;
  readonly replicas: readonly ReplicaName[];
  readonly isPrimary: boolean;
}

export interface GuardResult {
  readonly agent: AgentOutcome;
  /** See `ReplicaGuard.check`. */
  readonly replication: readonly Damage[] | null;
}

/** See `Settling`. */
const primaryMs = 3_000;
/** A replica waits longer, because the primary rejects a CREATE USER that comes after its own repair. */
const replicaMs = 7_000;
/** Without a check for this long, the server is no longer managed. */
const watchedMs = 10_000;
const beforeStopMs = 3_000;
const loginMs = 15_000;
const wrongPassword = [1045, 1698];

export class AccountGuard {
  readonly #executor: Executor;
  readonly #accounts: ReplicaAccounts;
  readonly #agent: AgentGuard;
  readonly #replicas: ReplicaGuard;
  #last: { readonly request: GuardRequest; readonly at: number } | null = null;
  readonly #query: Query = (sql) => this.#executor.sessions.diagnose(sql, "accounts");

  constructor(executor: Executor, accounts: ReplicaAccounts) {
    this.#executor = executor;
    this.#accounts = accounts;
    const { endpoint, now } = executor.settings;
    const shared = { query: this.#query, now };
    this.#agent = new AgentGuard({
      ...shared,
      logIn: () => this.#logIn(),
      user: () => endpoint.preferredUser ?? endpoint.user,
      write: (statements) => this.#write(statements),
      backlog: (version) => this.#backlog(version),
    });
    const rejectsPassword = (user: string) => this.#rejectsPassword(user);
    const repairsOf = (user: string) => accounts.repairsOf(user);
    this.#replicas = new ReplicaGuard({ ...shared, rejectsPassword, repairsOf });
  }

  /** Restores the agent's account at once, because no session outlasts a stop. Never rejects. */
  async beforeStop(): Promise<void> {
    const { now, warn } = this.#executor.settings;
    if (this.#last === null || now() - this.#last.at > watchedMs) return;
    const checked = this.#check(this.#last.request, 0).then((result) => {
      if (result?.agent.kind === "restored") warn?.(`Restored an account: ${result.agent.change}`);
    }, () => {});
    await endOf(checked, beforeStopMs);
  }

  /** Null while a dump has created a grant table, but not filled it. */
  async check(request: GuardRequest): Promise<GuardResult | null> {
    const result = await this.#check(request, request.isPrimary ? primaryMs : replicaMs);
    const { saved } = result !== null && "saved" in result.agent ? result.agent : request;
    this.#last = { request: { ...request, saved }, at: this.#executor.settings.now() };
    return result;
  }

  async #check({ version, saved, replicas }: GuardRequest, settleMs: number) {
    const tables = ["user", ...has(version, "dynamic privileges") ? ["global_grants"] : []];
    const counts = tables.map((table) => `(SELECT COUNT(*) FROM mysql.${table}) AS in_${table}`);
    const [row = {}] = await this.#query(`SELECT ${counts.join(", ")}`);
    const sizes = tables.map((table) => integer(row, `in_${table}`));
    if (sizes.includes(0)) return null;
    const created = await readTableCreation(this.#query);
    const check = { version, size: sizes.join(), created, settleMs };
    const agent = await this.#agent.check(saved, check);
    // That result must not be lost to an error of the other check.
    if (agent.kind === "restored") return { agent, replication: null };
    const users = replicas.map((replica) => this.#accounts.nameOf(replica));
    const replication = await this.#replicas.check(users, check);
    if (replication !== null) this.#accounts.setDamaged(replication);
    return { agent, replication };
  }

  async #logIn(): Promise<AccountName | null> {
    try {
      const account = await this.#executor.sessions.probeAccount();
      const at = account.lastIndexOf("@");
      return { user: account.slice(0, at), host: account.slice(at + 1) };
    } catch (error) {
      if (error instanceof DatabaseError && error.kind === "denied") return null;
      throw error;
    }
  }

  /** A failed applier does not count, because the agent may need its account to start it again. */
  async #backlog(version: Version): Promise<GtidSet> {
    const channels = await this.#query(dialectOf(version).showReplicaStatus);
    return channels.filter((row) => integer(row, "Last_SQL_Errno") === 0).map((row) =>
      subtract(
        parse(text(row, "Retrieved_Gtid_Set", "")),
        parse(text(row, "Executed_Gtid_Set", "")),
      )
    ).reduce(union, emptySet);
  }

  async #rejectsPassword(user: string): Promise<boolean> {
    const { endpoint, replication: { password, passwords } } = this.#executor.settings;
    // An anonymous account for localhost would take this login, but not that of a replica.
    if ((await this.#query("SELECT Host FROM mysql.user WHERE User = ''")).length > 0) return false;
    const login = { user, preferredUser: user, password, connectMs: loginMs };
    const ring = passwords && new PasswordRing(passwords.all);
    try {
      await using _ = await Connection.connect({ ...endpoint, ...login, passwords: ring });
      return false;
    } catch (error) {
      if (!(error instanceof DatabaseError) || error.kind !== "denied") throw error;
      return wrongPassword.includes(error.errno);
    }
  }

  async #write(statements: readonly string[]): Promise<void> {
    const { sessions } = this.#executor;
    const what = "restore the agent's account";
    await keepOutOfDigests(this.#query);
    const on = { connection: "accounts", deadline: "thread", secret: true } as const;
    const writes = [setLogBin(false), ...statements].map((sql) => statement(sql, what, on));
    await this.#executor.change(what, {}, async (runner) => {
      const [row = {}] = await runner.query("SELECT @@GLOBAL.super_read_only AS closed");
      await runner.run(
        flag(row, "closed") ? [superReadOnlyOff, ...writes, superReadOnlyOn] : writes,
      );
    });
    // A session keeps the global privileges that the account had at its login.
    await sessions.closeAll(["spare"]);
    sessions.retryLogins();
  }
}
