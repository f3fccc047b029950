/**
 * Serializes changes to one server and reads its facts. All changes go through one queue, abandoned
 * statements are killed before the next change, and facts count as stale once a change has run.
 */
import { cacheLast } from "../../lib/cache_last.ts";
import { missingPrivileges } from "../accounts/privileges.ts";
import { BinaryLogEnd } from "../binary_log/position.ts";
import { killOrphanedSessions } from "../client/orphaned_sessions.ts";
import type { Sessions } from "../client/sessions.ts";
import type { DatabaseSettings, LeaderScope } from "../database_types.ts";
import type { ServerFacts } from "../facts/facts.ts";
import { isReadOnlyForClients, pollServer } from "../facts/read_facts.ts";
import { OutsiderCount } from "./outsiders.ts";
import { ReplicaReadOnly } from "./replica_read_only.ts";
import { SchedulerPause } from "./scheduler_pause.ts";
import { ShutdownGuard } from "./shutdown_guard.ts";
import { type RunnerOptions, StatementRunner } from "./statement_runner.ts";
import { WorkQueue } from "./work_queue.ts";
import { DemoteRequest } from "./demote.ts";

/** A reconciliation commit that is not acknowledged within this time stops blocking the queue. */
const reconcileCommitMs = 1_000;

export class Executor {
  readonly queue = new WorkQueue();
  readonly request = new DemoteRequest();
  readonly schedulerPause = new SchedulerPause();
  readonly replicaReadOnly: ReplicaReadOnly;
  readonly log: BinaryLogEnd;
  readonly guard: ShutdownGuard;
  readonly outsiders: OutsiderCount;
  readonly settings: DatabaseSettings;
  readonly sessions: Sessions;
  /** The queue's change counter at the time each set of facts was read. */
  readonly #readAt = new WeakMap<ServerFacts, number>();
  readonly #missingPrivileges = cacheLast(missingPrivileges);
  #lastFacts: ServerFacts | null = null;

  constructor(settings: DatabaseSettings, sessions: Sessions) {
    this.settings = settings;
    this.sessions = sessions;
    this.replicaReadOnly = new ReplicaReadOnly(sessions, this.request);
    this.log = new BinaryLogEnd(sessions);
    this.guard = new ShutdownGuard(settings, sessions);
    this.outsiders = new OutsiderCount(settings, sessions);
  }

  /** The most recent result of `readFacts`. */
  get lastFacts(): ServerFacts | null {
    return this.#lastFacts;
  }

  get leadsReadOnly(): boolean {
    return this.settings.leadsReadOnly?.() ?? false;
  }

  /** Runs an operation in the queue, once all abandoned statements are confirmed dead. */
  change<T>(
    name: string,
    options: Partial<Pick<RunnerOptions, "commitTimeout" | "warn" | "patience">> & {
      readonly scope?: LeaderScope;
    },
    operation: (runner: StatementRunner, signal: AbortSignal) => Promise<T>,
  ): Promise<T> {
    const { scope, ...rest } = options;
    return this.queue.run(name, async (queueSignal) => {
      const signal = AbortSignal.any([queueSignal, ...scope === undefined ? [] : [scope.signal]]);
      const isElectedProcess = scope === undefined
        ? {}
        : { isElectedProcess: scope.isElectedProcess };
      await killOrphanedSessions(this.sessions, this.settings.statementMs);
      await using runner = this.runner({ ...rest, ...isElectedProcess, signal });
      return await operation(runner, signal);
    });
  }

  /** A runner outside the queue. */
  runner(options: Partial<RunnerOptions> & { readonly signal: AbortSignal }): StatementRunner {
    const { statementMs, timing, warn = () => {} } = this.settings;
    return new StatementRunner({
      sessions: this.sessions,
      replicaReadOnly: this.replicaReadOnly,
      schedulerPause: this.schedulerPause,
      statementMs,
      commitTimeout: { kind: "bounded", deadlineMs: reconcileCommitMs },
      warn,
      ...(timing === undefined ? {} : { timing }),
      ...this.leadsReadOnly && { readOnlyRequest: this.request },
      ...options,
    });
  }

  /** Reads all facts over the given connection. "poll" is only for the liveness check. */
  async readFacts(
    name: "poll" | "diagnostics" | "work",
    deadlineMs?: number,
  ): Promise<ServerFacts> {
    const readAt = this.queue.changes;
    const connection = await this.sessions.get(name, deadlineMs);
    const from = { connection, log: this.log, sessions: this.sessions };
    const pollMs = deadlineMs ?? this.settings.statementMs;
    const poll = () => this.guard.excludeFrom(pollServer(from, pollMs), connection, pollMs);
    const read = await this.outsiders.observe(() => this.replicaReadOnly.read(poll));
    const current = name !== "work" && this.queue.workedSince(readAt)
      ? isReadOnlyForClients(read)
      : read;
    const facts = {
      ...current,
      privileges: this.#missingPrivileges(this.sessions.grants, current.version),
    };
    this.#readAt.set(facts, readAt);
    this.#lastFacts = facts;
    return facts;
  }

  /** False if the server was changed after these facts were read. */
  isFresh(facts: ServerFacts): boolean {
    return this.#readAt.get(facts) === this.queue.changes;
  }
}
