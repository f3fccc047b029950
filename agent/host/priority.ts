/**
 * Keeps the agent responsive on a busy host: raises its CPU priority, and locks its program in
 * memory. It needs little CPU, but late heartbeats cost the leadership. Long-running child
 * processes get normal priority; see lib/process.ts.
 */
import { setPriority } from "node:os";
import { readStat } from "../../mysql/server/server_process.ts";

/** Well above ordinary programs, and below critical system processes. */
const niceness = -10;

/** Does nothing without CAP_SYS_NICE. */
export function raisePriority(): void {
  attempt(() => {
    // Linux has a priority for each thread.
    for (const { name } of Deno.readDirSync("/proc/self/task")) setPriority(Number(name), niceness);
  });
  // The kernel also schedules by session (autogroup). A session shared with other processes is left
  // unchanged.
  if (readStat(Deno.pid)?.session !== Deno.pid) return;
  attempt(() =>
    Deno.writeTextFileSync("/proc/self/autogroup", String(niceness), { create: false })
  );
}

function attempt(work: () => void): void {
  try {
    work();
  } catch {
    // The kernel or container does not allow it, and the agent works without it.
  }
}
