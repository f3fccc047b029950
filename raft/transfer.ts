/**
 * A planned hand-over. Until the consent is sent every failure leaves the old leader writable; the
 * sending of the consent is the point of no return, and it comes after the durable resignation.
 */
import type { Effect } from "./effect.ts";
import type { OperationDone } from "./event.ts";
import type { Leader, LeaderTransfer } from "./state.ts";
import type { VoteReply } from "./message.ts";
import type { Config, Durable, Millis, NodeId, Position } from "./types.ts";
import { addressOf, EMPTY_POSITION } from "./types.ts";
import {
  acknowledges,
  hasAnswered,
  loadedBy,
  replicates,
  unreplicableSet,
  votesLacking,
} from "./peer_status.ts";
import { failureOf, finishRequest, persisting, type Step, toFollower, verdict } from "./common.ts";
import { heartbeats, resign } from "./leader.ts";
import { ackers, memberOf, quorum } from "./quorum.ts";
import { comparePreference, PRIORITY_MAX } from "./priority.ts";
import type { Cause, Reason } from "./reason.ts";
import { reasonMessage } from "./reason_messages.ts";
import { hasMarker } from "./stage.ts";
import { isSame, storedBy } from "./list_version.ts";

/** Begins a hand-over to `candidate`, or says why not. `takeover` is the exchange to answer. */
export function beginTransfer(
  config: Config,
  state: Leader,
  wanted: { readonly candidate: NodeId; readonly takeover: number | null; readonly at: Millis },
): Step {
  const { candidate, takeover, at } = wanted;
  const refused = transferRefusal(config, state, wanted);
  if (refused !== null) return [state, answer(state, takeover, refused)];
  const handover: LeaderTransfer = {
    candidate,
    stage: "pointing",
    // Whoever does not acknowledge yet is no reason to take an acknowledgement from the leader.
    repointed: ready(config, state, candidate) ? repointable(config, state, { candidate, at }) : [],
    giveUpAt: at + config.handoverMs,
    closeOp: 0,
    takeover,
  };
  const next: Leader = { ...state, handover };
  const said = { kind: "log", sentence: `switching over to ${candidate}` } as const;
  const [after, effects] = transferOnView(config, next, at);
  return [after, [said, ...heartbeats(config, next, at), ...effects]];
}

/**
 * The best successor of a leader, or what keeps everybody from being one. Of several, one that is in step,
 * then one that replicates, then one without a trouble, then the preferred one (`priority.ts`), then the lowest id.
 */
export function transferCandidate(
  config: Config,
  state: Leader,
  at: Millis,
): { readonly id: NodeId; readonly replicates: boolean } | { readonly because: Reason } {
  const causes: Reason[] = [];
  for (const id of bySuitability(config, state)) {
    const refused = transferRefusal(config, state, { candidate: id, at });
    if (refused === null) return { id, replicates: replicates(config, state, id) };
    causes.push(refused);
  }
  const because = causes.length === 0
    ? { name: "voter_missing" } as const
    : { name: "successors_refused", causes } as const;
  return { because };
}

/** The other voters with a server, the best successor first. */
export function bySuitability(config: Config, state: Leader): readonly NodeId[] {
  const { membership } = state.durable;
  const others = membership === null
    ? []
    : ackers(membership).map(({ id }) => id).filter((id) => id !== config.id);
  const told = (id: NodeId) => state.replies[id] ?? { unapplied: 0 };
  const troubled = (id: NodeId) => state.replies[id]?.trouble ? 1 : 0;
  const rank = (id: NodeId) => ready(config, state, id) ? 0 : replicates(config, state, id) ? 1 : 2;
  return others.toSorted((one, other) =>
    rank(one) - rank(other) || troubled(one) - troubled(other) ||
    comparePreference(told(one), told(other), config.zone)
  );
}

/** A node that might take over, and why a hand-over to it would be refused or given up now. */
export interface Successor {
  readonly id: NodeId;
  readonly refused: Reason | null;
  /** Transactions that it would apply first. */
  readonly unapplied: number;
  readonly unappliedMs: Millis;
  readonly priority: number;
  readonly zone: string;
}

/** What a hand-over would meet, without beginning one; the best successor first. */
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

/** Why a hand-over to this node is not even begun; null when it would be. */
export function transferRefusal(
  config: Config,
  state: Leader,
  wanted: { readonly candidate: NodeId; readonly at: Millis },
): Reason | null {
  const { candidate: node, at } = wanted;
  const { membership, term } = state.durable;
  if (node === config.id) return { name: "leading", term };
  if (!hasMarker(state)) return { name: "promotion_pending" };
  if (state.handover !== null) return { name: "handover_pending", node: state.handover.candidate };
  if (state.change !== null) return { name: "change_pending", node: state.change.target };
  const entry = memberOf(membership, node);
  if (entry?.kind !== "voter") {
    return { name: "successor_without_vote", node, kind: entry?.kind ?? null };
  }
  const reply = state.replies[node];
  if (reply === undefined || !hasAnswered(config, state, { id: node, at })) {
    return { name: "successor_silent", node, before: false };
  }
  // With an older list it would be elected by fewer votes than the present one asks for.
  if (membership === null || !isSame(storedBy(reply), membership)) {
    return { name: "successor_list_outdated", node };
  }
  if (reply.unfit !== null) {
    const { unfit: because, unfitName: reason = null } = reply;
    return { name: "successor_unfit", node, because, reason };
  }
  // An interim leader is completing a failover, which an emptied MEMORY table does not block.
  if (reply.emptied === true && state.stage === "leading") {
    return { name: "successor_emptied", node };
  }
  if (reply.trouble === "agent_login_failed") return { name: "successor_login_failed", node };
  const transactions = unreplicableSet(config, state, node);
  if (transactions !== EMPTY_POSITION) {
    return { name: "successor_out_of_reach", node, transactions };
  }
  return errant(config, state, node) ?? votesLacking(config, state, at);
}

/** Does it replicate, and has it read what was in the log when that was last looked up? */
function ready(config: Config, state: Leader, candidate: NodeId): boolean {
  return replicates(config, state, candidate) && state.replies[candidate]?.inStep === true;
}

/** Nobody is pointed at a node that has transactions of its own. */
function errant(config: Config, state: Leader, candidate: NodeId): Reason | null {
  const { positions } = config;
  const held = state.replies[candidate]?.held ?? EMPTY_POSITION;
  const beyond = positions.subtract(held, state.base.position);
  const cluster = state.durable.membership?.cluster ?? "";
  const own = positions.withoutOrigin(beyond, state.base.origin, cluster);
  const extra = positions.subtract(own, loadedBy(config, state));
  return extra === EMPTY_POSITION
    ? null
    : { name: "successor_errant", node: candidate, transactions: extra };
}

/** So many followers are moved early that k others, the candidate among them, still read from the leader. */
function repointable(
  config: Config,
  state: Leader,
  { candidate, at }: { readonly candidate: NodeId; readonly at: Millis },
): readonly NodeId[] {
  const { membership } = state.durable;
  // If the hand-over is given up, they would hold what nobody is known to have.
  if (membership === null || state.replies[candidate]?.errant !== false) return [];
  const { k, q } = quorum(membership);
  // Their votes would stop these receivers again, and MySQL listens to the dead connections alone for a second.
  if (q > 2) return [];
  const others = ackers(membership).map((member) => member.id).filter((id) =>
    id !== config.id && id !== candidate && acknowledges(config, state, id) &&
    state.replies[id]?.unfit === null && hasAnswered(config, state, { id, at })
  );
  return others.slice(0, Math.max(0, others.length + 1 - k));
}

/**
 * More than this the candidate should not have to apply with the server closed: a few milliseconds' worth.
 * A candidate that cannot get there is taken up to `Config.lagMsMax`.
 */
const unappliedMax = 200;
/** So long each is taken to need at least, as a candidate may not know its pace yet. */
const transactionMsMin = 0.15;
/** A transaction that takes longer to apply may take any time. */
const applyingMsMax = 500;

/**
 * Does the candidate replicate, are all followers that move early connected to it, and has it applied
 * nearly all? Then the server is closed. Both are waited for in half of the time and no longer.
 */
export function transferOnView(config: Config, state: Leader, at: Millis): Step {
  const { handover } = state;
  if (handover === null || handover.stage !== "pointing") return [state, []];
  const { candidate, repointed } = handover;
  const { source, unapplied } = state.replies[candidate] ?? {};
  if (source === undefined || unapplied === undefined) return [state, []];
  if (!ready(config, state, candidate)) return [state, []];
  if (!hasAnswered(config, state, { id: candidate, at })) return [state, []];
  const late = isLate(config, handover, at);
  if (late ? isFarBehind(config, state, candidate) : unapplied > unappliedMax) return [state, []];
  // Whether one that has only just begun takes long is seen after that time.
  const begunAt = handover.giveUpAt - config.handoverMs;
  if (unapplied > 0 && at < begunAt + applyingMsMax) return [state, []];
  if (appliesLong(state, candidate) && !(late && leaves(state))) return [state, []];
  // Moving early only saves time, and the leader has its acknowledgements without those who move.
  const moved = repointed.every((id) =>
    state.replies[id]?.receivingFrom === addressOf(source) ||
    !hasAnswered(config, state, { id, at })
  );
  if (!moved && !late) return [state, []];
  const op = state.op + 1;
  const closing: LeaderTransfer = { ...handover, stage: "closing", closeOp: op };
  return [{ ...state, op, handover: closing }, [{ kind: "close", op }]];
}

/** Half of the time is over: what only makes a hand-over shorter is no longer waited for. */
function isLate(config: Config, { giveUpAt }: LeaderTransfer, at: Millis): boolean {
  return at >= giveUpAt - config.handoverMs / 2;
}

/**
 * A hand-over that does not get ready in time is given up; nothing has been stopped yet. A candidate that
 * does not replicate, or is far behind, has half of the time.
 */
export function transferTick(config: Config, state: Leader, at: Millis): Step {
  const { handover } = state;
  if (handover === null || handover.stage !== "pointing") return [state, []];
  const because = hopeless(config, { ...state, handover }, at);
  return because === null ? [state, []] : cancel(config, state, { at, because });
}

/**
 * Would nobody write for long until this candidate has applied all? An agent that stops closes its server in any
 * case, so a successor far behind is better than none.
 */
function isFarBehind(config: Config, state: Leader, candidate: NodeId): boolean {
  const { unapplied = 0, unappliedMs = 0 } = state.replies[candidate] ?? {};
  const lagMs = Math.max(unappliedMs, unapplied * transactionMsMin);
  return !leaves(state) && unapplied > unappliedMax && lagMs > config.lagMsMax;
}

function leaves({ wish }: Leader): boolean {
  return wish?.kind === "leave";
}

function appliesLong({ replies }: Leader, candidate: NodeId): boolean {
  return (replies[candidate]?.applyingMs ?? 0) > applyingMsMax;
}

function hopeless(
  config: Config,
  state: Leader & { readonly handover: LeaderTransfer },
  at: Millis,
): Reason | null {
  const { candidate: node, giveUpAt } = state.handover;
  const silent = !hasAnswered(config, state, { id: node, at });
  // The server of an agent that stops is closed then, so it may answer again until the end.
  if (silent && (state.wish?.kind !== "leave" || at >= giveUpAt)) {
    return { name: "successor_silent", node, before: true };
  }
  if (!isLate(config, state.handover, at)) return null;
  const because = unready(config, state, node);
  if (because !== null) return because;
  return at < giveUpAt ? null : { name: "successor_not_in_step", node };
}

/** What a hand-over waits for, and not for long. */
function unready(config: Config, state: Leader, node: NodeId): Reason | null {
  if (!replicates(config, state, node)) return { name: "successor_unconnected", node };
  if (isFarBehind(config, state, node)) {
    const unapplied = state.replies[node]?.unapplied ?? 0;
    return { name: "successor_behind", node, unapplied };
  }
  if (!appliesLong(state, node) || leaves(state)) return null;
  const seconds = Math.ceil((state.replies[node]?.applyingMs ?? 0) / 1000);
  return { name: "successor_applying", node, seconds };
}

/** The server is closed and everything in it acknowledged: resign durably, then send the consent. */
export function transferDemoted(config: Config, state: Leader, event: OperationDone): Step {
  const { handover } = state;
  if (handover === null || handover.stage !== "closing") return [state, []];
  if (event.kind !== "closed") {
    return cancel(config, state, { at: event.at, because: failureOf(event) });
  }
  const { candidate, takeover } = handover;
  const { term } = state.durable;
  const durable: Durable = votedFor(config, state, { candidate, held: event.held });
  const closed: Leader = {
    ...state,
    durable,
    frozen: { held: event.held, incarnation: event.incarnation },
    server: { ...state.server, held: event.held, open: false, writable: false },
    leaderHeardAt: event.at,
  };
  const why = { name: "handed_over", node: candidate } as const;
  const vote = ownVote(durable, event.held);
  // Without it an interim leader could not wait until the last leader's host had lost it.
  const released = config.knowsAddress;
  const message = { kind: "consent", term, until: event.held, vote, released } as const;
  return [toFollower(config, closed, { at: event.at, why }), [
    persisting(durable),
    { kind: "send", to: candidate, message },
    ...answer(closed, takeover, null),
    { kind: "log", sentence: reasonMessage(why) },
  ]];
}

/** Resigned for good, and the next term's vote given: one record for both. */
function votedFor(
  config: Config,
  state: Leader,
  to: { readonly candidate: NodeId; readonly held: Position },
): Durable {
  const { durable } = state;
  return {
    ...durable,
    resigned: durable.term,
    term: durable.term + 1,
    votedFor: to.candidate,
    promised: config.positions.union(durable.promised, to.held),
    lastLeader: null,
  };
}

function ownVote(durable: Durable, held: Position): VoteReply {
  return {
    kind: "voteReply",
    term: durable.term,
    granted: "yes",
    refused: null,
    termOfVoter: durable.term,
    held,
    membership: null,
    leaderSilentMs: 0,
  };
}

/** Nobody takes over from an agent that is told to stop: its server does not stay open without it. */
export function leaveDemoted(
  config: Config,
  state: Leader,
  { at, because }: { readonly at: Millis; readonly because: Cause },
): Step {
  return resign(config, state, { at, why: { name: "successor_missing", because, wish: "leave" } });
}

function cancel(
  config: Config,
  state: Leader,
  how: { readonly at: Millis; readonly because: Cause },
): Step {
  const takeover = state.handover?.takeover ?? null;
  const refused = { name: "handover_given_up", because: how.because } as const;
  if (state.wish?.kind === "leave") return leaveDemoted(config, state, how);
  const given: Leader = { ...state, handover: null, why: refused };
  const [next, answers] = finishRequest(given, { kind: "disable", refused });
  return [next, [
    ...heartbeats(config, next, how.at),
    ...answers,
    ...answer(next, takeover, refused),
    { kind: "log", sentence: reasonMessage(refused) },
  ]];
}

function answer(state: Leader, takeover: number | null, refused: Reason | null): readonly Effect[] {
  if (takeover === null) return [];
  return [{ kind: "reply", request: takeover, message: verdict(state, refused) }];
}
