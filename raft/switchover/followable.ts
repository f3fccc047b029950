/**
 * Determines which member could replicate from which, because a source cannot send purged binary logs.
 * Detects a primary from which too few replicas can replicate, while another node could lead.
 */
import type { Leader } from "../model/state.ts";
import {
  type Config,
  EMPTY_POSITION,
  type Membership,
  type Millis,
  type NodeId,
  type Position,
} from "../model/types.ts";
import { couldFinishInstead, mayHaveStalledReplicas } from "./downtime.ts";
import { connected, hasAnswered, replicates, unreplicableSet } from "../roles/peer_status.ts";
import {
  ackers,
  memberOf,
  otherVoters,
  quorum,
  reducedCount,
  votesNeeded,
  waitCount,
} from "../model/quorum.ts";
import { replaces } from "../sites/seed.ts";
import { dataRefusal } from "../election/term_marker.ts";

/** A replica that could not follow a possible primary. */
export interface Gap {
  readonly source: NodeId;
  readonly missing: Position;
}

/** The first eligible member from which `id` could not replicate, or null. */
export function gapToOthers({ positions }: Config, state: Leader, id: NodeId): Gap | null {
  const { membership } = state.durable;
  const replica = state.replies[id];
  // A replica with errant transactions has more than it reports.
  if (membership === null || replica === undefined || replica.errant) return null;
  for (const { id: source } of ackers(membership)) {
    const reply = state.replies[source];
    if (source === id || reply?.ineligible !== null) continue;
    const { purged, position } = reply;
    // Purged transactions outside `position` are errant, and no replica needs them.
    const needed = positions.subtract(purged, positions.subtract(purged, position));
    const missing = positions.subtract(needed, replica.position);
    if (missing !== EMPTY_POSITION) return { source, missing };
  }
  return null;
}

/**
 * Whether too few members can replicate from this leader, while enough could from another member
 * with the same data.
 */
function otherCouldServe(config: Config, state: Leader, at: Millis): boolean {
  const { contains } = config.positions;
  const { membership } = state.durable;
  if (membership === null) return false;
  const k = waitCount(state.durable);
  const others = ackers(membership).flatMap(({ id }) => {
    const reply = id === config.id ? undefined : state.replies[id];
    return reply !== undefined && hasAnswered(config, state, { id, at }) ? [{ ...reply, id }] : [];
  });
  const able = others.filter(({ id }) => unreplicableSet(config, state, id) === EMPTY_POSITION);
  if (able.length >= k) return false;
  return able.some(({ id, ineligible, position, purged }) => {
    if (ineligible !== null || !contains(position, state.base.position)) {
      return false;
    }
    const replicas = others.filter((other) => other.id !== id && contains(other.position, purged));
    // This node would replicate from it too.
    return replicas.length + 1 >= k;
  });
}

/**
 * Blocked commits alone are no reason to resign, because another primary would wait too. The leader
 * resigns if a quorum reports that it is not replicating from here, and one of those nodes could
 * lead. During a promotion, that quorum may include the leader. A node that lacks purged transactions does not count: it would lead without them, and must
 * be rebuilt instead. The leader also yields to a member with the same data and a longer binary
 * log.
 */
export function checkReplicasConnected(config: Config, state: Leader, at: Millis): Leader {
  const { membership } = state.durable;
  // Each attempt to read a deleted binary log looks like a running receiver, and like progress.
  const stillFailing = state.noReplicasSince !== null &&
    state.server.healthWarning === "binlog_missing" &&
    !otherVoters(membership, config.id).some((id) =>
      replicates(config, state, id) && state.replies[id]?.caughtUp
    );
  if (stillFailing) return state;
  // A replica that the network cuts off counts even if no commit is waiting, because the same fault
  // may keep the clients from writing.
  const isBlocked = state.server.health === "blocked" || yieldsToCutOffReplica(config, state, at);
  if (membership === null || !isBlocked) {
    return { ...state, noReplicasSince: null };
  }
  if (!isReplaceable(config, state, membership, at) && !otherCouldServe(config, state, at)) {
    return { ...state, noReplicasSince: null };
  }
  return { ...state, noReplicasSince: state.noReplicasSince ?? at };
}

/**
 * Whether this leader resigns instead of continuing alone, because its replica cannot reach its server.
 * Clients may not reach it either, and after one unreplicated write no other server could take over.
 */
export function yieldsToCutOffReplica(config: Config, state: Leader, at: Millis): boolean {
  const { paused, replies, durable: { membership } } = state;
  if (membership === null || membership.reduced || paused) return false;
  if (reducedCount(state.durable, config.minAcknowledgements) !== 0) return false;
  const isCutOff = otherVoters(membership, config.id).some((id) =>
    replies[id]?.sourceUnreachable && replies[id].ineligible === null &&
    hasAnswered(config, state, { id, at })
  );
  return isCutOff && isReplaceable(config, state, membership, at);
}

/** Whether a voter could take over from this leader, whose commits are blocked. */
function isReplaceable(config: Config, state: Leader, membership: Membership, at: Millis): boolean {
  const unconnected = otherVoters(membership, config.id).filter((id) =>
    state.replies[id] !== undefined && !replicates(config, state, id) &&
    hasAnswered(config, state, { id, at })
  );
  const able = unconnected.filter((id) =>
    state.replies[id]?.ineligible === null && unreplicableSet(config, state, id) === EMPTY_POSITION
  );
  const { q } = quorum(membership);
  if (unconnected.length >= q) return able.length > 0 || couldElect(config, state, unconnected);
  if (connected(config, state, at).length < waitCount(state.durable)) {
    return couldFinishInstead(config, state, { ids: able, at });
  }
  const eligible = otherVoters(membership, config.id).filter((id) =>
    state.replies[id]?.ineligible === null
  );
  return mayHaveStalledReplicas(config, state, at) &&
    couldFinishInstead(config, state, { ids: eligible, at });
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
    if (replaces(config, membership.cluster, { seeded: state.base.position, former: candidate })) {
      return false;
    }
    const votes = ids.filter((voter) =>
      dataRefusal(config, membership.cluster, { candidate, promised: position(voter) }) === null
    );
    return memberOf(membership, id)?.kind === "voter" && votes.length >= votesNeeded(membership);
  });
}
