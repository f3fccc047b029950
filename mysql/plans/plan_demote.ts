/** The decisions for the graceful demotion in a switchover, and for undoing it. */
import { plural } from "../../lib/plural.ts";
import { type FenceFacts, isReadOnly } from "./plan_fence.ts";

/** The next action of a switchover's demotion. */
export type DemoteAction =
  | { readonly kind: "requestSuperReadOnly" }
  | { readonly kind: "wait"; readonly because: string }
  | { readonly kind: "done" }
  /** Run `planUndoDemote`; the primary stays the primary. */
  | { readonly kind: "giveUp"; readonly because: string };

/** A demotion kills no session, so it needs no session list. */
export type DemoteFacts = Pick<
  FenceFacts,
  "superReadOnly" | "readOnly" | "request" | "owned" | "xaPending"
>;

/**
 * The next action of a demotion. No write is killed: waiting commits get their acknowledgements,
 * and new writes block behind the request. A following `fence` then only has to disconnect the
 * clients.
 */
export function planDemote(seen: DemoteFacts, outOfTime: boolean): DemoteAction {
  if (seen.xaPending > 0) return { kind: "giveUp", because: xaPendingReason(seen.xaPending) };
  if (isReadOnly(seen) && seen.owned === "") return { kind: "done" };
  const because = "commits are still waiting for a replica's acknowledgement";
  if (outOfTime) return { kind: "giveUp", because };
  if (seen.request === "none") return { kind: "requestSuperReadOnly" };
  return { kind: "wait", because };
}

export function xaPendingReason(count: number): string {
  return `${plural(count, "prepared XA transaction is", "prepared XA transactions are")} pending`;
}

/** The next action for undoing a demotion. Allowed only before leadership is transferred. */
export type UndoDemoteAction =
  /** Kill the session that runs the request, then poll again. */
  | { readonly kind: "killRequest" }
  | { readonly kind: "run"; readonly sql: string }
  | { readonly kind: "done" };

/**
 * Kills a pending request first; otherwise it could take effect after the server is writable again.
 */
export function planUndoDemote(
  seen: Pick<FenceFacts, "superReadOnly" | "readOnly" | "request">,
): UndoDemoteAction {
  if (seen.request === "pending") return { kind: "killRequest" };
  if (seen.superReadOnly) return { kind: "run", sql: "SET GLOBAL super_read_only = OFF" };
  if (seen.readOnly) return { kind: "run", sql: "SET GLOBAL read_only = OFF" };
  return { kind: "done" };
}
