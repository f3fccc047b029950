/** Tracks appliers that this agent killed in the middle of a partially received transaction. */
import { isEmpty } from "../gtid.ts";
import { type ServerFacts, unapplied } from "../facts/facts.ts";

/**
 * A killed applier reports an arbitrary error: a failed worker, an unreadable relay log or an
 * interrupted query. Every complete transaction was applied, so these errors are ignored.
 */
export class KilledAppliers {
  #state: "none" | "ending" | "ended" = "none";
  readonly #killed: () => void;

  constructor(killed: () => void = () => {}) {
    this.#killed = killed;
  }

  /** Records that `count` appliers were killed. */
  note(count: number): void {
    if (count === 0) return;
    this.#state = "ending";
    this.#killed();
  }

  /** The facts without that error. Errors count again once the applier has restarted. */
  withoutKillError(facts: ServerFacts): ServerFacts {
    const { replication } = facts;
    if (this.#state === "none" || replication === null) return facts;
    if (replication.applier === "running") {
      if (this.#state === "ended") this.#state = "none";
      return facts;
    }
    this.#state = "ended";
    if (!isEmpty(unapplied(facts))) return facts;
    return { ...facts, replication: { ...replication, applierErrorNumber: 0, applierError: "" } };
  }
}
