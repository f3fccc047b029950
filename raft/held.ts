/**
 * Members that do not apply what they receive: an operator holds their replication, or they are delayed
 * replicas. They vote, but cannot lead. A write that only such a member acknowledged would block a failover, so
 * they acknowledge only while too few others do.
 */
import type { Heartbeat, HeartbeatReply } from "./message.ts";
import type { Leader, State } from "./state.ts";
import type { Config, Millis, NodeId, Position, ServerView } from "./types.ts";
import { acknowledges, hasAnswered } from "./peer_status.ts";
import { isNeverWritable } from "./priority.ts";
import { ackers, quorum } from "./quorum.ts";

/**
 * For so many election timeouts after an election, a member that answers counts as connected: a held replica
 * would give up its relay log for one that is only slow to connect.
 */
const connectingElections = 4;

function isHeldName(name: string | undefined): boolean {
  return name === "replication_held" || name === "replica_delayed";
}

/** Is replication on this server held or delayed? */
export function isHeld({ unfit }: ServerView): boolean {
  return unfit !== null && typeof unfit !== "string" && isHeldName(unfit.name);
}

/** What a heartbeat tells held members; left out while every member could lead. */
export function heldField(config: Config, state: Leader, at: Millis): Pick<Heartbeat, "forHeld"> {
  if (Object.values(state.replies).every(({ unfit }) => unfit === null)) return {};
  return { forHeld: { spare: othersSuffice(config, state, at), purged: state.server.purged } };
}

function othersSuffice(config: Config, state: Leader, at: Millis): boolean {
  const { membership } = state.durable;
  const connecting = at - state.since < connectingElections * config.electionMs;
  if (membership === null || (state.server.health === "blocked" && !connecting)) return false;
  // A membership change needs commits with a higher k, or without the member that leaves.
  const changing = membership.members.some(({ kind }) => kind === "learner" || kind === "leaving");
  if (changing || membership.unsettled === true) return false;
  const others = ackers(membership).map(({ id }) => id)
    .filter((id) => id !== config.id && hasAnswered(config, state, { id, at }));
  // Only a member that has caught up replaces one that acknowledges now.
  const replaces = others.some((id) => isHeldAndAcknowledges(state.replies[id]));
  const counts = (id: NodeId) => {
    const reply = state.replies[id];
    if (reply === undefined) return connecting;
    if (reply.unfit !== null && !isNeverWritable(reply)) return false;
    return connecting || (acknowledges(config, state, id) && (reply.inStep || !replaces));
  };
  return others.filter(counts).length >= quorum(membership).k;
}

function isHeldAndAcknowledges(reply: HeartbeatReply | undefined): boolean {
  return reply !== undefined && isHeldName(reply.unfitName) && reply.acknowledges;
}

/** May this member leave the acknowledgements to the others? */
export function isSpare(state: State): boolean {
  return state.role === "follower" && state.leader?.forHeld?.spare === true && isHeld(state.server);
}

/**
 * The part of `held` that a candidate must contain. What a held member received without acknowledging it must
 * not block an election: it cannot lead, so no other member could get those transactions.
 */
export function binding({ positions }: Config, { server }: State, held: Position): Position {
  if (server.acknowledged === undefined) return held;
  return positions.subtract(held, positions.subtract(held, server.acknowledged));
}
