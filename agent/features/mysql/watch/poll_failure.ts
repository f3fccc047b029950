/**
 * Explains why the server is unavailable: a failed poll, the end of its process, or a start that
 * does not happen.
 */
import { loginMsMax, slowLoginAdvice } from "../../../../mysql/client/slow_logins.ts";
import type { FailedPoll } from "../../../../mysql/database_types.ts";
import { messageOf } from "../../../../lib/text.ts";
import type { Server } from "../../../ports.ts";
import { StartError } from "../../../../mysql/server/restart.ts";

/** The context of a failed poll. */
export interface Unresponsiveness {
  /** Whether this mysqld process has responded before. */
  readonly answered: boolean;
  readonly unresponsiveMs: number;
  readonly timeoutMs: number;
  /** It commits, or is working and has time left. */
  readonly working?: boolean;
}

/**
 * The health of an unresponsive server. A slow one is treated as hung, although it may only be
 * overloaded.
 */
export type Unhealthy = "dead" | "hung" | "shuttingDown" | "slow" | "unknown";

/** The upper limit of the adaptive poll timeout. */
export const pollTimeoutMsMax = 10_000;

export const loginDeadlock =
  "an account change waits for a replica's acknowledgement, and blocks that replica's login";

const waiting = "MySQL has not sent its greeting to the agent's login yet";

/**
 * Classifies a failed poll: the server is shutting down, is hung, or only rejects the agent.
 *
 * Null if it is too early to tell. A primary may be replaced unless its health is "unknown".
 */
export function classifyPollFailure(
  { reason, message, skipsNames = false }: FailedPoll,
  { answered, unresponsiveMs, timeoutMs, working = false }: Unresponsiveness,
): { readonly health: Unhealthy; readonly reason: string } | null {
  // The server responded, so waiting longer would not help.
  if (reason === "denied") return { health: "unknown", reason: message };
  if (reason === "refused" && answered) {
    // A clean shutdown first refuses connections, then reports waiting commits as successful.
    const stopping = "it refuses connections and is probably shutting down";
    return { health: "shuttingDown", reason: stopping };
  }
  if (unresponsiveMs < timeoutMs || reason === "stalled") return null;
  if (reason === "loggingIn") {
    return { health: "unknown", reason: `${waiting}: ${slowLoginAdvice(skipsNames)}` };
  }
  if (reason !== "timeout") return { health: "unknown", reason: message };
  if (working) return null;
  const silence = `the server has not answered for ${Math.round(unresponsiveMs)} ms`;
  // The first login has outlasted any DNS lookup.
  const isBlocked = !answered && unresponsiveMs >= loginMsMax;
  return { health: "slow", reason: isBlocked ? `${silence}: ${slowLoginAdvice(true)}` : silence };
}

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
