/** Appliers that this agent ended in the middle of a transaction that came only in part. */
import { isEmpty } from "../gtid.ts";
import { type ServerFacts, unapplied } from "../facts/facts.ts";

/**
 * What an applier says of its end then is as good as chance: that a worker failed, that its relay log cannot be
 * read, that a query was interrupted. Everything that came whole is applied, so none of that is a trouble.
 */
export class KilledAppliers {
  #state: "none" | "ending" | "ended" = "none";
  readonly #killed: () => void;

  constructor(killed: () => void = () => {}) {
    this.#killed = killed;
  }

  /** So many were told to end. */
  note(count: number): void {
    if (count === 0) return;
    this.#state = "ending";
    this.#killed();
  }

  /** The facts without such an error. One that runs again speaks for itself. */
  told(facts: ServerFacts): ServerFacts {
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
