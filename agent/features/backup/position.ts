/** The GTID set that is safe to archive: what the leader has committed, and no failover can rewind. */
import { quorum } from "../../../raft/quorum.ts";
import { acceptsWrites, type State } from "../../../raft/state.ts";
import { gtidPositions } from "../../base/schemas/positions.ts";
import type { LeaderPosition } from "./leader_archive.ts";

/** Null unless this node leads and its server is writable. */
export function leaderPosition(state: State): LeaderPosition | null {
  const { membership, term } = state.durable;
  if (!acceptsWrites(state) || membership === null) return null;
  const { cluster, override } = membership;
  // The committed set does not advance without lossless semi-sync, as with two voters or semi-sync disabled.
  // Clients see those commits anyway, and a failover that loses them starts a new history.
  const { k } = quorum(membership);
  const recorded = k > 0 && (state.server.waitsFor ?? 0) >= k;
  const committed = recorded ? state.durable.committed : state.server.position;
  // The committed set of an earlier term may include transactions that a forced failover discarded.
  if (committed === undefined || gtidPositions.markerTerm(committed, cluster) < term) return null;
  return { cluster, term, forcedTerm: override?.term ?? 0, committed };
}
