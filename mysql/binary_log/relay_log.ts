/** Detects a relay log that is corrupt, missing or was reset. */
import { basename } from "node:path";
import { applierHasFailed, type ReplicationFacts, type ServerFacts } from "../facts/facts.ts";
import { contains, parse } from "../gtid.ts";

/**
 * Applier errors for a corrupt or missing relay log, as after a power loss, a disk fault or a
 * manual deletion.
 */
const unreadable: readonly number[] = [1594, 1872, 13117, 13121, 13124];

/** Why the server can no longer read its relay log, or null. */
export function relayLogLost({ relayLogBase, replication }: ServerFacts): string | null {
  if (replication === null) return null;
  if (replication.relayLogSpace === 0) {
    const log = basename(relayLogBase);
    return `its relay log ${log} does not contain ${replication.relayLogFile}, which it was reading`;
  }
  return isTorn(replication)
    ? `its relay log cannot be read (error ${replication.applierErrorNumber})`
    : null;
}

function isTorn(replication: ReplicationFacts): boolean {
  return applierHasFailed(replication) && unreadable.includes(replication.applierErrorNumber);
}

/**
 * Whether the relay log was reset between two polls of one mysqld process. That is ignored if it
 * was fully applied and the receiver was stopped, as when the agent changes the source.
 */
export function relayLogEmptied(before: ServerFacts, now: ServerFacts): boolean {
  const received = parse(before.received);
  const stopped = before.replication?.receiver === "stopped";
  if (stopped && contains(parse(before.executed), received)) return false;
  return !contains(parse(now.received), received);
}

/** The number of the file that the applier reads; null without a source. */
export function relayLogFile({ replication }: ServerFacts): number | null {
  if (replication === null) return null;
  const { relayLogFile: file } = replication;
  return Number(file.slice(file.lastIndexOf(".") + 1)) || 0;
}
