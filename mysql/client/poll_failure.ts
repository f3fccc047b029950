/** Classifies a failed poll by what it implies about the server's health. */

import type { BinaryLogEnd } from "../binary_log/position.ts";
import { DatabaseError } from "./client_error.ts";
import type { FailedPoll } from "../database_types.ts";
import { refusalOf, unreachableReason } from "./login.ts";
import { messageOf } from "../../lib/text.ts";
import type { Sessions } from "./sessions.ts";

/** The connections that a poll uses. */
export interface ConnectionState {
  readonly sessions: Pick<Sessions, "stalls" | "awaitsGreeting" | "pooled" | "user">;
  readonly log: Pick<BinaryLogEnd, "awaitsFirstResult">;
}

/** A poll in progress. */
export interface PollState extends ConnectionState {
  readonly begunAt: number;
  /** It started while a login was waiting for the server's greeting. */
  readonly beganDuringLogin: boolean;
}

/** Whether a poll depends on a login that is waiting for the server's greeting. */
export function isLoggingIn({ sessions, log }: ConnectionState): boolean {
  return sessions.awaitsGreeting("poll") ||
    (log.awaitsFirstResult && sessions.awaitsGreeting("log"));
}

export function explainPollFailure(error: unknown, poll: PollState): FailedPoll {
  const { sessions, begunAt, beganDuringLogin } = poll;
  const failed = { kind: "failed", message: messageOf(error) } as const;
  if (!(error instanceof DatabaseError)) return { ...failed, reason: "sql" };
  if (error.kind === "denied") {
    return { ...failed, reason: "denied", message: refusalOf(error, sessions.user) };
  }
  if (error.kind === "unreachable") {
    return { ...failed, reason: "unreachable", message: unreachableReason(error) };
  }
  if (error.kind !== "timeout") return { ...failed, reason: error.kind };
  if (sessions.stalls.since(begunAt)) return { ...failed, reason: "stalled" };
  // A slow login may have left no time for the queries.
  if (beganDuringLogin || isLoggingIn(poll)) return { ...failed, reason: "loggingIn" };
  return { ...failed, reason: "timeout", ...sessions.pooled && { pooled: true } };
}
