/**
 * Transactions that the primary has but replication never delivers, because a replica skips events
 * with its own server_id. The server wrote them itself and then lost them, through a disk that did
 * not really sync or a restore from an older backup.
 */
import type { Effect } from "../model/effect.ts";
import type { Follower, State } from "../model/state.ts";
import {
  addressOf,
  type Config,
  type Durable,
  EMPTY_POSITION,
  type Position,
} from "../model/types.ts";
import { persisting, stopReplicating } from "../roles/common.ts";
import { withErrant } from "./errant.ts";
import type { ServerView } from "../model/server_view.ts";

/** Transactions that the server originated and lacks, but the leader has. */
export function lostOwn(
  config: Config,
  server: Pick<ServerView, "position" | "origin">,
  leaderSet: Position,
): Position {
  const missing = config.positions.subtract(leaderSet, server.position);
  return config.positions.ofOrigin(missing, server.origin);
}

/** Only a promoted leader counts: a candidate may lack acknowledged transactions. */
export function caughtUpWithLeader(state: State, view: ServerView): state is Follower {
  if (!view.caughtUp || state.role !== "follower" || state.leader === null) return false;
  const { leader, durable } = state;
  const address = addressOf(leader.source);
  return (leader.writable || leader.interim) && leader.term === durable.term &&
    view.receivingFrom === address &&
    durable.lastLeader?.term === leader.term;
}

/**
 * Transactions that the leader had at its election and this server lacks. Empty without a leader.
 */
export function missingOf(config: Config, state: Follower, view: ServerView): Position {
  const base = state.leader?.base.position ?? EMPTY_POSITION;
  return config.positions.subtract(base, withErrant(config, view.position, view.errants?.set));
}

/**
 * Detects skipped transactions: the replica has read the primary's entire binary log and still
 * lacks some. Two consecutive polls must show it caught up, because a poll reads the log position
 * after the GTID set. A server with a new server_uuid is evaluated again.
 */
export function noticeSkipped<S extends State>(
  config: Config,
  state: S,
  view: ServerView,
): readonly [S | Follower, readonly Effect[]] {
  if (state.role !== "follower") return [state, []];
  const { server, invalid } = state;
  if (invalid !== null && view.origin !== server.origin) return [{ ...state, invalid: null }, []];
  if (invalid !== null || !server.caughtUp || !caughtUpWithLeader(state, view)) return [state, []];
  const missing = missingOf(config, state, view);
  return missing === EMPTY_POSITION ? [state, []] : markInvalid(config, state, missing);
}

/**
 * Stops replication and adds `set` to `promised`, so the node neither campaigns nor votes for a
 * candidate that lacks it.
 */
export function markInvalid(
  config: Config,
  state: Follower,
  set: Position,
): readonly [Follower, readonly Effect[]] {
  const [updated, written] = promise(config, state, set);
  const [stopped, effects] = stopReplicating(updated);
  return [{ ...stopped, invalid: { kind: "lost", set } }, [...written, ...effects]];
}

function promise(
  config: Config,
  state: Follower,
  lost: Position,
): readonly [Follower, readonly Effect[]] {
  const { promised } = state.durable;
  if (config.positions.contains(promised, lost)) return [state, []];
  const durable: Durable = {
    ...state.durable,
    promised: config.positions.union(promised, lost),
  };
  return [{ ...state, durable }, [persisting(durable)]];
}
