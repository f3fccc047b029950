/** Decides when and how far the applier of a standby runs, and when a promotion has applied enough. */
import { applierHasFailed, applierMayResume } from "../../../../mysql/facts/facts.ts";
import { type ApplyLimit, applyLimit } from "../../../../raft/sites/standby.ts";
import { minus, plus } from "../../../schemas/errant_record.ts";
import { gtidPositions as positions, position } from "../../../schemas/positions.ts";
import type { StandbyFacts } from "./divergence.ts";

/** The end of replication: the upstream's final GTID set, or null to apply whatever was received. */
export interface Finish {
  readonly until: string | null;
}

/** After an error that probably needs an operator. */
export const retryMs = 10_000;
/** How often a forced promotion starts an applier that fails on a lock or a full disk. */
const drainAttempts = 3;

/** A retry of the applier begins with the failed transaction, so it skips nothing. */
export class ApplierRetries {
  /** The starts of a failed applier in this forced promotion. */
  drainStarts = 0;
  /** Whether a forced promotion cannot apply the rest of the relay log. */
  drainFailed = false;
  #retryAt = -Infinity;

  mayApply({ upstream: channel }: StandbyFacts, blocked: boolean, now: number): boolean {
    const failed = channel !== undefined && applierHasFailed(channel);
    this.drainStarts = 0;
    if (blocked || (failed && now < this.#retryAt)) return false;
    if (failed) this.#retryAt = now + retryMs;
    return true;
  }

  /** Whether a forced promotion may start the applier, to apply the rest of the relay log. */
  mayDrain({ upstream: channel }: StandbyFacts, blocked: boolean): boolean {
    const failed = channel !== undefined && applierHasFailed(channel);
    const attempts = failed && applierMayResume(channel) ? drainAttempts : 1;
    this.drainFailed = blocked || (failed && ++this.drainStarts > attempts);
    return !this.drainFailed;
  }
}

/** For the standby of a cluster whose primary has reported `committed`. */
export function committedLimit(
  { upstream: channel, executed }: StandbyFacts,
  committed: string,
  finish: Finish | null,
): ApplyLimit | null {
  const received = position(channel?.received ?? "");
  const final = finish === null ? "" : finish.until ?? received;
  return applyLimit({ positions }, {
    received,
    executed: position(executed),
    committed: plus(committed, final),
  });
}

/**
 * Only a forced promotion can end as "incomplete"; any other throws if it cannot apply everything.
 * `failure` is the error of a failed channel.
 */
export function finishProgress(
  { upstream: channel, executed }: StandbyFacts,
  { until }: Finish,
  { diverged, drainFailed, failure }: {
    readonly diverged: string | null;
    readonly drainFailed: boolean;
    readonly failure: string | null;
  },
): "applying" | "complete" | "incomplete" {
  if (until === null) {
    const { received = "", receiver = "stopped" } = channel ?? {};
    if (receiver !== "stopped") return "applying";
    if (minus(received, executed) === "") return "complete";
    return drainFailed ? "incomplete" : "applying";
  }
  if (diverged !== null) throw new Error(diverged);
  if (minus(until, executed) === "") return "complete";
  if (failure === null) return "applying";
  throw new Error(`Cannot apply the last transactions of the upstream: ${failure}`);
}
