/**
 * Errant transactions in the protocol. They never count as a node's data and are never replicated:
 * the leader lists them in its heartbeats, and each replica commits them as empty transactions
 * before it connects. A diverged node can therefore be elected to pass on acknowledged writes (see
 * interim.ts), but it never becomes writable.
 */
import { readOnlyPolicy } from "../election/priority.ts";
import type { Reason } from "../model/reason.ts";
import type { Leader } from "../model/state.ts";
import { type Config, EMPTY_POSITION, type Position } from "../model/types.ts";
import type { ServerView } from "../model/server_view.ts";

type View = Pick<ServerView, "errants" | "startedEmpty">;

/**
 * Every GTID that a node has. Use it to compute what the node lacks: other servers may already have
 * its errant GTIDs as empty transactions, and replication never delivers those again.
 */
export function withErrant(
  { positions }: Pick<Config, "positions">,
  position: Position,
  errant: Position = EMPTY_POSITION,
): Position {
  return errant === EMPTY_POSITION ? position : positions.union(position, errant);
}

/** The message field that accompanies `position`. */
export function errantField({ errants }: View): { readonly errantSet?: Position } {
  return errants === undefined || errants.set === EMPTY_POSITION ? {} : { errantSet: errants.set };
}

/** The `skip` field of a heartbeat or a follow effect. */
export function skipField(skip: Position = EMPTY_POSITION): { readonly skip?: Position } {
  return skip === EMPTY_POSITION ? {} : { skip };
}

/** Why this server must stay read-only; null unless it has diverged, or may be an incomplete copy. */
export function divergedBy({ id }: Config, { errants, startedEmpty }: View): Reason | null {
  if (errants === undefined || errants.diverged === EMPTY_POSITION) {
    return startedEmpty ? { name: "rows_unverified", node: id } : null;
  }
  return { name: "diverged", node: id, transactions: errants.diverged };
}

/** Why a leader keeps its server read-only. Divergence is evaluated once, at the election. */
export function readOnlyBy(config: Config, { diverged }: Pick<Leader, "diverged">): Reason | null {
  return diverged ?? readOnlyPolicy(config);
}
