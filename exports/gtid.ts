/** The entry point "xenon/gtid": GTID set arithmetic, without any dependency. */
import {
  compare,
  contains,
  count,
  format,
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
  compare,
  contains,
  count,
  format,
  intersect,
  isEmpty,
  parse,
  subtract,
  union,
} as const;
