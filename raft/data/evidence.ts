/**
 * Finds evidence that a server went back in time, as after a revert to a snapshot. The evidence is
 * a transaction with the server's own server_uuid that another member has and the server lacks. A
 * server never loses such a transaction legitimately, because a rewind and a rebuild change its
 * UUID. `reverted.ts` acts on the evidence.
 */
import type { Heartbeat, HeartbeatReply, PreVote, PreVoteReply } from "../model/message.ts";
import { type Common, type Follower, gtidFault, hasMarker, type Leader } from "../model/state.ts";
import { type Config, EMPTY_POSITION, intersection, type Position } from "../model/types.ts";
import { replaces } from "../sites/seed.ts";
import { inForce } from "./committed.ts";
import { isUnchecked } from "./diverged.ts";
import { withErrant } from "./errant.ts";
import { heardInForce } from "./heard.ts";
import { lostBeforeStart } from "./term_starts.ts";

/**
 * On a voter: the transactions with the candidate's server_uuid that the candidate lacks, although
 * this node has received them or heard of them. An operator can commit any GTID on a replica, so the
 * executed set counts only if the relay log may no longer show what was received.
 */
export function evidenceForCandidate(
  config: Config,
  { durable, server }: Common,
  { origin, position, errantSet, membership, checked }: PreVote,
): Pick<PreVoteReply, "evidence"> {
  const { markerTerm, ofOrigin, subtract, union } = config.positions;
  const { cluster } = membership;
  // The heard record is also checked against the candidate's member list, because this voter may
  // have missed a forced failover that discarded the record.
  const heard = inForce(config, { committed: heardInForce(config, durable), membership });
  const known = [durable.promised, server.position, heard].reduce(union);
  if (gtidFault(durable) !== null) return {};
  // A candidate with a newer term marker may rightly lack transactions of the older history. That
  // holds only if it was checked against the marker's leader. A marker that came by replication
  // alone proves nothing, because a server skips its own transactions when it replicates.
  const isReplaced = markerTerm(known, cluster) < markerTerm(position, cluster) &&
    !isUnchecked(config, cluster, { position, ...checked && { checked } });
  if (origin === undefined || isReplaced) return {};
  const received = intersection(config.positions, server.received, server.position);
  const hasRelayLog = durable.uncertain === null && server.received !== EMPTY_POSITION;
  const seen = union(heard, hasRelayLog ? received : server.position);
  const evidence = ofOrigin(subtract(seen, withErrant(config, position, errantSet)), origin);
  return evidence === EMPTY_POSITION ? {} : { evidence };
}

/**
 * On a member: its heard record, if that has more of the leader's own commits than this heartbeat.
 * Its server may also have received commits while its agent was down. A reverted source refuses such
 * a replica, so they are only reported while it receives nothing.
 */
export function evidenceForLeader(
  config: Config,
  { durable, server }: Common,
  { record = EMPTY_POSITION, base }: Heartbeat,
): Pick<HeartbeatReply, "heard" | "evidence"> {
  const { ofOrigin, subtract } = config.positions;
  const beyondRecord = (set: Position) =>
    subtract(ofOrigin(subtract(set, record), base.origin), base.position);
  const heard = durable.heard === record ? EMPTY_POSITION : heardInForce(config, durable);
  const isSilent = server.receivingFrom === null && gtidFault(durable) === null;
  const received = isSilent
    ? intersection(config.positions, server.received, server.position)
    : EMPTY_POSITION;
  const evidence = beyondRecord(received);
  return {
    ...beyondRecord(heard) !== EMPTY_POSITION && { heard },
    ...evidence !== EMPTY_POSITION && { evidence },
  };
}

/** What a member has received of the leader's own transactions, and its last poll lacked. */
export function receivedButLost(config: Config, state: Leader, reply: HeartbeatReply): Position {
  if (reply.evidence === undefined) return EMPTY_POSITION;
  const unknown = unknownToLeader(config, state, reply.position);
  return notOnServer(config, state, intersection(config.positions, unknown, reply.evidence));
}

/**
 * The commits in a member's heard record that the leader lacks. The leader itself once reported
 * them as committed, so no poll has to confirm the loss. The leader's list decides whether the
 * record counts, because the member may have missed a forced failover.
 */
export function heardButLost(config: Config, state: Leader, { heard }: HeartbeatReply): Position {
  if (heard === undefined) return EMPTY_POSITION;
  const { membership } = state.durable;
  return unknownToLeader(config, state, inForce(config, { committed: heard, membership }));
}

/**
 * The leader's own transactions in a member's set that it has not executed. With an older marker, the
 * member knows only a history that a promotion has already replaced.
 */
function unknownToLeader(config: Config, state: Leader, theirs: Position): Position {
  const { markerTerm, ofOrigin, subtract } = config.positions;
  const { base, server, durable: { membership, term } } = state;
  const cluster = membership?.cluster ?? "";
  // The server may be writable before the promotion is reported as complete.
  const isMarked = hasMarker(state) || markerTerm(server.position, cluster) === term;
  const marker = isMarked ? term : markerTerm(base.position, cluster);
  // A resumed leader may not have polled its server yet.
  if (server.origin !== base.origin || markerTerm(theirs, cluster) < marker) return EMPTY_POSITION;
  const executed = withErrant(config, server.position, server.errants?.set);
  return subtract(subtract(ofOrigin(theirs, base.origin), executed), base.position);
}

/**
 * The part of `set` that this server lacked at its last poll. Commits that wait for an acknowledgement
 * count as present, because replicas receive them before they enter the executed set.
 */
export function notOnServer(config: Config, { server }: Common, set: Position): Position {
  const { subtract } = config.positions;
  const executed = withErrant(config, server.position, server.errants?.set);
  return subtract(subtract(set, server.owned ?? EMPTY_POSITION), executed);
}

/**
 * On a replica that is new to this leader: its transactions that the cluster has lost. Those that
 * no term start shows count only if the replica has heard that at least one of them was committed.
 * Without that, they may have been unacknowledged.
 */
export function lostByLeader(
  config: Config,
  { durable, following }: Follower,
  { position, heartbeat }: { readonly position: Position; readonly heartbeat: Heartbeat },
): Position {
  const { markerTerm, ofOrigin, subtract } = config.positions;
  const { base, membership, term } = heartbeat;
  const last = durable.checked.at(-1);
  // A replica that follows in this term has already compared its data with the leader's.
  if (last === undefined || last.term >= term || following?.term === term) return EMPTY_POSITION;
  const isSeeded = replaces(config, membership.cluster, {
    seeded: base.position,
    former: position,
  });
  if (isSeeded) return EMPTY_POSITION;
  const reused = lostBeforeStart(config, durable, { position, heartbeat });
  if (reused !== EMPTY_POSITION) return reused;
  const lost = ofOrigin(subtract(position, base.position), last.origin);
  // If the same server leads again, the heard record counts even after a forced failover has
  // discarded it, because that server still reuses the lost GTIDs.
  const heard = last.origin === base.origin ? durable.heard : heardInForce(config, durable);
  const committed = intersection(config.positions, lost, heard ?? EMPTY_POSITION);
  // A receiver that has reconnected by itself also has the marker, and the leader's new transactions.
  const isMarked = markerTerm(position, membership.cluster) >= term;
  // A rebuild brings the marker too, and has replaced the transactions with those GTIDs.
  const wasReported = durable.reused !== undefined && durable.resetOrigin !== durable.origin &&
    config.positions.contains(durable.reused, committed);
  if (isMarked && (wasReported || durable.bound !== undefined)) return EMPTY_POSITION;
  return isMarked || committed === EMPTY_POSITION ? committed : lost;
}
