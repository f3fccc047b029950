/**
 * Reports a held or delayed replica to the Raft core, and decides when its relay log may be
 * replaced. See `raft/held.ts`.
 */
import { type ServerFacts, unapplied } from "../../mysql/facts/facts.ts";
import { format } from "../../mysql/gtid.ts";
import {
  delaySecondsOf,
  describeDelay,
  describeHolds,
} from "../../mysql/replication/operator_holds.ts";
import { isHeld } from "../../raft/held.ts";
import type { Cause } from "../../raft/reason.ts";
import type { State } from "../../raft/state.ts";
import { EMPTY_POSITION, type Position, type ServerView } from "../../raft/types.ts";
import { gtidPositions, position } from "../positions.ts";

const { contains, subtract, union } = gtidPositions;

/** Tracks the GTID set at which a held replica stopped acknowledging. */
export class HeldReplica {
  #quiet: { readonly run: string | undefined; readonly held: Position } | null = null;

  /**
   * Adds the hold to a view. `acknowledges` is the setting that the Raft core now requests, so the
   * core stops relying on `acknowledged` before the receiver acknowledges again.
   */
  annotate(view: ServerView, facts: ServerFacts | null, acknowledges: boolean): ServerView {
    const { acknowledged: _, ...plain } = view;
    const named = facts === null ? plain : { ...plain, unfit: namedCause(view.unfit, facts) };
    const quiet = facts !== null && isQuiet(facts) && !acknowledges && isHeld(named);
    if (!quiet || this.#quiet?.run !== view.incarnation?.process) this.#quiet = null;
    if (this.#quiet === null || facts === null) return named;
    return { ...named, acknowledged: union(this.#quiet.held, position(facts.executed)) };
  }

  /** Records that the receiver runs without acknowledging, as requested. */
  runsQuietly(view: ServerView, facts: ServerFacts): void {
    if (isQuiet(facts)) this.#quiet ??= { run: view.incarnation?.process, held: view.held };
  }
}

function isQuiet({ semiSyncReplica }: ServerFacts): boolean {
  return !semiSyncReplica.enabled && !semiSyncReplica.status;
}

function namedCause(unfit: Cause | null, facts: ServerFacts): Cause | null {
  if (unfit === null) return null;
  if (describeHolds(facts) !== null) return { name: "replication_held", because: unfit };
  // A delay counts as harmless for the failure tolerance, so it must be the only obstacle.
  const onlyDelayed = unfit === describeDelay(facts);
  return onlyDelayed ? { name: "replica_delayed", seconds: delaySecondsOf(facts) } : unfit;
}

/**
 * Whether the unapplied relay log of a held replica may be deleted. Both cases need an elected leader whose
 * binary log has every transaction of it that counts.
 *
 * "diverged": it has transactions that the leader lacks, which no client saw committed and which must never be
 * applied. "needed": writes wait for this replica, and MySQL deletes the relay log when the source of a
 * stopped applier changes.
 */
export function relayLogReplacement(
  state: State,
  facts: ServerFacts,
): "diverged" | "needed" | null {
  if (state.role !== "follower" || state.leader?.forHeld === undefined) return null;
  if (!isHeld(state.server)) return null;
  const waiting = position(format(unapplied(facts)));
  if (subtract(waiting, state.leader.forHeld.purged) !== waiting) return null;
  const { invalid, following, leader, durable } = state;
  if (invalid === null) {
    return following?.acknowledge === true && following.source.id === leader.id ? "needed" : null;
  }
  // After a forced failover, the leader may lack transactions that clients saw committed.
  const forced = (durable.membership?.override?.term ?? 0) > (durable.lastLeader?.term ?? 0);
  const unappliedOnly = waiting !== EMPTY_POSITION && contains(waiting, invalid.set);
  return invalid.kind === "extra" && unappliedOnly && !forced ? "diverged" : null;
}
