/** Leading: opening the server, keeping the lease, and giving up in time. */
import type { Effect } from "./effect.ts";
import type { Event, OperationDone } from "./event.ts";
import type { Heartbeat, HeartbeatReply } from "./message.ts";
import type { Candidate, Fencing, Leader, State } from "./state.ts";
import type { Config, Durable, Membership, Millis, NodeId, ServerView } from "./types.ts";
import { EMPTY_POSITION, LOG_END_MS } from "./types.ts";
import { firstWord, hasAnswered, loadedBy } from "./peer_status.ts";
import {
  commonOf,
  failureOf,
  finishRequest,
  persisting,
  type Step,
  toAll,
  verdict,
} from "./common.ts";
import { changeProgress, changeWaitCountSet } from "./change.ts";
import { withCommitted } from "./committed.ts";
import { transferDemoted, transferOnView, transferTick } from "./transfer.ts";
import { heldField } from "./held.ts";
import { interim, transferFromInterim } from "./interim.ts";
import { invariant } from "./invariant.ts";
import { pauseField, sincePause } from "./pause.ts";
import { memberOf, otherVoters, quorum } from "./quorum.ts";
import type { Reason } from "./reason.ts";
import { reasonMessage } from "./reason_messages.ts";
import { looseSeen } from "./restart.ts";
import { acceptsWrites, hasMarker } from "./stage.ts";
import { checkedBy } from "./diverged.ts";
import { leaseEnd, successionMs } from "./timing.ts";
import { isNewer, storedBy } from "./list_version.ts";
import { checkReplicasConnected } from "./no_replicas.ts";
import { divergedBy, readOnlyBy, skipField, withErrant } from "./errant.ts";

/** Elected: the others hear it at once, and the promotion begins. */
export function becomeLeader(config: Config, state: Candidate, at: Millis): Step {
  const membership = state.durable.membership;
  invariant(
    membership !== null && state.durable.votedFor === config.id,
    "a leader voted for itself",
  );
  const held = state.frozen?.held ?? EMPTY_POSITION;
  const op = state.op + 1;
  const self = { term: state.term, id: config.id, origin: state.server.origin };
  const durable: Durable = {
    ...state.durable,
    lastLeader: { term: state.term, id: config.id },
    checked: checkedBy(config, state.durable, { leader: self, held }),
    uncertain: null,
    // All that it received is promised, and it receives no more.
    relayLog: null,
  };
  const granted = Object.entries(state.votes).filter(([, reply]) => reply.granted !== "no");
  const own = state.leaderHeardAt === null ? null : at - state.leaderHeardAt;
  const silences = [own, ...granted.map(([, reply]) => reply.leaderSilentMs)];
  const diverged = divergedBy(config, state.server);
  const position = withErrant(config, held, state.server.errants?.set);
  const leader: Leader = {
    ...commonOf(state),
    durable,
    op,
    frozen: null,
    following: null,
    succession: null,
    // Its voters confirm no earlier leader any more: later on, older silences say nothing more.
    leaderHeardAt: at,
    ...beginning(config, at),
    stage: "promoting",
    votes: state.votes,
    promoteOp: op,
    ...diverged === null ? {} : { diverged },
    base: { position, origin: state.server.origin },
    acks: Object.fromEntries(granted.map(([id]) => [id, state.askedAt])),
  };
  const promotion = {
    term: state.term,
    cluster: membership.cluster,
    k: quorum(membership).k,
    held,
    incarnation: state.frozen?.incarnation ?? null,
    oldLeaderSilentMs: shortest(silences),
    released: state.released,
    sincePauseMs: sincePause(config, state, at),
    ...readOnlyBy(config, leader) === null ? {} : { staysClosed: true } as const,
  };
  // Only this node's own standing after a crash needs the record, so it does not hold the opening up.
  return [leader, [
    { kind: "promote", op, promotion },
    ...heartbeats(config, leader, at),
    persisting(durable),
  ]];
}

/** What every leadership begins with: nobody has answered yet, and nothing is under way. */
export function beginning(config: Config, at: Millis) {
  return {
    role: "leader",
    since: at,
    heartbeatAt: at + config.heartbeatMs,
    replies: {},
    deafSince: null,
    handover: null,
    change: null,
    previous: [],
    why: null,
  } as const;
}

/**
 * The shortest silence; null when one of them is not known. The agent of a voter that was restarted
 * remembers no leader, and may have been the last to hear the old one.
 */
function shortest(silences: readonly (Millis | null)[]): Millis | null {
  const known = silences.filter((silence) => silence !== null);
  return known.length < silences.length ? null : Math.min(...known);
}

/** One heartbeat to every member, and to those that were left out: they may not have heard of that. */
export function heartbeats(config: Config, state: Leader, at: Millis): readonly Effect[] {
  const { members = [], override } = state.durable.membership ?? {};
  const hearing = [...members, ...override?.former ?? []].map(({ id }) => id);
  const ids = [...new Set(hearing)].filter((id) => id !== config.id);
  return ids.length === 0 ? [] : toAll(ids, heartbeat(config, state, at));
}

/** What a leader says once per heartbeat. */
export function heartbeat(config: Config, state: Leader, at: Millis): Heartbeat {
  const { handover, durable: { membership, term } } = state;
  invariant(membership !== null, "a leader has a member list");
  const candidate = handover === null ? undefined : state.replies[handover.candidate]?.source;
  return {
    kind: "heartbeat",
    term,
    membership,
    source: config.source,
    sentAt: at,
    base: state.base,
    loaded: loadedBy(config, state),
    ...skipField(state.server.errants?.skip),
    logEnd: at - state.server.logEndAt <= LOG_END_MS ? state.server.logEnd : null,
    opened: acceptsWrites(state),
    ...state.stage === "interim" ? { interim: true } : {},
    ...firstWord(config, state, at),
    ...heldField(config, state, at),
    handover: handover === null || candidate === undefined
      ? null
      : { candidate, repointed: handover.repointed },
    ...pauseField(state, at),
  };
}

/**
 * Runs before every event that a leader handles: a process that was frozen looks at its lease first.
 * Null while the lease holds, and in a pause, as all agents may be restarted at once: should others elect
 * somebody all the same, their votes take the acknowledgements away.
 */
export function leaseLost(config: Config, state: Leader, at: Millis): Reason | null {
  if (state.paused) return null;
  if (at < leaseEnd(config, state.durable.membership, state.acks)) return null;
  return { name: "quorum_silent", ms: config.leaseMs };
}

/** A heartbeat where one is due, and whatever of a hand-over or a change has become late. */
export function leaderTick(config: Config, state: Leader, at: Millis): Step {
  if (at < state.heartbeatAt) return transferTick(config, state, at);
  const next: Leader = { ...state, heartbeatAt: at + config.heartbeatMs };
  const [after, effects] = transferTick(config, next, at);
  if (after.role !== "leader") return [after, effects];
  const spoken = [...heartbeats(config, after, at), ...effects];
  // Where nobody is left to answer, nothing else goes on with the list.
  if (after.durable.membership?.members.length !== 1) return [after, spoken];
  const [last, more] = goOn(config, after, at);
  return [last, [...spoken, ...more]];
}

/** A member answered: the lease grows from the sending of that round. */
export function heartbeatAnswered(
  config: Config,
  state: Leader,
  heard: {
    readonly from: NodeId;
    readonly member: string;
    readonly reply: HeartbeatReply;
    readonly at: Millis;
  },
): Step {
  const { from, member, reply, at } = heard;
  if (reply.term > state.durable.term) {
    return fenceServer(state, { name: "later_term", node: from, term: reply.term });
  }
  if (memberOf(state.durable.membership, from)?.member !== member) return [state, []];
  if (isNewer(storedBy(reply), state.durable.membership)) return overtake(config, state, heard);
  const replies = { ...state.replies, [from]: reply };
  if (reply.refused !== null) {
    const { refused: because, refusedName: reason = null } = reply;
    const why = { name: "heartbeat_refused", node: from, because, reason } as const;
    return [{ ...state, replies, why }, []];
  }
  const acks = { ...state.acks, [from]: Math.max(state.acks[from] ?? -Infinity, reply.sentAt) };
  // A complaint of this member is over.
  const why = isComplaintOf(state.why, from) ? null : state.why;
  const heardFrom = checkReplicasConnected(config, { ...state, replies, acks, why }, at);
  const patienceMs = (heardFrom.stage === "promoting" ? openingElections : 1) * config.electionMs;
  const deafMs = heardFrom.deafSince === null ? 0 : at - heardFrom.deafSince;
  if (deafMs >= patienceMs && !isAwaited(heardFrom)) {
    return resign(config, heardFrom, { at, why: { name: "replicas_unconnected" } });
  }
  const [next, effects] = transferOnView(config, heardFrom, at);
  if (next.role !== "leader") return [next, effects];
  const [after, more] = goOn(config, next, at);
  return [after, [...effects, ...more]];
}

/** A server that never takes writes is handed over before anything else; then the list gets what it wants. */
function goOn(config: Config, state: Leader, at: Millis): Step {
  const [handing, effects] = transferFromInterim(config, state, at);
  if (handing.role !== "leader") return [handing, effects];
  const [after, more] = changeProgress(config, handing, at);
  return [after, [...effects, ...more]];
}

/** While a leader opens, its followers are only connecting to it, which takes a busy machine a while. */
const openingElections = 4;

function isComplaintOf(why: Reason | null, node: NodeId): boolean {
  return (why?.name === "heartbeat_refused" || why?.name === "stranger_refused") &&
    why.node === node;
}

/**
 * A member stored a list that its leader could not bring to enough voters before this one was elected
 * under the list before: nobody was, or can be, elected under it. The present list takes a number
 * above it, so that this member comes back to it.
 */
function overtake(
  config: Config,
  state: Leader,
  heard: { readonly from: NodeId; readonly reply: HeartbeatReply; readonly at: Millis },
): Step {
  const { from, reply, at } = heard;
  const { membership } = state.durable;
  if (membership === null) return [state, []];
  const { term } = state.durable;
  const epoch = Math.max(membership.epoch, reply.epoch) + 1;
  const list: Membership = { ...membership, term, epoch, unsettled: true };
  const durable: Durable = { ...state.durable, membership: list };
  const next: Leader = { ...state, durable };
  const sentence = `${from} stored member list ${reply.epoch}, which no quorum stored: ` +
    `renumbered the current list to ${list.epoch}`;
  return [next, [
    persisting(durable),
    ...heartbeats(config, next, at),
    { kind: "log", sentence },
  ]];
}

/** The own server was looked at. A dead, frozen or restarted one cannot lead: give up at once. */
export function leaderServer(
  config: Config,
  state: Leader,
  event: Event & { kind: "server" },
): Step {
  const { view, at } = event;
  const because = cannotLead(state, view);
  if (because !== null) return resign(config, { ...state, server: view }, { at, why: because });
  const durable = looseSeen(state.durable, view);
  const written = durable === state.durable ? [] : [persisting(durable)];
  const seen = { ...state, durable, server: view };
  return [{ ...seen, durable: withCommitted(seen, view) }, written];
}

function cannotLead(state: Leader, view: ServerView): Reason | null {
  const { health, slow } = view;
  if (health === "hung" && slow === true) return { name: "server_unavailable", health, slow };
  if (health === "dead" || health === "hung") return { name: "server_unavailable", health };
  const before = state.durable.incarnation;
  const now = view.incarnation;
  if (
    before !== null && now !== null && (before.boot !== now.boot || before.process !== now.process)
  ) {
    return { name: "server_restarted" };
  }
  if (
    acceptsWrites(state) && view.health === "alive" && !view.writable &&
    state.handover === null
  ) {
    return { name: "server_closed" };
  }
  if (state.stage === "interim" && view.writable) return { name: "server_open" };
  return null;
}

/**
 * Gives up leadership for good and looks for a successor at once. The word that this node will never
 * lead this term again is on disk before anybody hears it.
 */
export function resign(
  config: Config,
  state: Leader,
  how: { readonly at: Millis; readonly why: Reason },
): Step {
  const { term } = state.durable;
  const durable: Durable = { ...state.durable, resigned: term };
  if (isAwaited(state)) {
    const [closing, effects] = fenceServer({ ...state, durable }, how.why);
    return [closing, [persisting(durable), ...effects]];
  }
  const others = otherVoters(durable.membership, config.id);
  const silent = others.filter((id) => !hasAnswered(config, state, { id, at: how.at }));
  // An interim one has waited until no host had the address.
  const opened = hasMarker(state);
  const decideAt = how.at + successionMs(config);
  const succession = { term, replies: {}, decideAt, silent, opened };
  const resigned: Leader = { ...state, durable, succession };
  const [next, effects] = fenceServer(resigned, how.why);
  const tell = toAll(others, { kind: "resign", term });
  return [next, [persisting(durable), ...tell, ...effects]];
}

/** In a pause nobody takes over from an open leader: it leads again itself once its server can. */
function isAwaited({ paused, stage, handover, wish }: Leader): boolean {
  return paused && stage === "leading" && handover === null && wish?.kind !== "leave";
}

/** Closes the server; nothing that could promise anything is answered before that is done. */
export function fenceServer(state: State, why: Reason): Step {
  const op = state.op + 1;
  const pending = state.role === "leader" ? pendingRequests(state, why) : [];
  const next: Fencing = {
    ...commonOf(state),
    op,
    frozen: null,
    following: null,
    role: "fencing",
    fenceOp: op,
    lookBy: null,
    released: false,
    because: why,
    why,
  };
  // A fence that is tried again for the same reason is not said again.
  const again = state.role === "fencing" && reasonMessage(state.because) === reasonMessage(why);
  const said = { kind: "log", sentence: `fencing MySQL: ${reasonMessage(why)}` } as const;
  return [next, [{ kind: "fence", op, why }, ...(again ? [] : [said]), ...pending]];
}

/** Whoever waits for this leader to do something hears that it will not. */
function pendingRequests(state: Leader, because: Reason): readonly Effect[] {
  const refused = { name: "leader_resigned", because } as const;
  const effects: Effect[] = [];
  if (state.handover?.takeover) {
    const message = verdict(state, refused);
    effects.push({ kind: "reply", request: state.handover.takeover, message });
  }
  if (state.change?.request) {
    effects.push({ kind: "answer", request: state.change.request, refused });
  }
  return effects;
}

/** The end of a promotion, of a planned close, or of a change of the acknowledgement settings. */
export function leaderOperation(config: Config, state: Leader, event: OperationDone): Step {
  if (event.op === state.promoteOp && state.stage === "promoting") {
    if (event.kind === "promoted") return promoted(config, state, event.at);
    const why = { name: "promotion_failed", because: failureOf(event) } as const;
    return resign(config, state, { at: event.at, why });
  }
  if (event.op === state.handover?.closeOp) return transferDemoted(config, state, event);
  if (event.op === state.change?.arrangeOp) return changeWaitCountSet(config, state, event);
  return [state, []];
}

function promoted(config: Config, state: Leader, at: Millis): Step {
  const because = readOnlyBy(config, state);
  return because === null ? opened(config, state, at) : interim(config, state, { at, because });
}

function opened(config: Config, state: Leader, at: Millis): Step {
  const server = { ...state.server, open: true, writable: true };
  const next: Leader = { ...state, stage: "leading", server };
  const tookMs = Math.round(at - state.since);
  const sentence = `leading term ${state.durable.term}, writable ${tookMs} ms after the election`;
  const [stood, told] = finishRequest(next, { kind: "stand", refused: null });
  const refused = { name: "elected_again" } as const;
  const [after, more] = finishRequest(stood, { kind: "disable", refused });
  const answers = [...told, ...more];
  return [after, [...heartbeats(config, next, at), { kind: "log", sentence }, ...answers]];
}
