/**
 * A primary that continued alone has the only copy of the last writes, and every election needs its vote.
 * If it loses its state file, it therefore gets its place in the member list back.
 */
import type { Effect } from "../model/effect.ts";
import type { Message } from "../model/message.ts";
import { memberOf } from "../model/quorum.ts";
import type { State } from "../model/state.ts";
import type { Config, Durable } from "../model/types.ts";
import { persisting, type Step, withTerm } from "../roles/common.ts";
import { fenceServer } from "../roles/resignation.ts";

/** Sent by a member whose election timer has expired. A node that has a member list ignores it. */
export function invitations({ id }: Config, { membership }: Durable): readonly Effect[] {
  if (membership?.reduced?.k !== 0 || membership.reduced.leader === id) return [];
  const message = { kind: "inventory", invitation: membership } as const;
  return [{ kind: "send", to: membership.reduced.leader, message }];
}

/** Stores the list if this node has none, and its server has led under the list's record. Null otherwise. */
export function onInvitation(config: Config, state: State, message: Message): Step | null {
  const { durable: before, server } = state;
  const membership = message.kind === "inventory" ? message.invitation : undefined;
  if (membership === undefined || before.membership !== null || before.bootstrap !== null) {
    return null;
  }
  const { cluster, reduced, term = 0 } = membership;
  const entry = memberOf(membership, config.id);
  if (reduced?.leader !== config.id || entry === undefined || server.health !== "alive") {
    return null;
  }
  if (config.positions.markerTerm(server.position, cluster) !== reduced.term) return null;
  const durable: Durable = {
    ...withTerm(before, term),
    membership,
    member: entry.member,
    promised: server.position,
    checked: [{ term: reduced.term, id: config.id, origin: server.origin }],
    // It may have voted in any term. Without a last leader, its vote counts only together with all others.
    uncertain: "it has lost its state file",
  };
  const [fencing, effects] = fenceServer({ ...state, durable }, { name: "member_readmitted" });
  return [fencing, [persisting(durable), ...effects]];
}
