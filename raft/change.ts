/**
 * Membership, one vote at a time. The order keeps `q + k >= n` at every instant and for writes that
 * were acknowledged before: growing raises k, proves it with a commit, then gives the vote; shrinking
 * stops the acknowledgements, proves it with a commit of those who stay, takes the vote, lowers k last.
 * What comes next is read from the member list, so any later leader finishes what one began: also the shutting
 * out of those that were left behind with a lost majority (`forced_quorum.ts`).
 */
import type { Effect } from "./effect.ts";
import type { MemberChange, OperationDone } from "./event.ts";
import type { Leader, LeaderChange } from "./state.ts";
import type { Config, Member, Membership, Millis, NodeId, Override, Replica } from "./types.ts";
import { connected, hasStored, isCaughtUp } from "./peer_status.ts";
import {
  changeRefusal,
  outdated,
  tooFewAckers,
  tooFewToStore,
  underWay,
} from "./change_refusal.ts";
import { failureOf, persisting, type Step, toAll } from "./common.ts";
import { heartbeat, heartbeats } from "./leader.ts";
import {
  canVote,
  memberOf,
  quorum,
  quorumOf,
  replicaOf,
  sameVoters,
  voters,
  wasEvicted,
} from "./quorum.ts";
import { reasonMessage } from "./reason_messages.ts";
import { isWitnessToBe, replacedWitness } from "./witness.ts";

/** An operator adds or removes a member; answered when enough voters stored the first new list. */
export function changeMember(
  config: Config,
  state: Leader,
  wanted: { readonly change: MemberChange; readonly request: number; readonly at: Millis },
): Step {
  const { change, request, at } = wanted;
  const membership = state.durable.membership;
  const busy = underWay(state, change) ?? outdated(state);
  if (busy !== null) {
    return [state, [{ kind: "answer", request, refused: busy, passing: true }]];
  }
  const refused = changeRefusal(config, state, change);
  if (refused !== null || membership === null) {
    return [state, [{ kind: "answer", request, refused }]];
  }
  const short = tooFewAckers(config, state, wanted);
  if (short !== null) return [state, [{ kind: "answer", request, refused: short, passing: true }]];
  const members = change.kind === "add"
    ? [...membership.members.filter(({ id }) => id !== change.id), added(membership, change)]
    : leavingOrGone(membership, change.id);
  const after = { ...membership, members };
  const unheard = tooFewToStore(config, state, { before: membership, after, at });
  if (unheard !== null) {
    return [state, [{ kind: "answer", request, refused: unheard, passing: true }]];
  }
  return store(config, state, { members, target: change.id, request, at });
}

/** An idle node that becomes a learner stays the member that it is. */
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

/** A voter first loses its acknowledgements; a node without a vote can go at once. */
function leavingOrGone(membership: Membership, id: NodeId): readonly Member[] {
  return membership.members.flatMap((member) => {
    if (member.id !== id) return [member];
    return member.kind === "voter" ? [{ ...member, kind: "leaving" as const }] : [];
  });
}

/** Writes a new list down, spreads it with the heartbeats, and waits until enough voters stored it. */
function store(
  config: Config,
  state: Leader,
  wanted: {
    readonly members: readonly Member[];
    readonly override?: Override;
    readonly target: NodeId;
    readonly request: number | null;
    readonly at: Millis;
  },
): Step {
  const present = state.durable.membership;
  if (present === null) return [state, []];
  const members = [...wanted.members].sort((a, b) => (a.id < b.id ? -1 : 1));
  const { term } = state.durable;
  const { override } = wanted;
  const kept = override === undefined ? present : { ...present, override };
  const list: Membership = { ...kept, term, epoch: present.epoch + 1, members };
  // Where nobody gets or loses a vote, an election under either list meets every one under the other.
  const membership = sameVoters(present, list) ? list : unsettled(present, list);
  // The change of a list that is not stored yet: the lists before that one may elect too.
  const previous = [...state.previous, present];
  const durable = { ...state.durable, membership };
  const change: LeaderChange = {
    target: wanted.target,
    stage: "storing",
    arrangeOp: 0,
    request: wanted.request,
  };
  const next: Leader = { ...state, durable, change, previous };
  const [after, effects] = changeProgress(config, next, wanted.at);
  // Who is taken out hears the list that leaves it out, once.
  const hears = memberOf(membership, wanted.target) !== undefined ||
    wasEvicted(membership, wanted.target);
  const removed = hears ? [] : toAll([wanted.target], heartbeat(config, next, wanted.at));
  const spoken = [...heartbeats(config, next, wanted.at), ...removed];
  return [after, [persisting(durable), ...spoken, ...effects]];
}

/** A vote moves by it. Who gets one acknowledges only when no list before can elect any more. */
function unsettled(before: Membership, { newVoter: _, ...list }: Membership): Membership {
  const newVoter = list.members.find((member) => {
    const former = memberOf(before, member.id);
    return member.kind === "voter" && (former === undefined || !canVote(former));
  });
  return newVoter === undefined
    ? { ...list, unsettled: true }
    : { ...list, unsettled: true, newVoter: newVoter.id };
}

/** Called whenever members answered: is the list stored, and what does it still want? */
export function changeProgress(config: Config, state: Leader, at: Millis): Step {
  if (state.handover !== null || !stored(config, state)) return [state, []];
  // Who got its vote by this list may be the one whose acknowledgement the promotion waits for.
  if (state.stage === "promoting") return settle(state);
  const { change } = state;
  if (change !== null && change.stage !== "storing") return [state, []];
  const answers: readonly Effect[] = change?.request
    ? [{ kind: "answer", request: change.request, refused: null }]
    : [];
  const [settled, written] = settle({ ...state, change: null, previous: [] });
  const [after, effects] = nextMove(config, settled, { wasChanging: change !== null, at });
  return [after, [...written, ...answers, ...effects]];
}

/** Enough voters stored the list: who hears of that may elect under it by its plain majority. */
function settle(state: Leader): readonly [Leader, readonly Effect[]] {
  const { membership } = state.durable;
  if (membership?.unsettled !== true) return [state, []];
  const { unsettled: _, newVoter: __, ...list } = membership;
  const durable = { ...state.durable, membership: list };
  return [{ ...state, durable }, [persisting(durable)]];
}

/** The list wants something: a leaving member to go, a learner in step to vote, or k to settle. */
function nextMove(
  config: Config,
  state: Leader,
  now: { readonly wasChanging: boolean; readonly at: Millis },
): Step {
  const membership = state.durable.membership;
  if (membership === null) return [state, []];
  const leaving = membership.members.find((member) => member.kind === "leaving");
  const { n, k } = quorum(membership);
  if (leaving !== undefined) {
    if (connected(config, state, now.at).length < k) return [waiting(state, leaving.id, k), []];
    return arrange(state, {
      target: leaving.id,
      stage: "arranging",
      k,
      cutOff: replicaOf(leaving),
    });
  }
  const former = membership.override?.former[membership.override.shut];
  if (former !== undefined) {
    const target = former.id;
    if (connected(config, state, now.at).length < k) return [waiting(state, target, k), []];
    return arrange(state, { target, stage: "shutting", k, cutOff: former });
  }
  const replaced = replacedWitness(membership);
  if (replaced !== null) return withoutWitness(config, state, { id: replaced, at: now.at });
  const { members } = membership;
  const server = members.find((member) =>
    member.kind === "learner" && isCaughtUp(config, state, { id: member.id, at: now.at })
  );
  const ready = server ??
    members.find((member) => isWitnessToBe(config, state, { member, at: now.at }));
  if (ready !== undefined) {
    const witness = server === undefined;
    const grown = Math.max(k, quorumOf(n + 1).k);
    // More acknowledgements than there are nodes to give them would hold every write up. Beside a witness
    // there is a second server, or none could be added any more.
    const needed = Math.max(grown, witness ? 1 : 0);
    if (connected(config, state, now.at).length < needed) {
      return [waiting(state, ready.id, needed), []];
    }
    return arrange(state, {
      target: ready.id,
      stage: "arranging",
      k: grown,
      cutOff: null,
      witness,
    });
  }
  if (!now.wasChanging) return [state, []];
  return arrange(state, { target: config.id, stage: "settling", k, cutOff: null });
}

/** Another witness took its place. It gave no acknowledgement, so its vote goes at once. */
function withoutWitness(
  config: Config,
  state: Leader,
  { id, at }: { readonly id: NodeId; readonly at: Millis },
): Step {
  const before = state.durable.membership;
  if (before === null) return [state, []];
  const members = before.members.filter((member) => member.id !== id);
  const after = { ...before, members };
  if (tooFewToStore(config, state, { before, after, at }) !== null) return [state, []];
  return store(config, state, { members, target: id, request: null, at });
}

function waiting(state: Leader, target: NodeId, k: number): Leader {
  // Whom an interim leader waits for is said first.
  if (state.stage === "interim") return state;
  return { ...state, why: { name: "change_waiting", node: target, acknowledgements: k } };
}

function arrange(
  state: Leader,
  what: {
    readonly target: NodeId;
    readonly stage: Exclude<LeaderChange["stage"], "storing">;
    readonly k: number;
    readonly cutOff: Replica | null;
    readonly witness?: boolean;
  },
): Step {
  const op = state.op + 1;
  const { target, stage, k, cutOff, witness = false } = what;
  const change: LeaderChange = { target, stage, arrangeOp: op, request: null, witness };
  const { term } = state.durable;
  return [{ ...state, op, change, why: null }, [{ kind: "arrange", op, k, cutOff, term }]];
}

/** The acknowledgement settings are proven: now the vote may move. */
export function changeWaitCountSet(config: Config, state: Leader, event: OperationDone): Step {
  const { change, durable } = state;
  if (change === null || durable.membership === null) return [state, []];
  if (event.kind !== "arranged") {
    const because = failureOf(event);
    const why = { name: "change_failed", node: change.target, because } as const;
    // Tried again with the next answers of the members.
    return [{ ...state, change: null, why }, [{ kind: "log", sentence: reasonMessage(why) }]];
  }
  if (change.stage === "settling") return [{ ...state, change: null }, []];
  const { members: present, override } = durable.membership;
  if (change.stage === "shutting" && override !== undefined) {
    const shut = { members: present, override: { ...override, shut: override.shut + 1 } };
    return store(config, state, { ...shut, target: change.target, request: null, at: event.at });
  }
  const members = present.flatMap((member): readonly Member[] => {
    if (member.id !== change.target) return [member];
    if (member.kind === "leaving") return [];
    return [{ ...member, kind: change.witness === true ? "witness" : "voter" }];
  });
  return store(config, state, { members, target: change.target, request: null, at: event.at });
}

/**
 * Did so many voters of the new list and of those before store it that no election can go past all of
 * them? As with writes, `k + 1` are as many: who lacks it is too few then to elect anybody under a list
 * before. With an even number of voters that is one less than a majority, so that the second voter of two
 * can be taken out without its own word. A list that is not new is stored: this leader saw it, or it was
 * elected under it, and every vote stores the list that it is given for.
 */
function stored(config: Config, state: Leader): boolean {
  const { membership } = state.durable;
  if (membership === null) return false;
  if (state.change?.stage !== "storing" && membership.unsettled !== true) return true;
  const has = (id: NodeId) => hasStored(config, state, { id, list: membership });
  const enough = (list: Membership) => {
    const all = voters(list);
    return all.filter((voter) => has(voter.id)).length > quorumOf(all.length).k;
  };
  return [membership, ...state.previous].every(enough);
}
