/**
 * Runs the publish command so that it cannot outlive the leader's lease, even if the agent is killed
 * or frozen. The agent writes the end of the lease to a watchdog in the command's process group,
 * which kills the group when that time passes or the pipe closes.
 *
 * The times are absolute, in the centiseconds of /proc/uptime, so a delayed line extends nothing.
 */
import { run, succeeded } from "../../../../lib/process.ts";
import { pause } from "../../../../lib/real_clock.ts";
import { describeFailure, killGroup, outputBytesMax } from "../hooks/runner.ts";
import type { PublishRun } from "./publisher.ts";

const renewEveryMs = 50;
/** A single voter has an unlimited lease, but its command must stop with the agent too. */
const grantMsMax = 5_000;
const termMs = 1_000;

const guard = `
exec 3<&0 </dev/null
remaining() { read -r now _ </proc/uptime; left=$((end - 10#\${now/./})); ((left > 0)); }
read -r end <&3 && remaining || { echo "the leader's lease has expired"; exit 1; }
{
  trap '' TERM
  while remaining || left=1
    printf -v seconds %d.%02d $((left / 100)) $((left % 100))
    read -r -t "$seconds" end
  do :; done
  kill -KILL 0
} <&3 >/dev/null 2>&1 &
exec bash -c "$1" 3<&-`;

/** Returns null on success, otherwise the last line of output and how the command ended. */
export async function runPublishCommand(request: PublishRun): Promise<string | null> {
  const { command, timeoutMs, environment, leaseLeftMs, signal } = request;
  let group: number | null = null;
  const kill = () => group === null ? undefined : killGroup(group);
  async function* leaseEnds(): AsyncIterable<string> {
    while (true) {
      // The clock is read first, so that a stall between the two makes the end earlier.
      const now = uptimeCentiseconds();
      const leftMs = Math.max(0, Math.min(leaseLeftMs(), grantMsMax));
      yield `${now + Math.floor(leftMs / 10)}\n`;
      await pause(renewEveryMs);
    }
  }
  signal.addEventListener("abort", kill, { once: true });
  try {
    const result = await run(["bash", "-c", guard, "bash", command], {
      deadlineMs: timeoutMs,
      termMs,
      env: environment,
      stdin: leaseEnds(),
      ownSession: true,
      stderrBytesMax: outputBytesMax,
      onStart: (pid) => void (group = pid),
    });
    return succeeded(result) ? null : describeFailure(result);
  } finally {
    signal.removeEventListener("abort", kill);
    // Background processes of the command could otherwise publish later.
    if (!signal.aborted) kill();
  }
}

function uptimeCentiseconds(): number {
  return Math.round(parseFloat(Deno.readTextFileSync("/proc/uptime")) * 100);
}
