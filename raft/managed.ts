/** Whether the agent manages its server, or only observes it. */
import type { Durable } from "./types.ts";

/**
 * An agent changes its server only after its cluster has started: the bootstrap is complete, or a
 * member has begun an election. A former member that lost its state file only observes until a
 * heartbeat lists it. Its server cannot complete a commit after another leader's election, because
 * the voters have stopped their receivers.
 */
export function isManaged({ membership, founding, term }: Durable): boolean {
  return membership !== null && (founding === null || term > 0);
}
