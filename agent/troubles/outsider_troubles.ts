/**
 * Servers outside of the cluster whose acknowledgements count all the same: MySQL takes one from everybody who
 * asks for semi-sync. A client is told "committed" then, and no member that could lead has its write. Pure.
 */
import type { Acknowledger } from "../../mysql/replication/acknowledgers.ts";
import type { Trouble } from "./trouble.ts";

/** Since when each session has been seen, by its id. */
export type OutsiderMemory = ReadonlyMap<number, number>;
export const noOutsiders: OutsiderMemory = new Map();

/** A member's server may have got another UUID a moment ago. */
const momentMs = 5_000;
/**
 * The session of a host that lost its power stays for a quarter of an hour, until the kernel gives it up, and
 * that host may be back with another UUID. It logged in by an account of the cluster.
 */
const leftBehindMs = 1_200_000;

/** What the leader sees; `members` are the UUIDs of the members' servers, null where one did not tell. */
export function outsiderTroubles(
  memory: OutsiderMemory,
  sessions: readonly Acknowledger[],
  { members, at }: { readonly members: readonly (string | null)[]; readonly at: number },
): { readonly memory: OutsiderMemory; readonly troubles: readonly Trouble[] } {
  const strange = sessions.filter(({ serverUuid, ofCluster }) =>
    !members.includes(serverUuid) && !(ofCluster && members.includes(null))
  );
  const next = new Map(strange.map(({ id }) => [id, memory.get(id) ?? at]));
  const troubles = strange.filter(({ id, ofCluster }) =>
    at - (next.get(id) ?? at) >= (ofCluster ? leftBehindMs : momentMs)
  ).map(({ user, host, serverUuid }): Trouble => ({
    name: "outsider_acknowledges",
    sentence: `a server that is no member, ${host} (login ${user}, server_uuid ` +
      `${
        serverUuid || "unknown"
      }), acknowledges commits, so a failover may lose what clients were ` +
      "told is committed: switch the replica half of semi-sync off there, also in its my.cnf, and " +
      "restart its receiver",
  }));
  return { memory: next, troubles };
}
