/**
 * A follower's handling of heartbeats: adopt the term and member list, and replicate from the
 * primary if that is safe.
 */
import type { Effect } from "../model/effect.ts";
import type { Heartbeat } from "../model/message.ts";
import {
  type Ballot,
  type Common,
  type Follower,
  gtidFault,
  type Unfollowable,
} from "../model/state.ts";
import {
  type Config,
  type Durable,
  EMPTY_POSITION,
  type Millis,
  type NodeId,
  type Position,
} from "../model/types.ts";
import { isAdoptedTerm } from "../membership/adoption.ts";
import {
  persisting,
  pointAt,
  startBallot,
  type Step,
  stopReplicating,
  withTerm,
} from "./common.ts";
import { withRecordOf } from "../data/committed.ts";
import { evidenceForLeader, lostByLeader } from "../data/evidence.ts";
import { heardInForce, lossNotice, withHeard } from "../data/heard.ts";
import { resignedField } from "../data/resigned.ts";
import { unloggedField } from "../data/unlogged.ts";
import { withReused } from "../data/reverted.ts";
import { hasStarts, startsField } from "../data/term_starts.ts";
import { pollAgeField } from "../data/outsiders.ts";
import { readinessFields } from "../switchover/downtime.ts";
import { lostOwn, markInvalid } from "../data/lost.ts";
import { ineligibleReason } from "../election/eligibility.ts";
import { pauseField } from "../maintenance/pause.ts";
import { applyingMsOf, policyField } from "../election/priority.ts";
import {
  isNewer,
  isPair,
  isSame,
  lacksReduction,
  lacksUnlogged,
  memberOf,
  wasEvicted,
} from "../model/quorum.ts";
import type { Reason } from "../model/reason.ts";
import { reportedIneligibility, reportedRefusal } from "../model/reason_messages.ts";
import { checkedBy } from "../data/diverged.ts";
import { electionTimer } from "../model/timing.ts";
import { errantField, skipField, withErrant } from "../data/errant.ts";

export interface ReceivedHeartbeat {
  readonly heartbeat: Heartbeat;
  readonly from: NodeId;
  readonly request: number | null;
  readonly at: Millis;
}

/** The caller has checked that the heartbeat is not from an earlier term. */
export function followerHeartbeat(config: Config, state: Follower, heard: ReceivedHeartbeat): Step {
  const { heartbeat, from, at } = heard;
  const known = state.leader;
  const isNew = known?.term !== heartbeat.term || known.id !== from;
  if (isNew && hadOtherLeader(config, state, heard)) return endTerm(config, state, heard);
  const [seed, electionAt] = electionTimer(config, { ...state, defersToLastLeader: false }, at);
  const adopted = adopt(state.durable, heartbeat);
  const recorded = heartbeat.committed
    ? withRecordOf(config, adopted, heartbeat.committed)
    : adopted;
  const durable = withReused(config, { ...state, durable: recorded }, heartbeat);
  const next: Follower = {
    ...state,
    seed,
    electionAt,
    durable,
    leaderHeardAt: at,
    primaryHeardAt: heartbeat.writable ? at : state.primaryHeardAt,
    awaitsLeaderUntil: -Infinity,
    awaitsWinnerUntil: -Infinity,
    defersToLastLeader: false,
    campaignsLater: heartbeat.first !== undefined && !heartbeat.first.includes(config.id),
    suspectInterimAt: heartbeat.writable ? null : state.suspectInterimAt,
    leader: {
      id: from,
      term: heartbeat.term,
      source: heartbeat.source,
      base: heartbeat.base,
      logEnd: heartbeat.logEnd,
      writable: heartbeat.writable,
      interim: heartbeat.interim ?? false,
      transfer: heartbeat.transfer,
      forHeld: heartbeat.forHeld,
    },
    invalid: isNew ? null : state.invalid,
    why: null,
  };
  const written = durable === state.durable ? [] : [persisting(durable)];
  const [replicating, effects] = config.witness ? [next, []] : replicate(config, next, heard);
  const after = withHeard(config, replicating as Follower, heartbeat);
  const logged = isNew ? lossNotice(config, recorded, heard) : [];
  return [after, [...written, ...effects, ...logged, ...heartbeatAnswer(config, after, heard)]];
}

/** A term can have a second leader if a voter has returned to a snapshot, and forgotten its vote. */
function hadOtherLeader(config: Config, state: Follower, heard: ReceivedHeartbeat): boolean {
  const { heartbeat: { term, base, membership: { cluster } }, from } = heard;
  const { leader, durable } = state;
  const known = [leader, durable.lastLeader, durable.checked.at(-1)];
  if (known.some((one) => one?.term === term && one.id !== from)) return true;
  // A witness stores no leader, but its heard record has that leader's transactions.
  const record = config.witness ? heardInForce(config, durable) : EMPTY_POSITION;
  return config.positions.markerTerm(record, cluster) === term &&
    extraTransactions(config, record, { base, cluster }) !== EMPTY_POSITION;
}

/** Both leaders of a term write the same marker, so only a new election can compare their data. */
function endTerm(config: Config, state: Follower, heard: ReceivedHeartbeat): Step {
  const { heartbeat: { term }, from, request } = heard;
  const durable = withTerm(state.durable, term + 1);
  const refused = { name: "term_passed", term: durable.term } as const;
  const [next, effects] = stopReplicating({ ...state, durable, leader: null, why: refused });
  const message = `ending term ${term}, which has had another leader than ${from}: ` +
    "a voter has forgotten its vote, as after a revert to a snapshot";
  const replies = request === null
    ? []
    : [heartbeatReply(config, next, { ...heard, request, refused })];
  return [next, [persisting(durable), ...effects, { kind: "log", message }, ...replies]];
}

/** Adopts the term and member list. Returns the same object if nothing changed. */
function adopt(durable: Durable, heartbeat: Heartbeat): Durable {
  let next = withTerm(durable, heartbeat.term);
  const theirs = heartbeat.membership;
  const mine = next.membership;
  const settled = mine?.unsettled === true && !theirs.unsettled && isSame(theirs, mine);
  const incomplete = mine !== null &&
    (lacksReduction(mine, theirs) && isSame(mine, theirs) || lacksUnlogged(mine, theirs));
  if (isNewer(theirs, mine) || settled || incomplete) next = { ...next, membership: theirs };
  return next.bootstrap === null || next.membership === null ? next : { ...next, bootstrap: null };
}

/** Chooses the replication source. For a new leader, stops the receiver first. */
function replicate(config: Config, state: Follower, heard: ReceivedHeartbeat): Step {
  const { heartbeat, from, at } = heard;
  if (memberOf(state.durable.membership, config.id) === undefined) {
    const [stopped, effects] = stopReplicating(state);
    return [{ ...stopped, why: outOfCluster(config, state, heard) }, effects];
  }
  // A reinstalled server needs a copy, because the binary logs may lack data.
  const isReplaced = memberOf(state.durable.membership, config.id)?.member !== state.durable.member;
  if (isReplaced && state.server.position === EMPTY_POSITION && state.following === null) {
    return [{ ...state, why: { name: "state_file_new" } }, []];
  }
  if (state.ballot !== null || repointedAlready(config, state, heartbeat)) return [state, []];
  if (state.durable.lastLeader?.term === heartbeat.term && gtidFault(state.durable) === null) {
    // Replication cannot deliver transactions that the server has skipped.
    return state.invalid === null ? followLeader(config, state, heard) : [state, []];
  }
  // Once per term, stop the receiver and check for transactions that the leader lacks.
  if (state.receiverStopped !== null || pointedAlready(config, state, heard)) {
    return checkAgainstLeader(config, state, heard);
  }
  if (state.server.health !== "alive") {
    return [{ ...state, why: { name: "server_unavailable" } }, []];
  }
  const ballot: Ballot = {
    op: 0,
    request: null,
    asked: { kind: "follow", heartbeat, from },
    next: null,
  };
  return startBallot(config, state, { ballot, at, persist: false });
}

function outOfCluster(config: Config, state: Follower, heard: ReceivedHeartbeat): Reason {
  const { heartbeat: { membership, base, loaded }, from } = heard;
  if (!wasEvicted(membership, config.id)) return { name: "member_removed" };
  const { health, position } = state.server;
  const by = { base, loaded, cluster: membership.cluster };
  const extra = health === "alive" ? extraTransactions(config, position, by) : null;
  const fault = gtidFault(state.durable);
  const transactions = fault?.name === "gtids_reused" ? fault.transactions : extra;
  return { name: "left_out", self: config.id, node: from, transactions };
}

/**
 * Whether the receiver already reads from the new primary, after a vote, switchover or adoption.
 * Stopping it could lose an acknowledgement that the primary waits for, and MySQL never resends
 * one.
 */
function pointedAlready(config: Config, state: Follower, heard: ReceivedHeartbeat): boolean {
  const { heartbeat, from } = heard;
  if (state.following?.source.id !== from && !isAdoptedTerm(heartbeat, from)) return false;
  return unfollowableBy(config, state, { position: state.server.position, ...heard }) === null;
}

function unfollowableBy(
  config: Config,
  state: Follower,
  by: { readonly position: Position; readonly heartbeat: Heartbeat },
): Unfollowable | null {
  const { position, heartbeat } = by;
  const fault = gtidFault(state.durable);
  if (fault?.name === "gtids_reused") return { kind: "reused", set: fault.transactions };
  if (fault !== null) return { kind: "extra", set: position };
  const reused = lostByLeader(config, state, by);
  if (reused !== EMPTY_POSITION) return { kind: "reused", set: reused };
  const { base, loaded, membership } = heartbeat;
  const extra = extraTransactions(config, position, { base, loaded, cluster: membership.cluster });
  if (extra !== EMPTY_POSITION) return { kind: "extra", set: extra };
  const { origin, errants } = state.server;
  const lost = lostOwn(
    config,
    { position: withErrant(config, position, errants?.set), origin },
    base.position,
  );
  return lost === EMPTY_POSITION ? null : { kind: "lost", set: lost };
}

/**
 * Transactions in `position` that the leader did not have at its election, and has not written or
 * loaded since.
 */
export function extraTransactions(
  config: Config,
  position: Position,
  by: Pick<Heartbeat, "base"> & { readonly cluster: string; readonly loaded?: Position },
): Position {
  const { base, cluster, loaded = EMPTY_POSITION } = by;
  const beyond = config.positions.subtract(position, base.position);
  const own = config.positions.withoutOrigin(beyond, base.origin, cluster);
  return config.positions.subtract(own, loaded);
}

/** Whether this node already replicates from the switchover target, as the leader requested. */
function repointedAlready(config: Config, state: Follower, heartbeat: Heartbeat): boolean {
  const transfer = heartbeat.transfer;
  return transfer !== null && transfer.repointed.includes(config.id) &&
    state.following?.source.id === transfer.candidate.id;
}

/**
 * Checks for transactions that the leader lacks, and for this server's own transactions that only
 * the leader has. If there are none, records the leader and follows it.
 */
export function checkAgainstLeader(
  config: Config,
  state: Follower,
  heard: ReceivedHeartbeat,
): Step {
  const { heartbeat, from } = heard;
  // An errant transaction may have been detected since the receiver was stopped.
  const errant = state.server.errants?.set ?? EMPTY_POSITION;
  const position = config.positions.subtract(
    state.receiverStopped?.position ?? state.server.position,
    errant,
  );
  const invalid = unfollowableBy(config, state, { position, heartbeat });
  if (invalid !== null && invalid.kind !== "lost") {
    const [stopped, effects] = stopReplicating(state);
    const why = { name: "leader_lacks", node: from, transactions: invalid.set } as const;
    return [{ ...stopped, invalid, why }, effects];
  }
  if (invalid?.kind === "lost") {
    return markInvalid(config, state, invalid.set);
  }
  const durable = withLeader(config, state, heard);
  const [next, effects] = followLeader(config, { ...state, durable, invalid: null }, heard);
  return [next, [persisting(durable), ...effects]];
}

/** Replicates from the primary or, if the leader requests it, from the switchover target. */
function followLeader(config: Config, state: Follower, heard: ReceivedHeartbeat): Step {
  const { heartbeat, from } = heard;
  const transfer = heartbeat.transfer;
  if (transfer !== null && transfer.repointed.includes(config.id)) {
    const durable: Durable = { ...state.durable, lastLeader: null };
    const to = { source: transfer.candidate, term: heartbeat.term };
    const [next, effects] = pointAt(config, { ...state, durable }, to);
    return [next, [persisting(durable), ...effects]];
  }
  const to = { source: heartbeat.source, term: heartbeat.term, ...skipField(heartbeat.skip) };
  const [next, effects] = pointAt(config, state, to);
  const { lastLeader, checked } = state.durable;
  // A migrated state file can have `lastLeader`, but nothing in `checked`.
  const isStored = lastLeader?.id === from && checked.length > 0;
  if (isStored && hasStarts(state.durable, heartbeat)) return [next, effects];
  const durable = withLeader(config, state, heard);
  return [{ ...next, durable }, [persisting(durable), ...effects]];
}

function withLeader(
  config: Config,
  { durable, server: { position } }: Follower,
  { heartbeat, from }: ReceivedHeartbeat,
): Durable {
  const lastLeader = { term: heartbeat.term, id: from };
  const leader = { ...lastLeader, origin: heartbeat.base.origin };
  const checked = checkedBy(config, durable, { leader, position });
  return { ...durable, lastLeader, checked, ...startsField(heartbeat) };
}

function heartbeatAnswer(
  config: Config,
  state: Follower,
  heard: ReceivedHeartbeat,
): readonly Effect[] {
  if (heard.request === null) return [];
  return [heartbeatReply(config, state, { ...heard, request: heard.request, refused: null })];
}

/** The reply to a heartbeat, in any role. */
export function heartbeatReply(
  config: Config,
  state: Common & { readonly invalid?: Unfollowable | null },
  heard: ReceivedHeartbeat & { readonly request: number; readonly refused: Reason | null },
): Effect {
  const { server, durable } = state;
  return {
    kind: "reply",
    request: heard.request,
    message: {
      kind: "heartbeatReply",
      term: durable.term,
      sentAt: heard.heartbeat.sentAt,
      listTerm: durable.membership?.term ?? 0,
      epoch: durable.membership?.epoch ?? 0,
      ...durable.membership?.unsettled ? { unsettled: true } : {},
      ...durable.membership?.reduced && { reduced: true },
      ...isPair(durable.membership) && { inPair: true },
      minAcknowledgements: config.minAcknowledgements,
      ...server.origin !== "" && { origin: server.origin },
      ...evidenceForLeader(config, state, heard.heartbeat),
      ...resignedField(state, heard),
      ...reportedRefusal(heard.refused),
      position: server.position,
      errant: server.errant,
      ...errantField(server),
      ...unloggedField(server),
      ...server.errants?.emptied ? { emptied: true } : {},
      ...reportedIneligibility(ineligibleReason(config, state)),
      receivingFrom: server.receivingFrom,
      ...pollAgeField(server, heard.at),
      caughtUp: server.caughtUp,
      unapplied: server.unapplied,
      ...(server.unappliedMs === undefined ? {} : { unappliedMs: server.unappliedMs }),
      applyingMs: applyingMsOf(server, heard.at),
      ...readinessFields(config, state, heard.heartbeat),
      healthWarning: server.healthWarning,
      purged: server.purged,
      acknowledges: state.following?.acknowledge ?? false,
      source: config.source,
      ...policyField(config, server),
      ...pauseField(state, heard.at),
    },
  };
}
