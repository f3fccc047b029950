/** Status messages that explain why MySQL is not being started. */
import { messageOf } from "../../../lib/text.ts";
import type { Server } from "../../base/ports.ts";
import { StartError } from "../../../mysql/server/restart.ts";

export const gone = "the server process has exited";

export const restartDelayed =
  "it crashed soon after starting, so the next restart is delayed by up to a minute: " +
  '"xenon mysql start" starts it at once';

/** Starting would fail and leave files behind. */
export function noData(directory: string): string {
  return `its data directory ${JSON.stringify(directory)} is empty: ` +
    'rebuild it with "xenon mysql rebuildme"';
}

/**
 * A server that starts on a full disk blocks, and takes up to a minute to notice free space. Null
 * if there is space.
 */
export async function noSpace(server: Pick<Server, "fullDataDirectory">): Promise<string | null> {
  const directory = await server.fullDataDirectory();
  if (directory === null) return null;
  return `the disk of its data directory ${JSON.stringify(directory)} is full: ` +
    "free some space, and it will start";
}

/** Shortens a start error for the status. The error log lines go only to the agent's log. */
export function noProcess(error: unknown): string {
  return error instanceof StartError ? `${error.summary}: see its error log` : messageOf(error);
}
