/** Classifies a failed poll: the server is shutting down, is hung, or only rejects the agent. */
import { slowLoginAdvice } from "../../../mysql/client/slow_logins.ts";
import type { FailedPoll } from "../../../mysql/database_types.ts";

/** The context of a failed poll. */
export interface Unresponsiveness {
  /** Whether this mysqld process has responded before. */
  readonly answered: boolean;
  readonly unresponsiveMs: number;
  readonly timeoutMs: number;
}

/**
 * The health of an unresponsive server. A slow one is treated as hung, although it may only be
 * overloaded.
 */
export type Unhealthy = "dead" | "hung" | "slow" | "unknown";

/** The upper limit of the adaptive poll timeout. */
export const pollTimeoutMsMax = 10_000;

export const loginDeadlock =
  "an account change waits for a replica's acknowledgement, and blocks that replica's login";

const waiting = `MySQL has not sent its greeting to the agent's login yet: ${slowLoginAdvice}`;

/**
 * Null if it is too early to tell. A "hung" or "slow" primary is fenced, and killed if necessary.
 */
export function classifyPollFailure(
  { reason, message }: FailedPoll,
  { answered, unresponsiveMs, timeoutMs }: Unresponsiveness,
): { readonly health: Unhealthy; readonly reason: string } | null {
  // The server responded, so waiting longer would not help.
  if (reason === "denied") return { health: "unknown", reason: message };
  if (reason === "refused" && answered) {
    // A clean shutdown first refuses connections, then reports waiting commits as successful.
    const stopping = "it refuses connections and is probably shutting down";
    return { health: "hung", reason: stopping };
  }
  if (unresponsiveMs < timeoutMs || reason === "stalled") return null;
  if (reason === "loggingIn") return { health: "unknown", reason: waiting };
  if (reason !== "timeout") return { health: "unknown", reason: message };
  return {
    health: "slow",
    reason: `the server has not answered for ${Math.round(unresponsiveMs)} ms`,
  };
}
