/** What it means for the cluster that this node was switched off by "raft disable". */
import { ackers, counted, memberOf, quorum } from "../../raft/quorum.ts";
import { formatDuration } from "../../raft/reason_messages.ts";
import type { State } from "../../raft/state.ts";
import type { Config, NodeId } from "../../raft/types.ts";
import type { Clock, Peers } from "../ports.ts";
import { leaderOf } from "./snapshot.ts";
import { wait } from "../../lib/clock.ts";
import { callPeer } from "../rpc/call_peer.ts";

export interface DisabledOptions {
  readonly config: Config;
  readonly state: State;
  readonly peers: Peers;
  readonly clock: Clock;
  /** Null: until somebody switches it on. */
  readonly forMs: number | null;
}

/** Agents answer from memory. */
const statusMs = 2_000;
/** Right after a hand-over receivers are still on their way to the new leader. */
const roundsMax = 3;
const pauseMs = 1_000;

/**
 * The sentences for the operator, after asking the others, again where too few of them acknowledge.
 * Takes at most 8 seconds and never rejects.
 */
export async function disabledMessages(options: DisabledOptions): Promise<readonly string[]> {
  const { config, state, clock, forMs } = options;
  const { membership } = state.durable;
  const mine = memberOf(membership, config.id);
  const k = membership === null || mine?.kind !== "voter" ? 0 : quorum(membership).k;
  let left = 0;
  for (let round = 0; round < roundsMax && left < k; round++) {
    if (round > 0) await wait(clock, pauseMs);
    left = await acknowledging(options);
  }
  const span = forMs === null ? "" : `for ${formatDuration(forMs)}, or `;
  const said =
    `Disabled ${span}until "xenon raft enable": this node neither votes nor acknowledges`;
  return [said, ...consequences(config, state, left)];
}

/** How many acknowledge now, by what they say themselves; without this node and the leader. */
async function acknowledging({ config, state, peers }: DisabledOptions): Promise<number> {
  const { membership } = state.durable;
  if (membership === null) return 0;
  const leader = leaderOf(config, state);
  const others = ackers(membership).filter(({ id }) => id !== config.id && id !== leader);
  const answers = await Promise.all(others.map(({ id }) => acknowledges(peers, id)));
  return answers.filter((yes) => yes).length;
}

/** One that does not answer may be dead: nobody can count on it. */
async function acknowledges(peers: Peers, id: NodeId): Promise<boolean> {
  const answer = await callPeer(peers, id, {
    method: "node.status",
    params: {},
    deadlineMs: statusMs,
  });
  if ("failed" in answer) return false;
  const { role, mysql } = answer.ok;
  return role === "FOLLOWER" && mysql.state === "ALIVE" && mysql.receiverRunning &&
    mysql.semiSync.replica;
}

/** `left` others acknowledge now. An idle node or a witness gave no acknowledgement before either. */
function consequences(config: Config, state: State, left: number): readonly string[] {
  const { membership } = state.durable;
  if (membership === null) return [];
  const { n, q, k } = quorum(membership);
  const stays = `n=${n} stays: an election needs ${q} of the other voters`;
  if (k <= left || memberOf(membership, config.id)?.kind !== "voter") return [stays];
  const needed = counted(k, "acknowledgement");
  const others = `${counted(left, "other node gives", "other nodes give")} one now`;
  return [stays, `Writes wait: they need ${needed} and ${others}`];
}
