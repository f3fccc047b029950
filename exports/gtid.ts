/** The entry point "xenon/gtid": GTID set arithmetic, without any dependency. */
import {
  compare,
  contains,
  count,
  format,
  type GtidSet,
  intersect,
  isEmpty,
  parse,
  subtract,
  union,
} from "../mysql/gtid.ts";

export type { GtidOrder, GtidSet, Interval } from "../mysql/gtid.ts";

/**
 * GTID sets as immutable values.
 *
 * ```ts
 * import { gtid } from "xenon/gtid";
 * import assert from "node:assert/strict";
 *
 * const server = "3e11fa47-71ca-11e1-9e33-c80aa9429562";
 * const primary = gtid.parse(`${server}:1-120`);
 * const replica = gtid.parse(`${server}:1-100:105`);
 *
 * assert.equal(gtid.compare(replica, primary), "behind");
 * assert.equal(gtid.contains(primary, replica), true);
 * assert.equal(gtid.format(gtid.subtract(primary, replica)), `${server}:101-104:106-120`);
 * ```
 */
export const gtid = {
  compare: onSets(compare),
  contains: onSets(contains),
  count: onSets(count),
  format: onSets(format),
  intersect: onSets(intersect),
  isEmpty: onSets(isEmpty),
  parse,
  subtract: onSets(subtract),
  union: onSets(union),
} as const;

/** A JavaScript program has no type check that would reject the text of a set. */
function onSets<Sets extends GtidSet[], Result>(operation: (...sets: Sets) => Result) {
  return (...sets: Sets): Result => {
    // Array methods such as map() pass further arguments.
    if (sets.slice(0, operation.length).every((set) => set?.sources instanceof Map)) {
      return operation(...sets);
    }
    throw new TypeError("Expected a GTID set; convert a text with gtid.parse() first");
  };
}
