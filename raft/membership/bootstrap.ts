/**
 * Cluster bootstrap as seen by one node, in three steps: reserve the node durably for one
 * bootstrap, store the member list, start. The coordinator is part of the agent, and every step is
 * idempotent.
 *
 * The coordinator reserves itself first and stores the list first. If it has not stored the list,
 * no node has, so after any interruption it knows whether the bootstrap can still be cancelled.
 */
import type { Effect } from "../model/effect.ts";
import type { BootstrapMessage, Message } from "../model/message.ts";
import type { Common, Follower } from "../model/state.ts";
import type { Bootstrap, Config, Durable, Membership, Millis, NodeId } from "../model/types.ts";
import { adoptionRefusal, leadAdopted } from "./adoption.ts";
import { persisting, type Step, verdict } from "../roles/common.ts";
import type { Reason } from "../model/reason.ts";
import { electionTimer } from "../model/timing.ts";

export interface BootstrapRequest {
  readonly message: BootstrapMessage;
  readonly from: NodeId;
  readonly request: number | null;
  readonly at: Millis;
}

/** Performs one bootstrap step, or refuses it. */
export function onBootstrapMessage(config: Config, state: Follower, asked: BootstrapRequest): Step {
  switch (asked.message.kind) {
    case "bootstrapReserve":
      return reserve(state, asked, asked.message.bootstrap);
    case "bootstrapCancel":
      return release(state, asked, asked.message.cluster);
    case "bootstrapStore":
      return storeList(state, { ...asked, ...asked.message });
    case "bootstrapStart":
      return startCluster(config, state, { ...asked, ...asked.message });
  }
}

/**
 * Whether the step is already done: a second coordinator may reach nodes that are campaigning or
 * leading.
 */
export function isBootstrapped(durable: Durable, message: Message): boolean {
  const { membership, bootstrap } = durable;
  if (membership === null || bootstrap !== null) return false;
  if (message.kind === "bootstrapStore") return message.membership.cluster === membership.cluster;
  return message.kind === "bootstrapStart" && message.cluster === membership.cluster;
}

function reserve(state: Follower, asked: BootstrapRequest, bootstrap: Bootstrap): Step {
  const { durable } = state;
  if (durable.membership !== null) {
    return refuse(state, asked, { name: "cluster_joined", cluster: durable.membership.cluster });
  }
  const reservation = durable.bootstrap;
  // This also rejects a second bootstrap by the same coordinator, whose messages may be reordered.
  if (reservation !== null && reservation.cluster !== bootstrap.cluster) {
    const { coordinator, members } = reservation;
    return refuse(state, asked, { name: "founding_promised", node: coordinator, nodes: members });
  }
  return accept(state, asked, { ...durable, bootstrap });
}

/**
 * Cancels the reservation. The coordinator cancels its own first; it then stores no list, so no
 * node does. A node that has stored the list keeps it.
 */
function release(state: Follower, asked: BootstrapRequest, cluster: string): Step {
  const { durable } = state;
  const reservation = durable.membership === null && durable.bootstrap?.cluster === cluster;
  return accept(state, asked, reservation ? { ...durable, bootstrap: null } : durable);
}

/**
 * Stores only the list that the node is reserved for, so that concurrent coordinators cannot store
 * different lists. Once any node has stored it, any node may complete the bootstrap.
 */
function storeList(
  state: Follower,
  asked: BootstrapRequest & { readonly membership: Membership; readonly begun: boolean },
): Step {
  const { durable } = state;
  const list = asked.membership;
  if (durable.membership !== null) {
    const same = durable.membership.cluster === list.cluster;
    return same
      ? accept(state, asked, durable)
      : refuse(state, asked, { name: "cluster_joined", cluster: durable.membership.cluster });
  }
  const promised = durable.bootstrap;
  const ids = list.members.map((member) => member.id);
  const free = promised === null || sameList(promised.members, ids);
  const reserved = promised?.cluster === list.cluster && sameList(promised.members, ids);
  if (!reserved && !(asked.begun && free)) {
    return refuse(state, asked, { name: "founding_unknown" });
  }
  // The reservation is kept until the bootstrap is complete, so that the node does not campaign
  // early.
  const coordinator = promised?.coordinator ?? asked.from;
  const bootstrap = { cluster: list.cluster, coordinator, members: ids };
  return accept({ ...state, why: null }, asked, { ...durable, bootstrap, membership: list });
}

function startCluster(
  config: Config,
  state: Follower,
  asked: BootstrapRequest & { readonly cluster: string; readonly first: string },
): Step {
  const { durable } = state;
  if (durable.membership?.cluster !== asked.cluster) {
    return refuse(state, asked, { name: "member_list_missing" });
  }
  if (durable.bootstrap === null) return accept(state, asked, durable);
  if (durable.membership.adoptedPrimary === config.id) {
    const refused = adoptionRefusal(config, state, durable.membership);
    if (refused !== null) return refuse(state, asked, refused);
    const [leader, effects] = leadAdopted(config, state, asked.at);
    return [leader, [...effects, ...reply(leader, asked, null)]];
  }
  const [seed, timer] = electionTimer(config, state, asked.at);
  const electionAt = asked.first === config.id ? asked.at : timer;
  return accept({ ...state, seed, electionAt }, asked, { ...durable, bootstrap: null });
}

function accept(state: Follower, asked: BootstrapRequest, durable: Durable): Step {
  const next: Follower = { ...state, durable };
  const written = durable === state.durable ? [] : [persisting(durable)];
  return [next, [...written, ...reply(next, asked, null)]];
}

function refuse(state: Follower, asked: BootstrapRequest, reason: Reason): Step {
  return [state, reply(state, asked, reason)];
}

function reply(state: Common, asked: BootstrapRequest, refused: Reason | null): readonly Effect[] {
  if (asked.request === null) return [];
  return [{ kind: "reply", request: asked.request, message: verdict(state, refused) }];
}

function sameList(left: readonly string[], right: readonly string[]): boolean {
  return left.length === right.length &&
    [...left].sort().join() === [...right].sort().join();
}
