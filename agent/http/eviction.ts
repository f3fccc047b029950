/** Chooses the anonymous connections to close when a new one exceeds a limit. */
import {
  ANONYMOUS_CONNECTIONS_MAX,
  ANONYMOUS_CONNECTIONS_PER_ADDRESS_MAX,
  EVICTION_GRACE_MS,
} from "./limits.ts";

export interface Evictable {
  readonly remote: string;
  readonly openedAt: number;
}

/**
 * A new connection is never refused, because it may be a health check or a peer. The least recently
 * used one of the same address is closed instead, or of the address with the most connections.
 */
export class AnonymousConnections<Entry extends Evictable> {
  /** Each set is ordered by last use. */
  readonly #byAddress = new Map<string, Set<Entry>>();
  #count = 0;

  /** Returns the connections to close; they are no longer counted. */
  add(entry: Entry): readonly Entry[] {
    const own = this.#byAddress.get(entry.remote) ?? new Set();
    this.#byAddress.set(entry.remote, own.add(entry));
    this.#count++;
    const evicted: Entry[] = [];
    for (const other of own) {
      if (own.size <= ANONYMOUS_CONNECTIONS_PER_ADDRESS_MAX) break;
      if (entry.openedAt - other.openedAt < EVICTION_GRACE_MS) break;
      this.delete(other);
      evicted.push(other);
    }
    if (this.#count <= ANONYMOUS_CONNECTIONS_MAX) return evicted;
    const [oldest = entry] = this.#byAddress.values().reduce((a, b) => b.size > a.size ? b : a);
    this.delete(oldest);
    return [...evicted, oldest];
  }

  markUsed(entry: Entry): void {
    const own = this.#byAddress.get(entry.remote);
    if (own?.delete(entry)) own.add(entry);
  }

  delete(entry: Entry): void {
    const own = this.#byAddress.get(entry.remote);
    if (!own?.delete(entry)) return;
    this.#count--;
    if (own.size === 0) this.#byAddress.delete(entry.remote);
  }
}
