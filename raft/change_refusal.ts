/** Reasons to refuse a membership change. Some are temporary, so a command may wait and retry. */
import type { MemberChange } from "./event.ts";
import type { Leader } from "./state.ts";
import type { Config, Member, Membership, Millis, NodeId } from "./types.ts";
import { connected, hasAnswered, isCaughtUp, isNeverPrimary } from "./peer_status.ts";
import { readOnlyPolicy } from "./priority.ts";
import { ackers, memberOf, otherVoters, quorum, voters } from "./quorum.ts";
import type { Reason } from "./reason.ts";

/** The operation that must finish before this change can begin, or null. */
export function pendingOperation(state: Leader, change: MemberChange): Reason | null {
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
  return state.transfer === null
    ? null
    : { name: "handover_pending", node: state.transfer.candidate };
}

/** Older agents report no list term, and do not know when a new voter may acknowledge. */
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

/**
 * A leaving voter stops acknowledging at once, but k is lowered last, so k other voters must
 * remain.
 */
function lastAckers(config: Config, state: Leader, leaving: NodeId): Reason | null {
  const { membership } = state.durable;
  if (membership === null) return null;
  const { k } = quorum(membership);
  const staying = ackers(membership).filter(({ id }) => id !== leaving && id !== config.id).length;
  if (staying >= k) return null;
  const witness = membership.members.find((member) => member.kind === "witness")?.id ?? null;
  return { name: "voters_missing", acknowledgements: k, voters: staying, witness };
}

/** On an interim leader: whether `id` is the last voter that can become the primary. */
function isLastToWrite(config: Config, state: Leader, id: NodeId): boolean {
  const { membership } = state.durable;
  if (readOnlyPolicy(config) === null || membership === null) return false;
  const able = ackers(membership).map((member) => member.id)
    .filter((one) => one !== config.id && !isNeverPrimary(state, one));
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
    const { n, k } = quorum(list);
    // A node that the new list removes is not counted.
    const others = otherVoters(list, config.id).filter((id) => stays.includes(id));
    const unreachable = others.filter((id) => !hasAnswered(config, state, { id, at }));
    if (others.length - unreachable.length >= k) continue;
    return { name: "voters_silent", needed: k + 1, voters: n, nodes: unreachable };
  }
  return null;
}
