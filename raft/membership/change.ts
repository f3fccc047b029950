/**
 * Membership changes, one vote at a time. The order of steps keeps `q + k >= n` at every instant,
 * also for writes that were acknowledged earlier. To add a voter: raise k, verify it with a commit,
 * then grant the vote. To remove one: stop its acknowledgements, verify with a commit that the
 * remaining voters acknowledge, remove the vote, and lower k last.
 *
 * A replacement is a removal that leaves a vacancy, and an addition that fills it. Neither changes q or k,
 * so both are also possible under a record of a lowered count (`reduction.ts`).
 *
 * The next step is derived from the member list, so a later leader can finish the change. The same
 * applies to revoking the access of nodes evicted by a forced failover (`forced_quorum.ts`).
 */
import type { Effect } from "../model/effect.ts";
import type { MemberChange, OperationDone } from "../model/event.ts";
import type { Leader, LeaderChange } from "../model/state.ts";
import type {
  Access,
  Config,
  Member,
  Membership,
  Millis,
  NodeId,
  Override,
  Replica,
} from "../model/types.ts";
import {
  connected,
  hasAnswered,
  hasStored,
  isCaughtUp,
  isNeverPrimary,
} from "../roles/peer_status.ts";
import { failureOf, persisting, type Step, toAll } from "../roles/common.ts";
import {
  ackers,
  canVote,
  isLowered,
  isVacant,
  memberOf,
  otherVoters,
  quorum,
  quorumOf,
  reducedCount,
  replicaOf,
  sameVoters,
  serversOf,
  voters,
  waitCount,
  wasEvicted,
  withoutWaiting,
  withPairWaiting,
  withVersion,
  witnessOf,
} from "../model/quorum.ts";
import { reasonMessage } from "../model/reason_messages.ts";
import { readOnlyPolicy } from "../election/priority.ts";
import type { Reason } from "../model/reason.ts";
import { heartbeat, heartbeats } from "../roles/leader_heartbeat.ts";

/**
 * Adds or removes a member. The request is answered when enough voters have stored the first new
 * list.
 */
export function changeMember(
  config: Config,
  state: Leader,
  wanted: { readonly change: MemberChange; readonly request: number; readonly at: Millis },
): Step {
  const { change, request, at } = wanted;
  const basis = beforeChange(state, change);
  const membership = basis.durable.membership;
  const busy = pendingOperation(state, change);
  if (busy !== null) {
    return [state, [{ kind: "answer", request, refused: busy, temporary: true }]];
  }
  // An interrupted replacement repeats its removal.
  const isDone = change.kind === "remove" && change.replaced && !memberOf(membership, change.id);
  const refused = isDone ? null : changeRefusal(config, basis, change);
  if (isDone || refused !== null || membership === null) {
    return [state, [{ kind: "answer", request, refused }]];
  }
  const short = tooFewAckers(config, basis, wanted);
  if (short !== null) {
    const answer = { kind: "answer", request, refused: short, temporary: true } as const;
    const [next, effects] = mayLowerFor(config, state, change)
      ? testCommit(config, state)
      : [state, []];
    return [next, [answer, ...effects]];
  }
  const members = change.kind === "add"
    ? [...membership.members.filter(({ id }) => id !== change.id), added(membership, change)]
    : leavingOrGone(membership, change.id);
  const after = { ...membership, members };
  const unreachable = tooFewToStore(config, state, { before: membership, after, at });
  if (unreachable !== null) {
    return [state, [{ kind: "answer", request, refused: unreachable, temporary: true }]];
  }
  const replaced = change.kind === "remove" && change.replaced === true;
  return storeList(config, basis, { members, replaced, target: change.id, request, at });
}

/** A single voter cannot wait for a replica, so the removal of the second one ends that first. */
function beforeChange(state: Leader, change: MemberChange): Leader {
  const { durable, durable: { membership } } = state;
  const endsPair = change.kind === "remove" && memberOf(membership, change.id)?.kind === "voter";
  if (!endsPair || !membership?.pairWaits || membership.unsettled) return state;
  return { ...state, durable: { ...durable, membership: withoutWaiting(membership) } };
}

/** Whether a replacement can proceed as soon as a shortage has lowered the count. */
function mayLowerFor(config: Config, { durable }: Leader, change: MemberChange): boolean {
  return change.kind === "remove" && change.replaced === true && !isLowered(durable) &&
    reducedCount(durable, config.minAcknowledgements) !== null;
}

/** The connection of a destroyed host can outlast it, so an idle server shows no shortage without a commit. */
export function testCommit({ id }: Config, state: Leader): Step {
  const { durable, change } = state;
  if (change !== null || state.stage === "promoting") return [state, []];
  return setWaitCount(state, {
    target: id,
    stage: "settling",
    k: waitCount(durable),
    revoke: null,
  });
}

/** An idle node that becomes a learner keeps its member entry. */
function added(
  membership: Membership,
  change: MemberChange & { readonly kind: "add" },
): Member {
  const { id, member } = change;
  const kind = change.idle ? "idle" : "learner";
  const entry = memberOf(membership, id);
  return entry === undefined
    ? { id, member, kind, since: membership.epoch + 1 }
    : { ...entry, kind };
}

/** A voter first stops acknowledging; a node without a vote is removed at once. */
function leavingOrGone(membership: Membership, id: NodeId): readonly Member[] {
  return membership.members.flatMap((member) => {
    if (member.id !== id) return [member];
    return member.kind === "voter" ? [{ ...member, kind: "leaving" as const }] : [];
  });
}

/** Persists a new list, sends it with heartbeats, and waits until enough voters have stored it. */
export function storeList(
  config: Config,
  state: Leader,
  wanted: {
    readonly members?: readonly Member[];
    readonly access?: Omit<Access, "version">;
    readonly override?: Override;
    readonly replaced?: boolean;
    readonly target: NodeId;
    readonly request: number | null;
    readonly at: Millis;
  },
): Step {
  const current = state.durable.membership;
  if (current === null) return [state, []];
  const members = [...wanted.members ?? current.members].sort((a, b) => (a.id < b.id ? -1 : 1));
  const { term } = state.durable;
  const { override, access } = wanted;
  const epoch = current.epoch + 1;
  const { reduced } = current;
  const changed = withVacancy(current, {
    ...withVersion(current, term, epoch),
    ...reduced && { reduced: { ...reduced, servers: serversOf({ ...current, members }) } },
    ...override && { override },
    ...access && { access: { ...access, version: `${term}.${epoch}` } },
    members,
  }, wanted.replaced);
  const list = withPairWaiting(changed, config.minAcknowledgements > 0 && quorum(current).k > 0);
  // If the voters are unchanged, every quorum of one list intersects every quorum of the other.
  const membership = sameVoters(current, list)
    ? list
    : unsettled(current, withChoice(current, list));
  // If the current list is not stored by enough voters yet, earlier lists can still elect too.
  const previous = [...state.previous, current];
  const durable = { ...state.durable, membership };
  const change: LeaderChange = {
    target: wanted.target,
    stage: "storing",
    op: 0,
    request: wanted.request,
    ...access && { access },
  };
  const next: Leader = { ...state, durable, change, previous };
  const [after, effects] = changeProgress(config, next, wanted.at);
  // A removed node is sent the new list once.
  const getsHeartbeats = memberOf(membership, wanted.target) !== undefined ||
    wasEvicted(membership, wanted.target);
  const removed = getsHeartbeats ? [] : toAll([wanted.target], heartbeat(config, next, wanted.at));
  const sends = [...heartbeats(config, next, wanted.at), ...removed];
  return [after, [persisting(durable), ...sends, ...effects]];
}

/** A vacancy lasts while an even number of voters stay. It only keeps k, and never raises it. */
function withVacancy(
  before: Membership,
  { vacancy, ...list }: Membership,
  replaced = false,
): Membership {
  const staying = voters(list).filter(({ kind }) => kind !== "leaving").length;
  const keepsCount = staying % 2 === 0 && quorum(before).k > quorumOf(staying).k;
  return (vacancy || replaced) && keepsCount ? { ...list, vacancy: true } : list;
}

/** Records that this change, and no earlier forced failover, makes replication asynchronous. */
function withChoice(before: Membership, list: Membership): Membership {
  if (list.override === undefined || quorum(before).k === 0 || quorum(list).k > 0) return list;
  return { ...list, override: { ...list.override, asynchronousByChoice: true } };
}

/**
 * Marks a list that changes the voters. A new voter does not acknowledge while an earlier list can
 * elect.
 */
function unsettled(before: Membership, { newVoter: _, ...list }: Membership): Membership {
  const newVoter = list.members.find((member) => {
    const former = memberOf(before, member.id);
    return member.kind === "voter" && (former === undefined || !canVote(former));
  });
  return newVoter === undefined
    ? { ...list, unsettled: true }
    : { ...list, unsettled: true, newVoter: newVoter.id };
}

/** After each heartbeat reply, checks whether the list is stored and starts the next step. */
export function changeProgress(config: Config, state: Leader, at: Millis): Step {
  if (state.transfer !== null || !stored(config, state)) return [state, []];
  // The promotion may be waiting for an acknowledgement from the new voter.
  if (state.stage === "promoting") return settle(state);
  const { change } = state;
  if (change !== null && change.stage !== "storing") return [state, []];
  if (change?.access?.readOnly === false) return setReadOnly(state, change, false);
  const answers: readonly Effect[] = change?.request
    ? [{ kind: "answer", request: change.request, refused: null }]
    : [];
  const [settled, written] = settle({ ...state, change: null, previous: [] });
  // A change of access must not be followed by a commit, which would extend the final GTID set.
  const wasChanging = change !== null && change.access === undefined;
  const [after, effects] = nextStep(config, settled, { wasChanging, at });
  return [after, [...written, ...answers, ...effects]];
}

/** Enough voters have stored the list, so a simple majority can now elect under it. */
function settle(state: Leader): readonly [Leader, readonly Effect[]] {
  const { membership } = state.durable;
  if (membership?.unsettled !== true) return [state, []];
  const { unsettled: _, newVoter: __, ...list } = membership;
  const durable = { ...state.durable, membership: list };
  return [{ ...state, durable }, [persisting(durable)]];
}

/**
 * Starts the next step: remove a leaving member, give a caught-up learner its vote, or set the
 * final k.
 */
function nextStep(
  config: Config,
  state: Leader,
  now: { readonly wasChanging: boolean; readonly at: Millis },
): Step {
  const { durable, durable: { membership } } = state;
  if (membership === null) return [state, []];
  // While the list has the record of a lowered wait count, the only permitted change is the
  // replacement of a voter. Only the leader that has lowered its own count performs it.
  if (membership.reduced && !(membership.vacancy && isLowered(durable))) return [state, []];
  const leaving = membership.members.find((member) => member.kind === "leaving");
  const k = waitCount(durable);
  if (leaving !== undefined) {
    if (connected(config, state, now.at).length < k) return [waiting(state, leaving.id, k), []];
    return setWaitCount(state, {
      target: leaving.id,
      stage: "verifying",
      k,
      revoke: replicaOf(leaving),
    });
  }
  const former = membership.override?.former[membership.override.shut];
  if (former !== undefined) {
    const target = former.id;
    if (connected(config, state, now.at).length < k) return [waiting(state, target, k), []];
    return setWaitCount(state, { target, stage: "revoking", k, revoke: former });
  }
  const replaced = replacedWitness(membership);
  if (replaced !== null) return withoutWitness(config, state, replaced, now.at);
  const promotion = promoteLearner(config, state, membership, now.at);
  if (promotion !== null) return promotion;
  if (!now.wasChanging || membership.reduced) return [state, []];
  return setWaitCount(state, { target: config.id, stage: "settling", k, revoke: null });
}

/** Sets the wait count for the vote of a learner. Null if none is ready. */
function promoteLearner(
  config: Config,
  state: Leader,
  membership: Membership,
  at: Millis,
): Step | null {
  const { members } = membership;
  const fills = isVacant(membership);
  const server = members.find(({ id, kind }) =>
    kind === "learner" && isCaughtUp(config, state, { id, at })
  );
  // A second witness would replace the first, and so end the vacancy of a server.
  const witnesses = fills && witnessOf(membership) !== undefined ? [] : members;
  const ready = server ?? witnesses.find((member) => isWitnessToBe(config, state, { member, at }));
  if (ready === undefined) return null;
  const witness = server === undefined;
  const k = fills ? waitCount(state.durable) : quorumOf(quorum(membership).n + 1).k;
  // Requiring more acknowledgements than replicas can give would block all writes. A witness also
  // needs a second server to be present, or none could be added later.
  const needed = Math.max(k, witness && !fills ? 1 : 0);
  if (connected(config, state, at).length < needed) return [waiting(state, ready.id, needed), []];
  return setWaitCount(state, { target: ready.id, stage: "verifying", k, revoke: null, witness });
}

/** Removes a replaced witness. It never acknowledged writes, so its vote can be removed at once. */
function withoutWitness(
  config: Config,
  state: Leader,
  id: NodeId,
  at: Millis,
): Step {
  const before = state.durable.membership;
  if (before === null) return [state, []];
  const members = before.members.filter((member) => member.id !== id);
  const after = { ...before, members };
  if (tooFewToStore(config, state, { before, after, at }) !== null) return [state, []];
  return storeList(config, state, { members, target: id, request: null, at });
}

function waiting(state: Leader, target: NodeId, k: number): Leader {
  // An interim leader keeps reporting the successor that it is waiting for.
  if (state.stage === "interim") return state;
  return { ...state, why: { name: "change_waiting", node: target, acknowledgements: k } };
}

function setWaitCount(
  state: Leader,
  what: {
    readonly target: NodeId;
    readonly stage: Exclude<LeaderChange["stage"], "storing">;
    readonly k: number;
    readonly revoke: Replica | null;
    readonly witness?: boolean;
  },
): Step {
  const op = state.op + 1;
  const { target, stage, k, revoke, witness = false } = what;
  const change: LeaderChange = { target, stage, op, request: null, witness };
  const { term } = state.durable;
  return [{ ...state, op, change, why: null }, [{ kind: "setWaitCount", op, k, revoke, term }]];
}

/** A commit has verified the semi-sync settings, so the vote can now be granted or removed. */
export function changeWaitCountSet(config: Config, state: Leader, event: OperationDone): Step {
  const { change, durable } = state;
  if (change === null || durable.membership === null) return [state, []];
  if (event.kind !== "waitCountSet") {
    const reason = failureOf(event);
    const why = { name: "change_failed", node: change.target, cause: reason } as const;
    // The step is retried after the next heartbeat reply.
    return [{ ...state, change: null, why }, [{ kind: "log", message: reasonMessage(why) }]];
  }
  if (change.stage === "settling") return [{ ...state, change: null }, []];
  const { members: current, override } = durable.membership;
  if (change.stage === "revoking" && override !== undefined) {
    const shut = { members: current, override: { ...override, shut: override.shut + 1 } };
    return storeList(config, state, {
      ...shut,
      target: change.target,
      request: null,
      at: event.at,
    });
  }
  const members = current.flatMap((member): readonly Member[] => {
    if (member.id !== change.target) return [member];
    if (member.kind === "leaving") return [];
    return [{ ...member, kind: change.witness === true ? "witness" : "voter" }];
  });
  return storeList(config, state, { members, target: change.target, request: null, at: event.at });
}

/**
 * Whether enough voters of the new list, and of each earlier list, have stored the new one that
 * every election includes one of them. As with writes, `k + 1` suffice: the rest are too few to
 * elect a leader under an earlier list. With an even number of voters this is one less than a
 * majority, so the second of two voters can be removed while it is down.
 *
 * A list that is not new counts as stored: this leader either saw it stored or was elected under
 * it, and every voter stores the list under which it votes.
 */
function stored(config: Config, state: Leader): boolean {
  const { membership } = state.durable;
  if (membership === null) return false;
  if (state.change?.stage !== "storing" && membership.unsettled !== true) return true;
  const has = (id: NodeId) => hasStored(config, state, id, membership);
  const enough = (list: Membership) => {
    const all = voters(list);
    return all.filter((voter) => has(voter.id)).length > quorumOf(all.length).k;
  };
  return [membership, ...state.previous].every(enough);
}

// Witnesses that join a running cluster. Like other nodes they start as learners, so that the
// voters know early that k will rise. The leader recognizes a witness by its heartbeat replies.

/**
 * Whether this learner is a witness that can get its vote. It has no data, so it only needs to be
 * reachable.
 */
function isWitnessToBe(
  config: Config,
  state: Leader,
  who: { readonly member: Member; readonly at: Millis },
): boolean {
  const { member: { id, kind }, at } = who;
  const reason = state.replies[id]?.ineligibleName;
  return kind === "learner" && reason === "witness" && hasAnswered(config, state, { id, at });
}

/**
 * The witness that a newer one replaces, or null. Two witnesses are safe, but they raise k so far
 * that the loss of one server would stop all writes.
 */
function replacedWitness({ members }: Membership): NodeId | null {
  const witnesses = members.filter(({ kind }) => kind === "witness");
  if (witnesses.length < 2) return null;
  const [oldest] = witnesses.toSorted((one, other) => (one.since ?? 0) - (other.since ?? 0));
  return oldest?.id ?? null;
}

// Reasons to refuse a membership change. Some are temporary, so a command may wait and retry.

/** The operation that must finish before this change can begin, or null. */
function pendingOperation(state: Leader, change: MemberChange): Reason | null {
  if (state.stage === "promoting") return { name: "promotion_pending" };
  // A node that died while being added can be removed, except while a commit verifies the wait
  // count for its vote: removing it would end the acknowledgements that the commit waits for.
  const cancels = change.kind === "remove" && state.change?.target === change.id &&
    state.change.stage !== "verifying";
  if (state.change !== null && !cancels) {
    return { name: "change_pending", node: state.change.target };
  }
  const members = state.durable.membership?.members ?? [];
  const leaving = members.find((member) => member.kind === "leaving" && member.id !== change.id);
  if (leaving !== undefined) return { name: "change_pending", node: leaving.id };
  const entry = memberOf(state.durable.membership, change.id);
  // The vote may be removed only after a commit has verified that the node no longer acknowledges.
  if (entry?.kind === "leaving") return { name: "removal_pending" };
  // The list has the record of a lower wait count, but this leader does not use that count. It is
  // about to lower the count or to drop the record, and the removal of a voter must wait for that.
  const isUndecided = state.durable.membership?.reduced && !isLowered(state.durable);
  if (isUndecided && entry && canVote(entry) && change.kind === "remove") {
    return { name: "count_changing" };
  }
  return state.transfer === null
    ? null
    : { name: "handover_pending", node: state.transfer.candidate };
}

function changeRefusal(config: Config, state: Leader, change: MemberChange): Reason | null {
  const entry = memberOf(state.durable.membership, change.id);
  if (change.kind === "add") return entry === undefined ? null : addRefusal(entry, change);
  if (entry === undefined) return { name: "member_unknown" };
  if (change.onlyIdle && entry.kind !== "idle") {
    return { name: "member_not_idle", kind: entry.kind };
  }
  if (change.id === config.id) return { name: "member_leads" };
  const { reduced, vacancy } = state.durable.membership ?? {};
  if (canVote(entry) && change.replaced && vacancy) return { name: "vacancy_open" };
  if (canVote(entry) && !change.replaced && reduced) {
    return { name: "acknowledgements_reduced", node: config.id };
  }
  if (isLastToWrite(config, state, change.id)) return { name: "writer_missing" };
  const isNeeded = entry.kind === "voter" && !mayLowerFor(config, state, change);
  return isNeeded ? lastAckers(config, state, change.id) : null;
}

/**
 * A leaving voter stops acknowledging at once, but k is lowered last, so k other voters must
 * remain.
 */
function lastAckers(config: Config, state: Leader, leaving: NodeId): Reason | null {
  const { membership } = state.durable;
  if (membership === null) return null;
  const k = waitCount(state.durable);
  const staying = ackers(membership).filter(({ id }) => id !== leaving && id !== config.id).length;
  if (staying >= k) return null;
  const witness = witnessOf(membership)?.id ?? null;
  return { name: "voters_missing", acknowledgements: k, voters: staying, witness };
}

/** On an interim leader: whether `id` is the last voter that can become the primary. */
function isLastToWrite(config: Config, state: Leader, id: NodeId): boolean {
  const { membership } = state.durable;
  if (readOnlyPolicy(config) === null || membership === null) return false;
  const able = ackers(membership).map((member) => member.id)
    .filter((voter) => voter !== config.id && !isNeverPrimary(state, voter));
  return able.includes(id) && able.length === 1;
}

/** Adding an existing member again can only switch it between idle and learner. */
function addRefusal(
  entry: Member,
  change: MemberChange & { readonly kind: "add" },
): Reason | null {
  if (entry.member !== change.member) return { name: "member_replaced" };
  const { kind } = entry;
  if (kind === (change.idle ? "learner" : "idle")) return null;
  return { name: "member_already", kind, wanted: change.idle ? "idle" : "learner" };
}

/**
 * The commit that verifies a removal needs k acknowledgements from the remaining voters. A lagging
 * replica acknowledges only after it has caught up, and all writes would wait that long.
 */
function tooFewAckers(
  config: Config,
  state: Leader,
  wanted: { readonly change: MemberChange; readonly at: Millis },
): Reason | null {
  const { change, at } = wanted;
  const { membership } = state.durable;
  const isVoter = memberOf(membership, change.id)?.kind === "voter";
  if (change.kind !== "remove" || membership === null || !isVoter) return null;
  const k = waitCount(state.durable);
  const present = connected(config, state, at);
  const staying = present.filter((id) => id !== change.id);
  if (staying.length < k) {
    return { name: "voters_away", acknowledgements: k, voters: staying.length };
  }
  const caughtUp = present.filter((id) => isCaughtUp(config, state, { id, at }));
  const enough = caughtUp.filter((id) => id !== change.id).length >= k;
  // If too few are caught up even with this voter, writes already wait, and removing it may be the
  // fix.
  if (enough || caughtUp.length < k) return null;
  const nodes = staying.filter((id) => !caughtUp.includes(id));
  return { name: "voters_behind", acknowledgements: k, nodes };
}

/**
 * Enough voters of both the old and the new list must be reachable. Otherwise the change would stay
 * pending and take effect whenever they return. A pending change can still be reverted.
 */
export function tooFewToStore(
  config: Config,
  state: Leader,
  wanted: { readonly before: Membership; readonly after: Membership; readonly at: Millis },
): Reason | null {
  if (state.change !== null) return null;
  const { before, after, at } = wanted;
  const stays = voters(after).map(({ id }) => id);
  for (const list of [before, after]) {
    const { n, k } = list.pairWaits ? quorumOf(2) : quorum(list);
    // A node that the new list removes is not counted.
    const others = otherVoters(list, config.id).filter((id) => stays.includes(id));
    const unreachable = others.filter((id) => !hasAnswered(config, state, { id, at }));
    if (others.length - unreachable.length >= k) continue;
    return { name: "voters_silent", needed: k + 1, voters: n, nodes: unreachable };
  }
  return null;
}

type AccessChange = Pick<LeaderChange, "target" | "request" | "access">;

/** Starts the operation that stops or allows writes; see `raft/maintenance/access.ts`. */
export function setReadOnly(state: Leader, change: AccessChange, readOnly: boolean): Step {
  const op = state.op + 1;
  const stage = readOnly ? "stoppingWrites" : "startingWrites";
  return [{ ...state, op, change: { ...change, stage, op } }, [
    { kind: "setReadOnly", op, readOnly },
  ]];
}
