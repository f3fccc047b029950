/** Pauses a clone, because a small one finishes before a test could disturb it. */
import { waitFor } from "../../../sandbox/wait.ts";
import { argumentsOf } from "../../../mysql/server/server_process.ts";

/**
 * Sends SIGSTOP to the scratch server in this data directory as soon as it starts, and returns a
 * way to resume it. Rejects if none starts within `patienceMs`.
 */
export function holdCopy(
  { dataDirectory, job, patienceMs }: {
    readonly dataDirectory: string;
    /** Number of the job. */
    readonly job: number;
    readonly patienceMs: number;
  },
): Promise<() => void> {
  return holdCopyBelow(`${dataDirectory}/.xenon-job-${job}`, patienceMs);
}

/** The same for a receiving server anywhere below a directory, such as that of backups. */
export async function holdCopyBelow(directory: string, patienceMs: number): Promise<() => void> {
  const isOption = (word: string) =>
    word.startsWith(`--datadir=${directory}/`) && word.endsWith("/scratch");
  const pid = await waitFor(
    () => {
      const pids = [...Deno.readDirSync("/proc")].map(({ name }) => Number(name));
      const found = pids.find((one) => {
        const words = one > 0 ? argumentsOf(one) : [];
        return words.some(isOption) && !words.includes("--initialize-insecure");
      });
      return found ?? null;
    },
    () => `No server below ${directory} received a copy`,
    patienceMs,
  );
  Deno.kill(pid, "SIGSTOP");
  return () => Deno.kill(pid, "SIGCONT");
}
