/**
 * Members that do not apply what they receive: delayed replicas, and replicas whose replication an
 * operator holds. They vote but cannot lead. A write acknowledged only by such a member would block
 * a failover, so they acknowledge only while too few other replicas do.
 */
import type { Heartbeat, HeartbeatReply } from "./message.ts";
import type { Leader, State } from "./state.ts";
import type { Config, Millis, NodeId, Position, ServerView } from "./types.ts";
import { acknowledges, hasAnswered } from "./peer_status.ts";
import { isNeverWritable } from "./priority.ts";
import { ackers, quorum } from "./quorum.ts";

/**
 * For this many election timeouts after an election, a reachable member counts as connected.
 * Otherwise a held replica would discard its relay log just because another replica is slow to
 * connect.
 */
const connectingElections = 4;

function isHeldName(name: string | undefined): boolean {
  return name === "replication_held" || name === "replica_delayed";
}

/** Whether replication on this server is held or delayed. */
export function isHeld({ unfit }: ServerView): boolean {
  return unfit !== null && typeof unfit !== "string" && isHeldName(unfit.name);
}

/** The heartbeat field for held members. Omitted while every member is eligible. */
export function heldField(config: Config, state: Leader, at: Millis): Pick<Heartbeat, "forHeld"> {
  if (Object.values(state.replies).every(({ unfit }) => unfit === null)) return {};
  return { forHeld: { spare: othersSuffice(config, state, at), purged: state.server.purged } };
}

function othersSuffice(config: Config, state: Leader, at: Millis): boolean {
  const { membership } = state.durable;
  const connecting = at - state.since < connectingElections * config.electionMs;
  if (membership === null || (state.server.health === "blocked" && !connecting)) return false;
  // A membership change needs commits with a higher k, or without the leaving member.
  const changing = membership.members.some(({ kind }) => kind === "learner" || kind === "leaving");
  if (changing || membership.unsettled === true) return false;
  const others = ackers(membership).map(({ id }) => id)
    .filter((id) => id !== config.id && hasAnswered(config, state, { id, at }));
  // Only a caught-up member can replace a held member that is acknowledging.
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

/** Whether this held member can stop acknowledging. */
export function isSpare(state: State): boolean {
  return state.role === "follower" && state.leader?.forHeld?.spare === true && isHeld(state.server);
}

/**
 * The part of `held` that a candidate must contain. Transactions that a held member received
 * without acknowledging must not block an election: it cannot lead, so no other member could get
 * them.
 */
export function binding({ positions }: Config, { server }: State, held: Position): Position {
  if (server.acknowledged === undefined) return held;
  return positions.subtract(held, positions.subtract(held, server.acknowledged));
}
