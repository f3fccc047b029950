/** Verifies a server that was started on copied data: waits for it, and checks its GTID set. */
import { contains, formatLine, parse, subtract, union } from "../../mysql/gtid.ts";
import type { Host, Ticker } from "./ports.ts";
import { stallTimer } from "../../lib/clock.ts";
import { DatabaseError } from "../../mysql/client/client_error.ts";

/** Crash recovery reports no progress. A server that exits is detected at once. */
const startMsMax = 24 * 3_600_000;
/** A server that rejects the login has finished starting. */
const deniedMsMax = 600_000;
const pollMs = 200;
const pollMsMin = 20;
/** Under a service manager the process can be briefly absent, so several polls must miss it. */
const absentMax = 3;

/** Returns `gtid_executed` as soon as the server responds. */
export async function waitForServer(
  { host, ticker }: { readonly host: Host; readonly ticker: Ticker },
  signal: AbortSignal,
): Promise<string> {
  const unchanged = stallTimer(ticker, deniedMsMax);
  const endsAt = ticker.now() + startMsMax;
  let absent = 0;
  for (let polls = 1;; polls++) {
    try {
      return await host.executed();
    } catch (error) {
      absent = await host.serverRuns() ? 0 : absent + 1;
      if (absent >= absentMax) {
        throw new Error(`MySQL exited during startup; ${host.whyItDied()}`, { cause: error });
      }
      const denied = error instanceof DatabaseError && error.kind === "denied";
      if (unchanged(denied) && denied || ticker.now() >= endsAt) throw error;
    }
    await ticker.wait(absent > 0 ? pollMs : growingPollMs(polls), signal);
  }
}

/** The time after a poll. A small server is ready after a few, and a long wait must stay cheap. */
export function growingPollMs(polls: number): number {
  return Math.min(pollMs, pollMsMin + polls);
}

/**
 * The GTID set of a copy. Two sources report it and either can lag behind the data: xtrabackup_binlog_info under
 * load (MySQL bug 102175), and a 5.7 server that has no binary log yet. Neither reports a transaction that the
 * data lacks, so their union counts.
 *
 * `recorded` is what the copy method or a manifest reported; null if only the server knows.
 */
export function gtidsOfCopy(
  executed: string,
  recorded: string | null,
): { readonly set: string; readonly serverLacksSome: boolean } {
  const server = parse(executed);
  const all = union(server, parse(recorded ?? ""));
  return { set: formatLine(all), serverLacksSome: !contains(server, all) };
}

/** The part of `wanted` that `executed` lacks; null if nothing is missing. */
export function missingFrom(executed: string, wanted: string): string | null {
  const lacking = subtract(parse(wanted), parse(executed));
  return contains(parse(executed), parse(wanted)) ? null : formatLine(lacking);
}
