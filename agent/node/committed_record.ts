/** Keeps the leader's record of its committed GTID set on disk; see `raft/committed.ts`. */
import type { ServerFacts } from "../../mysql/facts/facts.ts";
import { semiSyncTimeoutMs } from "../../mysql/plans/primary_settings.ts";
import { messageOf } from "../../lib/message_of.ts";
import type { Position } from "../../raft/types.ts";
import type { Clock, Log } from "../ports.ts";
import type { Store } from "../state/store.ts";

/** Between two writes. Peers are answered from memory, which is one poll old at most. */
const writeEveryMs = 1_000;

export interface CommittedRecordOptions {
  readonly clock: Pick<Clock, "now">;
  readonly log: Log;
  readonly store: Pick<Store, "current" | "saveDurable">;
}

/** How many acknowledgements every commit waits for, without a timeout; 0 where that is not so. */
export function acknowledgementsAwaited({ semiSyncSource: source }: ServerFacts): number {
  const lossless = source.enabled && source.status && source.waitPoint === "AFTER_SYNC" &&
    source.waitNoReplica && source.timeoutMs === semiSyncTimeoutMs;
  return lossless ? source.waitForCount : 0;
}

/** Writes beside the protocol's loop, so that a slow disk delays no heartbeat. */
export class CommittedRecord {
  readonly #options: CommittedRecordOptions;
  #nextAt = -Infinity;
  #failed = false;

  constructor(options: CommittedRecordOptions) {
    this.#options = options;
  }

  /** Called with every poll; writes only what has changed. */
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
