/** A resigned leader chooses its successor from the GTID sets that the voters report. */
import type { Effect } from "../model/effect.ts";
import type { ResignReply } from "../model/message.ts";
import type { State, Succession } from "../model/state.ts";
import { type Config, EMPTY_POSITION, type Millis, type NodeId } from "../model/types.ts";
import type { Step } from "../roles/common.ts";
import { ackers, coversReduction, quorum, voters } from "../model/quorum.ts";
import { onTransferFailed } from "../maintenance/operator.ts";
import { compareSuccessors, isNeverWritable, type Preference } from "../election/priority.ts";
import { isVipReleased, successionDeadline } from "../model/timing.ts";
import { dataRefusal } from "../election/term_marker.ts";

/** Handles a voter's reply to the resignation. */
export function resignAnswered(
  config: Config,
  state: State,
  heard: { readonly from: NodeId; readonly reply: ResignReply; readonly at: Millis },
): Step {
  const { from, reply, at } = heard;
  const { succession } = state;
  if (succession === null || reply.term !== succession.term) return [state, []];
  const replies: Succession["replies"] = { ...succession.replies, [from]: reply };
  const next: State = { ...state, succession: { ...succession, replies } };
  return successionReady(config, next, at);
}

/** Chooses at once if all replies are in and the virtual IP is released. */
export function successionReady(config: Config, state: State, at: Millis): Step {
  const { succession } = state;
  const { membership } = state.durable;
  if (succession === null || membership === null || !isVipReleased(state)) return [state, []];
  // The successor may need this node's vote, which it grants only after the fence.
  if (succession.yielded && state.role === "fencing") return successionTick(config, state, at);
  const others = voters(membership).filter((voter) => voter.id !== config.id);
  const missing = others.filter(({ id }) => succession.replies[id] === undefined);
  // Do not wait for voters that were already unreachable, if those that replied form a quorum.
  const enough = others.length - missing.length >= quorum(membership).q &&
    missing.every(({ id }) => succession.unreachable.includes(id));
  const complete = missing.length === 0 || enough;
  return complete ? decide(config, state, succession) : successionTick(config, state, at);
}

/** At the deadline, chooses among the voters that have replied. */
export function successionTick(config: Config, state: State, at: Millis): Step {
  const { succession } = state;
  if (succession === null || at < successionDeadline(config, state)) return [state, []];
  return decide(config, state, succession);
}

function decide(config: Config, state: State, succession: Succession): Step {
  const decided: State = { ...state, succession: null };
  const { yielded, writable } = succession;
  // The member that offered to take over may reply late, because it has just started its applier.
  const best = yielded?.to ?? bestOf(config, state, succession);
  if (best === null || state.durable.term !== succession.term) {
    return state.role === "fencing" ? [decided, []] : onTransferFailed(decided);
  }
  const message = {
    kind: "transferGrant",
    term: succession.term,
    until: EMPTY_POSITION,
    vote: null,
    vipReleased: config.hasVip && (yielded?.vipReleased ?? writable) && isVipReleased(state),
  } as const;
  const effects: Effect[] = [
    { kind: "send", to: best, message },
    { kind: "log", message: `named ${best} as successor` },
  ];
  return [decided, effects];
}

/**
 * An eligible node that has the data of all others. Ties are broken by absence of suspicion and of
 * health warnings, then preference (`priority.ts`), then lowest id.
 */
function bestOf(config: Config, state: State, succession: Succession): NodeId | null {
  const membership = state.durable.membership;
  if (membership === null) return null;
  const answered = ackers(membership).map((member) => member.id).filter((id) =>
    succession.replies[id] !== undefined
  );
  // Without its server, this node cannot give the vote that its own record may require.
  if (state.server.health === "dead" && !coversReduction(membership.reduced, answered)) return null;
  const able = answered.filter((id) => {
    const reply = succession.replies[id];
    if (["diverged", "rows_unverified"].includes(reply?.ineligibleName ?? "")) return true;
    return reply?.ineligible === null || (reply !== undefined && isNeverWritable(reply));
  });
  const complete = able.filter((id) => {
    const candidate = succession.replies[id]?.position ?? EMPTY_POSITION;
    // Compare as voters do: extra transactions from an earlier term do not block a candidate.
    return answered.every((other) => {
      const { position: promised = EMPTY_POSITION, ineligibleName } = succession.replies[other] ??
        {};
      // Neither do those of a diverged replica, although it has the term marker.
      if (succession.writable && ineligibleName === "transactions_extra") return true;
      return dataRefusal(config, membership.cluster, { candidate, promised }) === null;
    });
  });
  const reported = (id: NodeId): Preference => succession.replies[id] ?? { unapplied: Infinity };
  // A read-only node is chosen only if no other node has all the data.
  const readOnly = (id: NodeId) => Number(succession.replies[id]?.ineligible !== null);
  const [best] = complete.toSorted((one, other) =>
    readOnly(one) - readOnly(other) ||
    compareSuccessors(reported(one), reported(other), config.zone)
  );
  return best ?? null;
}
