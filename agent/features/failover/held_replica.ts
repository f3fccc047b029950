/** Reports a replica that does not apply what it receives to the Raft core. See `raft/held.ts`. */
import { applierHasFailed, type ServerFacts } from "../../../mysql/facts/facts.ts";
import { relayLogLost } from "../../../mysql/binary_log/relay_log.ts";
import {
  delaySecondsOf,
  describeDelay,
  describeHolds,
} from "../../../mysql/replication/operator_holds.ts";
import { isHeld } from "../../../raft/held.ts";
import type { Cause } from "../../../raft/reason.ts";
import type { Position, ServerView } from "../../../raft/types.ts";
import { gtidPositions, position } from "../../base/schemas/positions.ts";

/** Tracks the GTID set at which a held replica stopped acknowledging. */
export class HeldReplica {
  #quiet: { readonly run: string | undefined; readonly held: Position } | null = null;

  /**
   * Adds the hold to a view. `acknowledges` is the setting that the Raft core now requests, so the
   * core stops relying on `acknowledged` before the receiver acknowledges again.
   */
  annotate(view: ServerView, facts: ServerFacts | null, acknowledges: boolean): ServerView {
    const { acknowledged: _, ...plain } = view;
    const named = facts === null
      ? plain
      : { ...plain, ineligible: namedCause(view.ineligible, facts) };
    const quiet = facts !== null && isQuiet(facts) && !acknowledges && isHeld(named);
    if (!quiet || this.#quiet?.run !== view.incarnation?.process) this.#quiet = null;
    if (this.#quiet === null || facts === null) return named;
    return {
      ...named,
      acknowledged: gtidPositions.union(this.#quiet.held, position(facts.executed)),
    };
  }

  /** Records that the receiver runs without acknowledging, as requested. */
  runsQuietly(view: ServerView, facts: ServerFacts): void {
    if (isQuiet(facts)) this.#quiet ??= { run: view.incarnation?.process, held: view.position };
  }
}

function isQuiet({ semiSyncReplica }: ServerFacts): boolean {
  return !semiSyncReplica.enabled && !semiSyncReplica.status;
}

function namedCause(ineligible: Cause | null, facts: ServerFacts): Cause | null {
  if (ineligible === null) return null;
  if (describeHolds(facts) !== null) return { name: "replication_held", because: ineligible };
  if (
    facts.replication !== null && applierHasFailed(facts.replication) &&
    relayLogLost(facts) === null
  ) {
    return { name: "applier_failed", because: ineligible };
  }
  // A delay counts as harmless for the failure tolerance, so it must be the only obstacle.
  const onlyDelayed = ineligible === describeDelay(facts);
  return onlyDelayed ? { name: "replica_delayed", seconds: delaySecondsOf(facts) } : ineligible;
}
