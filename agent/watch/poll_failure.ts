/** What a look that failed says about the server: that it goes down, hangs, or only keeps the agent out. */
import { slowLoginAdvice } from "../../mysql/client/slow_logins.ts";
import type { ServerSnapshot } from "../ports.ts";

export type FailedPoll = ServerSnapshot & { readonly kind: "failed" };
export type SuccessfulPoll = ServerSnapshot & { readonly kind: "seen" };

/** What is known besides. */
export interface Unresponsiveness {
  /** Did this run of the server answer before? */
  readonly answered: boolean;
  readonly silentMs: number;
  readonly patienceMs: number;
}

/** How a server is that tells nothing. A slow one counts as hung, though it may only have too much to do. */
export type Unhealthy = "dead" | "hung" | "slow" | "unknown";

/** The most that patience with a server that does not answer is stretched to. */
export const pollTimeoutMsMax = 10_000;

const waiting = `MySQL has not said a word to my login yet: ${slowLoginAdvice}`;

/** Null while nothing can be said yet. Who is "hung" or "slow" gives up leading, and is killed if need be. */
export function classifyPollFailure(
  { reason, because }: FailedPoll,
  { answered, silentMs, patienceMs }: Unresponsiveness,
): { readonly health: Unhealthy; readonly because: string } | null {
  // It answers, so patience would not help.
  if (reason === "denied") return { health: "unknown", because };
  if (reason === "refused" && answered) {
    // A clean stop closes the door first and then tells waiting clients "committed".
    const stopping = "it takes no connections any more: somebody is stopping it";
    return { health: "hung", because: stopping };
  }
  if (silentMs < patienceMs || reason === "stalled") return null;
  if (reason === "entering") return { health: "unknown", because: waiting };
  if (reason !== "timeout") return { health: "unknown", because };
  return {
    health: "slow",
    because: `the server has not answered for ${Math.round(silentMs)} ms`,
  };
}
