/** Kills processes that outlived their agent and may still write to a job's directory. */
import { argumentsOf, processIds, readStat } from "../../mysql/server/server_process.ts";
import { pollFor } from "../../lib/real_clock.ts";
import { isReleased, type ProcessStat } from "../../mysql/server/process_stat.ts";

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
  let left: readonly ProcessStat[] = [];
  const gone = await pollFor({ everyMs: scanEveryMs, limitMs: endMs }, () => {
    const found = processIds().filter((pid) => are(argumentsOf(pid))).flatMap((pid) =>
      readStat(pid) ?? []
    );
    for (const { pid } of found) kill(pid);
    // A killed process loses its arguments before its last thread has closed the files.
    const exiting = left.filter(({ pid, startTime }) =>
      !found.some((stat) => stat.pid === pid) && !isReleased(readStat(pid), startTime)
    );
    left = [...found, ...exiting];
    return left.length === 0;
  });
  if (gone) return;
  const pids = left.map(({ pid }) => pid).join(", ");
  throw new Error(`Cannot kill process ${pids}, which may still ${doing}`);
}

function kill(pid: number): void {
  try {
    Deno.kill(pid, "SIGKILL");
  } catch {
    // It has exited or belongs to another user; the next scan shows which.
  }
}
