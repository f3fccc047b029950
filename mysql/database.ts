/**
 * The MySQL beside an agent, as operations: look, freeze, promote, fence, follow and what a leader needs.
 *
 * Decisions are the plans' (`plan*.ts`). Here they meet connections, deadlines and one another: all
 * changes go through one queue, a fence ends whatever is in it, and nothing given up is forgotten.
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

/** A marker of upkeep that is not acknowledged by then goes on waiting without the queue. */
const upkeepMs = 1_000;
/** Longer than it takes to switch semi-sync off and to begin following, as a leader does that handed over. */
const finishMs = 3_000;

/** The database port over real connections. */
export function createDatabase(settings: DatabaseSettings): MysqlDatabase {
  return new MysqlDatabase(settings);
}

/** One server, as its agent sees and changes it. */
export class MysqlDatabase implements AsyncDisposable {
  /** What an operator asks of this server besides the protocol. */
  readonly administration: Administration;
  /** What others need to copy this server. */
  readonly cloning: CloneDonor;
  /** New logins that prove what a failover needs: of others here, and of this agent everywhere. */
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
  /** How many changes the queue had seen when these facts were read. */
  readonly #readAt = new WeakMap<ServerFacts, number>();
  #facts: ServerFacts | null = null;
  /** The last look that was asked for. */
  #told: ServerFacts | null = null;
  #followerSysvars: string | null = null;
  #brakes = false;
  #fencing: Promise<FenceResult> | null = null;
  /** Aborted by the next fence, for what goes beside the queue. */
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
      facts: () => this.#lookOver("look"),
    };
    const { endpoint: { user: agentUser }, replication: { user: replicationUser } } = settings;
    this.administration = new Administration({ ...parts, agentUser, replicationUser });
    this.cloning = new CloneDonor(parts);
    const changed: TemporaryAccountsParts["changed"] = (name, work) =>
      this.#change(name, {}, async (runner) => work(runner, await this.#lookOver("work")));
    this.trials = new TemporaryAccounts({ ...settings, ...parts, changed });
    const adopting = {
      ...parts,
      changed,
      accounts: this.#accounts,
      logins: this.logins,
      facts: () => this.#lookOver("work"),
      follow: (following: Following, facts: ServerFacts) => this.follow(following, facts),
      leaderSysvars: () => settings.leaderSysvars,
    };
    this.adopting = {
      primary: new AdoptingPrimary(adopting),
      replica: new AdoptingReplica(adopting),
    };
  }

  /** Reads all facts; about 4 ms on an idle server. Never rejects. */
  async look(deadlineMs: number): Promise<PollResult> {
    const late = () => latePoll(deadlineMs);
    const parts = { sessions: this.#sessions, log: this.#log };
    const looking = { ...parts, begunAt: performance.now(), entered: isLoggingIn(parts) };
    try {
      const facts = await within(deadlineMs, this.#lookOver("look", deadlineMs), late);
      this.#told = facts;
      this.#sessions.warm();
      const stalled = this.#sessions.stalls.since(looking.begunAt);
      const connection = await this.#sessions.get("look");
      const entering = await replicasCanLogIn(facts, connection, this.#settings.statementMs);
      return { kind: "seen", facts, stalled, replicasEnter: entering };
    } catch (error) {
      return explainPollFailure(error, looking);
    }
  }

  /** Stops the receiver and gives the held set, read afterwards. An open server is fenced first. */
  async freeze(wish: { readonly until: string; readonly untilMs: number }): Promise<string> {
    const endsAt = this.#settings.now() + wish.untilMs;
    const first = await this.#freezeOnce({ ...wish, endsAt });
    if (first.kind === "held") return first.set;
    const fenced = await this.fence(this.#settings.fenceMs);
    if (fenced.kind === "mustKill") {
      throw new Error(`Cannot freeze: ${first.because}; SQL cannot close it: ${fenced.because}`);
    }
    const second = await this.#freezeOnce({ ...wish, endsAt });
    if (second.kind === "held") return second.set;
    throw new Error(`Cannot freeze: ${second.because}`);
  }

  /** Opens the server for a term: the whole promotion, verified. */
  async promote(wish: PromoteRequest, scope: Leadership): Promise<void> {
    const patience: CommitTimeout = { kind: "unbounded", progress: wish.progress };
    this.#followerSysvars = null;
    this.#accounts.forget();
    await this.#change("promote", { patience, scope }, async (runner) => {
      const work = await this.#sessions.get("work");
      const run = () => this.#lookOver("work");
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
        look: () => runner.guarded(work, { what: "look at the server", run }),
        statementMs: this.#settings.statementMs,
      });
    });
  }

  /** Closes the server at any price, within the deadline, or says that only SIGKILL can. */
  fence(deadlineMs: number): Promise<FenceResult> {
    this.#fencing ??= this.#fence(deadlineMs).finally(() => this.#fencing = null);
    return this.#fencing;
  }

  /** Closes an open server for a switchover and gives its executed set; reopens it when it cannot. */
  async close(deadlineMs: number, scope: Leadership): Promise<string> {
    const parts = { sessions: this.#sessions, request: this.#request, deadlineMs };
    const work = (_: StatementRunner, signal: AbortSignal) =>
      demote({ ...scope, ...parts, signal });
    return await this.#change("close", { scope }, work);
  }

  /**
   * Switches semi-sync off behind a planned close, while the candidate still reads here: its leaving wakes
   * the thread for which that waits, and it may need this server's acknowledgements at once. Never rejects.
   */
  async release(): Promise<void> {
    try {
      await this.#change("release", {}, async (runner) => {
        const facts = await this.#lookOver("work");
        const closed = facts.superReadOnly && facts.readOnly && facts.owned === "";
        if (closed) await runner.run(semiSync(facts, 0));
      });
    } catch {
      // Nobody waits for it: whoever follows sees to it again.
    }
  }

  /** One round of following; nothing is sent when all is well. */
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
    const warn = (sentence: string) => void warnings.push(sentence);
    return await this.#change("follow", { warn }, async (runner) => {
      const seen = fresh ? facts : await this.#lookOver("work");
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
      for (const sentence of warnings) this.#settings.warn?.(sentence);
      return { settled: plan.kind === "done", because: warnings[0] ?? null };
    });
  }

  /**
   * One round of a leader's upkeep: its settings, accounts, the forgotten source, lower markers. A server
   * that goes on confirming commits that nobody else has is fenced.
   */
  async settle(wish: PrimaryGoal, facts: ServerFacts): Promise<Round> {
    const fresh = this.#isFresh(facts);
    const known = this.#accounts.knows(wish.replicas);
    if (known && fresh && isReconciled(facts, wish, this.#events)) return this.#events.round;
    if (this.#queue.busyWith !== null) return busy(this.#queue.busyWith);
    let because: string | null = null;
    const warn = (sentence: string) => void (because = sentence);
    const { mustClose, ...round } = await this.#change(
      "settle",
      { warn },
      async (runner, signal) => {
        const seen = fresh ? facts : await this.#lookOver("work");
        const parts = { runner, signal, wish, accounts: this.#accounts, events: this.#events };
        return await reconcile(parts, seen);
      },
    );
    if (mustClose) await this.fence(this.#settings.fenceMs);
    return { ...round, because: round.because ?? because };
  }

  /**
   * Changes how many acknowledgements commits need and cuts off a replica, then proves it by a commit.
   */
  async arrange(wish: WaitCountChange, scope: Leadership): Promise<void> {
    const patience: CommitTimeout = { kind: "unbounded", progress: () => {} };
    await this.#change("arrange", { patience, scope }, async (runner) => {
      const facts = await this.#lookOver("work");
      const work = await this.#sessions.get("work");
      if (wish.cutOff !== null) this.#accounts.forget();
      await changeWaitCount({ ...this.#settings, runner, work, facts }, wish);
    });
  }

  /** Slows commits down for a successor that is behind, or ends that. */
  async brake(wanted: boolean, facts: Pick<ServerFacts, "commitDelayMicros">): Promise<void> {
    this.#brakes ||= wanted;
    await this.#change("brake", {}, (runner) => runner.run(throttleCommits(facts, wanted)));
    this.#brakes = wanted;
  }

  /** Ends other agents' work, and makes a server that does not lead ready; once for each of its runs. */
  async prepare(leads = false): Promise<void> {
    this.#followerSysvars = null;
    await this.#sessions.open();
    await this.#change("prepare", {}, async (runner) => {
      await killOtherAgents(this.#sessions, this.#settings.statementMs);
      if (leads) return await runner.run(persistReadOnly(await this.#lookOver("work")));
      await this.trials.sweep(runner);
      const facts = await this.#lookOver("work");
      const work = await this.#sessions.get("work");
      await runPreparation({ ...this.#settings, runner, work }, facts);
      this.#channel.prepared();
    });
  }

  /**
   * Commits an empty transaction on a fresh connection. It goes beside the queue, because what it
   * releases may be the very commit that the queue waits for.
   */
  nudge(deadlineMs: number): Promise<void> {
    const runner = (signal: AbortSignal) => this.#runner({ signal });
    const parts = { sessions: this.#sessions, log: this.#log, runner };
    return commitNoop({ ...parts, unfenced: this.#unfenced.signal }, deadlineMs);
  }

  /** Lets so many more connections in where all are taken, until the server's next start. */
  makeRoom(more: number): Promise<number | null> {
    return raiseConnections(this.#sessions, { more, deadlineMs: this.#settings.statementMs });
  }

  /** Lets what is under way come to its end: a server that is stopped during START REPLICA never ends. */
  finish(): Promise<void> {
    return endOf(this.#queue.run("finish", () => Promise.resolve()), finishMs);
  }

  /** Has the server told to stop between two operations, and closes the connections that it would wait for. */
  letGo(stop: () => Promise<void>): Promise<void> {
    return this.#queue.run("stop", () => stop().then(() => this.#sessions.letGo()));
  }

  async [Symbol.asyncDispose](): Promise<void> {
    // An agent that handed over in order to end takes no further look.
    const unbrake = async () => await this.brake(false, await this.#lookOver("look"));
    if (this.#brakes) await endOf(unbrake(), finishMs);
    await this.finish();
    this.#queue.pause(new Error("Cannot go on as the agent ends"));
    this.#sessions.abandonWork();
    await this.#sessions[Symbol.asyncDispose]();
  }

  async #fence(deadlineMs: number): Promise<FenceResult> {
    const running = this.#queue.running;
    this.#unfenced.abort();
    this.#unfenced = new AbortController();
    this.#queue.pause(new Error("Cannot go on: the server is being fenced"));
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
      const base = this.#facts ?? await this.#lookOver("work");
      const parts = { runner, work, log: this.#log, base, told: this.#told };
      return await freezeOnce({ ...this.#settings, ...parts }, wish);
    });
  }

  /** Runs an operation in the queue, after the end of all abandoned statements was seen. */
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
      patience: { kind: "bounded", deadlineMs: upkeepMs },
      warn,
      ...(timing === undefined ? {} : { timing }),
      ...options,
    });
  }

  async #lookOver(name: "look" | "work", deadlineMs?: number): Promise<ServerFacts> {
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

  /** Facts that were read before the last change may be refuted by it. */
  #isFresh(facts: ServerFacts): boolean {
    return this.#readAt.get(facts) === this.#queue.changes;
  }
}
