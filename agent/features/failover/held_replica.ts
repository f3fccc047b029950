/** Reports a replica that does not apply what it receives to the Raft core. See `raft/held.ts`. */
import type { ServerFacts } from "../../../mysql/facts/facts.ts";
import { isHeld } from "../../../raft/held.ts";
import type { Position, ServerView } from "../../../raft/types.ts";
import { gtidPositions, position } from "../../base/schemas/positions.ts";

/** Tracks the GTID set at which a held replica stopped acknowledging. */
export class HeldReplica {
  #quiet: { readonly run: string | undefined; readonly position: Position } | null = null;

  /**
   * Empty unless it has stopped. `acknowledges` is the setting that the Raft core now requests, so the
   * core stops relying on `acknowledged` before the receiver acknowledges again.
   */
  acknowledged(
    view: ServerView,
    facts: ServerFacts | null,
    acknowledges: boolean,
  ): Pick<ServerView, "acknowledged"> {
    const quiet = facts !== null && isQuiet(facts) && !acknowledges && isHeld(view);
    if (!quiet || this.#quiet?.run !== view.incarnation?.process) this.#quiet = null;
    if (this.#quiet === null || facts === null) return {};
    return { acknowledged: gtidPositions.union(this.#quiet.position, position(facts.executed)) };
  }

  /** Records that the receiver runs without acknowledging, as requested. */
  runsQuietly(view: ServerView, facts: ServerFacts): void {
    if (isQuiet(facts)) this.#quiet ??= { run: view.incarnation?.process, position: view.position };
  }
}

function isQuiet({ semiSyncReplica }: ServerFacts): boolean {
  return !semiSyncReplica.enabled && !semiSyncReplica.status;
}
