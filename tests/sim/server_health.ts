/**
 * One server goes through random conditions, while its agent polls, is suspended, restarts and
 * changes the server. A healthy server is never called hung, and a hung one is within its limit.
 */
import type { detect, Detection } from "../../agent/features/mysql/watch/detection.ts";
import { pollTimeoutMsMax } from "../../agent/features/mysql/watch/poll_failure.ts";
import { followerFacts } from "../fakes/mysql_server.ts";
import { Violation } from "./checkers.ts";
import { Clock } from "./clock.ts";
import { Detector, type Timeouts } from "./detector.ts";
import { Random } from "./random.ts";

interface Condition {
  readonly poll: "answers" | "late" | "refused";
  readonly log?: "grows" | "lockedAndGrows" | "locked";
  readonly works?: boolean;
  readonly diskFails?: boolean;
  /** The timeout after which it is hung. Without one it never is. */
  readonly limit?: keyof Timeouts | "none";
  /** A fence may then kill it. */
  readonly freezes?: boolean;
}

const conditions = {
  healthy: { poll: "answers" },
  slow: { poll: "answers", works: true },
  overloaded: { poll: "late", works: true, log: "grows" },
  largeCommit: { poll: "answers", works: true, log: "lockedAndGrows" },
  spinning: { poll: "late", works: true, limit: "busyMs" },
  logStalled: { poll: "answers", log: "locked", limit: "busyMs" },
  diskFrozen: {
    ...{ poll: "answers", log: "locked", diskFails: true },
    ...{ limit: "diskTimeoutMs", freezes: true },
  },
  frozen: { poll: "late", limit: "hungMs", freezes: true },
  stopped: { poll: "late", limit: "stoppedMs", freezes: true },
  shuttingDown: { poll: "refused", limit: "none" },
  dead: { poll: "refused" },
} as const satisfies Record<string, Condition>;
type Name = keyof typeof conditions;

const timings: readonly Timeouts[] = [
  { hungMs: 1_000, busyMs: 12_000, diskTimeoutMs: 1_000, stoppedMs: 300 },
  { hungMs: 3_000, busyMs: 12_000, diskTimeoutMs: 5_000, stoppedMs: 3_000 },
];
const pollEveryMs = 200;
const tickMs = 100;
const episodes = 8;
/** The polls and samples that a verdict needs in addition to its timeout. */
const slackMs = 1_500;

/** Runs one seed, and returns its violation with the events before it. */
export function runServerHealth(seed: number, step?: typeof detect): Violation | null {
  try {
    new Run(new Random(seed), step).run();
    return null;
  } catch (error) {
    if (error instanceof Violation) return error;
    throw error;
  }
}

class Run {
  readonly #clock = new Clock();
  readonly #random: Random;
  readonly #step: typeof detect | undefined;
  readonly #timeouts: Timeouts;
  readonly #events: string[] = [];
  #detector!: Detector;
  #name: Name = "healthy";
  /** The condition that a verdict refers to, which lasts until the agent has seen the recovery. */
  #episode = { name: "healthy" as Name, since: 0, until: Infinity };
  #cpuMs = 0;
  #written = 0;
  /** A slow response raises the timeouts. */
  #slowestMs = 0;
  #suspendedUntil = 0;
  /** When the agent last started or continued. */
  #runsSince = 0;
  #restartedAt = -Infinity;
  /** The start of the last poll that counted, and the last response of a healthy server. */
  #answeredAt = -Infinity;
  #respondedAt = -Infinity;
  #poll: { readonly begun: number; readonly generation: number; dueAt: number } | null = null;

  constructor(random: Random, step: typeof detect | undefined) {
    this.#random = random;
    this.#step = step;
    this.#timeouts = random.pick(timings);
  }

  get #condition(): Condition {
    return conditions[this.#name];
  }

  run(): void {
    const clock = this.#clock;
    const random = this.#random;
    this.#startAgent();
    this.#tick();
    for (let count = 0; count < episodes; count++) {
      this.#name = "healthy";
      const since = this.#episode.until = clock.now;
      while (this.#answeredAt < since + 2 * pollEveryMs) clock.run(clock.now + tickMs);
      const { verdict, frozen } = this.#detector.state;
      if (verdict.health !== "alive" || frozen) this.#fail("liveness", "it has not recovered");
      this.#name = random.pick(Object.keys(conditions) as Name[]);
      this.#episode = { name: this.#name, since: clock.now, until: Infinity };
      this.#note(this.#name);
      clock.run(clock.now + random.between(100, random.pick([1_500, 6_000, 16_000])));
      if (this.#name !== "shuttingDown") continue;
      this.#name = "dead";
      clock.run(clock.now + 500);
    }
  }

  #startAgent(): void {
    this.#poll = null;
    this.#answeredAt = -Infinity;
    this.#runsSince = this.#restartedAt = this.#clock.now;
    const detector: Detector = this.#detector = new Detector({
      clock: this.#clock,
      timeouts: this.#timeouts,
      ...this.#step && { detect: this.#step },
      server: {
        use: () => ({ cpuMs: this.#cpuMs, diskBytes: 0 }),
        newestBinlog: () => String(this.#written),
        diskWorks: () => !this.#condition.diskFails,
      },
      later: (afterMs, action) => this.#later(detector, afterMs, action),
      changed: (before, { kind }) => kind !== "begin" && this.#demandNeeded(before),
    });
    this.#clock.after(0, () => this.#beginPoll(detector));
  }

  /** Work of one agent process. A suspended one does it when it continues, in any order. */
  #later(detector: Detector, afterMs: number, action: () => void): void {
    this.#clock.after(afterMs, () => {
      if (this.#detector !== detector) return;
      const leftMs = this.#suspendedUntil - this.#clock.now;
      if (leftMs > 0) this.#later(detector, leftMs + this.#random.between(0, tickMs), action);
      else action();
    });
  }

  #tick(): void {
    const { now } = this.#clock;
    const random = this.#random;
    const { works, log } = this.#condition;
    this.#clock.after(tickMs, () => this.#tick());
    this.#cpuMs += tickMs * (works ? 0.5 : 0.01);
    if (log === "grows" || log === "lockedAndGrows") this.#written++;
    if (now < this.#suspendedUntil) return;
    this.#checkProcess();
    this.#demandDetected();
    if (random.chance(0.02)) this.#detector.see({ kind: "changed" });
    if (random.chance(0.002)) {
      this.#note("the agent restarts");
      this.#startAgent();
    } else if (random.chance(now - this.#runsSince < 1_000 ? 0.05 : 0.003)) {
      // A second suspension within one silence counts against the server.
      const hasResponded = this.#name === "healthy" && this.#respondedAt > this.#runsSince;
      const longestMs = hasResponded ? 20_000 : 2_000;
      this.#runsSince = this.#suspendedUntil = now + random.between(100, longestMs);
      this.#note(`the agent is suspended until ${Math.round(this.#suspendedUntil)}`);
    }
  }

  #checkProcess(): void {
    const detector = this.#detector;
    detector.see({ kind: "awake" });
    if (this.#name !== "dead") detector.see({ kind: "process", stopped: this.#name === "stopped" });
    else if (detector.state.verdict.health !== "dead") detector.see({ kind: "exited", reason: "" });
  }

  #beginPoll(detector: Detector): void {
    const { now } = this.#clock;
    const latencyMs = this.#random.between(1, this.#name === "slow" ? 500 : 20);
    this.#poll = { begun: now, generation: detector.state.generation, dueAt: now + latencyMs };
    this.#later(detector, Math.min(tickMs, latencyMs), () => this.#continuePoll(detector));
  }

  #continuePoll(detector: Detector): void {
    const { now } = this.#clock;
    const poll = this.#poll!;
    const condition = this.#condition;
    detector.see({ kind: "awake" });
    // After a suspension, the timer for a late poll may fire before the response is read.
    const missesResponse = now - this.#runsSince < tickMs && this.#random.chance(0.5);
    if (condition.poll === "refused") {
      if (this.#name === "dead") this.#checkProcess();
      else if (poll.generation === detector.state.generation) detector.failed("refused");
    } else if (condition.poll === "late" || now < poll.dueAt - 0.001 || missesResponse) {
      const hasNoGreeting = condition.freezes && this.#restartedAt > this.#episode.since;
      detector.failed(hasNoGreeting && condition.poll === "late" ? "loggingIn" : "timeout");
      const afterMs = condition.poll === "late" ? tickMs : Math.min(tickMs, poll.dueAt - now);
      return this.#later(detector, afterMs, () => this.#continuePoll(detector));
    } else {
      const locked = condition.log !== undefined;
      const facts = { ...followerFacts, blockedBinlogToken: locked ? String(this.#written) : null };
      const waitedMs = now - Math.min(poll.begun, locked ? this.#episode.since : Infinity);
      this.#slowestMs = Math.max(this.#slowestMs, waitedMs);
      if (!locked) this.#respondedAt = now;
      detector.answered({ kind: "seen", facts }, poll);
      if (poll.generation === detector.state.generation) this.#answeredAt = poll.begun;
    }
    this.#later(detector, pollEveryMs, () => this.#beginPoll(detector));
  }

  /** A server is called hung or frozen only after its timeout. */
  #demandNeeded(before: Detection): void {
    const { verdict, frozen } = this.#detector.state;
    const isHung = verdict !== before.verdict && this.#detector.isHung;
    if (!isHung && (!frozen || before.frozen)) return;
    const { name, since, until } = this.#episode;
    const { limit, freezes }: Condition = conditions[name];
    // The silence counts from the last response.
    const lastedMs = Math.min(this.#clock.now, until) - since + 2 * pollEveryMs;
    const isDue = limit !== undefined && (limit === "none" || lastedMs >= this.#timeouts[limit]);
    if (isDue && (freezes || !frozen)) return;
    this.#fail("primaryStays", `it is called ${frozen ? "frozen" : `hung (${verdict.reason})`}`);
  }

  #demandDetected(): void {
    const { limit, freezes } = this.#condition;
    if (limit === undefined) return;
    const { since } = this.#episode;
    const raisedMs = limit === "stoppedMs" ? 0 : Math.min(pollTimeoutMsMax, 20 * this.#slowestMs);
    const limitMs = limit === "none" ? 0 : Math.max(this.#timeouts[limit], raisedMs);
    if (this.#clock.now - Math.max(since, this.#runsSince) < limitMs + slackMs) return;
    const { state, isHung } = this.#detector;
    // An agent that has never had a response does not resume leading.
    if (this.#restartedAt > since - slackMs && state.verdict.health === "unknown") return;
    if (!isHung || freezes && !state.frozen) this.#fail("liveness", "it is not detected");
  }

  #note(event: string): void {
    this.#events.push(`${Math.round(this.#clock.now)} ${event}`);
  }

  #fail(checker: "liveness" | "primaryStays", message: string): never {
    this.#note(message);
    throw new Violation(checker, this.#events.slice(-6).join("; "));
  }
}
