/**
 * The event loop of the Raft core, and the only caller of `step`. It handles one event at a time.
 * The results of effects come back as events through the same queue.
 *
 * A failed write of the state file counts as a crash: the core starts again, which fences the server.
 * Until a write succeeds, the loop is suspended: it gets no message, command or tick, so the node
 * promises nothing that is not on disk.
 */
import { persisting } from "../../../../raft/roles/common.ts";
import type { Effect } from "../../../../raft/model/effect.ts";
import type { Event } from "../../../../raft/model/event.ts";
import type { State } from "../../../../raft/model/state.ts";
import { nextDeadline, start, step } from "../../../../raft/step.ts";
import type { Durable } from "../../../../raft/model/types.ts";
import { StateWriteError } from "../../../state/store.ts";
import type { Context } from "../../context.ts";

/**
 * The queue grows this long only if the disk stalls. New events are then dropped if that is safe.
 */
const queueMax = 1_024;

/**
 * Operation results occur only once. They are bounded, because no operation starts while the disk
 * stalls. A rewind is also reported only once; without it the node would keep the rewound
 * transactions in `promised`. Polls and messages repeat, and requests time out.
 */
const neverDropped: ReadonlySet<Event["kind"]> = new Set(
  [
    "receiverStopped",
    "promoted",
    "fenced",
    "vipReleased",
    "demoted",
    "waitCountSet",
    "opFailed",
    "rewound",
  ] as const,
);

const handledWhileSuspended: ReadonlySet<Event["kind"]> = new Set([
  ...neverDropped,
  "server",
  "leave",
]);
const writeAgainMs = 1_000;

export interface LoopOptions extends Pick<Context, "protocol" | "clock" | "date" | "seed"> {
  readonly durable: Durable;
  /** Resolves when the effect is done, or, for an operation, when it has begun. */
  readonly interpret: (effect: Effect) => Promise<void> | void;
  /** False stops the loop before it enters that state or runs its effects. */
  readonly accepts?: (state: State) => boolean;
  /** Called after every event, before its effects. */
  readonly changed: (state: State) => void;
  /** Called when an event is dropped because the queue is full. */
  readonly dropped: (event: Event) => void;
  /** Called with the error of a failed state write, and with null when one has succeeded again. */
  readonly suspended: (error: Error | null) => void;
}

/** Runs the Raft core until it is stopped or an invariant is violated. */
export class Loop {
  readonly #options: LoopOptions;
  readonly #queue: Event[] = [];
  #state: State;
  #first: readonly Effect[];
  #wake: () => void = () => {};
  #stopped = false;
  /** When the state file is written again; null unless the loop is suspended. */
  #writeAt: number | null = null;
  /** Work that runs between two events. */
  readonly #between: (() => Promise<void>)[] = [];

  constructor(options: LoopOptions) {
    this.#options = options;
    const begin = { at: options.clock.now(), date: options.date(), seed: options.seed };
    [this.#state, this.#first] = start(options.protocol, options.durable, begin);
  }

  get state(): State {
    return this.#state;
  }

  /** Queues an event. A full queue drops it, unless it is in `neverDropped`. */
  post(event: Event): void {
    if (this.#stopped) return;
    const full = this.#queue.length >= queueMax;
    if (full && !neverDropped.has(event.kind)) return this.#options.dropped(event);
    this.#queue.push(event);
    this.#wake();
  }

  stop(): void {
    this.#stopped = true;
    this.#wake();
  }

  /**
   * Runs `decide` between two events. If it returns a durable state, the protocol starts again from that one,
   * and the waiting events are dropped.
   */
  restart(decide: (state: State) => Promise<Durable | null>): Promise<void> {
    const { promise, resolve, reject } = Promise.withResolvers<void>();
    this.#between.push(async () => {
      const unwritable = () => reject(new Error("The state file cannot be written: see xenon why"));
      if (this.#writeAt !== null) return unwritable();
      const durable = await decide(this.#state).catch(reject);
      if (durable) {
        this.#queue.length = 0;
        await this.#perform([persisting(durable), ...this.#startAgain(durable)]);
      }
      if (this.#writeAt === null) resolve();
      else unwritable();
    });
    this.#wake();
    return promise;
  }

  /** Runs until `stop()`. Rejects if an invariant is violated. */
  async run(): Promise<void> {
    this.#options.changed(this.#state);
    await this.#perform(this.#first);
    while (!this.#stopped) {
      while (this.#between.length > 0) await this.#between.shift()?.();
      if (this.#options.clock.now() >= (this.#writeAt ?? Infinity)) await this.#writeAgain();
      const event = this.#queue.shift() ?? await this.#sleep();
      if (event === null) continue;
      if (this.#writeAt !== null && !handledWhileSuspended.has(event.kind)) continue;
      const [next, effects] = step(this.#options.protocol, this.#state, event);
      if (this.#options.accepts?.(next) === false) return this.stop();
      this.#state = next;
      this.#options.changed(next);
      await this.#perform(effects);
    }
  }

  /** Runs effects in order, so that state is on disk before the next message is sent. */
  async #perform(effects: readonly Effect[]): Promise<void> {
    try {
      for (const effect of effects) {
        if (this.#writeAt === null || effect.kind !== "persist") {
          await this.#options.interpret(effect);
        }
      }
    } catch (error) {
      if (!(error instanceof StateWriteError)) throw error;
      await this.#suspend(error);
    }
  }

  async #suspend(error: StateWriteError): Promise<void> {
    const { clock, suspended } = this.#options;
    const { durable, seed, op: lastOp } = this.#state;
    this.#writeAt = clock.now() + writeAgainMs;
    suspended(error);
    await this.#perform(this.#startAgain(durable, { seed, lastOp }));
  }

  #startAgain(durable: Durable, kept?: { seed: number; lastOp: number }): readonly Effect[] {
    const { protocol, clock, date, seed, changed } = this.#options;
    const begin = { at: clock.now(), date: date(), seed, ...kept };
    const [next, effects] = start(protocol, durable, begin);
    this.#state = next;
    changed(next);
    return effects;
  }

  async #writeAgain(): Promise<void> {
    const { clock, interpret, suspended } = this.#options;
    try {
      await interpret(persisting(this.#state.durable));
      this.#writeAt = null;
      suspended(null);
    } catch (error) {
      if (!(error instanceof StateWriteError)) throw error;
      this.#writeAt = clock.now() + writeAgainMs;
    }
  }

  /** Sleeps until the next event or deadline. Returns a tick for a deadline. */
  async #sleep(): Promise<Event | null> {
    const { clock, protocol } = this.#options;
    const { promise, resolve } = Promise.withResolvers<void>();
    const waitMs = Math.max(
      0,
      (this.#writeAt ?? nextDeadline(protocol, this.#state)) - clock.now(),
    );
    const cancel = Number.isFinite(waitMs) ? clock.after(waitMs, resolve) : () => {};
    this.#wake = resolve;
    await promise;
    cancel();
    this.#wake = () => {};
    if (this.#queue.length + this.#between.length > 0 || this.#stopped) return null;
    return { kind: "tick", at: clock.now() };
  }
}
