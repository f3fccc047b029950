/**
 * Monitors the local MySQL: checks its process, polls it several times a second, and restarts it
 * after a crash. detection.ts judges what it observes, and the Raft core gets the resulting views.
 */
import type { ServerFacts } from "../../../../mysql/facts/facts.ts";
import { messageOf } from "../../../../lib/text.ts";
import { usualStartMsMax } from "../../../../mysql/server/restart.ts";
import type { Reason } from "../../../../raft/model/reason.ts";
import {
  formatDuration,
  isStarting,
  reasonMessage,
} from "../../../../raft/model/reason_messages.ts";
import { reducedCount } from "../../../../raft/model/quorum.ts";
import { sameRun } from "../../../../raft/data/uncertain.ts";
import { killReason } from "../../../../mysql/server/kill_decision.ts";
import { Starter, type StarterOptions } from "./starter.ts";
import { Exits, type ExitsOptions } from "./exits.ts";
import { idleSearchMs, intervalsOf, usualSearchMs } from "./intervals.ts";
import { describeStall, needsSample } from "./stalls.ts";
import {
  detect,
  type Detection,
  hasStarted,
  type Moment,
  newDetection,
  type Observation,
} from "./detection.ts";
import type { Cooldown } from "./cooldown.ts";
import { gone, noData, noSpace, restartDelayed } from "./poll_failure.ts";
import type { FailedPoll } from "../../../../mysql/database_types.ts";
import { alignedDelayMs, Periodic, type PeriodicOptions } from "../../../../lib/periodic.ts";
import { SourceReach } from "./source_reach.ts";
import {
  type CatchUpMemory,
  incarnationOf,
  type LeaderEnd,
  serverViewOf,
  unreachableView,
  watchCatchUp,
} from "./view.ts";
import { isLeading, isManaged } from "../../../../raft/model/state.ts";
import type { Context } from "../../context.ts";
import type { ServerProcess } from "../../../../mysql/server/server_process.ts";
import { type ServerView, UNSEEN_SERVER } from "../../../../raft/model/server_view.ts";

/** How often to check that a running server's data files still exist. */
const dataEveryMs = 1_000;
/** A killed server's sockets can stay open for over 100 ms, but /proc shows its death at once. */
const processCheckEveryMs = 20;
/** No failover waits for the death of a replica. */
const replicaCheckEveryMs = 200;
/** A late poll is not abandoned sooner, because an overloaded server is slower still at a login. */
const pollMsMax = 120_000;
const binlogStalled =
  "The binary log is stalled and all commits are waiting: its disk is slow, frozen or failing";

export interface WatchOptions
  extends ExitsOptions, StarterOptions, Pick<Context, "database" | "takesConnections"> {
  readonly cooldown: () => Cooldown | null;
  /** Processes a poll and returns the errant transactions. */
  readonly errant: (facts: ServerFacts, following: boolean) => string;
  /** Whether this node is a follower with no operation in progress. */
  readonly following: () => boolean;
  readonly leaderEnd: () => LeaderEnd | null;
  /** Receives each new view. `facts` is null if the server did not respond. */
  readonly report: (view: ServerView, facts: ServerFacts | null) => void;
}

/** `stop` ends all of its tasks. */
export class Watch {
  readonly exits: Exits;
  readonly starter: Starter;
  /** Whether the last search for the server found an empty data directory. */
  lacksData = false;
  readonly #options: WatchOptions;
  #detection: Detection;
  /** The verdict on the last exit, if its cause is unknown. */
  #unexplainedExit: Detection["verdict"] | null = null;
  #identity: ServerProcess | null = null;
  /** Describes a foreign server found in place of this one. It is not polled. */
  #foreignServer: string | null = null;
  #view: ServerView = UNSEEN_SERVER;
  #facts: ServerFacts | null = null;
  readonly #reach: SourceReach;
  #catchUp: CatchUpMemory = { runningSince: null, source: "" };
  #binlogBase: string | null = null;
  /** As the server reported it. The option files may name another. */
  #dataDirectory: string | null = null;
  /** The start of the silence for which the binary log is being read. */
  #readsBinlogFor: number | null = null;
  #stopped = false;
  #ineligible = { reason: null as Reason | null, until: -Infinity };
  /** A pending operator request to start the server, even if monitoring is off. */
  #startRequest: PromiseWithResolvers<void> | null = null;
  #searchedAt = -Infinity;
  readonly #tasks: Readonly<Record<"find" | "poll" | "data" | "process", Periodic>>;

  constructor(options: WatchOptions) {
    this.#options = options;
    this.exits = new Exits(options);
    this.#reach = new SourceReach(options);
    this.#detection = newDetection(options.clock.now());
    this.starter = new Starter(options, {
      down: (reason) => this.#reportDown(reason),
      backoff: () => this.#reportBackoff(),
    });
    const onError = (error: unknown) =>
      options.log.write("error", `Cannot monitor the server: ${messageOf(error)}`, {});
    const task = (run: PeriodicOptions["run"], intervalMs: PeriodicOptions["intervalMs"]) =>
      new Periodic({ clock: options.clock, run, intervalMs, onError });
    const aligned = (intervalMs: number) => alignedDelayMs(options.clock, intervalMs);
    this.#tasks = {
      find: task(() => this.#findProcess(), null),
      poll: task(() => this.#poll(), () => {
        const { pollMs, leaderPollMs } = intervalsOf(options.config);
        return options.state().role === "leader" ? leaderPollMs : pollMs;
      }),
      data: task(() => this.#checkData(), () => aligned(dataEveryMs)),
      process: task(
        () => this.#checkProcess(),
        () =>
          options.following() || !intervalsOf(options.config).isUrgent
            ? aligned(replicaCheckEveryMs)
            : processCheckEveryMs,
      ),
    };
  }

  get facts(): ServerFacts | null {
    return this.#facts;
  }

  get identity(): ServerProcess | null {
    return this.#identity;
  }

  /** Whether the previous process ended without a shutdown. False if this agent did not see it end. */
  get killed(): boolean {
    return this.#detection.killed;
  }

  /** Whether the agent is starting the server and expects it to be up soon. */
  get starting(): boolean {
    const tookMs = this.#options.clock.now() - (this.starter.startingSince ?? -Infinity);
    return this.#view.health === "dead" && tookMs < usualStartMsMax;
  }

  /** Whether the agent restarts MySQL after a crash. */
  get restartsServer(): boolean {
    return this.starter.enabled;
  }

  /** Monotonic time of the last successful poll. */
  get factsAt(): number {
    return this.#detection.polledAt;
  }

  /** Like `factsAt`, but -Infinity while the server is not responding. */
  get answeredAt(): number {
    return this.#facts === null ? -Infinity : this.factsAt;
  }

  /** A short description of the server's health. */
  get condition(): string {
    const { health, ineligible } = this.#view;
    if (isStarting(this.#view)) return "it is still starting";
    return ineligible === null ? health : `${health}: ${reasonMessage(ineligible)}`;
  }

  /** Whether a server that has finished starting has stopped making progress. */
  get frozen(): boolean {
    return this.#detection.frozen && hasStarted(this.#detection, this.#moment());
  }

  /** What a slow server is doing, and for how long. */
  get note(): string | null {
    const { server, clock } = this.#options;
    if (this.#identity === null) return null;
    if (isStarting(this.#view)) {
      const { ms, phase } = server.startProgress(this.#identity);
      return `mysqld has been starting for ${formatDuration(ms)}${phase ? `: ${phase}` : ""}`;
    }
    const { refusingSince, stalls } = this.#detection;
    if (refusingSince === null) return describeStall(stalls, this.#moment());
    return `mysqld has been shutting down for ${formatDuration(clock.now() - refusingSince)}`;
  }

  start(): void {
    this.#see({ kind: "begin" });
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
    this.#see({ kind: "changed" });
  }

  /** Polls now. */
  pollNow(): void {
    this.#tasks.poll.runNow();
  }

  #moment(): Moment {
    const { cooldown, config: { raft }, state } = this.#options;
    const node = state();
    const mayLower = node.role === "leader" &&
      reducedCount(node.durable, raft.minAcknowledgements) !== null;
    return {
      ...this.#momentWithoutCooldown(),
      loweringMs: mayLower ? raft.electionMs : 0,
      // It searches the history, and most observations do not need it.
      get patienceMs() {
        return cooldown()?.patienceMs ?? 0;
      },
    };
  }

  /** Enough for the frequent process checks, because a cooldown extends only the timeout of polls. */
  #momentWithoutCooldown(): Moment {
    const { clock, config, state } = this.#options;
    const { hungMs, busyMs, diskTimeoutMs, stoppedMs } = config.mysql;
    const node = state();
    return {
      at: clock.now(),
      hungMs,
      busyMs,
      diskTimeoutMs,
      stoppedMs,
      paused: node.paused,
      patienceMs: 0,
      isRecorded: sameRun(node.durable.incarnation, incarnationOf(this.#identity)),
      isPrimary: this.#view.writable && isLeading(node),
    };
  }

  /** Advances the failure detection, and reports each new verdict. */
  #see(observation: Observation, now = this.#moment()): void {
    const before = this.#detection;
    const { verdict, busy } = this.#detection = detect(before, observation, now);
    if (verdict === before.verdict && busy === before.busy) return;
    if (busy) this.#view = { ...this.#view, busy };
    if (verdict.reason !== null) {
      this.#view = unreachableView(this.#view, verdict.health, verdict.reason);
      this.#facts = null;
    } else if (observation.kind === "answered") {
      this.#facts = observation.poll.facts;
      this.starter.answered();
      this.#view = this.#viewOf(this.#facts, observation.begun);
    } else this.#view = { ...this.#view, health: verdict.health };
    this.#options.report(this.#view, this.#facts);
  }

  #viewOf(facts: ServerFacts, at: number): ServerView {
    const { errant, following, leaderEnd } = this.#options;
    const timing = { at: this.factsAt, end: leaderEnd() };
    const { memory, caughtUp } = watchCatchUp(this.#catchUp, facts, timing);
    this.#catchUp = memory;
    return serverViewOf(facts, {
      at,
      incarnation: incarnationOf(this.#identity),
      errant: errant(facts, following()),
      caughtUp,
      sourceLost: this.#reach.lost(facts, leaderEnd()),
      blocked: this.#detection.verdict.health === "blocked",
      before: this.#view,
      ineligible: this.#ineligibleReason(),
    });
  }

  #ineligibleReason(): Reason | null {
    if (this.#options.store.current.memory.stopped) return { name: "server_stopped" };
    return this.factsAt < this.#ineligible.until ? this.#ineligible.reason : null;
  }

  #checkProcess(): void {
    if (this.#stopped) return;
    const { clock, server } = this.#options;
    const now = this.#momentWithoutCooldown();
    this.#see({ kind: "awake" }, now);
    if (this.#identity === null) {
      if (clock.now() - this.#searchedAt >= this.#searchMs()) this.#tasks.find.runNow();
      return;
    }
    const life = server.checkProcess(this.#identity);
    if (life === "dead") this.#died();
    else this.#see({ kind: "process", stopped: life === "stopped" }, now);
  }

  #searchMs(): number {
    if (this.#facts !== null) return usualSearchMs;
    const { searchMs } = intervalsOf(this.#options.config);
    return this.starter.wanted ? searchMs : Math.max(searchMs, idleSearchMs);
  }

  #died(): void {
    this.starter.exited(this.#identity);
    this.#options.database.serverExited();
    this.#identity = null;
    void this.exits.record(this.#detection.run !== "new").then(() => {
      const due = !this.#stopped && this.#facts === null && this.exits.findings().length > 0;
      if (due) this.#options.report(this.#view, null);
    });
    const failure = this.starter.failure();
    this.#see({ kind: "exited", reason: failure ?? gone });
    this.#unexplainedExit = failure === null ? this.#detection.verdict : null;
  }

  /**
   * A server whose files were deleted keeps running from memory, and would lose what it
   * acknowledges.
   */
  async #checkData(): Promise<void> {
    const { server, log, jobs, state } = this.#options;
    const identity = this.#identity;
    const directory = this.#dataDirectory;
    if (identity === null || this.#detection.run === "new") return;
    if (jobs().controlReason !== null || !isManaged(state().durable)) return;
    const isEmptied = directory !== null && await server.holdsNoData(directory) &&
      await server.emptyDataDirectory() !== null;
    const why = killReason({ kind: "dataCheck", emptyDirectory: isEmptied ? directory : null });
    if (why === null || identity !== this.#identity || jobs().controlReason !== null) return;
    log.write("error", `Killing the server because ${why}`, {});
    server.kill(identity);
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
    const { server, store, report } = this.#options;
    const wasForeign = this.#foreignServer !== null;
    // Read first, because a poll of the next process replaces it.
    const startedAt = store.current.memory.threads?.startedAt ?? Infinity;
    const found = await server.identify();
    if (await this.exits.closedBinlog(incarnationOf(found), startedAt)) {
      report({ ...this.#view, binlogClosed: true }, null);
    }
    this.#identity = found;
    this.#foreignServer = this.#identity === null ? server.foreignServer?.() ?? null : null;
    if (this.#identity !== null || this.#foreignServer !== null) this.starter.found();
    if (this.#identity !== null) {
      this.lacksData = false;
      return await this.#reportFound();
    }
    if (this.#foreignServer !== null) await server.stopStuckPackageServer?.();
    const directory = await server.emptyDataDirectory();
    this.lacksData = directory !== null;
    const failed = this.starter.failure();
    const foreignExited = wasForeign && this.#foreignServer === null;
    if (failed !== null || foreignExited || this.#view.health !== "dead") {
      this.#see({ kind: "down", reason: failed ?? "the server is not running" });
    }
    const controlReason = this.#options.jobs().controlReason;
    if (controlReason !== null) {
      if (requested) throw new Error(`Cannot start the server: ${controlReason}`);
      return;
    }
    const obstacle = this.#foreignServer ??
      (directory === null ? await this.starter.start(requested) : noData(directory));
    if (obstacle === undefined) return;
    this.#reportDown(obstacle);
    if (requested) throw new Error(obstacle);
  }

  /** A new process is starting, whoever started it, unless a full disk blocks it. */
  async #reportFound(): Promise<void> {
    const full = await noSpace(this.#options.server);
    if (this.#identity === null || this.#view.health !== "dead") return;
    this.#see({ kind: "down", reason: full ?? { name: "server_starting" } });
  }

  /** Reports each reason once. */
  #reportDown(reason: string | Reason): void {
    if (reason !== this.#view.ineligible) this.#see({ kind: "down", reason });
  }

  /** The restart backoff does not replace a more specific reason. */
  #reportBackoff(): void {
    if (this.#detection.verdict === this.#unexplainedExit) this.#reportDown(restartDelayed);
  }

  async #poll(): Promise<void> {
    const { clock, database, jobs } = this.#options;
    if (this.#leftToJob(jobs().controlReason ?? this.#foreignServer)) return;
    const { generation } = this.#detection;
    const begun = clock.now();
    const watching = () => {
      this.#see({ kind: "awake" });
      return !this.#stopped && !this.#leftToJob(jobs().controlReason);
    };
    const poll = await database.poll(pollMsMax, (late) => {
      if (watching()) this.#pollFailed(late);
    });
    if (!watching()) return;
    if (poll.kind === "failed") {
      if (generation === this.#detection.generation) this.#pollFailed(poll);
      return;
    }
    const before = this.#detection.stalls;
    this.#binlogBase = poll.facts.binlogBase;
    this.#dataDirectory = poll.facts.dataDirectory;
    this.#see({ kind: "answered", poll, begun, generation, located: this.#identity !== null });
    const { disk, binlog } = this.#detection.stalls;
    if (disk.probing && !before.disk.probing) void this.#probeDisk(poll.facts.binlogBase);
    if (binlog.overdue && !before.binlog.overdue && !binlog.stuck) {
      this.#options.log.write("warning", binlogStalled, {});
    }
  }

  #leftToJob(reason: string | null): boolean {
    if (reason !== null) this.#see({ kind: "controlled", reason });
    return reason !== null;
  }

  /** Also called repeatedly while a poll is late. */
  #pollFailed(poll: FailedPoll): void {
    const { server, clock } = this.#options;
    const identity = this.#identity;
    const detection = this.#detection;
    if (identity === null) return;
    // A killed process may close its sockets before the next process check.
    if (server.checkProcess(identity) === "dead") return this.#died();
    if (poll.reason === "denied") this.starter.refusedLogin();
    const unknown = this.#view.health === "unknown" && !hasStarted(detection, this.#moment());
    if (unknown && poll.reason !== "denied" && server.startProgress(identity).phase !== null) {
      return this.#see({ kind: "down", reason: { name: "server_starting" } });
    }
    if (needsSample(detection.stalls, poll, clock.now())) {
      this.#see({ kind: "sampled", use: server.readUse(identity) });
      void this.#readBinlog(identity, detection.stalls.silence.since);
    }
    const skipsNames = poll.reason === "loggingIn" && server.skipsNameResolve?.(identity);
    this.#see({ kind: "failed", poll: skipsNames ? { ...poll, skipsNames } : poll });
  }

  async #readBinlog(identity: ServerProcess, since: number): Promise<void> {
    if (this.#readsBinlogFor === since) return;
    this.#readsBinlogFor = since;
    const newest = await this.#newestBinlog(identity).catch(() => null);
    if (this.#readsBinlogFor === since) this.#readsBinlogFor = null;
    if (newest !== null) this.#see({ kind: "binlogRead", since, newest });
  }

  /** An agent that starts during an overload has no poll to locate the log. */
  async #newestBinlog(identity: ServerProcess): Promise<string> {
    const { server } = this.#options;
    const base = this.#binlogBase ?? await server.configuredBinlogBase(identity);
    // A poll may have reported the location meanwhile.
    return await server.newestBinlog(this.#binlogBase ??= base);
  }

  async #probeDisk(binlogBase: string): Promise<void> {
    const works = await this.#options.server.disksWork(binlogBase).catch(() => false);
    this.#see({ kind: "diskProbed", works });
  }
}
