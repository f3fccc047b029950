/** Cleans up after an agent that was killed while it streamed a copy. */
import { killOrphans } from "../orphan_processes.ts";

/** The prefix of each outgoing stream's private directory. */
export const sendPrefix = "send-";
const endMs = 5_000;

/**
 * Kills leftover stream processes and removes their directories, whose option files contain a
 * password. The processes do not exit on their own, because one end of a FIFO waits for the other
 * forever. Returns a message for each stream whose processes could not be killed.
 */
export async function removeOldSends(parentDirectory: string): Promise<readonly string[]> {
  const problems: string[] = [];
  for (const { name } of [...Deno.readDirSync(parentDirectory)]) {
    if (!name.startsWith(sendPrefix)) continue;
    const directory = `${parentDirectory}/${name}`;
    const own = [`${directory}/pipe`, `--defaults-file=${directory}/options.cnf`];
    const are = (args: readonly string[]) => args.some((arg) => own.includes(arg));
    const ended = killOrphans({ are, doing: `send the copy of "${directory}"`, endMs });
    await ended.catch((error: Error) => problems.push(error.message));
    Deno.removeSync(directory, { recursive: true });
  }
  return problems;
}
