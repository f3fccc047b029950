/**
 * An agent that is heard too late loses the leadership, and it needs little: on a busy host it goes first.
 * What it starts for longer work does not, see lib/process.ts.
 */
import { setPriority } from "node:os";
import { readStat } from "../../mysql/server/server_process.ts";

/** Far before ordinary programs, and behind what the system itself puts first. */
const niceness = -10;

/** Without the right to do so (CAP_SYS_NICE) the agent goes on as everybody. */
export function raisePriority(): void {
  attempt(() => {
    // Linux has a priority for each thread.
    for (const { name } of Deno.readDirSync("/proc/self/task")) setPriority(Number(name), niceness);
  });
  // Kernels share the processor out by session too; one that others work in stays as it is.
  if (readStat(Deno.pid)?.session !== Deno.pid) return;
  attempt(() =>
    Deno.writeTextFileSync("/proc/self/autogroup", String(niceness), { create: false })
  );
}

function attempt(work: () => void): void {
  try {
    work();
  } catch {
    // A kernel or a container that does not let it: everything works without.
  }
}
