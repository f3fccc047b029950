/**
 * How long until the next look at the server. A follower that has everything of a leader that writes nothing has
 * nothing to tell: it is looked at once a second until a heartbeat says that the leader wrote, or that it is another.
 */
import type { ServerView } from "../../raft/types.ts";
import type { LeaderEnd } from "./view.ts";

const restingEveryMs = 1_000;
/** A killed server's sockets stay open for a tenth of a second and more; its process tells at once. */
const leaderGlanceMs = 20;
/** Nobody waits for the death of a follower's. */
const followerGlanceMs = 200;
/** How often a server is looked for that is not there. */
export const searchEveryMs = 100;

/** How often the process of a server is glanced at. Each time costs a sleeping agent a fifth of a millisecond. */
export function processCheckEveryMs(
  { follows, runs }: Readonly<Record<"follows" | "runs", boolean>>,
): number {
  if (!follows) return leaderGlanceMs;
  return runs ? followerGlanceMs : searchEveryMs;
}

/** One for each server. */
export class PollInterval {
  readonly #usualMs: number;
  /** Where the leader's binary log ended when the server had all of it; null while it does not rest. */
  #end: string | null = null;
  /** Until then nobody asked the server, so that its silence means nothing. */
  #unaskedUntil = -Infinity;

  constructor(usualMs: number) {
    this.#usualMs = usualMs;
  }

  get everyMs(): number {
    return this.#end === null ? this.#usualMs : Math.max(this.#usualMs, restingEveryMs);
  }

  get unaskedUntil(): number {
    return this.#unaskedUntil;
  }

  /** A look begins. */
  looked(at: number): void {
    // A silent server is not given more time than one that was looked at all the while.
    if (this.#end !== null) this.#unaskedUntil = at - this.#usualMs;
    this.#end = null;
  }

  /** What a look showed; `end` is null for a server that does not follow. */
  seen({ health, inStep, unapplied, unfit }: ServerView, end: LeaderEnd | null): void {
    const settled = health === "alive" && inStep && unapplied === 0 && unfit === null;
    this.#end = settled && end !== null ? end.logEnd : null;
  }

  /** Is its rest over, as the leader wrote, is another one, or is not heard of any more? */
  ends(end: LeaderEnd | null): boolean {
    return this.#end !== null && end?.logEnd !== this.#end;
  }
}
