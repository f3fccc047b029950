/**
 * xenon as a library: a client for the HTTP API (`createApiClient`, with a token), a client for the agents' RPC
 * methods (`createClient`, with the cluster secret), and GTID set arithmetic.
 *
 * This example finds the primary, and the transactions that each replica lacks:
 *
 * ```ts
 * import { createClient, gtid } from "xenon";
 *
 * const agent = Deno.env.get("XENON_AGENT") ?? "127.0.0.1:8801";
 * using client = createClient({ secret: Deno.env.get("XENON_SECRET") ?? null });
 *
 * const { leader, members, sentence } = await client.status(agent);
 * if (leader === "") throw new Error(`There is no primary: ${sentence}`);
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
 * Importing this module reads no file and opens no connection. "xenon/api" and "xenon/gtid" export
 * the HTTP client and the GTID sets separately.
 *
 * @module
 */
export * from "./exports/api.ts";
export * from "./exports/gtid.ts";
export {
  CallError,
  type CallFailure,
  type CallLimits,
  type CallOptions,
  type Client,
  type ClientOptions,
  createClient,
} from "./agent/transport/rpc/client.ts";
export type { ReleasedStatus as NodeStatus, Role } from "./agent/schemas/status.ts";
