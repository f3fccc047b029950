/**
 * One replica under the real thread tracking and the real plan for following. Polls on two
 * connections, the agent's and an operator's START and STOP, errors and restarts come in random order.
 */
import type { ServerFacts } from "../../mysql/facts/facts.ts";
import { planStopReceiver } from "../../mysql/plans/plan_apply.ts";
import { follow } from "../../mysql/plans/plan_follow.ts";
import { type Plan, run, type Statement } from "../../mysql/plans/plan.ts";
import { threadStatement } from "../../mysql/plans/statements.ts";
import {
  isHeld,
  newTracking,
  type Observation,
  type ThreadName,
  threadNames,
  type Tracking,
  trackThreads,
} from "../../mysql/replication/thread_tracking.ts";
import { starts, stops } from "../../mysql/replication/threads.ts";
import { followerWith } from "../fakes/mysql_server.ts";
import { Violation } from "./checkers.ts";
import { Clock } from "./clock.ts";
import { Random } from "./random.ts";

/** The rules under test. Injected bugs replace them. */
export interface ThreadRules {
  readonly track: typeof trackThreads;
  readonly follow: typeof follow;
}

export const realThreadRules: ThreadRules = { track: trackThreads, follow };

interface Thread {
  /** Who stopped it; null while it runs. */
  readonly by: "operator" | "agent" | "error" | "kill" | "restart" | null;
  readonly since: number;
  /** The agent has had every chance to know that it ran before this stop, or runs now. */
  readonly known: boolean;
}

type Threads = Record<ThreadName, Thread>;
/** Yields the milliseconds to wait. */
type Task<T = void> = Generator<number, T, void>;

const pollEveryMs = 100;
/** Longer than any poll and the interval before it. */
const noticeMs = 1_500;
const statementMsMax = 1_000;
/** A receiver that runs for so many polls after a STOP without a result has not got that STOP. */
const lostStopPolls = 400;

/** Runs one seed, and returns its violation with the events before it. */
export function runReplicaThreads(seed: number, rules = realThreadRules): Violation | null {
  try {
    new Run(new Random(seed), rules).run();
    return null;
  } catch (error) {
    if (error instanceof Violation) return error;
    throw error;
  }
}

class Run {
  readonly #clock = new Clock();
  readonly #random: Random;
  readonly #rules: ThreadRules;
  readonly #events: string[] = [];
  readonly #threads: Threads;
  #server = { run: 1, up: true, ending: false, source: "a", kills: 0, stops: 0 };
  /** When the last slow STOP takes effect. Later statements wait for it. */
  #lockedUntil = 0;
  /** The leader that the agent follows; null in an election. */
  #goal: string | null = "a";
  /** As for a clone, or to resize the applier. */
  #pausesApplier = false;
  #tracking = newTracking(null);
  #agent = { number: 0, since: 0, up: false, busy: false, statements: 0 };
  /** For how many more polls a STOP of the agent may be taken as pending. */
  readonly #doubt = { receiver: 0, applier: 0 };

  constructor(random: Random, rules: ThreadRules) {
    this.#random = random;
    this.#rules = rules;
    const running = { by: null, since: 0, known: false };
    this.#threads = { receiver: running, applier: running };
  }

  run(): void {
    const clock = this.#clock;
    const random = this.#random;
    this.#startAgent();
    clock.run(noticeMs);
    const actions = this.#actions().filter(() => random.chance(0.7));
    for (let count = 0; count < 25 && actions.length > 0; count++) {
      random.pick(actions)();
      const hasLostStop = this.#doubt.receiver > 0 && this.#goal !== null &&
        this.#threads.receiver.by === null && random.chance(0.3);
      clock.run(
        clock.now + (hasLostStop ? 60_000 : random.between(0, random.pick([30, 500, 2_500]))),
      );
    }
    this.#goal ??= "a";
    clock.run(clock.now + 10_000);
    for (const name of threadNames) {
      const { by } = this.#threads[name];
      if (by === null || this.#tracking.record?.[name] === "operator") continue;
      this.#fail("liveness", `the ${name} is neither held nor started (stopped by ${by})`);
    }
  }

  #actions(): readonly (() => void)[] {
    const random = this.#random;
    const some = () => random.pick([["receiver"], ["applier"], threadNames] as const);
    const elect = () => {
      this.#goal = this.#goal === null || random.chance(0.4) ? random.pick(["a", "b"]) : null;
      this.#note(`the leader is ${this.#goal}`);
    };
    return [
      ...[elect, elect, () => this.#operatorStops(some()), () => this.#operatorStarts(some())],
      ...[() => this.#operatorStops(some()), () => this.#operatorStarts(threadNames)],
      () => this.#stop(["receiver"], "error"),
      () => (this.#server.kills++, random.chance(0.5) && this.#stop(["receiver"], "kill")),
      () => {
        const goal = this.#goal;
        const forMs = random.between(200, 1_000);
        this.#goal = null;
        this.#clock.run(this.#clock.now + forMs);
        this.#goal = goal;
        if (random.chance(0.3)) this.#restartAgent();
      },
      () => this.#pausesApplier = true,
      () => this.#restartServer(),
      () => this.#restartAgent(),
      () => this.#spawn(this.#poll()),
    ];
  }

  #stop(names: readonly ThreadName[], by: Thread["by"]): void {
    const { now } = this.#clock;
    for (const name of names) {
      const thread = this.#threads[name];
      if (thread.by !== null) continue;
      const isSteady = this.#agent.up && now - Math.max(thread.since, this.#agent.since) > noticeMs;
      const known = (thread.known || isSteady) && this.#doubt[name] <= 0;
      this.#threads[name] = { by, since: now, known };
      this.#note(`${by} stops the ${name}`);
    }
  }

  #operatorStops(names: readonly ThreadName[]): void {
    if (!this.#server.up || this.#server.ending || this.#clock.now < this.#lockedUntil) return;
    this.#server.stops++;
    this.#stop(names, "operator");
  }

  #operatorStarts(names: readonly ThreadName[]): void {
    if (!this.#server.up || this.#server.ending || this.#clock.now < this.#lockedUntil) return;
    const { applier } = this.#threads;
    // After a restart, starting only the receiver means that the applier is to stay stopped.
    if (applier.by === "restart") {
      this.#threads.applier = { ...applier, by: "operator", known: false };
    }
    this.#start(names, "operator");
  }

  #start(names: readonly ThreadName[], by: "operator" | "agent"): void {
    for (const name of names) {
      const thread = this.#threads[name];
      if (thread.by === null) continue;
      this.#threads[name] = { by: null, since: this.#clock.now, known: false };
      this.#note(`${by} starts the ${name}`);
      if (by === "operator" || thread.by !== "operator" || !thread.known) continue;
      this.#fail("holdStays", "that undoes an operator's STOP");
    }
  }

  /** A crash, or a shutdown by the agent, in which the threads end before the sessions. */
  #restartServer(): void {
    const clock = this.#clock;
    const server = this.#server;
    const random = this.#random;
    if (!server.up || server.ending) return;
    const isClean = this.#agent.up && !this.#agent.busy && random.chance(0.5);
    this.#note(isClean ? "the agent shuts the server down" : "the server crashes");
    server.ending = true;
    if (isClean) this.#see({ kind: "shutdown" });
    this.#stop(threadNames, "restart");
    const end = () => {
      server.up = false;
      for (const name of threadNames) {
        // A STOP that no poll has seen leaves no trace.
        const isKept = this.#threads[name].known && this.#tracking.record?.[name] === "operator" &&
          this.#threads[name].by === "operator";
        if (!isKept) this.#threads[name] = { by: "restart", since: clock.now, known: false };
      }
      clock.after(random.between(500, 1_500), () => {
        this.#server = {
          ...server,
          run: server.run + 1,
          up: true,
          ending: false,
          kills: 0,
          stops: 0,
        };
        this.#lockedUntil = 0;
      });
    };
    if (isClean) clock.after(300, end);
    else end();
  }

  #restartAgent(): void {
    if (!this.#agent.up || this.#server.ending) return;
    this.#note("the agent dies");
    this.#agent = { ...this.#agent, number: this.#agent.number + 1, up: false };
    this.#clock.after(this.#random.between(10, 1_000), () => this.#startAgent());
  }

  #startAgent(): void {
    this.#tracking = newTracking(this.#tracking.record);
    this.#agent = { ...this.#agent, since: this.#clock.now, up: true, busy: false };
    if (this.#doubt.receiver > 0) this.#doubt.receiver = lostStopPolls;
    this.#spawn(this.#watch());
  }

  #spawn(task: Task<unknown>, { number } = this.#agent): void {
    if (!this.#agent.up || this.#agent.number !== number) return;
    const { done, value } = task.next();
    if (!done) this.#clock.after(value, () => this.#spawn(task, { ...this.#agent, number }));
  }

  #see(seen: Observation): Tracking {
    return this.#tracking = this.#rules.track(this.#tracking, seen);
  }

  #delayMs(): number {
    return this.#random.between(0.2, this.#random.chance(0.05) ? 150 : 3);
  }

  *#watch(): Task {
    for (;; yield pollEveryMs) {
      const { statements } = this.#agent;
      const wasIdle = !this.#agent.busy;
      const facts = yield* this.#poll();
      if (facts === null || this.#agent.busy) continue;
      const isFresh = wasIdle && statements === this.#agent.statements;
      this.#spawn(this.#reconcile(isFresh ? facts : null));
    }
  }

  /** As mysql/facts/read_facts.ts does. */
  *#poll(): Task<ServerFacts | null> {
    const { mark } = this.#tracking;
    const { run } = this.#server;
    yield this.#delayMs();
    if (!this.#server.up || this.#server.run !== run) return null;
    const threads = { ...this.#threads };
    const facts = this.#facts();
    yield this.#delayMs();
    const pending = this.#tracking.reading;
    const { reading } = this.#see({ kind: "receiver", facts });
    if (reading !== null && reading !== pending) {
      this.#spawn(this.#readCounters(reading));
      if (reading.baseline !== undefined) yield 10;
    }
    const before = this.#tracking.record;
    const tracking = this.#see({ kind: "poll", facts, mark, isMember: true });
    this.#doubt.receiver--;
    for (const name of threadNames) {
      const { by } = threads[name];
      // In doubt, a KILL counts as a STOP.
      if (by === "operator" || by === "kill" || before?.[name] === "operator") continue;
      if (tracking.record?.[name] !== "operator") continue;
      this.#fail("holdStays", `the ${name} is held, although ${by} stopped it`);
    }
    const [receiver = false, applier = false] = threadNames.map((n) => isHeld(tracking, facts, n));
    return { ...facts, operator: { receiver, applier, hold: null, delaySeconds: 0 } };
  }

  *#readCounters(reading: NonNullable<Tracking["reading"]>): Task {
    yield this.#delayMs();
    const { up, kills, stops } = this.#server;
    yield this.#delayMs();
    this.#see({ kind: "counters", reading, counters: up ? { kills, stops } : null });
  }

  #facts(): ServerFacts {
    const { receiver, applier } = this.#threads;
    return followerWith({
      startedAt: this.#server.run,
      uptimeSeconds: this.#clock.now / 1_000,
      replication: {
        sourceHost: this.#server.source,
        receiver: receiver.by === null ? "running" : "stopped",
        applier: applier.by === null ? "running" : "stopped",
        receiverErrorNumber: receiver.by === "error" ? 13114 : 0,
      },
    });
  }

  *#reconcile(fresh: ServerFacts | null): Task {
    const { run } = this.#server;
    this.#agent.busy = true;
    const facts = fresh ?? (yield* this.#poll());
    const plan = facts === null || facts.startedAt !== run ? undefined : this.#plan(facts);
    for (const statement of plan?.kind === "run" ? plan.statements : []) {
      if (this.#server.run !== run || !(yield* this.#execute(statement, facts!))) break;
    }
    this.#agent.busy = false;
  }

  #plan(facts: ServerFacts): Plan | undefined {
    const pauses = this.#pausesApplier && facts.replication?.applier === "running";
    this.#pausesApplier = false;
    if (pauses) return run(threadStatement(facts, "stopApplier"));
    if (this.#goal === null) return planStopReceiver(facts);
    const source = { host: this.#goal, port: 3306, user: "repl", password: "secret" };
    return this.#rules.follow(facts, { source, acknowledge: true });
  }

  /** As `ReplicationThreads.track` does. False if the statement failed. */
  *#execute({ kind }: Statement, facts: ServerFacts): Task<boolean> {
    const clock = this.#clock;
    const random = this.#random;
    const server = this.#server;
    const threads = starts[kind] ?? stops[kind];
    const isStop = kind in stops;
    const source = this.#goal ?? server.source;
    this.#agent.statements++;
    if (threads !== undefined) this.#see({ kind: isStop ? "stop" : "start", threads });
    // An operator's STOP leaves no trace between a poll and the STOP or START that follows from it.
    const excuse = () => {
      for (const name of threads ?? []) {
        const thread = this.#threads[name];
        const isUnseen = thread.by === null || thread.since >= 1_000 * facts.uptimeSeconds;
        const isDue = isStop || facts.replication?.[name] === "stopped";
        if (isUnseen && isDue) this.#threads[name] = { ...thread, known: false };
      }
    };
    if (isStop) excuse();
    if (isStop) { for (const name of threads ?? []) this.#doubt[name] = lostStopPolls; }
    const isSlow = (isStop || threads === undefined) && random.chance(0.3);
    const afterMs = Math.max(0, this.#lockedUntil - clock.now) +
      (isSlow ? random.between(0, 1.5 * statementMsMax) : this.#delayMs());
    // A statement that timed out is killed. Only a STOP that has begun still takes effect.
    const timesOut = afterMs > statementMsMax;
    if (!timesOut || isStop && random.chance(0.5)) {
      if (isStop) this.#lockedUntil = clock.now + afterMs;
      const { number } = this.#agent;
      clock.after(afterMs, () => {
        if (this.#server !== server || server.ending) return;
        if (!isStop && this.#agent.number !== number) return;
        if (isStop) server.stops++;
        excuse();
        if (threads === undefined) server.source = source;
        else if (isStop) this.#stop(threads, "agent");
        else this.#start(threads, "agent");
      });
    }
    yield Math.min(afterMs, statementMsMax) + this.#delayMs();
    const failed = timesOut || server.ending;
    if (threads === undefined) return !failed;
    const outcome = isStop ? "stopped" : "started";
    this.#see({ kind: failed ? "unknown" : outcome, threads });
    for (const name of failed || isStop ? [] : threads) {
      this.#doubt[name] = 0;
      this.#threads[name] = { ...this.#threads[name], known: this.#threads[name].by === null };
    }
    return !failed;
  }

  #note(event: string): void {
    this.#events.push(`${Math.round(this.#clock.now)} ${event}`);
  }

  #fail(checker: "holdStays" | "liveness", message: string): never {
    this.#note(message);
    throw new Violation(checker, this.#events.slice(-12).join("; "));
  }
}
