/** Describes how `raft disable` on this node affects the cluster. */
import { ackers, memberOf, quorum } from "../../../raft/quorum.ts";
import { formatDuration } from "../../../raft/reason_messages.ts";
import type { State } from "../../../raft/state.ts";
import type { Config } from "../../../raft/types.ts";
import type { Clock } from "../../base/ports.ts";
import type { Peers } from "../../base/schemas/calls.ts";
import { leaderOf } from "./snapshot.ts";
import { wait } from "../../../lib/clock.ts";
import { statusOrNull } from "../peer_calls.ts";
import { plural } from "../../../lib/text.ts";

export interface DisabledOptions {
  readonly protocol: Config;
  readonly state: State;
  readonly peers: Peers;
  readonly clock: Clock;
  /** Null means until an operator enables it. */
  readonly forMs: number | null;
}

/** Agents respond from memory. */
const statusMs = 2_000;
/** Right after a switchover, the replicas are still connecting to the new primary. */
const roundsMax = 3;
const pauseMs = 1_000;

/**
 * Polls the other members again while too few of them acknowledge. Takes at most 8 seconds and
 * never rejects.
 */
export async function disabledMessages(options: DisabledOptions): Promise<readonly string[]> {
  const { protocol, state, clock, forMs } = options;
  const { membership } = state.durable;
  const mine = memberOf(membership, protocol.id);
  const k = membership === null || mine?.kind !== "voter" ? 0 : quorum(membership).k;
  let left = 0;
  for (let round = 0; round < roundsMax && left < k; round++) {
    if (round > 0) await wait(clock, pauseMs);
    left = await acknowledging(options);
  }
  const span = forMs === null ? "" : `for ${formatDuration(forMs)}, or `;
  const said =
    `Disabled ${span}until "xenon raft enable": this node neither votes nor acknowledges`;
  return [said, ...consequences(protocol, state, left)];
}

/** How many replicas other than this node report that they acknowledge. */
async function acknowledging({ protocol, state, peers }: DisabledOptions): Promise<number> {
  const { membership } = state.durable;
  if (membership === null) return 0;
  const leader = leaderOf(protocol, state);
  const others = ackers(membership).filter(({ id }) => id !== protocol.id && id !== leader);
  const statuses = await Promise.all(others.map(({ id }) => statusOrNull(peers, id, statusMs)));
  return statuses.filter((status) => status !== null).filter(({ role, mysql }) =>
    role === "FOLLOWER" && mysql.state === "ALIVE" && mysql.receiverRunning &&
    mysql.semiSync.replica
  ).length;
}

/**
 * `left` other replicas acknowledge now. An idle member or a witness did not acknowledge before
 * either.
 */
function consequences(protocol: Config, state: State, left: number): readonly string[] {
  const { membership } = state.durable;
  if (membership === null) return [];
  const { n, q, k } = quorum(membership);
  const stays = `The cluster still has ${n} voters: an election needs ${q} of the others`;
  if (k <= left || memberOf(membership, protocol.id)?.kind !== "voter") return [stays];
  const needed = plural(k, "acknowledgement");
  const others = `${plural(left, "other replica")} can acknowledge now`;
  return [stays, `Writes are blocked: commits need ${needed}, and ${others}`];
}
