/**
 * Implements `[raft] rejoin = "rebuild"`: a node that stays INVALID, because it has transactions
 * that the primary lacks, rebuilds itself. This file decides only when to try; the rebuild's own
 * checks may still refuse.
 */
import { backoffMs } from "../../../../lib/backoff.ts";
import { Periodic } from "../../../../lib/periodic.ts";
import type { Clock, Log } from "../../../ports.ts";

export interface RejoinMemory {
  /** Since when the node has been INVALID continuously, or null. */
  readonly invalidSince: number | null;
  /** Consecutive rebuilds that did not help. */
  readonly failures: number;
  readonly triedAt: number | null;
}

export const noRejoin: RejoinMemory = { invalidSince: null, failures: 0, triedAt: null };

export interface RejoinFacts {
  readonly at: number;
  readonly role: string;
  /** Empty while there is no leader. */
  readonly leader: string;
  readonly jobRuns: boolean;
  /** The data may exist only here, so an operator must decide. */
  readonly onlyCopy: boolean;
}

/** An election ends within this time, so a node that is still INVALID will stay so. */
const settledMs = 5_000;
/** The cause of an unsuccessful rebuild probably needs an operator, so the pauses are long. */
const retry = { firstMs: 60_000, maxMs: 1_800_000 };

/** The next state, and whether to start a rebuild. */
export function rejoinDue(
  memory: RejoinMemory,
  { at, role, leader, jobRuns, onlyCopy }: RejoinFacts,
): { readonly memory: RejoinMemory; readonly begin: boolean } {
  if (jobRuns || onlyCopy) return { memory: { ...memory, invalidSince: null }, begin: false };
  // A healthy node resets the backoff.
  if (role !== "INVALID") {
    const healthy = role === "FOLLOWER" || role === "LEADER";
    return { memory: healthy ? noRejoin : { ...memory, invalidSince: null }, begin: false };
  }
  const since = memory.invalidSince ?? at;
  const next = { ...memory, invalidSince: since };
  const waited = memory.triedAt === null ||
    at - memory.triedAt >= backoffMs(retry, memory.failures - 1);
  if (leader === "" || at - since < settledMs || !waited) return { memory: next, begin: false };
  return { memory: { ...next, failures: memory.failures + 1, triedAt: at }, begin: true };
}

export interface RejoinOptions {
  readonly clock: Clock;
  readonly log: Log;
  /** Whether the current configuration enables automatic rebuilds. */
  readonly wanted: () => boolean;
  readonly facts: () => Omit<RejoinFacts, "at">;
  /** A rebuild would be refused until the upgrade is finished. */
  readonly hasMixedVersions: () => Promise<boolean>;
  /** Starts a rebuild, or rejects. */
  readonly begin: () => Promise<unknown>;
}

const checkEveryMs = 1_000;

/** Monitors the node until the returned function is called. */
export function watchRejoin(
  { clock, log, wanted, facts, hasMixedVersions, begin }: RejoinOptions,
): () => void {
  let memory = noRejoin;
  async function run(): Promise<void> {
    if (!wanted()) return void (memory = noRejoin);
    const check = () => rejoinDue(memory, { at: clock.now(), ...facts() });
    if (check().begin && await hasMixedVersions()) return;
    const due = check();
    memory = due.memory;
    if (!due.begin) return;
    log.write(
      "warning",
      'Rebuilding this node because it is INVALID and raft.rejoin is "rebuild"',
      {},
    );
    await begin();
  }
  const onError = (error: unknown) => log.write("error", `Cannot rejoin: ${String(error)}`, {});
  const periodic = new Periodic({ clock, intervalMs: checkEveryMs, run, onError }).start();
  return () => periodic.stop();
}
