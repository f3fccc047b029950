/** Why a server is not started, in sentences for its status. */
import { messageOf } from "../../lib/message_of.ts";
import type { Server } from "../ports.ts";

export const gone = "the server process is gone";

export const keepsDying = "it died soon after its start, so the next one waits, up to a minute: " +
  '"xenon mysql start" starts it at once';

/** No start helps here, and a server could only leave debris behind. */
export function noData(folder: string): string {
  return `its data folder ${JSON.stringify(folder)} holds no data: ` +
    '"xenon mysql rebuildme" gives it a copy of the cluster\'s';
}

/**
 * A server that starts on a full disk waits, whoever started it, and would notice new space up to a minute
 * later. Null while there is space.
 */
export async function noSpace(server: Pick<Server, "fullDataFolder">): Promise<string | null> {
  const folder = await server.fullDataFolder();
  if (folder === null) return null;
  return `the disk of its data folder ${JSON.stringify(folder)} is full: ` +
    "free some space, then it is started";
}

/** No process came of a start. The lines of its error log are for the log, not for a status. */
export function noProcess(error: unknown): string {
  return messageOf(error).replace(
    /[;:] the last lines of its error log.*$/s,
    ": see its error log",
  );
}
