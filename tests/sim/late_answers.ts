/**
 * Late replies, which are held until the requester has persisted a later term or stopped waiting. A
 * merely slow network would not delay them that long.
 */
import type { Message } from "../../raft/model/message.ts";
import type { Clock } from "./clock.ts";
import type { Random } from "./random.ts";

interface Held {
  readonly asker: number;
  /** The requester's term when the reply was held. */
  readonly term: number;
  readonly deliver: () => void;
}

/** Whether the message is a reply. */
export function isAnswer(message: Message): boolean {
  return /(Reply|verdict)$/.test(message.kind);
}

/** The share of a node's replies that are held during the fault. */
const heldPart = 0.5;
const longestMs = 3000;

export class LateAnswers {
  readonly #clock: Clock;
  readonly #random: Random;
  /** The number of active faults that hold each node's replies. */
  readonly #struck = new Map<number, number>();
  #held: Held[] = [];

  /** `dice` is a separate generator, so runs without this fault are unchanged. */
  constructor(clock: Clock, random: Random) {
    this.#clock = clock;
    this.#random = random;
  }

  /** Delays the replies to this node for the given time. */
  strike(asker: number, forMs: number): void {
    this.#struck.set(asker, this.#count(asker) + 1);
    this.#clock.after(forMs, () => this.#struck.set(asker, this.#count(asker) - 1));
  }

  /** Ends the fault and delivers the held replies. */
  heal(): void {
    this.#struck.clear();
    this.#release(this.#held);
  }

  /** Holds an arriving reply. False if it is not held. */
  takes(asker: number, term: number, deliver: () => void): boolean {
    if (this.#count(asker) <= 0 || !this.#random.chance(heldPart)) return false;
    const held: Held = { asker, term, deliver };
    this.#held.push(held);
    this.#clock.after(this.#random.between(100, longestMs), () => this.#release([held]));
    return true;
  }

  /** A node has persisted its state: delivers the replies to its requests of earlier terms. */
  recorded(asker: number, term: number): void {
    const due = this.#held.filter((held) => held.asker === asker && held.term < term);
    if (due.length === 0) return;
    this.#clock.after(this.#random.between(0, 40), () => this.#release(due));
  }

  #release(due: readonly Held[]): void {
    const released = this.#held.filter((held) => due.includes(held));
    this.#held = this.#held.filter((held) => !due.includes(held));
    for (const { deliver } of released) deliver();
  }

  #count(asker: number): number {
    return this.#struck.get(asker) ?? 0;
  }
}
