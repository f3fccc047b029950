/**
 * The agent's operations on its local MySQL server: poll, stop the receiver, promote, demote,
 * fence, replicate, and reconcile a primary.
 *
 * The pure functions in `plans/` decide which statements to run, and `operations/` runs them. All
 * changes go through the queue of `operations/executor.ts`; a fence aborts whatever is in it.
 */
import { AccountGuard } from "./accounts/account_guard.ts";
import { Administration } from "./accounts/administration.ts";
import { AdoptingPrimary, AdoptingReplica } from "./operations/adopt.ts";
import {
  changeWaitCount,
  commitNoop,
  isReconciled,
  lowerWaitCount,
  raiseConnections,
  reconcile,
  startWrites,
  type WaitCountChange,
} from "./operations/primary.ts";
import { CloneDonor, type CloneDonorParts } from "./operations/clone_donor.ts";
import { type DemoteParts, demotePrimary } from "./operations/demote.ts";
import { explainPollFailure, isLoggingIn } from "./client/poll_failure.ts";
import type {
  DatabaseSettings,
  Drain,
  FailedPoll,
  FenceResult,
  Following,
  LeaderScope,
  PollResult,
  PrimaryGoal,
  PromoteRequest,
  Round,
} from "./database_types.ts";
import type { ServerFacts } from "./facts/facts.ts";
import { closeRejectedWriters, type DrainParts } from "./operations/drain.ts";
import type { Session } from "./plans/plan_fence.ts";
import { FenceRun } from "./operations/fence.ts";
import { ReplicaReconciler, runPreparation, stopAndReadPosition } from "./operations/replica.ts";
import { SchedulerResume } from "./operations/scheduler_resume.ts";
import { ReplicaMaintenance } from "./operations/replica_maintenance.ts";
import { semiSync } from "./plans/primary_settings.ts";
import { Logins } from "./client/login_probe.ts";
import { killOtherAgents } from "./client/orphaned_sessions.ts";
import { throttleCommits } from "./plans/plan_throttle.ts";
import type { Statement } from "./plans/plan.ts";
import { persistReadOnly } from "./plans/plan_prepare.ts";
import { rollbackRefusal } from "./plans/plan_promote.ts";
import { DeferredScheduler } from "./operations/deferred_scheduler.ts";
import { ReplicaEvents } from "./operations/replica_events.ts";
import { EventScheduler } from "./operations/event_scheduler.ts";
import { runPromotion } from "./operations/promote.ts";
import { ReplicaAccounts } from "./accounts/replica_accounts.ts";
import { isReplicationAccount } from "./accounts/replication_account.ts";
import type { ServerCertificate } from "./client/server_certificate.ts";
import type { ChannelTls } from "./sql/dialect.ts";
import { Sessions } from "./client/sessions.ts";
import { PendingLoginCheck } from "./client/slow_logins.ts";
import type { CommitTimeout, StatementRunner } from "./operations/statement_runner.ts";
import { after, endOf, within } from "../lib/real_clock.ts";
import { Periodic } from "../lib/periodic.ts";
import { TemporaryAccounts, type TemporaryAccountsParts } from "./accounts/temporary_accounts.ts";
import { busy } from "./operations/work_queue.ts";
import { Executor } from "./operations/executor.ts";
import { timeoutError } from "./client/client_error.ts";
import { applyFile, type RelayFile } from "./operations/apply_file.ts";
import { giveUpRelayLog } from "./plans/plan_follow.ts";
import { UpstreamChannel } from "./operations/upstream.ts";
import { TableRepair } from "./operations/table_repair.ts";
import { ObjectWriter } from "./objects/writer.ts";
export type { DatabaseSettings } from "./database_types.ts";

/** Enough for a demoted primary to turn semi-sync off and start replicating. */
const finishMs = 3_000;
const latePollMs = 100;
/** Writes are down while a switchover waits to send this statement. */
const semiSyncOffMs = 100;

const noDrain: Drain = { timeoutMs: 0, holdConnections: async () => {}, onReadOnly: () => {} };

/** The agent's `Database` port over real connections. */
export class MysqlDatabase implements AsyncDisposable {
  /** Operator commands outside the election protocol. */
  readonly administration: Administration;
  /** The donor side of a clone. */
  readonly cloning: CloneDonor;
  /** Temporary accounts and login probes, which verify the logins that a failover needs. */
  readonly temporaryAccounts: TemporaryAccounts;
  readonly logins: Logins;
  readonly adopting: { readonly primary: AdoptingPrimary; readonly replica: AdoptingReplica };
  readonly accountGuard: AccountGuard;
  readonly upstream: UpstreamChannel;
  readonly objectWriter: ObjectWriter;
  readonly tableRepair: TableRepair;
  readonly #settings: DatabaseSettings;
  readonly #sessions: Sessions;
  readonly #accounts: ReplicaAccounts;
  readonly #replica: ReplicaReconciler;
  readonly #maintenance: ReplicaMaintenance;
  readonly #events: EventScheduler;
  readonly #replicaEvents: ReplicaEvents;
  readonly #deferredScheduler: DeferredScheduler;
  readonly #schedulerResume: SchedulerResume;
  readonly #executor: Executor;
  readonly #pendingLogins = new PendingLoginCheck(
    (sql) => this.#sessions.diagnose(sql, "logins"),
    (user) => isReplicationAccount(this.#settings.replication.user, user),
  );
  /** The last facts that `poll` returned to the agent. */
  #lastPoll: ServerFacts | null = null;
  #throttled = false;
  /** Applications may have connected to this server as the primary. */
  #isPrimary = false;
  /** The default channel is still the one from before the promotion or adoption. */
  #hasOldChannel = false;
  #fencing: FenceRun | null = null;
  /** Aborted by the next fence; for work that bypasses the queue. */
  #unfenced = new AbortController();

  constructor(settings: DatabaseSettings) {
    this.#settings = settings;
    this.#sessions = new Sessions(settings);
    this.#executor = new Executor(settings, this.#sessions);
    this.upstream = new UpstreamChannel(this.#executor);
    this.objectWriter = new ObjectWriter(this.#executor);
    this.tableRepair = new TableRepair(this.#executor);
    const limits = { statementMs: () => settings.statementMs };
    const own = { ...settings, ...limits, sessions: this.#sessions };
    this.#accounts = new ReplicaAccounts(own);
    this.accountGuard = new AccountGuard(this.#executor, this.#accounts);
    this.#replica = new ReplicaReconciler(this.#executor, this.#accounts);
    this.#maintenance = new ReplicaMaintenance(settings, this.#sessions);
    this.#events = new EventScheduler(settings, this.#executor.schedulerPause);
    this.#replicaEvents = new ReplicaEvents(this.#executor);
    this.#deferredScheduler = new DeferredScheduler(settings.schedulerStart);
    this.#schedulerResume = new SchedulerResume(this.#executor);
    this.logins = new Logins(own);
    const parts: CloneDonorParts = {
      ...own,
      unfenced: () => this.#unfenced.signal,
      executor: this.#executor,
      queued: (name, statements) =>
        this.#executor.change(name, {}, (runner) => runner.run(statements)),
      facts: () => this.#executor.readFacts("diagnostics"),
    };
    const { endpoint: { user: agentUser }, replication: { user: replicationUser } } = settings;
    this.administration = new Administration({ ...parts, agentUser, replicationUser });
    this.cloning = new CloneDonor(parts);
    const changed: TemporaryAccountsParts["changed"] = (name, work) =>
      this.#executor.change(
        name,
        {},
        async (runner) => work(runner, await this.#executor.readFacts("work")),
      );
    this.temporaryAccounts = new TemporaryAccounts({ ...settings, ...parts, changed });
    const adopting = {
      ...parts,
      changed,
      onChannelStopped: () => void (this.#hasOldChannel = true),
      accounts: this.#accounts,
      logins: this.logins,
      facts: () => this.#executor.readFacts("work"),
      follow: async (following: Following, facts: ServerFacts) => {
        const tls = following.source ? await this.prepareTls(following.source, facts) : undefined;
        return await this.follow({ ...following, tls }, facts);
      },
      leaderSysvars: () => settings.leaderSysvars,
    };
    this.adopting = {
      primary: new AdoptingPrimary(adopting),
      replica: new AdoptingReplica(adopting),
    };
  }

  /**
   * Polls over dedicated connections, in about 4 ms when the server is idle. While the response is
   * late, `onLate` repeatedly gets the result that a timeout would have. Never rejects.
   */
  async poll(deadlineMs: number, onLate?: (failure: FailedPoll) => void): Promise<PollResult> {
    const late = () => timeoutError("read the server status", deadlineMs);
    const parts = { sessions: this.#sessions, log: this.#executor.log };
    const fromNow = () => ({
      ...parts,
      begunAt: performance.now(),
      beganDuringLogin: isLoggingIn(parts),
    });
    const poll = fromNow();
    const run = () => onLate?.(explainPollFailure(late(), fromNow()));
    using _late = new Periodic({ clock: { after }, run, intervalMs: latePollMs }).start();
    try {
      const facts = await within(deadlineMs, this.#executor.readFacts("poll", deadlineMs), late);
      this.#lastPoll = facts;
      this.#sessions.warm();
      this.#executor.guard.update(facts, poll.begunAt);
      this.#schedulerResume.observe(facts);
      const stalled = this.#sessions.stalls.since(poll.begunAt);
      return { kind: "seen", facts, stalled, ...this.#pendingLogins.next(facts) };
    } catch (error) {
      return explainPollFailure(error, poll);
    }
  }

  /** From the next poll on, the shutdown guard does not wait for the replicas to disconnect. */
  expectLossOfReplicas(): void {
    this.#executor.guard.expectsLoss = true;
  }

  /**
   * Waits up to `untilMs` to receive the GTID set `until`, stops the receiver, and returns the
   * executed plus retrieved GTID set. Fences a writable server first.
   */
  async stopReceiver(
    request: { readonly until: string; readonly untilMs: number },
  ): Promise<string> {
    const endsAt = this.#settings.now() + request.untilMs;
    const target = { ...request, endsAt, lastPoll: () => this.#lastPoll };
    const stop = async (runner: StatementRunner) => {
      await this.upstream.remove();
      return await stopAndReadPosition(this.#executor, runner, target);
    };
    const attempt = () => this.#executor.change("stop the receiver", {}, stop);
    const first = await attempt();
    if (first.kind === "stopped") return first.set;
    const fenced = await this.fence(this.#settings.fenceMs);
    if (fenced.kind !== "closed") {
      throw new Error(
        `Cannot stop the receiver: ${first.reason}; fencing by SQL failed: ${fenced.reason}`,
      );
    }
    const second = await attempt();
    if (second.kind === "stopped") return second.set;
    throw new Error(`Cannot stop the receiver: ${second.reason}`);
  }

  /** Applies transactions from another member's logs. Both replication threads end stopped. */
  applyFile(file: RelayFile): Promise<void> {
    return applyFile(this.#executor, this.upstream, file);
  }

  /** Runs the statements of `planWorkerTable`. */
  passWorkerTable(statements: readonly Statement[]): Promise<void> {
    return this.#executor.change("resume the applier", {}, (runner) => runner.run(statements));
  }

  giveUpRelayLog(facts: ServerFacts): Promise<void> {
    const statements = giveUpRelayLog(facts);
    return this.#executor.change("delete the relay log", {}, (runner) => runner.run(statements));
  }

  /** Promotes the server to primary for a term, and verifies the result. */
  promote(request: PromoteRequest, scope: LeaderScope): Promise<void> {
    return this.#sessions.keepRoomFor(() => this.#promote(request, scope));
  }

  async #promote(request: PromoteRequest, scope: LeaderScope): Promise<void> {
    const commitTimeout: CommitTimeout = { kind: "unbounded", progress: request.progress };
    this.#replica.invalidateSysvars();
    this.#accounts.forget();
    this.#events.forget();
    this.#replicaEvents.forget();
    this.#hasOldChannel = true;
    this.#executor.outsiders.k = request.k;
    const { patience } = request;
    const statementMs = Math.max(this.#settings.statementMs, patience?.ms ?? 0);
    await this.#executor.change("promote", { commitTimeout, scope, patience }, async (runner) => {
      await this.#maintenance.stop();
      const work = await this.#sessions.get("work", statementMs);
      const run = () => this.#executor.readFacts("work", statementMs);
      const poll = () => runner.guarded(work, { what: "read the server status", run });
      // An election can precede the preparation of a server that has just started.
      const { lastFacts } = this.#executor;
      if (lastFacts !== null) await this.#deferredScheduler.start(runner, lastFacts);
      await runPromotion({
        ...request,
        runner,
        work,
        spare: this.#sessions,
        replicaReadOnly: this.#executor.replicaReadOnly,
        goal: {
          clusterUuid: request.clusterUuid,
          term: BigInt(request.term),
          k: request.k,
          leaderSysvars: this.#settings.leaderSysvars,
          leaderSysvarsApplied: false,
          staysReadOnly: request.staysReadOnly === true || request.readOnly === true,
          readOnly: request.readOnly === true,
          replicationAccounts: this.#accounts.wanted(request.replicas),
        },
        accounts: this.#accounts,
        lastFacts: this.#executor.lastFacts,
        poll,
        firstPoll: () => this.#executor.outsiders.known(poll),
        statementMs,
      });
    });
  }

  /**
   * Aborts all queued operations and makes the server read-only. A fence that outlasts `waitMs`
   * continues as long as the caller keeps calling. Never rejects.
   */
  fence(waitMs: number): Promise<FenceResult> {
    return (this.#fencing ??= this.#startFence()).wait(waitMs);
  }

  /**
   * Demotes the primary for a switchover and returns `gtid_executed`. On failure it is writable
   * again.
   */
  async demote(deadlineMs: number, scope: LeaderScope, drain = noDrain): Promise<string> {
    await this.upstream.remove();
    const executed = await this.#demote({ purpose: "switchover", deadlineMs, drain }, scope);
    this.#isPrimary = false;
    return executed;
  }

  /** Sets super_read_only on the primary and waits for the last commit. On failure it is writable again. */
  async stopWrites(deadlineMs: number, scope: LeaderScope, drainMs: number): Promise<void> {
    const drain = { ...noDrain, timeoutMs: drainMs };
    await this.#demote({ purpose: "readOnly", deadlineMs, drain }, scope);
  }

  /** Makes the primary of a read-only cluster writable. */
  startWrites(k: number | null, scope: LeaderScope): Promise<void> {
    return this.#executor.change(
      "start writes",
      { scope },
      (runner) => startWrites(this.#executor, runner, k),
    );
  }

  #demote(
    how: Pick<DemoteParts, "purpose" | "deadlineMs" | "drain">,
    scope: LeaderScope,
  ): Promise<string> {
    const { sessions, request } = this.#executor;
    const parts = { ...this.#drainParts(), sessions, request, isPrimary: this.#isPrimary };
    const closeLater = this.#maintenance.closeSessions.bind(this.#maintenance);
    return this.#executor.change("demote", { scope }, async (runner, signal) => {
      const facts = await this.#executor.readFacts("work");
      const refusal = rollbackRefusal(facts);
      if (refusal !== null) throw new Error(`Cannot stop writes: ${refusal}`);
      if (how.purpose === "switchover") await this.#events.recordChange(runner, facts);
      return await demotePrimary({ ...scope, ...parts, ...how, closeLater, signal });
    });
  }

  /** For a server with new data, whose accounts may accept a password that was refused. */
  retryLogins(): void {
    this.#sessions.retryLogins();
  }

  /** Closes the sessions that have tried to write on this read-only server, and returns them. */
  async closeRejectedWriters(): Promise<readonly Session[]> {
    // The query reads the history of every session, so it waits until a large pool is closed.
    if (this.#maintenance.hasSessionsToClose) return [];
    return await closeRejectedWriters(await this.#diagnosticParts());
  }

  /**
   * Turns semi-sync off after a demotion. The statement stalls the server until the ack receiver
   * thread wakes up, and the new primary may need this server's acknowledgements immediately. The
   * successor's disconnect wakes that thread only if the statement is already running, so the grant
   * must follow `sent`. Neither promise rejects.
   */
  disableSemiSync(): { readonly sent: Promise<void>; readonly done: Promise<void> } {
    const sending = Promise.withResolvers<void>();
    const done = this.#executor.change("turn semi-sync off", {}, async (runner) => {
      const facts = await this.#executor.readFacts("work");
      if (!facts.superReadOnly || !facts.readOnly || facts.owned !== "") return;
      const ran = runner.run(semiSync(facts, 0));
      sending.resolve();
      await ran;
    }).catch(() => {
      // Best effort: `follow` turns it off in any case.
    });
    return { sent: endOf(Promise.race([sending.promise, done]), semiSyncOffMs), done };
  }

  /** See `Sessions.certificate`. */
  certificate(): Promise<ServerCertificate> {
    return this.#sessions.certificate();
  }

  /** See `Channel.prepareTls`. It can wait for another agent, so it is a step of its own. */
  prepareTls(source: NonNullable<Following["source"]>, facts: ServerFacts): Promise<ChannelTls> {
    return this.#replica.prepareTls(source, facts);
  }

  /** Why the receiver does not verify its source's certificate; null if it does, or need not. */
  get tlsProblem(): string | null {
    return this.#replica.tlsProblem;
  }

  /** Reconciles a replica once. Sends no statement if it is already configured correctly. */
  async follow(request: Following, facts: ServerFacts): Promise<Round> {
    this.#isPrimary = false;
    const round = await this.#replica.follow(request, facts);
    const idle = round.settled && this.#executor.queue.busyWith === null;
    if (idle && request.source !== null) {
      this.#maintenance.rotate(facts);
      await this.#replicaEvents.keep(facts);
    }
    if (idle) await this.temporaryAccounts.repeatSweep();
    return round;
  }

  /**
   * Reconciles the primary once: settings, replication accounts, stale source settings and missing
   * term markers. Fences a server that keeps committing without acknowledgements.
   */
  async reconcilePrimary(wanted: PrimaryGoal, facts: ServerFacts): Promise<Round> {
    this.#executor.outsiders.k = wanted.k;
    this.#hasOldChannel &&= facts.replication !== null;
    this.#maintenance.notePrimary(facts);
    const goal = { ...wanted, hasOldChannel: this.#hasOldChannel };
    this.#isPrimary = goal.staysReadOnly !== true;
    const fresh = this.#executor.isFresh(facts);
    const known = this.#accounts.knows(goal.replicas);
    if (known && fresh && isReconciled(facts, goal, this.#events)) return this.#events.round;
    if (this.#executor.queue.busyWith !== null) return busy(this.#executor.queue.busyWith);
    let reason: string | null = null;
    const warn = (message: string) => void (reason = message);
    const { mustFence, ...round } = await this.#executor.change(
      "reconcile",
      { warn },
      async (runner, signal) => {
        const current = fresh ? facts : await this.#executor.readFacts("work");
        const parts = { runner, signal, goal, accounts: this.#accounts, events: this.#events };
        return await reconcile(parts, current);
      },
    );
    if (mustFence) await this.fence(this.#settings.fenceMs);
    return { ...round, reason: round.reason ?? reason };
  }

  /** See `ReplicaAccounts.renewPassword`. */
  renewReplicationPassword(): () => boolean {
    return this.#accounts.renewPassword();
  }

  /** Names the scheduled events that the last reconciliation left disabled; null if none. */
  get eventWarning(): string | null {
    return this.#events.round.reason;
  }

  /**
   * Sets the semi-sync wait count, optionally revokes a replica, and verifies both with a commit.
   */
  async setWaitCount(request: WaitCountChange, scope: LeaderScope): Promise<void> {
    const commitTimeout: CommitTimeout = { kind: "unbounded", progress: () => {} };
    this.#executor.outsiders.k = request.k;
    await this.#executor.change("set the wait count", { commitTimeout, scope }, async (runner) => {
      if (request.revoked !== null) this.#accounts.forget();
      await changeWaitCount(this.#executor, runner, request, this.#accounts);
    });
  }

  /** Bypasses the queue, because the commit that it releases may be the one that blocks the queue. */
  lowerWaitCount(k: number, scope: LeaderScope): Promise<void> {
    this.#executor.outsiders.k = k;
    return lowerWaitCount(this.#executor, scope, k);
  }

  /** Sets the commit delay to one of `throttleSteps`; 0 removes the throttle. */
  async throttleCommits(
    micros: number,
    facts: Pick<ServerFacts, "commitDelayMicros">,
  ): Promise<void> {
    this.#throttled ||= micros > 0;
    await this.#executor.change(
      "throttle commits",
      {},
      (runner) => runner.run(throttleCommits(facts, micros)),
    );
    this.#throttled = micros > 0;
  }

  /**
   * Kills sessions of earlier agents and prepares a replica for failover. Once per mysqld process.
   */
  async prepare(leads = false): Promise<void> {
    this.#replica.invalidateSysvars();
    this.#replicaEvents.forget();
    await this.#sessions.open();
    await this.#executor.change("prepare", {}, async (runner) => {
      await killOtherAgents(this.#sessions, this.#settings.statementMs);
      const facts = await this.#executor.readFacts("work");
      if (leads) {
        this.#deferredScheduler.skip(facts);
        return await runner.run(persistReadOnly(facts));
      }
      await this.#deferredScheduler.start(runner, facts);
      await this.temporaryAccounts.sweep(runner);
      await runPreparation(this.#executor, runner);
      this.#replica.prepared();
    });
  }

  /**
   * Commits an empty transaction on a new connection. It bypasses the queue, because the commit
   * that it releases may be the one that blocks the queue.
   */
  commitNoop(deadlineMs: number): Promise<void> {
    return commitNoop(this.#executor, this.#unfenced.signal, deadlineMs);
  }

  /** Raises max_connections by `more` until the next restart. Null if the limit is not reached. */
  raiseConnectionLimit(more: number): Promise<number | null> {
    return raiseConnections(this.#sessions, { more, deadlineMs: this.#settings.statementMs });
  }

  /** Runs `corrections` outside the queue and on an open connection, because logins may fail. */
  async correct(statements: readonly Statement[]): Promise<void> {
    const connection = this.#sessions.anyOpen() ?? await this.#sessions.get("diagnostics");
    const limits = { deadlineMs: this.#settings.statementMs };
    for (const { sql } of statements) await connection.query(sql, limits);
  }

  /** Waits for the queue to drain. A server that is shut down during START REPLICA hangs. */
  finish(): Promise<void> {
    return endOf(this.#executor.queue.run("finish", () => Promise.resolve()), finishMs);
  }

  /**
   * Calls `stop` between two operations, then closes the connections that would delay the shutdown.
   */
  async stopBetweenOperations(stop: () => Promise<void>): Promise<void> {
    await this.accountGuard.beforeStop();
    await this.#executor.queue.run("stop", async () => {
      await (this.#sessions.threads?.trackShutdown(stop) ?? stop());
      await this.#sessions.closeAll();
    });
  }

  /** Called when the mysqld process has ended. */
  serverExited(): void {
    this.#sessions.threads?.serverExited();
  }

  async [Symbol.asyncDispose](): Promise<void> {
    // An agent that switches over in order to exit does not poll again, so throttling is removed
    // here.
    const unthrottle = async () =>
      await this.throttleCommits(0, await this.#executor.readFacts("diagnostics"));
    if (this.#throttled) await endOf(unthrottle(), finishMs);
    await endOf(this.#schedulerResume.finish(), finishMs);
    await Promise.all([this.finish(), this.#maintenance.finish(), this.#executor.guard.close()]);
    this.#executor.queue.pause(new Error("Canceled because the agent is shutting down"));
    this.#sessions.abandonWork();
    await this.#sessions[Symbol.asyncDispose]();
  }

  #startFence(): FenceRun {
    const running = this.#executor.queue.running;
    this.#unfenced.abort();
    this.#unfenced = new AbortController();
    this.#executor.queue.pause(new Error("Canceled because the server is being fenced"));
    if (running) this.#sessions.abandonWork();
    else this.#sessions.abandonFresh();
    this.#replica.invalidateSysvars();
    const { waiting = "released" } = this.#settings;
    const { sessions, request, replicaReadOnly, queue } = this.#executor;
    const parts = { sessions, request, replicaReadOnly, waiting, wasPrimary: this.#isPrimary };
    return new FenceRun(parts, ({ kind }) => {
      this.#isPrimary &&= kind === "pending";
      this.#fencing = null;
      queue.resume();
    });
  }

  async #diagnosticParts(): Promise<DrainParts> {
    const connection = await this.#sessions.get("diagnostics");
    return { ...this.#drainParts(), connection, check: () => {} };
  }

  #drainParts(): Omit<DrainParts, "connection" | "check"> {
    const { endpoint, replication, keepUsers: users = [], statementMs, warn } = this.#settings;
    const accounts = { agentUser: endpoint.user, replicationUser: replication.user, users };
    const kept = () => ({ ...accounts, agentConnectionIds: this.#sessions.ids });
    return { kept, statementMs, warn: warn ?? (() => {}) };
  }
}
