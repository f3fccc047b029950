/** Remembers each member's host name and last response, for the time when it is down. */
import { isDeepStrictEqual } from "node:util";
import { membersMax } from "../../../schemas/status.ts";
import type { Store } from "../../../state/store.ts";
import type { Context } from "../../context.ts";

type Options = Pick<Context, "date"> & { readonly store: Pick<Store, "current" | "remember"> };

/** The result of calling one member. `hostName` is absent if it did not respond. */
export interface Contact {
  readonly id: string;
  readonly responded: boolean;
  readonly hostName?: string | undefined;
}

/** A shorter absence is not stored, so that the write does not delay the votes of a failover. */
const storedAfterMs = 60_000;

export class MemberContacts {
  /** The evicted hosts whose agent responds. Only the leader asks them. */
  runningEvicted: readonly string[] = [];
  /** The members whose version is too old to work with this one. */
  tooOld: readonly string[] = [];
  readonly #options: Options;
  #lastSeen: Readonly<Record<string, string>>;

  constructor(options: Options) {
    this.#options = options;
    this.#lastSeen = options.store.current.memory.lastSeen ?? {};
  }

  /** By id, as ISO times. */
  get lastSeen(): Readonly<Record<string, string>> {
    return this.#lastSeen;
  }

  /** Takes one contact for each member. Writes nothing while they all keep responding. */
  async record(contacts: readonly Contact[]): Promise<void> {
    const { store, date } = this.#options;
    const now = date();
    const seen = contacts.flatMap(({ id, responded }) => {
      const time = responded ? new Date(now).toISOString() : this.#lastSeen[id];
      return time === undefined ? [] : [[id, time] as const];
    });
    this.#lastSeen = Object.fromEntries(seen);
    const absent = seen.filter(([, time]) => now - Date.parse(time) >= storedAfterMs);
    const { hostNames = {}, lastSeen = {} } = store.current.memory;
    const next = { hostNames: updated(hostNames, contacts), lastSeen: Object.fromEntries(absent) };
    if (isDeepStrictEqual(next, { hostNames, lastSeen })) return;
    await store.remember(next);
  }
}

/** Former members keep their names, because the history mentions them. */
function updated(before: Readonly<Record<string, string>>, contacts: readonly Contact[]) {
  const former = Object.entries(before).filter(([known]) =>
    !contacts.some(({ id }) => id === known)
  );
  const current = contacts.flatMap(({ id, hostName = before[id] }) =>
    hostName === undefined ? [] : [[id, hostName] as const]
  );
  return Object.fromEntries([...former, ...current].slice(-membersMax));
}
