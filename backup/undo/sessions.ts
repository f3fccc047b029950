/** Which client sessions made the changes of a shape, in bounded memory. Pure. */
import type { Shape } from "./shapes.ts";
import { joined, type Stretch } from "./timeline.ts";

/** The thread ID that the binary log has for a transaction. Only one server's IDs can be compared. */
export interface Session {
  readonly id: number;
  /** The UUID of the server, or its beginning. Empty for any server. */
  readonly server: string;
}

const serverCharacters = 8;
/** A printed command names at most this many. */
export const sessionsMax = 32;
const namedMax = 5;
/** A session with less of a burst may be a short connection of the application. */
const sessionShareMin = 0.02;
const sessionTransactionsMin = 3;
/** The edges of a burst are estimates. */
const edgeMs = 1_000;
const loopMs = { pause: 1_000, whole: 60_000 };

/** As it is typed after --session. */
export function formatSession({ id, server }: Session): string {
  return server === "" ? `${id}` : `${id}@${server}`;
}

/** Null unless the text is ID or ID@UUID, of which the first eight characters suffice. */
export function parseSession(text: string): Session | null {
  const found = /^(\d{1,10})(?:@([\da-f]{8}[\da-f-]{0,28}))?$/.exec(text.toLowerCase());
  return found && { id: Number(found[1]), server: found[2] ?? "" };
}

export function sessionKey(thread: number, source: string): string {
  return `${thread}@${source.slice(0, serverCharacters)}`;
}

export function isSession({ id, server }: Session, source: string, thread: number | null): boolean {
  return id === thread && source.startsWith(server);
}

/** For each shape, the sessions with the most rows and the most recent ones. */
export class SessionCounts {
  readonly #byShape = new Map<Shape, Map<string, Stretch>>();

  add(shape: Shape, thread: number, stretch: Stretch): void {
    const own = this.#byShape.get(shape) ?? new Map<string, Stretch>();
    const key = sessionKey(thread, stretch.first.source);
    const earlier = own.get(key);
    this.#byShape.set(shape, own.set(key, earlier ? joined(earlier, stretch) : stretch));
    const keptMax = Math.max(2, Math.min(64, Math.floor(4_000 / this.#byShape.size)));
    if (own.size <= 4 * keptMax) return;
    const top = (by: (one: Stretch) => number) =>
      [...own].sort(([, one], [, other]) => by(other) - by(one)).slice(0, keptMax);
    const kept = [...top(({ rows }) => rows), ...top(({ last }) => last.at)];
    this.#byShape.set(shape, new Map(kept));
  }

  /** Whether one session made all changes of the shape, in a short loop. Its speed can vary a lot. */
  isOneLoop(shape: Shape): boolean {
    const [only, ...others] = this.#byShape.get(shape)?.values() ?? [];
    return only !== undefined && others.length === 0 && only.longestPauseMs <= loopMs.pause &&
      only.last.at - only.first.at <= loopMs.whole && only.rows < 2 * only.transactions;
  }

  /** The sessions with the most rows, and only of those confined to `stretch` if there are any. */
  largest(shape: Shape, stretch: Stretch): ReadonlyMap<string, number> {
    const all = [...this.#byShape.get(shape) ?? []];
    const confined = all.filter(([, one]) => liesWithin(one, stretch));
    const counts = (confined.length > 0 ? confined : all).map(([key, { rows }]) =>
      [key, rows] as const
    );
    return new Map(counts.sort(([, one], [, other]) => other - one).slice(0, namedMax));
  }

  /** The few sessions that made much of `burst`, and no such change at another time. */
  confinedTo(shape: Shape, burst: Stretch) {
    const chosen = [...this.#byShape.get(shape) ?? []].filter(([, one]) =>
      one.transactions >= sessionTransactionsMin && one.rows >= sessionShareMin * burst.rows &&
      liesWithin(one, burst)
    );
    if (chosen.length === 0 || chosen.length > sessionsMax) return null;
    const stretches = chosen.map(([, one]) => one);
    const own = stretches.reduce(joined);
    const { first, last } = joined(own, burst);
    return {
      sessions: chosen.map(([key]) => parseSession(key)!),
      // The whole burst is in the range, because the first changes of a session may have been dropped.
      stretch: { ...own, first, last },
    };
  }
}

export function liesWithin({ first, last }: Stretch, burst: Stretch): boolean {
  return first.at >= burst.first.at - edgeMs && last.at <= burst.last.at + edgeMs;
}
