/**
 * Monitors the local MySQL: checks its process, polls it several times a second, and restarts it
 * after a crash. It reports views to the Raft core and makes no failover decisions.
 */
import type { ServerFacts } from "../../../mysql/facts/facts.ts";
import { messageOf } from "../../../lib/text.ts";
import {
  noRestarts,
  noteAnswer,
  noteStart,
  type RestartHistory,
  restartWaitMs,
  usualStartMsMax,
} from "../../../mysql/server/restart.ts";
import type { Reason } from "../../../raft/reason.ts";
import { isStarting, reasonMessage } from "../../../raft/reason_messages.ts";
import { type ServerView, UNSEEN_SERVER } from "../../../raft/types.ts";
import { BinlogProgress } from "./binlog_progress.ts";
import {
  classifyPollFailure,
  gone,
  loginDeadlock,
  noData,
  noProcess,
  noSpace,
  pollTimeoutMsMax,
  restartDelayed,
  ServerRun,
  type Unhealthy,
} from "./poll_failure.ts";
import type { FailedPoll, SuccessfulPoll } from "../../../mysql/database_types.ts";
import type { ServerIdentity } from "../../base/ports.ts";
import { Periodic, type PeriodicOptions } from "../../../lib/periodic.ts";
import { SourceReach } from "./source_reach.ts";
import {
  type CatchUpMemory,
  incarnationOf,
  type LeaderEnd,
  unreachableView,
  viewOf,
  type WaitMemory,
  watchCatchUp,
  watchWaiting,
} from "./view.ts";
import type { Cooldown } from "./cooldown.ts";
import { isManaged } from "../../../raft/state.ts";
import type { Context } from "../context.ts";

/** A longer interval between two process checks means that the agent itself did not run. */
const suspendedMs = 500;
/**
 * Delays the restart of a crashed server, so that it does not compete with the failover for CPU.
 */
const restartAfterMs = 500;
/** How long replicas may take to log in before waiting commits count as blocked. */
const replicaLoginMsMax = 60_000;
/** How often to check that a running server's data files still exist. */
const dataEveryMs = 1_000;
/** A killed server's sockets can stay open for over 100 ms, but /proc shows its death at once. */
const processCheckEveryMs = 20;
/** No failover waits for the death of a replica. */
const replicaCheckEveryMs = 200;
/** How often to search for mysqld while it is not running. */
const searchEveryMs = 100;
/** MySQL is polled once per heartbeat, but at least four times a second. */
const pollEveryMsMax = 250;

type WatchContext = Pick<
  Context,
  | "config"
  | "store"
  | "state"
  | "jobs"
  | "clock"
  | "log"
  | "database"
  | "takesConnections"
  | "server"
>;

export interface WatchOptions extends WatchContext {
  readonly cooldown: () => Cooldown | null;
  /** Whether a release has returned the running server to the operator. */
  readonly released: () => boolean;
  /** Processes a poll and returns the errant transactions. */
  readonly errant: (facts: ServerFacts, following: boolean) => string;
  /** Why the stopped server must not start yet, or null. See rewind.ts. */
  readonly startBlocker: (requested: boolean) => Promise<string | null>;
  /** Whether this node is a follower with no operation in progress. */
  readonly following: () => boolean;
  readonly leaderEnd: () => LeaderEnd | null;
  /** Receives each new view. `facts` is null if the server did not respond. */
  readonly report: (view: ServerView, facts: ServerFacts | null) => void;
}

/** `stop` ends all of its tasks. */
export class Watch {
  readonly run = new ServerRun();
  readonly #options: WatchOptions;
  #identity: ServerIdentity | null = null;
  /** Describes a foreign server found in place of this one. It is not polled. */
  #foreignServer: string | null = null;
  #view: ServerView = UNSEEN_SERVER;
  #facts: ServerFacts | null = null;
  #factsAt = -Infinity;
  readonly #reach: SourceReach;
  #catchUp: CatchUpMemory = { runningSince: null, source: "" };
  #log = new BinlogProgress();
  #waiting: WaitMemory = { since: null, executed: "" };
  /** Incremented when the server is changed, so that earlier polls are discarded. */
  #generation = 0;
  #stoppedSince: number | null = null;
  #slowestPollMs = 0;
  /** When the agent was last known to run, and when it last continued after a suspension. */
  #runningAt = Infinity;
  #continuedAt = -Infinity;
  #restarts: RestartHistory = noRestarts;
  #restartAt = -Infinity;
  #stopped = false;
  #ineligible = { reason: null as Reason | null, until: -Infinity };
  /** The agent has started the server, which has not responded yet. */
  #starting = false;
  /** Who started the server; null until it is found or started. */
  #startedBy: "agent" | "other" | null = null;
  /** A pending operator request to start the server, even if monitoring is off. */
  #startRequest: PromiseWithResolvers<void> | null = null;
  #searchedAt = -Infinity;
  readonly #tasks: Readonly<Record<"find" | "poll" | "data" | "process", Periodic>>;

  constructor(options: WatchOptions) {
    this.#options = options;
    this.#reach = new SourceReach(options);
    const onError = (error: unknown) =>
      options.log.write("error", `Cannot monitor the server: ${messageOf(error)}`, {});
    const task = (run: PeriodicOptions["run"], intervalMs: PeriodicOptions["intervalMs"]) =>
      new Periodic({ clock: options.clock, run, intervalMs, onError });
    this.#tasks = {
      find: task(() => this.#findProcess(), null),
      poll: task(() => this.#poll(), Math.min(options.config.raft.heartbeatMs, pollEveryMsMax)),
      data: task(() => this.#checkData(), dataEveryMs),
      process: task(
        () => this.#checkProcess(),
        () => options.following() ? replicaCheckEveryMs : processCheckEveryMs,
      ),
    };
  }

  get facts(): ServerFacts | null {
    return this.#facts;
  }

  get identity(): ServerIdentity | null {
    return this.#identity;
  }

  /** Whether the agent is starting the server and expects it to be up soon. */
  get starting(): boolean {
    const tookMs = this.#options.clock.now() - (this.#restarts.startedAt ?? -Infinity);
    return this.#starting && this.#view.health === "dead" && tookMs < usualStartMsMax;
  }

  /** Whether the agent restarts MySQL after a crash. An operator's stored choice overrides the configuration. */
  get restartsServer(): boolean {
    const { config, store, state, released } = this.#options;
    // Outside a cluster, a server is left to the process that started it.
    if (this.#startedBy === "other" && !isManaged(state().durable)) return false;
    return store.current.memory.monitor ?? (config.mysql.monitored && !released());
  }

  /** Monotonic time of the last successful poll. */
  get factsAt(): number {
    return this.#factsAt;
  }

  /** Like `factsAt`, but -Infinity while the server is not responding. */
  get answeredAt(): number {
    return this.#facts === null ? -Infinity : this.#factsAt;
  }

  /** A short description of the server's health. */
  get condition(): string {
    const { health, ineligible } = this.#view;
    if (isStarting(this.#view)) return "it is still starting";
    return ineligible === null ? health : `${health}: ${reasonMessage(ineligible)}`;
  }

  start(): void {
    this.#factsAt = this.#options.clock.now();
    for (const task of Object.values(this.#tasks)) task.start();
  }

  stop(): void {
    this.#stopped = true;
    this.#startRequest?.reject(new Error("Cannot start the server: the agent is stopping"));
    for (const task of Object.values(this.#tasks)) task.stop();
  }

  /**
   * Starts the server now unless it is running. Rejects with the reason if it cannot be started.
   */
  startNow(): Promise<void> {
    if (this.#identity !== null) return Promise.resolve();
    this.#startRequest ??= Promise.withResolvers<void>();
    this.#tasks.find.runNow();
    return this.#startRequest.promise;
  }

  /** Makes the node ineligible for a while, for example after a failed promotion. */
  ineligibleFor(ms: number, reason: Reason): void {
    this.#ineligible = { reason, until: this.#options.clock.now() + ms };
  }

  /** The agent has changed the server, so polls in progress are discarded. */
  changed(): void {
    this.#generation++;
  }

  /** Polls now. */
  pollNow(): void {
    this.#tasks.poll.runNow();
  }

  #checkProcess(): void {
    if (this.#stopped) return;
    const identity = this.#identity;
    const { clock, server, config } = this.#options;
    this.#noticeSuspension();
    if (identity === null) {
      if (clock.now() - this.#searchedAt >= searchEveryMs) this.#tasks.find.runNow();
      return;
    }
    const life = server.checkProcess(identity);
    if (life === "dead") return this.#died();
    if (life !== "stopped") {
      this.#stoppedSince = null;
      return;
    }
    this.#stoppedSince ??= clock.now();
    if (
      clock.now() - this.#stoppedSince >= config.mysql.stoppedMs && this.#view.health !== "hung"
    ) {
      this.#reportUnavailable("hung", "the server process is stopped (SIGSTOP)");
    }
  }

  /**
   * Time in which the agent was suspended says nothing about the server, so its timeouts start again.
   * This happens once between two responses, so that a hung server on an overloaded host is detected.
   */
  #noticeSuspension(): void {
    const now = this.#options.clock.now();
    const suspended = now - this.#runningAt > suspendedMs;
    this.#runningAt = now;
    if (!suspended || this.#continuedAt > this.#factsAt) return;
    this.#continuedAt = now;
    this.#stoppedSince = null;
    this.#log = new BinlogProgress();
    this.changed();
  }

  #died(): void {
    this.#identity = null;
    this.run.ended();
    this.#restartAt = this.#options.clock.now() + restartAfterMs;
    this.#stoppedSince = null;
    this.changed();
    this.#reportUnavailable("dead", this.#startFailed() ?? gone);
  }

  /** Logs a failed start once. Null if no start was in progress. */
  #startFailed(): string | null {
    if (!this.#starting) return null;
    this.#starting = false;
    const logTail = this.#options.server.whyItDied().replaceAll("\n", " | ");
    this.#options.log.write("warning", `The server exited during startup; ${logTail}`, {});
    return "it exited during startup: see its error log";
  }

  /**
   * A server whose files were deleted keeps running from memory, and would lose what it
   * acknowledges.
   */
  async #checkData(): Promise<void> {
    const { server, log, jobs, state } = this.#options;
    const identity = this.#identity;
    if (identity === null || !this.run.answered || jobs().controlReason !== null) return;
    if (!isManaged(state().durable)) return;
    const directory = await server.emptyDataDirectory();
    if (directory === null || identity !== this.#identity || jobs().controlReason !== null) return;
    const why = `its data directory ${JSON.stringify(directory)} has been emptied`;
    log.write("error", `Killing the server because ${why}: it must not acknowledge anything`, {});
    server.kill(identity);
  }

  #reportUnavailable(health: Unhealthy, reason: string | Reason): void {
    this.#view = unreachableView(this.#view, health, reason);
    this.#facts = null;
    this.#log = new BinlogProgress();
    this.#options.report(this.#view, null);
  }

  /** Finds the process, or starts it if it should be running. */
  async #findProcess(): Promise<void> {
    const request = this.#startRequest;
    // Prevent another search from being scheduled meanwhile.
    this.#searchedAt = Infinity;
    try {
      await this.#findOrStart(request !== null);
    } catch (error) {
      if (request === null) throw error;
      request.reject(error);
    } finally {
      this.#searchedAt = this.#options.clock.now();
    }
    if (request === null) return;
    request.resolve();
    this.#startRequest = null;
  }

  async #findOrStart(requested: boolean): Promise<void> {
    if (this.#identity !== null) return;
    const { clock, server, log, store } = this.#options;
    const wasForeign = this.#foreignServer !== null;
    this.#identity = await server.identify();
    this.#foreignServer = this.#identity === null ? server.foreignServer?.() ?? null : null;
    if (this.#identity !== null || this.#foreignServer !== null) this.#startedBy ??= "other";
    if (this.#identity !== null) return await this.#reportFound();
    if (this.#foreignServer !== null) await server.stopStuckPackageServer?.();
    const directory = await server.emptyDataDirectory();
    const failed = this.#startFailed();
    const foreignExited = wasForeign && this.#foreignServer === null;
    if (failed !== null || foreignExited || this.#view.health !== "dead") {
      this.#reportUnavailable("dead", failed ?? "the server is not running");
    }
    const controlReason = this.#options.jobs().controlReason;
    if (controlReason !== null) {
      if (requested) throw new Error(`Cannot start the server: ${controlReason}`);
      return;
    }
    if (this.#foreignServer !== null) return this.#notStarted(this.#foreignServer, requested);
    if (directory !== null) return this.#notStarted(noData(directory), requested);
    if (requested) {
      this.#restarts = noRestarts;
    } else {
      if (!this.restartsServer || store.current.memory.stopped) return;
      if (clock.now() < this.#restartAt) return;
      if (restartWaitMs(this.#restarts, clock.now()) > 0) return this.#reportBackoff();
    }
    if (await server.isPackageUpgrading?.()) {
      this.#restartAt = clock.now() + restartAfterMs;
      return this.#notStarted("its package is being upgraded, and it starts after that", requested);
    }
    const blocker = await this.#options.startBlocker(requested);
    if (blocker !== null) return this.#notStarted(blocker, false);
    const full = await noSpace(server);
    if (full !== null) return this.#notStarted(full, requested);
    this.#restarts = noteStart(this.#restarts, clock.now());
    const why = requested ? "an operator requested it" : "it is not running";
    log.write("warning", `Starting the server because ${why}`, {});
    this.#starting = true;
    this.#startedBy = "agent";
    try {
      await server.start();
      this.#reportUnavailable("dead", { name: "server_starting" });
    } catch (error) {
      this.#starting = false;
      this.#reportUnavailable("dead", noProcess(error));
      throw error;
    }
  }

  /** A new process is starting, whoever started it, unless a full disk blocks it. */
  async #reportFound(): Promise<void> {
    const full = await noSpace(this.#options.server);
    if (this.#identity === null || this.#view.health !== "dead") return;
    this.#reportUnavailable("dead", full ?? { name: "server_starting" });
  }

  /** Reports the restart backoff, unless a more specific reason is already shown. */
  #reportBackoff(): void {
    if (this.#view.ineligible === gone) this.#reportUnavailable("dead", restartDelayed);
  }

  #notStarted(reason: string, requested: boolean): void {
    if (this.#view.ineligible !== reason) this.#reportUnavailable("dead", reason);
    if (requested) throw new Error(reason);
  }

  async #poll(): Promise<void> {
    const { clock, database, config, cooldown, state, jobs } = this.#options;
    if (this.#leftToJob(jobs().controlReason ?? this.#foreignServer)) return;
    const generation = this.#generation;
    const begun = clock.now();
    const hungMs = cooldown()?.patienceMs ?? config.mysql.hungMs;
    const timeoutMs = Math.min(pollTimeoutMsMax, Math.max(hungMs, 20 * this.#slowestPollMs));
    const poll = await database.poll(timeoutMs);
    this.#noticeSuspension();
    if (this.#stopped || generation !== this.#generation || jobs().controlReason !== null) return;
    if (poll.kind === "failed") return this.#pollFailed(poll, timeoutMs);
    if (poll.deadlocked) return this.#fail("hung", loginDeadlock);
    const log = this.#log;
    // During a pause no node would take over, and a restarted server would wait for the same disk.
    const stallMs = state().paused ? Infinity : config.mysql.stillMs;
    const limits = { begun, now: clock.now(), timeoutMs, stallMs };
    const { stuck, news, waitedMs } = log.see(poll.facts, limits);
    if (stuck) this.#fail("slow", "its binary log is stalled: check its disk");
    if (news !== null) this.#options.log.write("warning", news, {});
    this.#log = log;
    if (stuck) return;
    // A slow poll raises the timeout, which then decays gradually.
    this.#slowestPollMs = Math.max(poll.stalled ? 0 : waitedMs, this.#slowestPollMs * 0.98);
    this.#seen(poll, begun);
  }

  /** While a job controls the server, the Raft core sees it as down. */
  #leftToJob(controlReason: string | null): boolean {
    if (controlReason === null) return false;
    if (this.#view.health !== "dead" || this.#view.ineligible !== controlReason) {
      this.#reportUnavailable("dead", controlReason);
    }
    // Start afresh afterwards, so that a refused connection is not mistaken for a shutdown.
    this.run.forget();
    this.#factsAt = this.#options.clock.now();
    return true;
  }

  #seen({ facts, replicasLoggingIn = false }: SuccessfulPoll, at: number): void {
    const { clock, errant, following, leaderEnd, report } = this.#options;
    this.#factsAt = clock.now();
    this.#facts = facts;
    if (this.#identity !== null) this.run.answers();
    this.#starting = false;
    this.#restarts = noteAnswer(this.#restarts, this.#factsAt);
    const seen = { at: this.#factsAt, end: leaderEnd() };
    const { memory, caughtUp } = watchCatchUp(this.#catchUp, facts, seen);
    this.#catchUp = memory;
    const waiting = watchWaiting(this.#waiting, facts, this.#factsAt);
    this.#waiting = waiting.memory;
    const waitedMs = this.#factsAt - (waiting.memory.since ?? this.#factsAt);
    this.#view = viewOf(facts, {
      at,
      incarnation: incarnationOf(this.#identity),
      errant: errant(facts, following()),
      caughtUp,
      sourceLost: this.#reach.lost(facts, leaderEnd()),
      // Another primary would wait for the same logins.
      blocked: waiting.blocked && !(replicasLoggingIn && waitedMs < replicaLoginMsMax),
      before: this.#view,
      ineligible: this.#options.store.current.memory.stopped
        ? { name: "server_stopped" }
        : (this.#factsAt < this.#ineligible.until ? this.#ineligible.reason : null),
    });
    report(this.#view, facts);
  }

  #pollFailed(poll: FailedPoll, timeoutMs: number): void {
    if (this.#identity === null) return;
    // A killed process may close its sockets before the next process check.
    if (this.#options.server.checkProcess(this.#identity) === "dead") return this.#died();
    if (poll.reason === "refused") this.run.refuses();
    const unresponsiveMs = this.#options.clock.now() - Math.max(this.#factsAt, this.#continuedAt);
    const failure = classifyPollFailure(poll, {
      answered: this.run.answered,
      unresponsiveMs,
      timeoutMs,
    });
    const { health } = this.#view;
    if (failure === null || (health === "dead" && poll.reason !== "denied")) return;
    // A hung server sends no greeting either.
    if (health === "hung" && poll.reason === "loggingIn") return;
    this.#fail(failure.health, failure.reason);
  }

  /** Reports each failure once. */
  #fail(health: Unhealthy, reason: string): void {
    if (this.#view.health === "hung" && health !== "unknown") return;
    if (this.#view.health === health && this.#view.ineligible === reason) return;
    this.#reportUnavailable(health, reason);
  }
}
