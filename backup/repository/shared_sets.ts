/**
 * Lets the GTID sets of a catalog share their memory. Each rebuild adds a server UUID to all later
 * sets, and each failed election a gap between the term markers, while neighbors differ in little.
 */
import { emptySet, type GtidSet, type Interval } from "../../mysql/gtid.ts";

type Sources = GtidSet["sources"];
type Intervals = readonly Interval[];

const changesMax = 32;

export class SetSharer {
  #previous = emptySet.sources;
  /** The last set that was stored whole. */
  #base = emptySet.sources;

  /** Returns an equal set. */
  share({ sources }: GtidSet): GtidSet {
    const changes = new Map<string, Intervals>();
    let added = 0;
    sources.forEach((intervals, key) => {
      const based = this.#base.get(key);
      if (based === undefined) added++;
      if (based === intervals || isSame(based, intervals)) return;
      changes.set(key, reusing(this.#previous.get(key), intervals));
    });
    const isSimilar = sources.size > changesMax && changes.size <= changesMax &&
      sources.size === this.#base.size + added;
    if (isSimilar) return { sources: this.#previous = new ChangedSources(this.#base, changes) };
    const whole = sources.keys().map((key) =>
      [key, changes.get(key) ?? this.#base.get(key)!] as const
    );
    return { sources: this.#previous = this.#base = new Map(whole) };
  }
}

function isEqual(a: Interval | undefined, b: Interval): a is Interval {
  return a === b || (a?.first === b.first && a.last === b.last);
}

function isSame(known: Intervals | undefined, own: Intervals): known is Intervals {
  return known?.length === own.length && own.every((one, at) => isEqual(known[at], one));
}

function reusing(known: Intervals | undefined, own: Intervals): Intervals {
  if (isSame(known, own)) return known;
  return own.map((one, at) => isEqual(known?.[at], one) ? known[at]! : one);
}

/** The sources of `base`, some of them replaced, and further ones. */
class ChangedSources implements Sources {
  readonly size: number;
  readonly #base: Sources;
  readonly #changes: Sources;

  constructor(base: Sources, changes: Sources) {
    this.#base = base;
    this.#changes = changes;
    this.size = base.size + changes.keys().filter((key) => !base.has(key)).toArray().length;
  }

  get(key: string): Intervals | undefined {
    return this.#changes.get(key) ?? this.#base.get(key);
  }

  has(key: string): boolean {
    return this.get(key) !== undefined;
  }

  /** In the order of the keys, like that of any set. */
  forEach(visit: (intervals: Intervals, key: string, map: Sources) => void): void {
    const changed = [...this.#changes].reverse();
    this.#base.forEach((intervals, key) => {
      let isReplaced = false;
      while (changed.length > 0 && changed.at(-1)![0] <= key) {
        const [other, own] = changed.pop()!;
        visit(own, other, this);
        isReplaced = other === key;
      }
      if (!isReplaced) visit(intervals, key, this);
    });
    for (const [key, own] of changed.reverse()) visit(own, key, this);
  }

  entries(): MapIterator<[string, Intervals]> {
    const entries: [string, Intervals][] = [];
    this.forEach((intervals, key) => entries.push([key, intervals]));
    return entries.values();
  }

  keys(): MapIterator<string> {
    return this.entries().map(([key]) => key);
  }

  values(): MapIterator<Intervals> {
    return this.entries().map(([, intervals]) => intervals);
  }

  [Symbol.iterator](): MapIterator<[string, Intervals]> {
    return this.entries();
  }
}
