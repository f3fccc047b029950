/** Runs `xenon mysql hold` and `xenon mysql release`. */
import { requestChange } from "../calls/ask.ts";
import { changeDeadlineMs } from "../calls/open.ts";
import type { Outcome } from "../exit.ts";
import type { Cluster } from "../ports.ts";
import type { HoldCommand } from "./hold_command.ts";

/** Returns when the applier has stopped, or has started. */
export async function holdOrRelease(cluster: Cluster, command: HoldCommand): Promise<Outcome> {
  const params = command.kind === "hold"
    ? { forMs: command.forMs, reason: command.reason }
    : { clearDelay: command.clearDelay };
  return await requestChange(cluster, {
    method: `mysql.${command.kind}`,
    params,
    deadlineMs: changeDeadlineMs(command.common),
    what: `${command.kind} replication`,
    next: "run it on a replica; xenon cluster status lists them",
  });
}
