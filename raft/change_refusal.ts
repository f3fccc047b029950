/**
 * What stands against a change of the members. Some of it passes by itself, so that a command may wait for it.
 */
import type { MemberChange } from "./event.ts";
import type { Leader } from "./state.ts";
import type { Config, Member, Membership, Millis, NodeId } from "./types.ts";
import { connected, hasAnswered, isCaughtUp, isNeverPrimary } from "./peer_status.ts";
import { readOnlyPolicy } from "./priority.ts";
import { ackers, memberOf, otherVoters, quorum, voters } from "./quorum.ts";
import type { Reason } from "./reason.ts";

/** What has to end before the next change may begin; null when nothing. */
export function underWay(state: Leader, change: MemberChange): Reason | null {
  if (state.stage === "promoting") return { name: "promotion_pending" };
  // A node that died while it was being added can be taken out all the same, but not while a commit
  // proves the acknowledgements for its vote: with the vote those that it waits for would end.
  const cancels = change.kind === "remove" && state.change?.target === change.id &&
    state.change.stage !== "arranging";
  if (state.change !== null && !cancels) {
    return { name: "change_pending", node: state.change.target };
  }
  const members = state.durable.membership?.members ?? [];
  const leaving = members.find((member) => member.kind === "leaving" && member.id !== change.id);
  if (leaving !== undefined) return { name: "change_pending", node: leaving.id };
  const entry = memberOf(state.durable.membership, change.id);
  // Its vote may only go after its acknowledgements are proven to have stopped.
  if (entry?.kind === "leaving") return { name: "removal_pending" };
  return state.handover === null
    ? null
    : { name: "handover_pending", node: state.handover.candidate };
}

/** Agents of an earlier version know neither whose list they stored nor when a new voter may acknowledge. */
export function outdated({ durable: { membership }, replies }: Leader): Reason | null {
  const nodes = (membership?.members ?? []).map(({ id }) => id)
    .filter((id) => replies[id]?.listTerm === null);
  return nodes.length === 0 ? null : { name: "agents_outdated", nodes };
}

export function changeRefusal(config: Config, state: Leader, change: MemberChange): Reason | null {
  const entry = memberOf(state.durable.membership, change.id);
  if (change.kind === "add") return entry === undefined ? null : addRefusal(entry, change);
  if (entry === undefined) return { name: "member_unknown" };
  if (change.onlyIdle && entry.kind !== "idle") {
    return { name: "member_not_idle", kind: entry.kind };
  }
  if (change.id === config.id) return { name: "member_leads" };
  if (isLastToWrite(config, state, change.id)) return { name: "writer_missing" };
  return entry.kind === "voter" ? lastAckers(config, state, change.id) : null;
}

/** A voter that leaves stops acknowledging at once, while k falls last: enough others must do it. */
function lastAckers(config: Config, state: Leader, leaving: NodeId): Reason | null {
  const { membership } = state.durable;
  if (membership === null) return null;
  const { k } = quorum(membership);
  const staying = ackers(membership).filter(({ id }) => id !== leaving && id !== config.id).length;
  if (staying >= k) return null;
  const witness = membership.members.find((member) => member.kind === "witness")?.id ?? null;
  return { name: "voters_missing", acknowledgements: k, voters: staying, witness };
}

/** While this leader only keeps the data together for others: would nobody be left to take writes? */
function isLastToWrite(config: Config, state: Leader, id: NodeId): boolean {
  const { membership } = state.durable;
  if (readOnlyPolicy(config) === null || membership === null) return false;
  const able = ackers(membership).map((member) => member.id)
    .filter((one) => one !== config.id && !isNeverPrimary(state, one));
  return able.includes(id) && able.length === 1;
}

/** Only a node without a vote changes its kind by being added again. */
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
 * The commit that proves a removal needs k acknowledgements of those who stay. One that is far behind
 * gives its own only when it has caught up, and every write would wait for that too.
 */
export function tooFewAckers(
  config: Config,
  state: Leader,
  wanted: { readonly change: MemberChange; readonly at: Millis },
): Reason | null {
  const { change, at } = wanted;
  const { membership } = state.durable;
  const isVoter = memberOf(membership, change.id)?.kind === "voter";
  if (change.kind !== "remove" || membership === null || !isVoter) return null;
  const { k } = quorum(membership);
  const present = connected(config, state, at);
  const staying = present.filter((id) => id !== change.id);
  if (staying.length < k) {
    return { name: "voters_away", acknowledgements: k, voters: staying.length };
  }
  const prompt = present.filter((id) => isCaughtUp(config, state, { id, at }));
  const enough = prompt.filter((id) => id !== change.id).length >= k;
  // Too few are in step with it as well: writes wait already, and it may be the one to take out.
  if (enough || prompt.length < k) return null;
  const nodes = staying.filter((id) => !prompt.includes(id));
  return { name: "voters_behind", acknowledgements: k, nodes };
}

/**
 * Enough voters of the list before and of the new one must store it. One that too few hear of would
 * stay under way for as long as they are away, and come true when they return. A change that is under
 * way already may be taken back all the same.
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
    const { n, k } = quorum(list);
    // Whoever is left out by the new list is not asked whether it has it.
    const others = otherVoters(list, config.id).filter((id) => stays.includes(id));
    const silent = others.filter((id) => !hasAnswered(config, state, { id, at }));
    if (others.length - silent.length >= k) continue;
    return { name: "voters_silent", needed: k + 1, voters: n, nodes: silent };
  }
  return null;
}
