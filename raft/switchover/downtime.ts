/**
 * Whether another leader would restore writes sooner than this one. These rules only choose when a
 * leader resigns. They decide no vote, so no guarantee depends on them.
 */
import type { Heartbeat, HeartbeatReply } from "../model/message.ts";
import type { Leader } from "../model/state.ts";
import { addressOf, type Config, type Millis, type NodeId } from "../model/types.ts";
import { ineligibleReason } from "../election/eligibility.ts";
import { connected, hasAnswered } from "../roles/peer_status.ts";
import {
  applyingMsOf,
  type ApplyLag,
  comparePreference,
  isNeverWritable,
} from "../election/priority.ts";
import {
  ackers,
  coversReduction,
  lowestCount,
  othersCanElect,
  otherVoters,
  quorum,
  votesNeeded,
  waitCount,
} from "../model/quorum.ts";
import type { Reason } from "../model/reason.ts";
import { staggerMs } from "../model/timing.ts";
import type { ServerView } from "../model/server_view.ts";

type Member = Parameters<typeof ineligibleReason>[1];
type Peer = HeartbeatReply & { readonly id: NodeId };

/**
 * The longest wait for a slow step while a failover would be slow too. The server may never recover,
 * and a promotion ends the sessions that block an applier.
 */
export function slowStepMs(config: Config): Millis {
  return 20 * config.electionMs;
}

/** The server does not respond, but may continue. A shutdown or a deadlock is not a stall. */
export function isStalled({ health, slow }: ServerView): boolean {
  return health === "hung" && slow === true;
}

/** Why the leader keeps waiting for its stalled server; null if it should resign. */
export function reasonToWait(config: Config, state: Leader, at: Millis): Reason | null {
  const { membership } = state.durable;
  const peers = peersOf(config, state, at);
  const successor = peers.find(({ ineligible }) => ineligible === null);
  if (membership === null || !othersCanElect(membership) || successor === undefined) {
    return { name: "successor_unavailable" };
  }
  if (at - (state.stalledSince ?? at) >= slowStepMs(config)) return null;
  if (!couldLead(state, successor, peers)) return { name: "server_needed" };
  return backlogOf(config, peers);
}

/** Election timeouts that replicas get to connect during a promotion. */
const promotionElections = 4;

/** How long commits may wait for replicas that are not connected. */
export function unconnectedMsMax(config: Config, state: Leader, at: Millis): Millis {
  const peers = peersOf(config, state, at);
  // A replica that is slow to change its source would be as slow for another leader.
  const slow = peers.some(({ repointing }) => repointing) || backlogOf(config, peers) !== null;
  if (slow || mayHaveStalledReplicas(config, state, at)) return slowStepMs(config);
  return (state.stage === "promoting" ? promotionElections : 1) * config.electionMs;
}

/**
 * Whether a promotion may yield although enough replicas report a connection, because a network can
 * admit a login and drop the data. They may also be receiving one large transaction, which would
 * start again, so it yields only once.
 */
export function mayHaveStalledReplicas(config: Config, state: Leader, at: Millis): boolean {
  const { stage, yieldedAt, primaryHeardAt, durable: { membership } } = state;
  return stage === "promoting" && yieldedAt <= primaryHeardAt && membership !== null &&
    connected(config, state, at).length >= waitCount(state.durable);
}

/**
 * The member to which an elected node yields while it applies or rolls back, or null. That member has
 * nothing to apply, so it never yields in turn.
 */
export function soonerSuccessor(config: Config, state: Leader, at: Millis): NodeId | null {
  const { stage, server, paused, pendingRequest, durable: { membership } } = state;
  // An operator has chosen this node, or the election would need extra votes.
  if (stage !== "promoting" || paused || pendingRequest !== null || membership?.unsettled) {
    return null;
  }
  if (hasYielded(config, state, at)) return null;
  // A shorter wait is not worth another election and a cold buffer pool.
  const limitMs = 2 * staggerMs(config);
  const beforeMarker = server.health === "alive" && !server.superWritable && !server.waitsFor;
  if (at - state.since < limitMs || !beforeMarker) return null;
  const applies = backlogMs({ ...server, applyingMs: applyingMsOf(server, at) }) >= limitMs;
  const rollsBack = server.unapplied === 0 && server.inTransaction === true;
  if (!applies && !rollsBack) return null;
  const peers = peersOf(config, state, at);
  // During a rollback, this server may be unable to stop or repoint its receiver.
  const voters = applies ? [...peers, { id: config.id }] : peers;
  const [best] = peers.filter((peer) => peer.canTakeOver && couldLead(state, peer, voters))
    .toSorted((one, other) => comparePreference(one, other, config.zone));
  return best?.id ?? null;
}

/**
 * Whether one of these members could finish the promotion if this node votes for it and replicates
 * from it. It fetches this node's term marker first; see fetch.ts.
 */
export function couldFinishInstead(
  config: Config,
  state: Leader,
  { ids, at }: { readonly ids: readonly NodeId[]; readonly at: Millis },
): boolean {
  if (state.stage !== "promoting" || hasYielded(config, state, at)) return false;
  const peers = peersOf(config, state, at);
  const voters = [...peers, { id: config.id }];
  return peers.some((peer) => ids.includes(peer.id) && couldLead(state, peer, voters));
}

/** The last successor did not become the primary. Perhaps every promotion is slow. */
function hasYielded(config: Config, { yieldedAt, primaryHeardAt }: Leader, at: Millis): boolean {
  return yieldedAt > primaryHeardAt && at - yieldedAt < slowStepMs(config);
}

/** What a member adds to its heartbeat reply for these rules. */
export function readinessFields(
  config: Config,
  state: Member,
  { term, source, base, writable, interim }: Heartbeat,
): Pick<HeartbeatReply, "serverDown" | "repointing" | "sourceUnreachable" | "canTakeOver"> {
  const { server, durable, pendingRequest } = state;
  if (config.witness) return {};
  if (server.health === "dead" || server.health === "hung") return { serverDown: true };
  // An uncertain node can acknowledge, and wins if all voters grant their votes.
  const certain = { ...state, durable: { ...durable, uncertain: null } };
  const ahead = isUnrewound(config, state);
  if (ineligibleReason(config, ahead ? { ...certain, invalid: null } : certain) !== null) return {};
  const repointing = !ahead && server.triedSource !== undefined &&
    server.triedSource !== addressOf(source);
  const idle = server.unapplied === 0 && server.inTransaction === false;
  const isLastChoice = server.suspect || server.reachable === false || server.unrouted;
  const canTakeOver = !writable && !interim && idle && !isLastChoice && pendingRequest === null &&
    (ahead || durable.lastLeader?.term === term) &&
    config.positions.contains(server.position, base.position);
  const sourceUnreachable = !ahead && !repointing && server.sourceUnreachable === true;
  return {
    ...repointing && { repointing },
    ...sourceUnreachable && { sourceUnreachable },
    ...canTakeOver && { canTakeOver },
  };
}

/** A former primary that kept its unacknowledged transactions cannot follow, but it can be elected. */
export function isUnrewound({ id }: Config, { durable, invalid }: Member): boolean {
  return invalid?.kind === "extra" && durable.lastLeader?.id === id;
}

/** The other voters that could vote now. */
function peersOf(config: Config, state: Leader, at: Millis): readonly Peer[] {
  return otherVoters(state.durable.membership, config.id).flatMap((id) => {
    const reply = state.replies[id];
    if (reply === undefined || !hasAnswered(config, state, { id, at })) return [];
    return reply.serverDown || reply.ineligibleName === "disabled" ? [] : [{ ...reply, id }];
  });
}

/** Whether these voters, which include the successor, could elect it and acknowledge its commits. */
function couldLead(
  { durable }: Leader,
  successor: Peer,
  voters: readonly Pick<Peer, "id" | "ineligibleName">[],
): boolean {
  const { membership } = durable;
  if (membership === null) return false;
  const { n } = quorum(membership);
  const certain = voters.filter((voter) => voter.ineligibleName !== "transactions_uncertain");
  const elected = voters.length === n ||
    certain.includes(successor) && certain.length >= votesNeeded(membership) &&
      coversReduction(membership.reduced, certain.map(({ id }) => id));
  const servers = voters.filter(({ id, ineligibleName }) =>
    (id === successor.id || ineligibleName !== "transactions_extra") &&
    ackers(membership).some((member) => member.id === id)
  );
  const needed = lowestCount(durable, successor.minAcknowledgements);
  return elected && servers.includes(successor) && servers.length > needed;
}

/**
 * The backlog that a failover would wait for, or null. Appliers keep running, so waiting until it is
 * applied does not delay the successor.
 */
function backlogOf(config: Config, peers: readonly Peer[]): Reason | null {
  const electable = peers.filter((peer) => peer.ineligible === null || isNeverWritable(peer));
  // A node that alone has the last transaction must apply it before another can get it.
  const complete = electable.filter(({ position }) =>
    electable.every((other) => config.positions.contains(position, other.position))
  );
  for (const needed of [complete, electable.filter(({ ineligible }) => ineligible === null)]) {
    const [first] = needed;
    if (first !== undefined && needed.every((peer) => backlogMs(peer) >= staggerMs(config))) {
      return { name: "successor_backlog", node: first.id };
    }
  }
  return null;
}

/** The rest of a running transaction is assumed to take as long as it has taken so far. */
function backlogMs(lag: ApplyLag & { readonly applyingMs: Millis }): Millis {
  return lag.unapplied === 0 ? 0 : Math.max(lag.unappliedMs ?? 0, lag.applyingMs);
}
