/** Kills processes that outlived their agent and may still write to a job's directory. */
import { argumentsOf } from "../mysql/server/server_process.ts";
import { pause } from "../lib/real_clock.ts";

const scanEveryMs = 50;

export interface OrphanProcesses {
  /** Selects the processes by their command-line arguments. */
  readonly are: (args: readonly string[]) => boolean;
  /** What they do, for the error: `unpack into "/data"`. */
  readonly doing: string;
  readonly endMs: number;
}

/** Resolves when no matching process is left; rejects after `endMs`. */
export async function killOrphans({ are, doing, endMs }: OrphanProcesses): Promise<void> {
  const endsAt = performance.now() + endMs;
  for (let pids = find(are); pids.length > 0; pids = find(are)) {
    if (performance.now() >= endsAt) {
      throw new Error(`Cannot kill process ${pids.join(", ")}, which may still ${doing}`);
    }
    for (const pid of pids) kill(pid);
    await pause(scanEveryMs);
  }
}

function find(are: OrphanProcesses["are"]): readonly number[] {
  const pids: number[] = [];
  for (const { name } of Deno.readDirSync("/proc")) {
    if (/^\d+$/.test(name) && are(argumentsOf(Number(name)))) pids.push(Number(name));
  }
  return pids;
}

function kill(pid: number): void {
  try {
    Deno.kill(pid, "SIGKILL");
  } catch {
    // It has exited or belongs to another user; the next scan shows which.
  }
}
