/**
 * Under a lowered wait count, no commit waits for a returning replica, so the primary can write faster
 * than that replica receives, and redundancy would never return. This file compares the two rates, and
 * chooses the commit delay at which the replica gains. With the full count, semi-sync limits the primary
 * to the replica's rate too.
 */
import { countIn } from "../../../../mysql/gtid.ts";
import { throttleSteps } from "../../../../mysql/plans/plan_throttle.ts";
import { quorum } from "../../../../raft/model/quorum.ts";
import { isLeading, type State } from "../../../../raft/model/state.ts";
import type { Config, Millis, NodeId } from "../../../../raft/model/types.ts";
import { hasAnswered, replicates } from "../../../../raft/roles/peer_status.ts";

/** The progress of the replica that redundancy waits for, in numbers of transactions. */
export interface Progress {
  readonly id: NodeId;
  readonly written: number;
  readonly received: number;
}

/** The rates are compared over this period, which spans several polls and heartbeats. */
const periodMs = 2_000;
/** A shorter burst of writes is not throttled. */
const throttleAfterMs = 4_000;
/** All steps of the throttle have been tried by then. */
const reportAfterMs = 30_000;
/** A throttle without effect only harms clients, so it ends, and is tried again after this time. */
const retryAfterMs = 600_000;
/** The range in which the throttle keeps the primary's rate, as a share of the replica's. */
const share = { least: 0.4, most: 0.8 };

/**
 * The slowest of the replicas that the full wait count needs. Null if all of those have caught up, or if
 * too few replicate, because no throttle would restore redundancy then.
 */
export function awaitedReplica(config: Config, state: State, at: Millis): Progress | null {
  const { membership } = state.durable;
  if (!isLeading(state) || !membership?.reduced) return null;
  const replicas = membership.members.flatMap(({ id, kind }) => {
    const reply = state.replies[id];
    const counts = (kind === "voter" || kind === "learner") && reply !== undefined &&
      replicates(config, state, id) && hasAnswered(config, state, { id, at });
    return counts ? [{ id, received: reply.caughtUp ? Infinity : countIn(reply.position) }] : [];
  });
  const slowest = replicas.sort((one, other) => other.received - one.received || 0)
    .at(quorum(membership).k - 1);
  if (slowest === undefined || slowest.received === Infinity) return null;
  return { ...slowest, written: countIn(state.server.position) };
}

export class CatchUp {
  #step = 0;
  #last: (Progress & { readonly at: Millis }) | null = null;
  /** The end of the last period in which the replica's backlog became smaller, or was not known. */
  #gainedAt = 0;
  #retryAt = -Infinity;

  /** The index in `throttleSteps` that lets the replica gain. */
  get step(): number {
    return this.#step;
  }

  get replica(): NodeId | null {
    return this.#last?.id ?? null;
  }

  /** Whether the replica's backlog has been growing for too long to end without an operator. */
  get isFallingBehind(): boolean {
    return this.#last !== null && this.#last.at - this.#gainedAt >= reportAfterMs;
  }

  /** Called after each poll, with the result of `awaitedReplica`. Nothing is throttled in a pause. */
  observe(progress: Progress | null, at: Millis, { paused = false } = {}): void {
    const last = this.#last;
    if (progress === null || progress.id !== last?.id) {
      this.#last = progress && { ...progress, at };
      this.#gainedAt = at;
      this.#step = 0;
      return;
    }
    if (paused) this.#step = 0;
    if (at - last.at < periodMs) return;
    this.#last = { ...progress, at };
    const written = progress.written - last.written;
    const received = progress.received - last.received;
    if (written <= received) this.#gainedAt = at;
    if (!paused) this.#step = this.#nextStep({ written, received }, at);
  }

  #nextStep({ written, received }: Omit<Progress, "id">, at: Millis): number {
    const lastStep = throttleSteps.length - 1;
    if (this.#step === lastStep && this.isFallingBehind) this.#retryAt = at + retryAfterMs;
    if (at < this.#retryAt) return 0;
    // Fewer commits would not help a receiver that is stuck, or busy with one large transaction.
    if (received <= 0 || written < share.least * received) return Math.max(0, this.#step - 1);
    const isDue = this.#step > 0 || at - this.#gainedAt >= throttleAfterMs;
    if (!isDue || written <= share.most * received) return this.#step;
    // The backlog grows until the right step is found, and one step lowers the rate by at most a third.
    return Math.min(this.#step + (written > 2 * received ? 3 : 1), lastStep);
  }
}
