/** Why a look at the server came to nothing, told apart by what that says about the server. */

import type { BinaryLogEnd } from "../binary_log/end.ts";
import { DatabaseError } from "./client_error.ts";
import type { FailedPoll } from "../database_types.ts";
import { refusalOf, unreachableReason } from "./login_advice.ts";
import { messageOf } from "../../lib/message_of.ts";
import type { Sessions } from "./sessions.ts";

/** How a look goes to the server. */
export interface ConnectionState {
  readonly sessions: Pick<Sessions, "stalls" | "enters">;
  readonly log: Pick<BinaryLogEnd, "unheard">;
}

/** A look that is under way. */
export interface PollState extends ConnectionState {
  readonly begunAt: number;
  /** Did it begin with a login that waited for the server's first word? */
  readonly entered: boolean;
}

/** Does a look wait for a login now, and that for the server's first word? */
export function isLoggingIn({ sessions, log }: ConnectionState): boolean {
  return sessions.enters("look") || (log.unheard && sessions.enters("log"));
}

export function explainPollFailure(error: unknown, looking: PollState): FailedPoll {
  const { sessions, begunAt, entered } = looking;
  const failed = { kind: "failed", because: messageOf(error) } as const;
  if (!(error instanceof DatabaseError)) return { ...failed, reason: "sql" };
  if (error.kind === "denied") return { ...failed, reason: "denied", because: refusalOf(error) };
  if (error.kind === "unreachable") {
    return { ...failed, reason: "unreachable", because: unreachableReason(error) };
  }
  if (error.kind !== "timeout") return { ...failed, reason: error.kind };
  if (sessions.stalls.since(begunAt)) return { ...failed, reason: "stalled" };
  // A login that took most of the time left none for the questions.
  return { ...failed, reason: entered || isLoggingIn(looking) ? "entering" : "timeout" };
}
