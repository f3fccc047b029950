/**
 * A node stores its resignation before it announces it, and never leads that term again. If a member
 * reports that resignation to the term's leader, the leader has therefore returned to a snapshot of its
 * memory. Unlike the evidence of `evidence.ts`, this holds even after all lost GTIDs have been reused.
 */
import type { Envelope, Heartbeat, HeartbeatReply } from "../model/message.ts";
import type { Common, Leader, State } from "../model/state.ts";
import type { ServerView } from "../model/server_view.ts";
import {
  type Config,
  EMPTY_POSITION,
  type Millis,
  type NodeId,
  type Position,
} from "../model/types.ts";

/** At ten polls a second, these cover the time for which a leader continues without replies. */
const advancesMax = 150;

/** The last polled GTID set without that of the election, which can be very long. */
export function sinceElection({ positions }: Config, { base, server }: Leader): Position {
  return positions.subtract(server.position, base.position);
}

/** The leader's recent advances, including this poll if it shows new transactions. */
export function advancesWith(
  config: Config,
  state: Leader,
  view: ServerView,
  at: Millis,
): Leader["advances"] {
  if (view.position === state.server.position) return state.advances;
  return [...state.advances.slice(1 - advancesMax), { at, before: sinceElection(config, state) }];
}

/** Remembers the first resignation of the latest term. A revert notice can come from any member. */
export function withResignation(state: State, { cluster, from, message }: Envelope): State {
  if (message.kind !== "resign" || message.reverted) return state;
  const { term, executed } = message;
  const known = state.resignation;
  if (known?.cluster === cluster && known.term >= term) return state;
  return { ...state, resignation: { cluster, from, term, ...executed && { executed } } };
}

/**
 * The `resigned` field of the reply, if the sender has resigned the heartbeat's term. The heartbeat may
 * only be late, so the member concludes nothing. Its sender is then no leader, and ignores the reply.
 */
export function resignedField(
  { resignation }: Common,
  { heartbeat, from }: { readonly heartbeat: Heartbeat; readonly from: NodeId },
): Pick<HeartbeatReply, "resigned"> {
  if (resignation?.from !== from || resignation.term !== heartbeat.term) return {};
  const { cluster, term, executed } = resignation;
  if (cluster !== heartbeat.membership.cluster) return {};
  return { resigned: { term, ...executed && { executed } } };
}

/**
 * The leader's own transactions that it had at its forgotten resignation, but not at the last heartbeat
 * that this member accepted. The snapshot lies between the two, so the first few may not be lost.
 */
export function lostSinceSnapshot(
  { positions }: Config,
  { advances, acks, base, server, durable }: Leader,
  { from, reply: { resigned } }: { readonly from: NodeId; readonly reply: HeartbeatReply },
): Position {
  if (resigned?.term !== durable.term || resigned.executed === undefined) return EMPTY_POSITION;
  // A resumed leader may not have polled its server yet.
  if (server.origin !== base.origin) return EMPTY_POSITION;
  const own = (set: Position) =>
    positions.ofOrigin(positions.subtract(set, base.position), base.origin);
  const last = own(resigned.executed);
  // If a poll has shown the same transactions, the snapshot may have had them all.
  const polled = [...advances.map(({ before }) => before), server.position];
  if (polled.some((set) => own(set) === last)) return EMPTY_POSITION;
  const kept = advances.find(({ at }) => at > (acks[from] ?? -Infinity))?.before ?? server.position;
  return positions.subtract(last, kept);
}

/**
 * The leader's state without its commits beyond the resignation. They follow reused GTIDs, and would
 * keep a replica with the complete earlier history from being elected. A rebuild saves them.
 */
export function withoutLaterCommits(
  { positions }: Config,
  state: Leader,
  { resigned }: HeartbeatReply,
): Leader {
  const { base, durable, server } = state;
  if (resigned?.term !== durable.term || resigned.executed === undefined) return state;
  const beyond = positions.subtract(
    server.position,
    positions.union(resigned.executed, base.position),
  );
  const earlier = (set: Position) =>
    positions.subtract(set, positions.ofOrigin(beyond, base.origin));
  return {
    ...state,
    server: { ...server, position: earlier(server.position) },
    durable: { ...durable, ...durable.committed && { committed: earlier(durable.committed) } },
  };
}
