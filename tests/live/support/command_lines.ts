/** The command lines of running processes, which every user of a machine can read. */

const sampleEveryMs = 50;

/** A process's arguments, separated by spaces; empty if it has exited. */
export function commandLineOf(pid: number): string {
  try {
    return Deno.readTextFileSync(`/proc/${pid}/cmdline`).replaceAll("\0", " ");
  } catch {
    // The process has exited.
    return "";
  }
}

/** Command lines of everything that runs on this machine until the signal is aborted. */
export async function sampleCommandLines(signal: AbortSignal): Promise<ReadonlySet<string>> {
  const seen = new Set<string>();
  while (!signal.aborted) {
    for (const { name } of Deno.readDirSync("/proc")) {
      if (/^\d+$/.test(name)) seen.add(commandLineOf(Number(name)));
    }
    await new Promise((resolve) => setTimeout(resolve, sampleEveryMs));
  }
  return seen;
}
