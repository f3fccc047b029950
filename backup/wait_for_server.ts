/** Waits for a server that was just started on copied data. */
import type { Host, Ticker } from "./ports.ts";

/** Crash recovery can take long. A server that exits is detected sooner. */
const startMsMax = 3_600_000;
const pollMs = 200;
/** Under a service manager the process can be briefly absent, so several polls must miss it. */
const absentMax = 3;

/** Returns `gtid_executed` as soon as the server responds. */
export async function untilAnswers(
  { host, ticker }: { readonly host: Host; readonly ticker: Ticker },
  signal: AbortSignal,
): Promise<string> {
  const endsAt = ticker.now() + startMsMax;
  let absent = 0;
  for (;;) {
    try {
      return await host.executed();
    } catch (error) {
      absent = await host.serverRuns() ? 0 : absent + 1;
      if (absent >= absentMax) {
        throw new Error(`MySQL exited during startup; ${host.whyItDied()}`, { cause: error });
      }
      if (ticker.now() >= endsAt) throw error;
    }
    await ticker.wait(pollMs, signal);
  }
}
