/**
 * Leadership transfer for a switchover. Any failure before the transfer grant is sent leaves the
 * old primary writable. Sending the grant is the point of no return, and follows the persisted
 * resignation.
 */
import type { Effect } from "../model/effect.ts";
import type { OperationDone } from "../model/event.ts";
import { hasMarker, type Leader, type LeaderTransfer } from "../model/state.ts";
import type { VoteReply } from "../model/message.ts";
import {
  addressOf,
  type Config,
  type Durable,
  EMPTY_POSITION,
  type Millis,
  type NodeId,
  type Position,
} from "../model/types.ts";
import {
  acknowledges,
  hasAnswered,
  loadedBy,
  replicates,
  unreplicableSet,
  votesLacking,
} from "../roles/peer_status.ts";
import {
  failureOf,
  finishRequest,
  persisting,
  type Step,
  toFollower,
  verdict,
} from "../roles/common.ts";
import { extraTransactions } from "../roles/heartbeat.ts";
import { ackers, isSame, memberOf, quorum, storedBy } from "../model/quorum.ts";
import {
  comparePreference,
  compareSuspicion,
  lagClass,
  type Preference,
  PRIORITY_MAX,
} from "../election/priority.ts";
import type { Cause, Reason } from "../model/reason.ts";
import { reasonMessage } from "../model/reason_messages.ts";
import { unloggedRefusal } from "../data/unlogged.ts";
import { upstreamOf } from "../sites/standby.ts";
import { heartbeats } from "../roles/leader_heartbeat.ts";
import { resign } from "../roles/resignation.ts";

/** Starts a switchover to `candidate`, or refuses. `takeover` is the request to answer. */
export function beginTransfer(
  config: Config,
  state: Leader,
  wanted: { readonly candidate: NodeId; readonly takeover: number | null; readonly at: Millis },
): Step {
  const { candidate, takeover, at } = wanted;
  const refused = transferRefusal(config, state, wanted);
  if (refused !== null) return [state, answer(state, takeover, refused)];
  const transfer: LeaderTransfer = {
    candidate,
    stage: "repointing",
    // Replicas are repointed early only if the candidate is caught up, so that commits are still
    // acknowledged.
    repointed: ready(config, state, candidate) ? repointable(config, state, { candidate, at }) : [],
    giveUpAt: at + config.transferMs,
    demoteOp: 0,
    takeover,
  };
  const next: Leader = { ...state, transfer };
  const logged = { kind: "log", message: `switching over to ${candidate}` } as const;
  const [after, effects] = transferOnView(config, next, at);
  return [after, [logged, ...heartbeats(config, next, at), ...effects]];
}

/**
 * The best successor, or why there is none. Candidates are ranked by: replicating, not suspect,
 * caught up, no health warning, less to receive, preference (`priority.ts`), lowest id.
 */
export function transferCandidate(
  config: Config,
  state: Leader,
  at: Millis,
): { readonly id: NodeId; readonly replicates: boolean } | { readonly reason: Reason } {
  const causes: Reason[] = [];
  for (const id of bySuitability(config, state)) {
    const refused = transferRefusal(config, state, { candidate: id, at });
    if (refused === null) return { id, replicates: replicates(config, state, id) };
    causes.push(refused);
  }
  const reason = causes.length === 0
    ? { name: "voter_missing" } as const
    : { name: "successors_refused", causes } as const;
  return { reason };
}

/** The other voters with a server, the best successor first. */
export function bySuitability(config: Config, state: Leader): readonly NodeId[] {
  const { membership } = state.durable;
  const others = membership === null
    ? []
    : ackers(membership).map(({ id }) => id).filter((id) => id !== config.id);
  const reported = (id: NodeId): Preference => state.replies[id] ?? { unapplied: 0 };
  const hasWarning = (id: NodeId) => state.replies[id]?.healthWarning ? 1 : 0;
  const stopped = (id: NodeId) => Number(!replicates(config, state, id));
  const behind = (id: NodeId) => Number(!ready(config, state, id));
  const position = (id: NodeId) => state.replies[id]?.position ?? EMPTY_POSITION;
  // Replicas that have caught up differ only by the age of their replies.
  const lacks = (id: NodeId, other: NodeId) =>
    Number(behind(id) && !stopped(id) && !config.positions.contains(position(id), position(other)));
  return others.toSorted((one, other) =>
    stopped(one) - stopped(other) || compareSuspicion(reported(one), reported(other)) ||
    behind(one) - behind(other) || hasWarning(one) - hasWarning(other) ||
    lacks(one, other) - lacks(other, one) ||
    comparePreference(reported(one), reported(other), config.zone)
  );
}

/** A possible successor, and why a switchover to it would be refused or aborted now. */
export interface Successor {
  readonly id: NodeId;
  readonly refused: Reason | null;
  /** Number of transactions that it must apply first. */
  readonly unapplied: number;
  readonly unappliedMs: Millis;
  readonly priority: number;
  readonly zone: string;
}

/** Evaluates every successor without starting a switchover, best first. */
export function successorsOf(config: Config, state: Leader, at: Millis): readonly Successor[] {
  return bySuitability(config, state).map((id) => ({
    id,
    refused: transferRefusal(config, state, { candidate: id, at }) ?? unready(config, state, id),
    unapplied: state.replies[id]?.unapplied ?? 0,
    unappliedMs: state.replies[id]?.unappliedMs ?? 0,
    priority: state.replies[id]?.priority ?? PRIORITY_MAX,
    zone: state.replies[id]?.zone ?? "",
  }));
}

/** Why a switchover to this node cannot start, or null. */
export function transferRefusal(
  config: Config,
  state: Leader,
  wanted: { readonly candidate: NodeId; readonly at: Millis },
): Reason | null {
  const { candidate: node, at } = wanted;
  const { membership, term } = state.durable;
  if (node === config.id) return { name: "leading", term };
  if (!hasMarker(state)) return { name: "promotion_pending" };
  if (state.transfer !== null) return { name: "handover_pending", node: state.transfer.candidate };
  if (state.change !== null) return { name: "change_pending", node: state.change.target };
  const entry = memberOf(membership, node);
  if (entry?.kind !== "voter") {
    return { name: "successor_without_vote", node, kind: entry?.kind ?? null };
  }
  const reply = state.replies[node];
  if (reply === undefined || !hasAnswered(config, state, { id: node, at })) {
    return { name: "successor_silent", node, before: false };
  }
  const lacking = lacksUnloggedWrites(state, node);
  // Under an older list it could be elected with fewer votes than the current list requires.
  if (membership === null || !isSame(storedBy(reply), membership)) {
    return lacking ?? { name: "successor_list_outdated", node };
  }
  if (reply.ineligible !== null) {
    const { ineligible: message, ineligibleName: reason = null } = reply;
    return { name: "successor_unfit", node, cause: message, reason };
  }
  if (lacking !== null) return lacking;
  // An interim leader is completing a failover, which an emptied MEMORY table does not block.
  if (reply.emptied === true && state.stage === "leading") {
    return { name: "successor_emptied", node };
  }
  if (reply.healthWarning === "agent_login_failed") return { name: "successor_login_failed", node };
  const servesClients = state.stage === "leading" && state.server.reachable && !isStopping(state);
  if (servesClients && reply.reachable === false) {
    return { name: "successor_without_clients", node };
  }
  const transactions = unreplicableSet(config, state, node);
  if (transactions !== EMPTY_POSITION) {
    return { name: "successor_out_of_reach", node, transactions };
  }
  return errant(config, state, node) ?? votesLacking(config, state, at);
}

/** The node may not know yet that it lacks them. */
function lacksUnloggedWrites({ durable, replies }: Leader, node: NodeId): Reason | null {
  const refused = unloggedRefusal(durable.membership, replies[node] ?? {});
  return refused &&
    { name: "successor_unfit", node, cause: reasonMessage(refused), reason: refused.name };
}

/** Whether the candidate replicates from the primary and has caught up. */
function ready(config: Config, state: Leader, candidate: NodeId): boolean {
  return replicates(config, state, candidate) && state.replies[candidate]?.caughtUp === true;
}

/** Refuses a candidate with errant transactions, which would spread to its replicas. */
function errant(config: Config, state: Leader, candidate: NodeId): Reason | null {
  // A replica can report upstream transactions before a poll of this server has shown them. It was
  // checked against this leader before it connected, and reports its own errant transactions apart.
  if (upstreamOf(state.durable) !== null && replicates(config, state, candidate)) return null;
  const extra = extraTransactions(config, state.replies[candidate]?.position ?? EMPTY_POSITION, {
    base: state.base,
    cluster: state.durable.membership?.cluster ?? "",
    loaded: loadedBy(config, state),
  });
  return extra === EMPTY_POSITION
    ? null
    : { name: "successor_errant", node: candidate, transactions: extra };
}

/**
 * Replicas that can be repointed early while k voters, including the candidate, still replicate
 * from the primary.
 */
function repointable(
  config: Config,
  state: Leader,
  { candidate, at }: { readonly candidate: NodeId; readonly at: Millis },
): readonly NodeId[] {
  const { membership } = state.durable;
  // After an aborted switchover they would keep the candidate's errant transactions.
  if (membership === null || state.replies[candidate]?.errant !== false) return [];
  const { k, q } = quorum(membership);
  // Their votes would stop these receivers again, and MySQL would poll only the dead connections
  // for a second.
  if (q > 2) return [];
  const others = ackers(membership).map((member) => member.id).filter((id) =>
    id !== config.id && id !== candidate && acknowledges(config, state, id) &&
    state.replies[id]?.ineligible === null && hasAnswered(config, state, { id, at })
  );
  return others.slice(0, Math.max(0, others.length + 1 - k));
}

/**
 * The minimum time assumed per transaction, because a candidate may not know its apply rate yet.
 */
const transactionMsMin = 0.15;
/** A transaction that has been applying for longer than this may take arbitrarily long. */
const applyingMsMax = 500;

/**
 * Demotes the primary once the candidate is caught up, its backlog is small, and the repointed
 * replicas have connected to it. The last two conditions are relaxed after half of the timeout.
 */
export function transferOnView(config: Config, state: Leader, at: Millis): Step {
  const { transfer } = state;
  if (transfer === null || transfer.stage !== "repointing") return [state, []];
  const { candidate, repointed } = transfer;
  const reply = state.replies[candidate];
  if (reply === undefined) return [state, []];
  const { source, unapplied } = reply;
  if (!ready(config, state, candidate)) return [state, []];
  if (!hasAnswered(config, state, { id: candidate, at })) return [state, []];
  const late = isLate(config, transfer, at);
  if (lacksUnloggedWrites(state, candidate) !== null) return [state, []];
  // Many tools set sql_log_bin without writing, so only a dump is worth an aborted switchover.
  if (state.server.comparing && (!late || awaitsDump(state))) return [state, []];
  if (late ? isFarBehind(config, state, candidate) : lagClass(reply) > 0) return [state, []];
  // It takes this long to see whether a transaction that has just started is a large one.
  const begunAt = transfer.giveUpAt - config.transferMs;
  if (unapplied > 0 && at < begunAt + applyingMsMax) return [state, []];
  if (appliesLong(state, candidate) && !(late && isStopping(state))) return [state, []];
  // Repointing early only saves time; the primary gets its acknowledgements without those replicas.
  const moved = repointed.every((id) =>
    state.replies[id]?.receivingFrom === addressOf(source) ||
    !hasAnswered(config, state, { id, at })
  );
  if (!moved && !late) return [state, []];
  const op = state.op + 1;
  const demoting: LeaderTransfer = { ...transfer, stage: "demoting", demoteOp: op };
  // The drain needs its own time: a leave request that expires during it fences the server.
  const pendingRequest = state.pendingRequest?.kind === "leave"
    ? { ...state.pendingRequest, giveUpAt: at + config.transferMs }
    : state.pendingRequest;
  return [{ ...state, op, pendingRequest, transfer: demoting }, [{ kind: "demote", op }]];
}

/** After half of the timeout, conditions that only shorten the downtime are dropped. */
function isLate(config: Config, { giveUpAt }: LeaderTransfer, at: Millis): boolean {
  return at >= giveUpAt - config.transferMs / 2;
}

/**
 * Aborts a switchover that is not ready in time; writes have not been stopped yet. A candidate that
 * is not replicating or lags far behind gets half of the timeout.
 */
export function transferTick(config: Config, state: Leader, at: Millis): Step {
  const { transfer } = state;
  if (transfer === null || transfer.stage !== "repointing") return [state, []];
  const reason = abortReason(config, { ...state, transfer }, at);
  return reason === null ? [state, []] : cancel(config, state, { at, reason });
}

/**
 * Whether the candidate's backlog would cause a long write downtime. A stopping agent fences its
 * server anyway, so it prefers a lagging successor to none.
 */
function isFarBehind(config: Config, state: Leader, candidate: NodeId): boolean {
  const { unapplied = 0, unappliedMs = 0 } = state.replies[candidate] ?? {};
  const lagMs = Math.max(unappliedMs, unapplied * transactionMsMin);
  return !isStopping(state) && lagClass({ unapplied, unappliedMs }) > 0 && lagMs > config.lagMsMax;
}

function isStopping({ pendingRequest }: Leader): boolean {
  return pendingRequest?.kind === "leave";
}

function awaitsDump(state: Leader): boolean {
  return state.server.comparing === "dump" && !isStopping(state);
}

function appliesLong({ replies }: Leader, candidate: NodeId): boolean {
  return (replies[candidate]?.applyingMs ?? 0) > applyingMsMax;
}

function abortReason(
  config: Config,
  state: Leader & { readonly transfer: LeaderTransfer },
  at: Millis,
): Reason | null {
  const { candidate: node, giveUpAt } = state.transfer;
  const unreachable = !hasAnswered(config, state, { id: node, at });
  // A stopping agent would fence its server after an abort, so it waits until the deadline.
  if (unreachable && (state.pendingRequest?.kind !== "leave" || at >= giveUpAt)) {
    return { name: "successor_silent", node, before: true };
  }
  const lacking = lacksUnloggedWrites(state, node);
  if (lacking !== null || !isLate(config, state.transfer, at)) return lacking;
  const reason = unready(config, state, node);
  if (reason !== null) return reason;
  if (at < giveUpAt) return null;
  return awaitsDump(state) ? { name: "dump_uncompared" } : { name: "successor_not_in_step", node };
}

/** Conditions that a switchover waits for only briefly. */
function unready(config: Config, state: Leader, node: NodeId): Reason | null {
  const { health, ineligible: cause, busy } = state.server;
  if (health === "unknown" && cause !== null && !busy) {
    return { name: "primary_inaccessible", cause };
  }
  if (!replicates(config, state, node)) return { name: "successor_unconnected", node };
  if (isFarBehind(config, state, node)) {
    const unapplied = state.replies[node]?.unapplied ?? 0;
    return { name: "successor_behind", node, unapplied };
  }
  if (!appliesLong(state, node) || isStopping(state)) return null;
  const seconds = Math.ceil((state.replies[node]?.applyingMs ?? 0) / 1000);
  return { name: "successor_applying", node, seconds };
}

/**
 * The server is read-only and all commits are acknowledged: persist the resignation, then send the
 * grant.
 */
export function transferDemoted(config: Config, state: Leader, event: OperationDone): Step {
  const { transfer } = state;
  if (transfer === null || transfer.stage !== "demoting") return [state, []];
  if (event.kind !== "demoted") {
    if (fencesAfterFailure(config, state, event.at)) {
      return resign(config, state, { at: event.at, why: { name: "virtual_ip_unreachable" } });
    }
    return cancel(config, state, { at: event.at, reason: failureOf(event) });
  }
  const { candidate, takeover } = transfer;
  const { term } = state.durable;
  const durable: Durable = votedFor(config, state, { candidate, position: event.position });
  const closed: Leader = {
    ...state,
    durable,
    receiverStopped: { position: event.position, incarnation: event.incarnation },
    server: { ...state.server, position: event.position, superWritable: false, writable: false },
    leaderHeardAt: event.at,
  };
  const why = { name: "handed_over", node: candidate } as const;
  const vote = ownVote(durable, event.position);
  // An interim leader without a configured virtual IP cannot have waited for the previous holder's
  // lease.
  const vipReleased = config.hasVip && event.vipReleased;
  const message = {
    kind: "transferGrant",
    term,
    until: event.position,
    vote,
    vipReleased,
  } as const;
  return [toFollower(config, closed, { at: event.at, why }), [
    persisting(durable),
    { kind: "send", to: candidate, message },
    ...answer(closed, takeover, null),
    { kind: "log", message: reasonMessage(why) },
  ]];
}

/**
 * Whether a failed demotion must end in a fence. Clients that have lost the virtual IP cannot release
 * the locks or end the transactions that prevent a switchover.
 */
function fencesAfterFailure(config: Config, state: Leader, at: Millis): boolean {
  const { stage, paused, transfer, replies, server: { vipDownSince = Infinity } } = state;
  if (stage !== "leading" || paused || transfer === null || state.pendingRequest) return false;
  const id = transfer.candidate;
  return at - vipDownSince >= config.electionMs && replies[id]?.reachable === true &&
    hasAnswered(config, state, { id, at });
}

/** Records the resignation and the vote for the next term in one write. */
function votedFor(
  config: Config,
  state: Leader,
  to: { readonly candidate: NodeId; readonly position: Position },
): Durable {
  const { durable } = state;
  return {
    ...durable,
    resigned: durable.term,
    term: durable.term + 1,
    votedFor: to.candidate,
    promised: config.positions.union(durable.promised, to.position),
    lastLeader: null,
  };
}

function ownVote(durable: Durable, position: Position): VoteReply {
  return {
    kind: "voteReply",
    term: durable.term,
    granted: "yes",
    refused: null,
    termOfVoter: durable.term,
    position,
    membership: null,
    leaderSilentMs: 0,
  };
}

/**
 * A stopping agent has no successor. It resigns, because MySQL must not stay writable without an
 * agent.
 */
export function leaveDemoted(
  config: Config,
  state: Leader,
  { at, reason }: { readonly at: Millis; readonly reason: Cause },
): Step {
  return resign(config, state, {
    at,
    why: { name: "successor_missing", cause: reason, request: "leave" },
  });
}

function cancel(
  config: Config,
  state: Leader,
  how: { readonly at: Millis; readonly reason: Cause },
): Step {
  const takeover = state.transfer?.takeover ?? null;
  const refused = { name: "handover_given_up", cause: how.reason } as const;
  if (state.pendingRequest?.kind === "leave") return leaveDemoted(config, state, how);
  const aborted: Leader = { ...state, transfer: null, why: refused };
  const [next, answers] = finishRequest(aborted, { kind: "disable", refused });
  return [next, [
    ...heartbeats(config, next, how.at),
    ...answers,
    ...answer(next, takeover, refused),
    { kind: "log", message: reasonMessage(refused) },
  ]];
}

function answer(state: Leader, takeover: number | null, refused: Reason | null): readonly Effect[] {
  if (takeover === null) return [];
  return [{ kind: "reply", request: takeover, message: verdict(state, refused) }];
}
