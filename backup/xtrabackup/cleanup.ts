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
export async function removeOldSends(parentFolder: string): Promise<readonly string[]> {
  const problems: string[] = [];
  for (const { name } of [...Deno.readDirSync(parentFolder)]) {
    if (!name.startsWith(sendPrefix)) continue;
    const folder = `${parentFolder}/${name}`;
    const own = [`${folder}/pipe`, `--defaults-file=${folder}/options.cnf`];
    const are = (args: readonly string[]) => args.some((arg) => own.includes(arg));
    const ended = killOrphans({ are, doing: `send the copy of "${folder}"`, endMs });
    await ended.catch((error: Error) => problems.push(error.message));
    Deno.removeSync(folder, { recursive: true });
  }
  return problems;
}
