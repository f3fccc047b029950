/** Keeps the leader's record of its committed GTID set on disk; see `raft/data/committed.ts`. */
import { messageOf } from "../../../../lib/text.ts";
import type { Position } from "../../../../raft/model/types.ts";
import type { Clock, Log } from "../../../ports.ts";
import type { Store } from "../../../state/store.ts";

/** Minimum time between writes. Peers are answered from memory, which is at most one poll old. */
const writeEveryMs = 1_000;

export interface CommittedRecordOptions {
  readonly clock: Pick<Clock, "now">;
  readonly log: Log;
  readonly store: Pick<Store, "current" | "saveDurable">;
}

/** Writes outside the Raft loop, so that a slow disk does not delay heartbeats. */
export class CommittedRecord {
  readonly #options: CommittedRecordOptions;
  #nextAt = -Infinity;
  #failed = false;

  constructor(options: CommittedRecordOptions) {
    this.#options = options;
  }

  /** Called at every poll; writes only if the set has changed. */
  keep(committed: Position | undefined): void {
    const { clock, store, log } = this.#options;
    if (committed === undefined || clock.now() < this.#nextAt) return;
    if (committed === store.current.durable.committed && !this.#failed) return;
    this.#nextAt = Infinity;
    store.saveDurable({ ...store.current.durable, committed }).then(() => {
      this.#failed = false;
    }, (error) => {
      const message = `Cannot record the committed GTID set: ${messageOf(error)}`;
      if (!this.#failed) log.write("error", message, {});
      this.#failed = true;
    }).finally(() => this.#nextAt = clock.now() + writeEveryMs);
  }
}
