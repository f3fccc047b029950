/**
 * Watches the server beside the agent: glances at its process, a look inside it a few
 * times a second, and a restart when it died. Reports views; decides nothing.
 */
import type { ServerFacts } from "../../mysql/facts/facts.ts";
import { messageOf } from "../../lib/message_of.ts";
import {
  noRestarts,
  noteAnswer,
  noteStart,
  type RestartHistory,
  restartWaitMs,
  usualStartMsMax,
} from "../../mysql/server/restart.ts";
import type { Reason } from "../../raft/reason.ts";
import { reasonMessage } from "../../raft/reason_messages.ts";
import { type ServerView, UNSEEN_SERVER } from "../../raft/types.ts";
import { BinlogProgress } from "./binlog_progress.ts";
import {
  classifyPollFailure,
  type FailedPoll,
  pollTimeoutMsMax,
  type SuccessfulPoll,
  type Unhealthy,
} from "./poll_failure.ts";
import { gone, keepsDying, noData, noProcess, noSpace } from "./not_started.ts";
import type { ServerIdentity } from "../ports.ts";
import { Periodic, type PeriodicOptions } from "../../lib/periodic.ts";
import { ServerRun } from "./server_run.ts";
import { SourceReach } from "./source_reach.ts";
import {
  incarnationOf,
  type StepMemory,
  unreachableView,
  viewOf,
  type WaitMemory,
  watchStep,
  watchWaiting,
} from "./view.ts";
import type { WatchOptions } from "./watch_options.ts";

/** A process that somebody stopped is hung at once; this much is forgiven. */
const stoppedMaxMs = 260;
/** A dead server is started again after the hand-over, not beside it: both want the processor. */
const restartAfterMs = 500;
/** Replicas that have not got in after so long never will. */
const enteringMsMax = 60_000;
/** How often the files of a running server are looked for. */
const dataEveryMs = 1_000;
/** A killed server's sockets can stay open for over 100 ms, but /proc shows its death at once. */
const processCheckEveryMs = 20;
/** How often to search for mysqld while it is not running. */
const searchEveryMs = 100;

/** The watch over one server. Everything it starts ends with `stop`. */
export class Watch {
  readonly run = new ServerRun();
  readonly #options: WatchOptions;
  #identity: ServerIdentity | null = null;
  /** Why what answers is not our server; then nobody looks into it. */
  #stranger: string | null = null;
  #view: ServerView = UNSEEN_SERVER;
  #facts: ServerFacts | null = null;
  #factsAt = -Infinity;
  readonly #reach: SourceReach;
  #step: StepMemory = { runningSince: null, source: "" };
  #log = new BinlogProgress();
  #waiting: WaitMemory = { since: null, executed: "" };
  /** Looks that began before the last change of the server are not believed. */
  #generation = 0;
  #stoppedSince: number | null = null;
  #slowestLookMs = 0;
  #restarts: RestartHistory = noRestarts;
  #restartAt = -Infinity;
  #stopped = false;
  #unfit = { because: null as Reason | null, until: -Infinity };
  /** It was started here and has not answered since. */
  #starting = false;
  /** Who runs the server; null until it is found or started. */
  #startedBy: "agent" | "other" | null = null;
  /** Somebody waits for a start that he asked for, whatever the monitor thinks. */
  #startWish: PromiseWithResolvers<void> | null = null;
  #soughtAt = -Infinity;
  readonly #tasks: Readonly<Record<"find" | "poll" | "data" | "process", Periodic>>;

  constructor(options: WatchOptions) {
    this.#options = options;
    this.#reach = new SourceReach(options);
    const onError = (error: unknown) =>
      options.log.write("error", `Cannot watch the server: ${messageOf(error)}`, {});
    const task = (run: PeriodicOptions["run"], intervalMs: PeriodicOptions["intervalMs"]) =>
      new Periodic({ clock: options.clock, run, intervalMs, onError });
    this.#tasks = {
      find: task(() => this.#findProcess(), null),
      poll: task(() => this.#look(), options.lookEveryMs),
      data: task(() => this.#checkData(), dataEveryMs),
      process: task(() => this.#glance(), processCheckEveryMs),
    };
  }

  get facts(): ServerFacts | null {
    return this.#facts;
  }

  get identity(): ServerIdentity | null {
    return this.#identity;
  }

  /** Is a start of this agent under way, and likely to be over soon? */
  get starting(): boolean {
    const tookMs = this.#options.clock.now() - (this.#restarts.startedAt ?? -Infinity);
    return this.#starting && this.#view.health === "dead" && tookMs < usualStartMsMax;
  }

  /** Is the server left to whoever started it, also after a crash? */
  get observesOnly(): boolean {
    return this.#startedBy === "other" && !this.#options.managed();
  }

  /** Monotonic time of the last look that was answered. */
  get factsAt(): number {
    return this.#factsAt;
  }

  /** Monotonic time of the last look, -Infinity while the server does not answer. */
  get answeredAt(): number {
    return this.#facts === null ? -Infinity : this.#factsAt;
  }

  /** The state of the server in few words. */
  get condition(): string {
    const { health, unfit } = this.#view;
    return unfit === null ? health : `${health}: ${reasonMessage(unfit)}`;
  }

  start(): void {
    this.#factsAt = this.#options.clock.now();
    for (const task of Object.values(this.#tasks)) task.start();
  }

  stop(): void {
    this.#stopped = true;
    this.#startWish?.reject(new Error("Cannot start the server as the agent ends"));
    for (const task of Object.values(this.#tasks)) task.stop();
  }

  /** Starts the server unless it runs, at once; rejects with the reason when that cannot be done. */
  startNow(): Promise<void> {
    if (this.#identity !== null) return Promise.resolve();
    this.#startWish ??= Promise.withResolvers<void>();
    this.#tasks.find.runNow();
    return this.#startWish.promise;
  }

  /** A promotion failed here: for a while somebody else should try. */
  unfitFor(ms: number, because: Reason): void {
    this.#unfit = { because, until: this.#options.clock.now() + ms };
  }

  /** The server was changed on purpose: what was read before says nothing any more. */
  changed(): void {
    this.#generation++;
  }

  /** Something waits for the next look: it is taken at once. */
  hurry(): void {
    this.#tasks.poll.runNow();
  }

  #glance(): void {
    if (this.#stopped) return;
    const identity = this.#identity;
    const { clock, server } = this.#options;
    if (identity === null) {
      if (clock.now() - this.#soughtAt >= searchEveryMs) this.#tasks.find.runNow();
      return;
    }
    const life = server.glance(identity);
    if (life === "dead") return this.#died();
    if (life !== "stopped") {
      this.#stoppedSince = null;
      return;
    }
    this.#stoppedSince ??= clock.now();
    if (clock.now() - this.#stoppedSince >= stoppedMaxMs && this.#view.health !== "hung") {
      this.#silent("hung", "the server process is stopped (SIGSTOP)");
    }
  }

  #died(): void {
    this.#identity = null;
    this.run.ended();
    this.#restartAt = this.#options.clock.now() + restartAfterMs;
    this.#stoppedSince = null;
    this.changed();
    this.#silent("dead", this.#startFailed() ?? gone);
  }

  /** Says once why a start came to nothing; null when it was no start that failed. */
  #startFailed(): string | null {
    if (!this.#starting) return null;
    this.#starting = false;
    const said = this.#options.server.whyItDied().replaceAll("\n", " | ");
    this.#options.log.write("warning", `The server ended during its start; ${said}`, {});
    return "it ended during its start: its error log says why";
  }

  /** Without its files a server goes on from memory, and what it acknowledges dies with it. */
  async #checkData(): Promise<void> {
    const { server, log, apart, managed } = this.#options;
    const identity = this.#identity;
    if (identity === null || !this.run.answered || apart() !== null || !managed()) return;
    const folder = await server.emptyDataFolder();
    if (folder === null || identity !== this.#identity || apart() !== null) return;
    const why = `its data folder ${JSON.stringify(folder)} holds no data any more`;
    log.write("error", `Killing the server, as ${why}: it must not acknowledge anything`, {});
    server.kill(identity);
  }

  #silent(health: Unhealthy, because: string): void {
    this.#view = unreachableView(this.#view, health, because);
    this.#facts = null;
    this.#log = new BinlogProgress();
    this.#options.report(this.#view, null);
  }

  /** Knows the process by pid and start time; starts it when it should run and does not. */
  async #findProcess(): Promise<void> {
    const wish = this.#startWish;
    // Nobody asks for another search meanwhile.
    this.#soughtAt = Infinity;
    try {
      await this.#findOrStart(wish !== null);
    } catch (error) {
      if (wish === null) throw error;
      wish.reject(error);
    } finally {
      this.#soughtAt = this.#options.clock.now();
    }
    if (wish === null) return;
    wish.resolve();
    this.#startWish = null;
  }

  async #findOrStart(wished: boolean): Promise<void> {
    if (this.#identity !== null) return;
    const { clock, server, log, monitor } = this.#options;
    this.#identity = await server.identify();
    this.#stranger = this.#identity === null ? server.stranger?.() ?? null : null;
    if (this.#identity !== null || this.#stranger !== null) this.#startedBy ??= "other";
    const waits = this.#identity === null ? null : await noSpace(server);
    if (waits !== null && this.#view.health === "dead") this.#notStarted(waits, false);
    if (this.#identity !== null) return;
    const folder = await server.emptyDataFolder();
    const failed = this.#startFailed();
    if (failed !== null || this.#view.health !== "dead") {
      this.#silent("dead", failed ?? "the server is not running");
    }
    const apart = this.#options.apart();
    if (apart !== null) {
      if (wished) throw new Error(`Cannot start the server: ${apart}`);
      return;
    }
    if (this.#stranger !== null) return this.#notStarted(this.#stranger, wished);
    if (folder !== null) return this.#notStarted(noData(folder), wished);
    if (wished) {
      this.#restarts = noRestarts;
    } else {
      if (clock.now() < this.#restartAt || !monitor() || this.observesOnly) return;
      if (restartWaitMs(this.#restarts, clock.now()) > 0) return this.#heldBack();
    }
    const hindrance = await this.#options.hindrance(wished);
    if (hindrance !== null) return this.#notStarted(hindrance, false);
    const full = await noSpace(server);
    if (full !== null) return this.#notStarted(full, wished);
    this.#restarts = noteStart(this.#restarts, clock.now());
    const why = wished ? "an operator asked for it" : "it is not running";
    log.write("warning", `Starting the server, as ${why}`, {});
    this.#starting = true;
    this.#startedBy = "agent";
    try {
      await server.start();
      this.#silent("dead", "it was started and does not answer yet");
    } catch (error) {
      this.#starting = false;
      this.#silent("dead", noProcess(error));
      throw error;
    }
  }

  /** Any other reason says more. */
  #heldBack(): void {
    if (this.#view.unfit === gone) this.#silent("dead", keepsDying);
  }

  #notStarted(because: string, wished: boolean): void {
    if (this.#view.unfit !== because) this.#silent("dead", because);
    if (wished) throw new Error(because);
  }

  async #look(): Promise<void> {
    const { clock, database, hungMs, stillMs, apart } = this.#options;
    if (this.#leftToJob(apart() ?? this.#stranger)) return;
    const generation = this.#generation;
    const begun = clock.now();
    const patienceMs = Math.min(pollTimeoutMsMax, Math.max(hungMs(), 20 * this.#slowestLookMs));
    const look = await database.look(patienceMs);
    if (this.#stopped || generation !== this.#generation || apart() !== null) return;
    if (look.kind === "failed") return this.#lookFailed(look, patienceMs);
    const log = this.#log;
    const limits = { begun, now: clock.now(), patienceMs, stillMs: stillMs() };
    const { stuck, news, waitedMs } = log.see(look.facts, limits);
    if (stuck) this.#fail("slow", "its binary log does not move: look at its disk");
    if (news !== null) this.#options.log.write("warning", news, {});
    this.#log = log;
    if (stuck) return;
    // Slow is not dead: that stretches the patience, and is forgotten slowly.
    this.#slowestLookMs = Math.max(look.stalled ? 0 : waitedMs, this.#slowestLookMs * 0.98);
    this.#seen(look, begun);
  }

  /** What a job does to the server is none of the protocol's business: for it there is no server. */
  #leftToJob(apart: string | null): boolean {
    if (apart === null) return false;
    if (this.#view.health !== "dead" || this.#view.unfit !== apart) this.#silent("dead", apart);
    // Its looks begin anew afterwards: a closed door is no sign of a server that goes down.
    this.run.forget();
    this.#factsAt = this.#options.clock.now();
    return true;
  }

  #seen({ facts, replicasEnter = false }: SuccessfulPoll, at: number): void {
    const { clock, errant, following, leaderEnd, report } = this.#options;
    this.#factsAt = clock.now();
    this.#facts = facts;
    if (this.#identity !== null) this.run.answers();
    this.#starting = false;
    this.#restarts = noteAnswer(this.#restarts, this.#factsAt);
    const seen = { at: this.#factsAt, end: leaderEnd() };
    const { memory, inStep } = watchStep(this.#step, facts, seen);
    this.#step = memory;
    const waiting = watchWaiting(this.#waiting, facts, this.#factsAt);
    this.#waiting = waiting.memory;
    const waitedMs = this.#factsAt - (waiting.memory.since ?? this.#factsAt);
    this.#view = viewOf(facts, {
      at,
      incarnation: incarnationOf(this.#identity),
      errant: errant(facts, following()),
      inStep,
      sourceLost: this.#reach.lost(facts, leaderEnd()),
      // Another leader would wait for the same logins.
      blocked: waiting.blocked && !(replicasEnter && waitedMs < enteringMsMax),
      before: this.#view,
      unfit: this.#options.unwanted() ??
        (this.#factsAt < this.#unfit.until ? this.#unfit.because : null),
    });
    report(this.#view, facts);
  }

  #lookFailed(look: FailedPoll, patienceMs: number): void {
    if (this.#identity === null) return;
    // The sockets of a process that was killed close a moment before anybody looks for it.
    if (this.#options.server.glance(this.#identity) === "dead") return this.#died();
    if (look.reason === "refused") this.run.refuses();
    const silentMs = this.#options.clock.now() - this.#factsAt;
    const judged = classifyPollFailure(look, { answered: this.run.answered, silentMs, patienceMs });
    const { health } = this.#view;
    if (judged === null || (health === "dead" && look.reason !== "denied")) return;
    // A server that hangs greets nobody either.
    if (health === "hung" && look.reason === "entering") return;
    this.#fail(judged.health, judged.because);
  }

  /** Says it once; a growing silence is not news. */
  #fail(health: Unhealthy, because: string): void {
    if (this.#view.health === "hung" && health !== "unknown") return;
    if (this.#view.health === health && this.#view.unfit === because) return;
    this.#silent(health, because);
  }
}
