/**
 * Manages replication accounts on one server: creates them on the primary, and tests them on a
 * replica.
 */

import { isDeepStrictEqual } from "node:util";
import { missingAcknowledgers } from "../replication/acknowledgers.ts";
import { Connection, type Endpoint } from "../client/client.ts";
import { DatabaseError } from "../client/client_error.ts";
import type { ServerFacts } from "../facts/facts.ts";
import type { ReplicationAccount } from "../plans/plan_promote.ts";
import {
  accountRows,
  accountsQuery,
  createAccounts,
  dropAccounts,
  givePassword,
  isUsable,
  type ReplicaName,
  replicationAccount,
  spreadPassword,
  usableRow,
} from "./replication_account.ts";
import type { Version } from "../version.ts";
import type { CreationOptions, ExistingAccounts } from "./own_accounts.ts";
import type { Damage } from "./replica_guard.ts";
import { disableBinaryLog } from "../plans/statements.ts";
import type { Sessions } from "../client/sessions.ts";
import type { StatementRunner } from "../operations/statement_runner.ts";
import { receiverErrors } from "../replication/receiver_errors.ts";

export interface ReplicaAccountsParts {
  readonly sessions: Sessions;
  readonly statementMs: () => number;
  /** How an agent reaches this server. */
  readonly endpoint: Endpoint;
  /** Monotonic milliseconds. */
  readonly now: () => number;
  readonly replication: Pick<Endpoint, "user" | "password" | "passwords">;
}

/** A source address and the account used there. */
export interface SourceName {
  readonly host: string;
  readonly port: number;
  readonly user: string;
}

/** A failed login is retried, because its account may not have been replicated yet. */
const triesMax = 3;
const tryAgainMs = 10_000;
/** Short, because the reconciler waits for it, and a failure only makes a promotion slower. */
const tryMs = 500;
/** The delay before retrying accounts that the server refused to create. */
const makeAgainMs = 60_000;
const postponeMs = 1_000;
/** The program_name of these test logins. */
const loginName = "xenon-login";

/** Caches what is known about the server's accounts. */
export class ReplicaAccounts {
  readonly #parts: ReplicaAccountsParts;
  /** Accounts seen to be usable since the last promotion or member removal. */
  readonly #known = new Set<string>();
  /** "server_uuid account" for accounts known to have the configured password. */
  readonly #given = new Set<string>();
  /** Accounts whose password this agent has written to the binary log. */
  readonly #replicated = new Set<string>();
  /** The number of failed test logins per account. */
  readonly #failures = new Map<string, number>();
  /** The accounts that are damaged on this server. */
  #damaged: readonly Damage[] = [];
  /** The accounts that were repaired on this primary, but not yet on its replicas. */
  #unreplicated: readonly Damage[] = [];
  readonly #repairCounts = new Map<string, number>();
  #tryAt = 0;
  #makeAt = 0;
  /**
   * The source that last rejected the receiver's password, and the one last given the current
   * password.
   */
  #refusedAt = "";
  #pointedAt = "";
  /** The channel still has the password from before a rotation. */
  #outdated = false;

  constructor(parts: ReplicaAccountsParts) {
    this.#parts = parts;
  }

  /** The account name for a membership. */
  nameOf(replica: ReplicaName): string {
    return replicationAccount(this.#parts.replication.user, replica);
  }

  /** The accounts that a promotion must ensure. */
  wanted(replicas: readonly ReplicaName[]): readonly ReplicationAccount[] {
    const { password } = this.#parts.replication;
    return replicas.map((replica) => {
      const user = this.nameOf(replica);
      return { user, password, present: false, given: false, hasPassword: false, native: false };
    });
  }

  /**
   * Tests the replication logins on a replica in advance. A promotion can then skip accounts that
   * already have the configured password, which shortens the write downtime.
   */
  async tryLogins(
    replicas: readonly ReplicaName[],
    { serverUuid }: Pick<ServerFacts, "serverUuid">,
  ): Promise<void> {
    const { endpoint, now, replication: { password } } = this.#parts;
    const users = replicas.map((replica) => this.nameOf(replica)).filter((user) =>
      !this.isGiven(serverUuid, user) && (this.#failures.get(user) ?? 0) < triesMax
    );
    if (users.length === 0 || now() < this.#tryAt) return;
    this.#tryAt = now() + tryAgainMs;
    for (const user of users) {
      try {
        await using _ = await Connection.connect({
          ...endpoint,
          user,
          preferredUser: user,
          password,
          passwords: undefined,
          connectMs: tryMs,
          programName: loginName,
        });
        this.gave(serverUuid, [user]);
        this.#replicated.add(user);
      } catch {
        this.#failures.set(user, (this.#failures.get(user) ?? 0) + 1);
      }
    }
  }

  /** Whether the account with the configured name rejects the password. False if that is unknown. */
  async sharedHasOtherPassword(): Promise<boolean> {
    const { endpoint, statementMs, replication: { user, password, passwords } } = this.#parts;
    const login = { ...endpoint, user, preferredUser: user, passwords: undefined };
    for (const tried of new Set([password, ...passwords?.all ?? []])) {
      try {
        await using _ = await Connection.connect({
          ...login,
          password: tried,
          connectMs: statementMs(),
          programName: loginName,
        });
        return false;
      } catch (error) {
        const errno = error instanceof DatabaseError ? error.errno : 0;
        if (errno !== receiverErrors.accessDenied) return false;
      }
    }
    return true;
  }

  /** Whether this account on this server is known to have the configured password. */
  isGiven(serverUuid: string, user: string): boolean {
    return this.#given.has(`${serverUuid} ${user}`);
  }

  /** Records that these accounts were given the configured password. */
  gave(serverUuid: string, users: readonly string[]): void {
    for (const user of users) this.#given.add(`${serverUuid} ${user}`);
  }

  /** Whether the source rejected a password that this agent did not set on the channel. */
  renews(facts: ServerFacts, source: SourceName): boolean {
    const where = shownSource(source);
    if (facts.replication?.receiverErrorNumber === receiverErrors.accessDenied) {
      this.#refusedAt = where;
      const { passwords } = this.#parts.replication;
      // During a rotation, the source may change between the passwords at any time.
      if (this.#pointedAt === where && passwords && passwords.all.length > 1) {
        passwords.useNext();
        this.#pointedAt = "";
      }
    }
    return this.#outdated || this.#refusedAt === where && this.#pointedAt !== where;
  }

  /** Records that the channel was given the current password for this source. */
  pointed(source: SourceName): void {
    this.#pointedAt = shownSource(source);
    this.#outdated = false;
  }

  /** After a rotation. The result tells whether the channel has been given the new password. */
  renewPassword(): () => boolean {
    this.#given.clear();
    this.#failures.clear();
    this.#outdated = true;
    return () => !this.#outdated;
  }

  /** The primary's next reconciliation repairs these accounts, or else the next promotion. */
  setDamaged(found: readonly Damage[]): void {
    const damaged = found.filter(({ persists }) => !persists);
    if (damaged.length > 0 && !isDeepStrictEqual(damaged, this.#damaged)) this.forget();
    this.#damaged = damaged;
  }

  repairsOf(user: string): number {
    return this.#repairCounts.get(user) ?? 0;
  }

  damageOf(user: string): Damage | undefined {
    return this.#damaged.find((damage) => damage.user === user);
  }

  /** Clears the cache before a promotion or a member removal. */
  forget(): void {
    this.#known.clear();
    this.#makeAt = 0;
  }

  /** Whether all accounts are known to exist, or refused ones are waiting for their retry. */
  knows(replicas: readonly ReplicaName[]): boolean {
    return this.#parts.now() < this.#makeAt ||
      replicas.every((replica) => this.#known.has(this.nameOf(replica)));
  }

  /** On a primary that is being adopted: all accounts, with the configured password, in the binary log. */
  async create(
    runner: StatementRunner,
    { replicas, facts }: { readonly replicas: readonly ReplicaName[]; readonly facts: ServerFacts },
  ): Promise<void> {
    const users = replicas.map((replica) => this.nameOf(replica));
    const work = await this.#parts.sessions.get("work");
    const deadlineMs = this.#parts.statementMs();
    const rows = accountRows(await work.query(accountsQuery(users), { deadlineMs }));
    const due = users.filter((user) => !isUsable(rows, user) || !this.#replicated.has(user));
    const { password } = this.#parts.replication;
    await runner.run(
      createAccounts(due, password, { version: facts.version, rows }, { deadline: "thread" }),
    );
    this.gave(facts.serverUuid, users);
    for (const user of users) this.#replicated.add(user);
  }

  /**
   * On the primary: creates the accounts of new members, and replicates the password to all
   * servers.
   */
  async make(
    runner: StatementRunner,
    request: {
      readonly replicas: readonly ReplicaName[];
      readonly facts: ServerFacts;
      readonly expectsLogin?: boolean;
    },
  ): Promise<void> {
    const users = request.replicas.map((replica) => this.nameOf(replica));
    const { serverUuid, version } = request.facts;
    await this.#repairHere(runner, users, version);
    if (missingAcknowledgers(request.facts.semiSyncSource) !== null) return;
    const { sessions, statementMs, replication: { password } } = this.#parts;
    const deadlineMs = statementMs();
    const work = await sessions.get("work");
    const query = () => work.query(accountsQuery(users), { deadlineMs });
    const what = "look for replication accounts";
    const readRows = async () => accountRows(await runner.guarded(work, { what, run: query }));
    if (this.#unreplicated.length > 0) {
      if (request.expectsLogin) return void (this.#makeAt = this.#parts.now() + postponeMs);
      const options = { deadline: "acknowledged", connection: "marker", mayFail: true } as const;
      const existing = { version, rows: await readRows() };
      await runner.run(this.#repairs(this.#unreplicated, users, existing, options));
      this.#unreplicated = [];
    }
    const rows = await readRows();
    const missing = users.filter((user) => !isUsable(rows, user));
    const options = { deadline: "acknowledged", connection: "marker" } as const;
    await runner.run(
      createAccounts(missing, password, { version, rows }, { ...options, mayFail: true }),
    );
    if (missing.length > 0) {
      const made = await readRows();
      const refused = missing.some((user) => !isUsable(made, user));
      // The rest of the reconciliation continues; the runner has logged a warning.
      if (refused) return void (this.#makeAt = this.#parts.now() + makeAgainMs);
    }
    this.gave(serverUuid, missing);
    for (const user of missing) this.#replicated.add(user);
    // After a restart of the agent the passwords are unknown, but usually right.
    await this.tryLogins(request.replicas, request.facts);
    const old = users.filter((user) => !this.isGiven(serverUuid, user)).flatMap((user) =>
      usableRow(rows, user) ?? []
    );
    await runner.run(givePassword(old, password, version));
    this.gave(serverUuid, users);
    const local = users.filter((user) => !this.#replicated.has(user));
    // The statement would block that login while it waits for the acknowledgement.
    if (request.expectsLogin && local.length > 0) {
      return void (this.#makeAt = this.#parts.now() + postponeMs);
    }
    // Marked first: a statement that times out is still in the binary log and must not be repeated.
    for (const user of local) this.#replicated.add(user);
    await runner.run(spreadPassword(local, password));
    for (const user of users) this.#known.add(user);
  }

  /** Writes no transaction, which could wait for a replica that needs its account to connect. */
  async #repairHere(
    runner: StatementRunner,
    users: readonly string[],
    version: Version,
  ): Promise<void> {
    const damaged = this.#damaged;
    const repairs = this.#repairs(damaged, users, { version, rows: [] }, {
      deadline: "thread",
      connection: "marker",
    });
    if (repairs.length === 0) return;
    // Each attempt on a read-only primary locks all tables.
    this.#makeAt = this.#parts.now() + tryAgainMs;
    await runner.run([disableBinaryLog, ...repairs]);
    this.#makeAt = 0;
    this.#damaged = [];
    for (const { user } of damaged) this.#repairCounts.set(user, this.repairsOf(user) + 1);
    this.#unreplicated = [...this.#unreplicated, ...damaged];
  }

  /** Only for `users`, because the account of a removed member must stay locked. */
  #repairs(
    damaged: readonly Damage[],
    users: readonly string[],
    existing: ExistingAccounts,
    options: CreationOptions,
  ) {
    const { password, passwords } = this.#parts.replication;
    const among = (some: readonly Damage[]) =>
      users.filter((user) => some.some((damage) => damage.user === user));
    const dropped = among(damaged.filter(({ drops }) => drops));
    const rows = existing.rows.filter(({ user }) => !dropped.includes(user));
    return [
      ...dropAccounts(dropped, options),
      // During a rotation, the first is the one that will remain.
      ...createAccounts(
        among(damaged),
        passwords?.all[0] ?? password,
        { ...existing, rows },
        options,
      ),
    ];
  }
}

function shownSource({ host, port, user }: SourceName): string {
  return `${user} ${host}:${port}`;
}
