/** Keeps a leader's commit record, or another member's heard record, on disk; see `raft/data/`. */
import { messageOf } from "../../../../lib/text.ts";
import type { Position } from "../../../../raft/model/types.ts";
import type { Clock, Log } from "../../../ports.ts";
import type { RecordKey } from "../../../state/records.ts";
import type { Store } from "../../../state/store.ts";

/** Minimum time between writes. Peers are answered from memory, which is at most one poll old. */
const writeEveryMs = 1_000;

export interface CommittedRecordOptions {
  readonly clock: Pick<Clock, "now">;
  readonly log: Log;
  readonly store: Pick<Store, "current" | "saveRecord">;
}

/** Writes outside the Raft loop, so that a slow disk does not delay heartbeats. */
export class CommittedRecord {
  readonly #options: CommittedRecordOptions;
  readonly #key: RecordKey;
  #nextAt = -Infinity;
  #failed = false;

  constructor(options: CommittedRecordOptions, key: RecordKey = "committed") {
    this.#key = key;
    this.#options = options;
  }

  /** Called at every poll or event; writes only if the set has changed. */
  keep(record: Position | undefined): void {
    const { clock, store, log } = this.#options;
    if (record === undefined || clock.now() < this.#nextAt) return;
    if (record === store.current.durable[this.#key] && !this.#failed) return;
    this.#nextAt = Infinity;
    store.saveRecord(this.#key, record).then(() => {
      this.#failed = false;
    }, (error) => {
      const message = `Cannot record the committed GTID set: ${messageOf(error)}`;
      if (!this.#failed) log.write("error", message, {});
      this.#failed = true;
    }).finally(() => this.#nextAt = clock.now() + writeEveryMs);
  }
}
