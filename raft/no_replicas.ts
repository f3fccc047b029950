/** A leader from whom nobody can replicate, while another one could lead. */
import type { Leader } from "./state.ts";
import type { Config, Millis, NodeId } from "./types.ts";
import { EMPTY_POSITION } from "./types.ts";
import { hasAnswered, replicates, unreplicableSet } from "./peer_status.ts";
import { otherCouldServe } from "./followable.ts";
import { memberOf, otherVoters, quorum, votesNeeded } from "./quorum.ts";
import { dataRefusal } from "./vote.ts";

/**
 * Commits that wait for acknowledgements are no reason to give up: another leader would wait too.
 * They are one when a quorum says that it cannot receive from here, and one of it could lead. Who lacks what
 * this binary log does not have could only lead without that: he must be copied from here.
 * It also yields to a member that has its data and a longer binary log.
 */
export function checkReplicasConnected(config: Config, state: Leader, at: Millis): Leader {
  const { membership } = state.durable;
  if (membership === null || state.server.health !== "blocked") {
    return { ...state, deafSince: null };
  }
  const deaf = otherVoters(membership, config.id).filter((id) =>
    state.replies[id] !== undefined && !replicates(config, state, id) &&
    hasAnswered(config, state, { id, at })
  );
  const able = deaf.some((id) =>
    state.replies[id]?.unfit === null && unreplicableSet(config, state, id) === EMPTY_POSITION
  );
  const replaceable = (able || couldElect(config, state, deaf)) &&
    deaf.length >= quorum(membership).q;
  if (!replaceable && !otherCouldServe(config, state, at)) {
    return { ...state, deafSince: null };
  }
  return { ...state, deafSince: state.deafSince ?? at };
}

/**
 * Do these nodes hold what this one lacks, so that they cannot follow it, and could elect one of themselves?
 * It won by a marker that nobody else has ever got, and nobody will.
 */
function couldElect(config: Config, state: Leader, ids: readonly NodeId[]): boolean {
  const { membership } = state.durable;
  if (state.stage !== "promoting" || membership === null) return false;
  const held = (id: NodeId) => state.replies[id]?.held ?? EMPTY_POSITION;
  return ids.some((id) => {
    const candidate = held(id);
    if (config.positions.contains(state.base.position, candidate)) return false;
    const votes = ids.filter((voter) =>
      dataRefusal(config, membership.cluster, { candidate, promised: held(voter) }) === null
    );
    return memberOf(membership, id)?.kind === "voter" && votes.length >= votesNeeded(membership);
  });
}
