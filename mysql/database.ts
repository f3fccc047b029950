/**
 * The agent's operations on its local MySQL server: poll, stop the receiver, promote, demote,
 * fence, replicate, and reconcile a primary.
 *
 * The pure functions in `plans/` decide which statements to run, and `operations/` runs them. This
 * file serializes the operations: all changes go through one queue, a fence aborts whatever is in
 * the queue, and abandoned statements are killed before the next change.
 */
import { Administration } from "./accounts/administration.ts";
import { AdoptingPrimary } from "./operations/adopt_primary.ts";
import { AdoptingReplica } from "./operations/adopt_replica.ts";
import { changeWaitCount, type WaitCountChange } from "./operations/wait_count.ts";
import { Channel } from "./replication/channel.ts";
import { CloneDonor, type CloneDonorParts } from "./operations/clone_donor.ts";
import { demote, DemoteRequest } from "./operations/demote.ts";
import { explainPollFailure, isLoggingIn } from "./client/poll_failure.ts";
import { BinaryLogEnd } from "./binary_log/end.ts";
import type {
  DatabaseSettings,
  FenceResult,
  Following,
  Leadership,
  PollResult,
  PrimaryGoal,
  PromoteRequest,
  Round,
} from "./database_types.ts";
import type { ServerFacts } from "./facts/facts.ts";
import { runFence } from "./operations/fence.ts";
import { freezeOnce, type FreezeResult } from "./operations/freeze.ts";
import { semiSync } from "./plans/primary_settings.ts";
import { Logins } from "./client/logins.ts";
import { killOrphanedSessions, killOtherAgents } from "./client/orphaned_sessions.ts";
import { throttleCommits } from "./plans/plan_throttle.ts";
import { persistReadOnly } from "./plans/plan_prepare.ts";
import { runPreparation } from "./operations/prepare.ts";
import { missingPrivileges } from "./accounts/privileges.ts";
import { EventScheduler } from "./operations/event_scheduler.ts";
import { runPromotion } from "./operations/promote.ts";
import { ReplicaAccounts } from "./accounts/replica_accounts.ts";
import { Sessions } from "./client/sessions.ts";
import { isReconciled, reconcile } from "./operations/reconcile.ts";
import { replicasCanLogIn } from "./client/slow_logins.ts";
import {
  type CommitTimeout,
  type RunnerOptions,
  StatementRunner,
} from "./operations/statement_runner.ts";
import { sqlOf } from "./sql/sysvars.ts";
import { isReadOnlyForClients, latePoll, pollServer } from "./facts/read_facts.ts";
import { endOf, within } from "../lib/real_clock.ts";
import { TemporaryAccounts, type TemporaryAccountsParts } from "./accounts/temporary_accounts.ts";
import { commitNoop, raiseConnections } from "./operations/unblock_commits.ts";
import { busy, settledRound, WorkQueue } from "./operations/work_queue.ts";
export type { DatabaseSettings } from "./database_types.ts";

/** A reconciliation commit that is not acknowledged within this time stops blocking the queue. */
const reconcileCommitMs = 1_000;
/** Enough for a demoted primary to turn semi-sync off and start replicating. */
const finishMs = 3_000;

/** The agent's `Database` port over real connections. */
export function createDatabase(settings: DatabaseSettings): MysqlDatabase {
  return new MysqlDatabase(settings);
}

export class MysqlDatabase implements AsyncDisposable {
  /** Operator commands outside the election protocol. */
  readonly administration: Administration;
  /** The donor side of a clone. */
  readonly cloning: CloneDonor;
  /** Temporary accounts and login probes, which verify the logins that a failover needs. */
  readonly trials: TemporaryAccounts;
  readonly logins: Logins;
  readonly adopting: { readonly primary: AdoptingPrimary; readonly replica: AdoptingReplica };
  readonly #settings: DatabaseSettings;
  readonly #sessions: Sessions;
  readonly #accounts: ReplicaAccounts;
  readonly #channel: Channel;
  readonly #events: EventScheduler;
  readonly #log: BinaryLogEnd;
  readonly #queue = new WorkQueue();
  readonly #request = new DemoteRequest();
  /** The queue's change counter at the time each set of facts was read. */
  readonly #readAt = new WeakMap<ServerFacts, number>();
  #facts: ServerFacts | null = null;
  /** The last facts that `look` returned to the agent. */
  #lastPoll: ServerFacts | null = null;
  #followerSysvars: string | null = null;
  #throttled = false;
  #fencing: Promise<FenceResult> | null = null;
  /** Aborted by the next fence; for work that bypasses the queue. */
  #unfenced = new AbortController();

  constructor(settings: DatabaseSettings) {
    this.#settings = settings;
    this.#sessions = new Sessions(settings);
    this.#log = new BinaryLogEnd(this.#sessions);
    const limits = { connectMs: () => settings.connectMs, statementMs: () => settings.statementMs };
    const own = { ...settings, ...limits, sessions: this.#sessions };
    this.#accounts = new ReplicaAccounts(own);
    this.#channel = new Channel({ ...own, accounts: this.#accounts });
    this.#events = new EventScheduler(own);
    this.logins = new Logins(own);
    const parts: CloneDonorParts = {
      ...own,
      unfenced: () => this.#unfenced.signal,
      queued: (name, statements) => this.#change(name, {}, (runner) => runner.run(statements)),
      facts: () => this.#readFacts("look"),
    };
    const { endpoint: { user: agentUser }, replication: { user: replicationUser } } = settings;
    this.administration = new Administration({ ...parts, agentUser, replicationUser });
    this.cloning = new CloneDonor(parts);
    const changed: TemporaryAccountsParts["changed"] = (name, work) =>
      this.#change(name, {}, async (runner) => work(runner, await this.#readFacts("work")));
    this.trials = new TemporaryAccounts({ ...settings, ...parts, changed });
    const adopting = {
      ...parts,
      changed,
      accounts: this.#accounts,
      logins: this.logins,
      facts: () => this.#readFacts("work"),
      follow: (following: Following, facts: ServerFacts) => this.follow(following, facts),
      leaderSysvars: () => settings.leaderSysvars,
    };
    this.adopting = {
      primary: new AdoptingPrimary(adopting),
      replica: new AdoptingReplica(adopting),
    };
  }

  /** Polls the server; about 4 ms when it is idle. Never rejects. */
  async look(deadlineMs: number): Promise<PollResult> {
    const late = () => latePoll(deadlineMs);
    const parts = { sessions: this.#sessions, log: this.#log };
    const poll = { ...parts, begunAt: performance.now(), entered: isLoggingIn(parts) };
    try {
      const facts = await within(deadlineMs, this.#readFacts("look", deadlineMs), late);
      this.#lastPoll = facts;
      this.#sessions.warm();
      const stalled = this.#sessions.stalls.since(poll.begunAt);
      const connection = await this.#sessions.get("look");
      const entering = await replicasCanLogIn(facts, connection, this.#settings.statementMs);
      return { kind: "seen", facts, stalled, replicasEnter: entering };
    } catch (error) {
      return explainPollFailure(error, poll);
    }
  }

  /**
   * Stops the receiver, then returns the executed plus retrieved GTID set. Fences a writable server
   * first.
   */
  async freeze(wish: { readonly until: string; readonly untilMs: number }): Promise<string> {
    const endsAt = this.#settings.now() + wish.untilMs;
    const first = await this.#freezeOnce({ ...wish, endsAt });
    if (first.kind === "held") return first.set;
    const fenced = await this.fence(this.#settings.fenceMs);
    if (fenced.kind === "mustKill") {
      throw new Error(
        `Cannot stop the receiver: ${first.because}; fencing by SQL failed: ${fenced.because}`,
      );
    }
    const second = await this.#freezeOnce({ ...wish, endsAt });
    if (second.kind === "held") return second.set;
    throw new Error(`Cannot stop the receiver: ${second.because}`);
  }

  /** Promotes the server to primary for a term, and verifies the result. */
  async promote(wish: PromoteRequest, scope: Leadership): Promise<void> {
    const patience: CommitTimeout = { kind: "unbounded", progress: wish.progress };
    this.#followerSysvars = null;
    this.#accounts.forget();
    await this.#change("promote", { patience, scope }, async (runner) => {
      const work = await this.#sessions.get("work");
      const run = () => this.#readFacts("work");
      await runPromotion({
        ...wish,
        runner,
        work,
        spare: this.#sessions,
        goal: {
          clusterUuid: wish.clusterUuid,
          term: BigInt(wish.term),
          k: wish.k,
          leaderSysvars: this.#settings.leaderSysvars,
          leaderSysvarsApplied: false,
          staysClosed: wish.staysClosed ?? false,
          replicationAccounts: this.#accounts.wanted(wish.replicas),
          xaPending: 0,
        },
        accounts: this.#accounts,
        look: () => runner.guarded(work, { what: "read the server status", run }),
        statementMs: this.#settings.statementMs,
      });
    });
  }

  /** Makes the server read-only within the deadline, or reports that it must be killed. */
  fence(deadlineMs: number): Promise<FenceResult> {
    this.#fencing ??= this.#fence(deadlineMs).finally(() => this.#fencing = null);
    return this.#fencing;
  }

  /**
   * Demotes the primary for a switchover and returns `gtid_executed`. On failure it is writable
   * again.
   */
  async close(deadlineMs: number, scope: Leadership): Promise<string> {
    const parts = { sessions: this.#sessions, request: this.#request, deadlineMs };
    const work = (_: StatementRunner, signal: AbortSignal) =>
      demote({ ...scope, ...parts, signal });
    return await this.#change("close", { scope }, work);
  }

  /**
   * Turns semi-sync off after a demotion, while the candidate is still connected. The statement
   * waits for the ack receiver thread, which the candidate's disconnect wakes up, and the new
   * primary may need this server's acknowledgements immediately. Never rejects.
   */
  async release(): Promise<void> {
    try {
      await this.#change("release", {}, async (runner) => {
        const facts = await this.#readFacts("work");
        const closed = facts.superReadOnly && facts.readOnly && facts.owned === "";
        if (closed) await runner.run(semiSync(facts, 0));
      });
    } catch {
      // Best effort: `follow` turns it off in any case.
    }
  }

  /** Reconciles a replica once. Sends no statement if it is already configured correctly. */
  async follow(wish: Following, facts: ServerFacts): Promise<Round> {
    const { followerSysvars } = this.#settings;
    const sysvarsDue = wish.source !== null && this.#followerSysvars !== sqlOf(followerSysvars);
    const fresh = this.#isFresh(facts);
    const own = this.#accounts.nameOf(wish.replica);
    const isOwn = wish.source === null || facts.replication?.sourceUser === own;
    const isDone = () => this.#channel.plan(wish, facts, own).kind === "done";
    if (!sysvarsDue && fresh && isOwn && isDone()) {
      if (wish.source !== null) await this.#accounts.tryLogins(wish.replicas ?? [], facts);
      return settledRound;
    }
    if (this.#queue.busyWith !== null) return busy(this.#queue.busyWith);
    const warnings: string[] = [];
    const warn = (message: string) => void warnings.push(message);
    return await this.#change("follow", { warn }, async (runner) => {
      const seen = fresh ? facts : await this.#readFacts("work");
      const user = isOwn || wish.mayShareAccount !== true
        ? own
        : await this.#accounts.login(wish.replica, seen);
      const plan = this.#channel.plan(wish, seen, user);
      if (plan.kind === "refuse") return { settled: false, because: plan.because };
      if (sysvarsDue) {
        await runner.run(followerSysvars.statements);
        this.#followerSysvars = sqlOf(followerSysvars);
      }
      if (plan.kind === "run") {
        await runner.run(plan.statements);
        if (wish.source !== null) this.#channel.told(plan, { ...wish.source, user });
      }
      for (const message of warnings) this.#settings.warn?.(message);
      return { settled: plan.kind === "done", because: warnings[0] ?? null };
    });
  }

  /**
   * Reconciles the primary once: settings, replication accounts, stale source settings and missing
   * term markers. Fences a server that keeps committing without acknowledgements.
   */
  async settle(wish: PrimaryGoal, facts: ServerFacts): Promise<Round> {
    const fresh = this.#isFresh(facts);
    const known = this.#accounts.knows(wish.replicas);
    if (known && fresh && isReconciled(facts, wish, this.#events)) return this.#events.round;
    if (this.#queue.busyWith !== null) return busy(this.#queue.busyWith);
    let because: string | null = null;
    const warn = (message: string) => void (because = message);
    const { mustClose, ...round } = await this.#change(
      "settle",
      { warn },
      async (runner, signal) => {
        const seen = fresh ? facts : await this.#readFacts("work");
        const parts = { runner, signal, wish, accounts: this.#accounts, events: this.#events };
        return await reconcile(parts, seen);
      },
    );
    if (mustClose) await this.fence(this.#settings.fenceMs);
    return { ...round, because: round.because ?? because };
  }

  /**
   * Sets the semi-sync wait count, optionally revokes a replica, and verifies both with a commit.
   */
  async arrange(wish: WaitCountChange, scope: Leadership): Promise<void> {
    const patience: CommitTimeout = { kind: "unbounded", progress: () => {} };
    await this.#change("arrange", { patience, scope }, async (runner) => {
      const facts = await this.#readFacts("work");
      const work = await this.#sessions.get("work");
      if (wish.cutOff !== null) this.#accounts.forget();
      await changeWaitCount({ ...this.#settings, runner, work, facts }, wish);
    });
  }

  /** Turns commit throttling on or off. It lets a lagging switchover candidate catch up. */
  async brake(wanted: boolean, facts: Pick<ServerFacts, "commitDelayMicros">): Promise<void> {
    this.#throttled ||= wanted;
    await this.#change("brake", {}, (runner) => runner.run(throttleCommits(facts, wanted)));
    this.#throttled = wanted;
  }

  /**
   * Kills sessions of earlier agents and prepares a replica for failover. Once per mysqld process.
   */
  async prepare(leads = false): Promise<void> {
    this.#followerSysvars = null;
    await this.#sessions.open();
    await this.#change("prepare", {}, async (runner) => {
      await killOtherAgents(this.#sessions, this.#settings.statementMs);
      if (leads) return await runner.run(persistReadOnly(await this.#readFacts("work")));
      await this.trials.sweep(runner);
      const facts = await this.#readFacts("work");
      const work = await this.#sessions.get("work");
      await runPreparation({ ...this.#settings, runner, work }, facts);
      this.#channel.prepared();
    });
  }

  /**
   * Commits an empty transaction on a new connection. It bypasses the queue, because the commit
   * that it releases may be the one that blocks the queue.
   */
  nudge(deadlineMs: number): Promise<void> {
    const runner = (signal: AbortSignal) => this.#runner({ signal });
    const parts = { sessions: this.#sessions, log: this.#log, runner };
    return commitNoop({ ...parts, unfenced: this.#unfenced.signal }, deadlineMs);
  }

  /** Raises max_connections by `more` if the limit is reached. The change is not persisted. */
  makeRoom(more: number): Promise<number | null> {
    return raiseConnections(this.#sessions, { more, deadlineMs: this.#settings.statementMs });
  }

  /** Waits for the queue to drain. A server that is shut down during START REPLICA hangs. */
  finish(): Promise<void> {
    return endOf(this.#queue.run("finish", () => Promise.resolve()), finishMs);
  }

  /**
   * Calls `stop` between two operations, then closes the connections that would delay the shutdown.
   */
  letGo(stop: () => Promise<void>): Promise<void> {
    return this.#queue.run("stop", () => stop().then(() => this.#sessions.letGo()));
  }

  async [Symbol.asyncDispose](): Promise<void> {
    // An agent that switches over in order to exit does not poll again, so throttling is removed
    // here.
    const unthrottle = async () => await this.brake(false, await this.#readFacts("look"));
    if (this.#throttled) await endOf(unthrottle(), finishMs);
    await this.finish();
    this.#queue.pause(new Error("Canceled because the agent is shutting down"));
    this.#sessions.abandonWork();
    await this.#sessions[Symbol.asyncDispose]();
  }

  async #fence(deadlineMs: number): Promise<FenceResult> {
    const running = this.#queue.running;
    this.#unfenced.abort();
    this.#unfenced = new AbortController();
    this.#queue.pause(new Error("Canceled because the server is being fenced"));
    if (running) this.#sessions.abandonWork();
    else this.#sessions.abandonFresh();
    this.#followerSysvars = null;
    try {
      const { waiting = "released" } = this.#settings;
      const parts = { sessions: this.#sessions, request: this.#request, deadlineMs };
      return await runFence({ ...parts, waiting });
    } finally {
      this.#queue.resume();
    }
  }

  #freezeOnce(wish: { readonly until: string; readonly endsAt: number }): Promise<FreezeResult> {
    return this.#change("freeze", {}, async (runner) => {
      const work = await this.#sessions.get("work");
      const base = this.#facts ?? await this.#readFacts("work");
      const parts = { runner, work, log: this.#log, base, told: this.#lastPoll };
      return await freezeOnce({ ...this.#settings, ...parts }, wish);
    });
  }

  /** Runs an operation in the queue, once all abandoned statements are confirmed dead. */
  #change<T>(
    name: string,
    options: Partial<Pick<RunnerOptions, "patience" | "warn">> & { readonly scope?: Leadership },
    operation: (runner: StatementRunner, signal: AbortSignal) => Promise<T>,
  ): Promise<T> {
    const { scope, ...rest } = options;
    return this.#queue.run(name, async (queueSignal) => {
      const signal = AbortSignal.any([queueSignal, ...scope === undefined ? [] : [scope.signal]]);
      const entitled = scope === undefined ? {} : { entitled: scope.entitled };
      await killOrphanedSessions(this.#sessions, this.#settings.statementMs);
      await using runner = this.#runner({ ...rest, ...entitled, signal });
      return await operation(runner, signal);
    });
  }

  #runner(options: Partial<RunnerOptions> & { readonly signal: AbortSignal }): StatementRunner {
    const { statementMs, timing, warn = () => {} } = this.#settings;
    return new StatementRunner({
      sessions: this.#sessions,
      statementMs,
      patience: { kind: "bounded", deadlineMs: reconcileCommitMs },
      warn,
      ...(timing === undefined ? {} : { timing }),
      ...options,
    });
  }

  async #readFacts(name: "look" | "work", deadlineMs?: number): Promise<ServerFacts> {
    const readAt = this.#queue.changes;
    const connection = await this.#sessions.get(name, deadlineMs);
    const from = { connection, log: this.#log, sessions: this.#sessions };
    const read = await pollServer(from, deadlineMs ?? this.#settings.statementMs);
    const seen = name === "look" && this.#queue.workedSince(readAt)
      ? isReadOnlyForClients(read)
      : read;
    const facts = { ...seen, privileges: missingPrivileges(this.#sessions.grants, seen.version) };
    this.#readAt.set(facts, readAt);
    this.#facts = facts;
    return facts;
  }

  /** False if the server was changed after these facts were read. */
  #isFresh(facts: ServerFacts): boolean {
    return this.#readAt.get(facts) === this.#queue.changes;
  }
}
