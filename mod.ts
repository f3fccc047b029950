/**
 * xenon as a library: ask the agents of a cluster, and compute with the GTID sets that they answer.
 *
 * Where do writes go, and does a replica have what was written?
 *
 * ```ts
 * import { createClient, gtid } from "xenon";
 *
 * const agent = Deno.env.get("XENON_AGENT") ?? "127.0.0.1:8801";
 * using client = createClient({ secret: Deno.env.get("XENON_SECRET") ?? null });
 *
 * const { leader, members, sentence } = await client.status(agent);
 * if (leader === "") throw new Error(`nobody leads: ${sentence}`);
 * const { mysql } = await client.status(leader);
 * console.log(`writes go to ${mysql.endpoint}`);
 *
 * const written = gtid.parse(mysql.executed);
 * for (const member of members) {
 *   const { mysql } = await client.status(member);
 *   const missing = gtid.subtract(written, gtid.parse(mysql.executed));
 *   console.log(`${member} lacks ${gtid.count(missing)} transactions`);
 * }
 * ```
 *
 * Importing it does nothing: no file is read and nothing connects before the first call.
 *
 * @module
 */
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
} from "./mysql/gtid.ts";

export {
  CallError,
  type CallLimits,
  type CallOptions,
  type Client,
  type ClientOptions,
  createClient,
} from "./agent/rpc/client.ts";
export type { CallFailure } from "./agent/rpc/peers.ts";
export type { NodeStatus, Role } from "./agent/status/wire_status.ts";
export type { GtidOrder, GtidSet, Interval } from "./mysql/gtid.ts";

/**
 * Sets of global transaction identifiers as immutable values.
 *
 * ```ts
 * import { gtid } from "xenon";
 * import assert from "node:assert/strict";
 *
 * const server = "3e11fa47-71ca-11e1-9e33-c80aa9429562";
 * const leader = gtid.parse(`${server}:1-120`);
 * const replica = gtid.parse(`${server}:1-100:105`);
 *
 * assert.equal(gtid.compare(replica, leader), "behind");
 * assert.equal(gtid.contains(leader, replica), true);
 * assert.equal(gtid.format(gtid.subtract(leader, replica)), `${server}:101-104:106-120`);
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
