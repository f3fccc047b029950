/** Detects a primary from which too few replicas can replicate, while another node could lead. */
import type { Leader } from "./state.ts";
import { type Config, EMPTY_POSITION, type Millis, type NodeId } from "./types.ts";
import { hasAnswered, replicates, unreplicableSet } from "./peer_status.ts";
import { otherCouldServe } from "./followable.ts";
import { memberOf, otherVoters, quorum, votesNeeded } from "./quorum.ts";
import { dataRefusal } from "./vote.ts";

/**
 * Blocked commits alone are no reason to resign, because another primary would wait too. The leader
 * resigns if a quorum reports that it is not replicating from here, and one of those nodes could
 * lead. A node that lacks purged transactions does not count: it would lead without them, and must
 * be rebuilt instead. The leader also yields to a member with the same data and a longer binary
 * log.
 */
export function checkReplicasConnected(config: Config, state: Leader, at: Millis): Leader {
  const { membership } = state.durable;
  if (membership === null || state.server.health !== "blocked") {
    return { ...state, noReplicasSince: null };
  }
  const unconnected = otherVoters(membership, config.id).filter((id) =>
    state.replies[id] !== undefined && !replicates(config, state, id) &&
    hasAnswered(config, state, { id, at })
  );
  const able = unconnected.some((id) =>
    state.replies[id]?.ineligible === null && unreplicableSet(config, state, id) === EMPTY_POSITION
  );
  const replaceable = (able || couldElect(config, state, unconnected)) &&
    unconnected.length >= quorum(membership).q;
  if (!replaceable && !otherCouldServe(config, state, at)) {
    return { ...state, noReplicasSince: null };
  }
  return { ...state, noReplicasSince: state.noReplicasSince ?? at };
}

/**
 * Whether these nodes have transactions that this leader lacks, and could elect one of themselves.
 * The leader then won with a term marker that no other node has received or ever will.
 */
function couldElect(config: Config, state: Leader, ids: readonly NodeId[]): boolean {
  const { membership } = state.durable;
  if (state.stage !== "promoting" || membership === null) return false;
  const position = (id: NodeId) => state.replies[id]?.position ?? EMPTY_POSITION;
  return ids.some((id) => {
    const candidate = position(id);
    if (config.positions.contains(state.base.position, candidate)) return false;
    const votes = ids.filter((voter) =>
      dataRefusal(config, membership.cluster, { candidate, promised: position(voter) }) === null
    );
    return memberOf(membership, id)?.kind === "voter" && votes.length >= votesNeeded(membership);
  });
}
