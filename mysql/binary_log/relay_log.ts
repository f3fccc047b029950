/** The relay log of a server: where it stands, and whether what was received can still be read from it. */
import { applierHasFailed, type ReplicationFacts, type ServerFacts } from "../facts/facts.ts";
import { contains, parse } from "../gtid.ts";

/**
 * The applier found something that is no event, or no file where it had stopped: a loss of power, a disk, or
 * somebody's hands took a piece of the relay log.
 */
const unreadable: readonly number[] = [1594, 1872, 13117, 13121, 13124];

/** Why the server cannot read what it received any more; null when it can. */
export function relayLogLost({ relayLogBase, replication }: ServerFacts): string | null {
  if (replication === null) return null;
  if (replication.relayLogSpace === 0) {
    const log = nameOf(relayLogBase);
    return `its relay log ${log} does not go on where it had read ${replication.relayLogFile}`;
  }
  return isTorn(replication)
    ? `its relay log cannot be read (error ${replication.applierErrorNumber})`
    : null;
}

function isTorn(replication: ReplicationFacts): boolean {
  return applierHasFailed(replication) && unreadable.includes(replication.applierErrorNumber);
}

/**
 * Did somebody empty the relay log between these two looks at one run of a server? Once all is applied and
 * nothing comes, that costs nothing: the agent does it itself when it changes the source.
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

function nameOf(base: string): string {
  return base.slice(base.lastIndexOf("/") + 1);
}
