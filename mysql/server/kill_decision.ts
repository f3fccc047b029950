/**
 * Decides every SIGKILL of the managed mysqld; docs/reference/failover.md lists the reasons. A kill costs a
 * crash recovery and the buffer pool, so a server that can do no harm is waited for. Pure.
 */
import type { UnfinishedFence } from "../database_types.ts";

/**
 * Whether clients may be able to commit. "presumed": the state file names this process as the
 * primary, but this agent has not reached it yet.
 */
export type Writable = "no" | "presumed" | "yes";

/** A server whose fence has not finished. */
export interface FenceSituation {
  readonly kind: "fence";
  readonly result: UnfinishedFence;
  readonly writable: Writable;
  /** Another server may be, or may become, the primary without this node's consent. */
  readonly replaceable: boolean;
  /** Semi-sync keeps it from confirming a commit that the next primary could lack. */
  readonly lossless: boolean;
  /** It shows no activity, or its disk is full or stalled. */
  readonly frozen: boolean;
  /** An operator is waiting for it to stop. */
  readonly stopping: boolean;
  /** Its service manager is about to shut it down, whether it is fenced or not. */
  readonly shutdownDue: boolean;
  readonly elapsedMs: number;
  /** The time to stop its writes if nothing else prevents an unacknowledged commit. */
  readonly fenceMs: number;
  /** Otherwise, the time for each response. */
  readonly busyMs: number;
}

export type Situation =
  | FenceSituation
  | { readonly kind: "requested" }
  /** `emptyDirectory` is the data directory of a running server, if its files were deleted. */
  | { readonly kind: "dataCheck"; readonly emptyDirectory: string | null }
  /** Its data is about to be replaced, and it was asked to shut down. */
  | { readonly kind: "rebuild"; readonly exited: boolean };

/** Why the server must be killed now; null if it is waited for. */
export function killReason(situation: Situation): string | null {
  switch (situation.kind) {
    case "fence":
      return fenceKillReason(situation);
    case "requested":
      return "an operator requested it";
    case "dataCheck":
      return situation.emptyDirectory === null
        ? null
        : `its data directory ${JSON.stringify(situation.emptyDirectory)} has been emptied, ` +
          "so it would lose what it acknowledges";
    case "rebuild":
      return situation.exited ? null : "a rebuild replaces its data";
  }
}

function fenceKillReason(server: FenceSituation): string | null {
  const { result, writable, elapsedMs } = server;
  if (result.kind === "unsafe") return result.reason;
  const refuses = result.kind === "failed" && result.error === "refused";
  const mustEnd = writable !== "no" || server.stopping && elapsedMs >= server.busyMs;
  if (server.frozen && mustEnd) return "it has stopped making progress";
  const mayCommit = writable === "yes" || writable === "presumed" && server.stopping && !refuses;
  if (!mayCommit || !server.replaceable || result.stage === "sessionsClosed") return null;
  if (refuses) {
    return "it is shutting down as the primary, which would confirm unacknowledged commits";
  }
  if (server.shutdownDue || result.kind === "failed" && server.stopping) {
    return `a shutdown could confirm unacknowledged commits, and fencing failed: ${result.reason}`;
  }
  if (result.kind === "pending" && result.stage === "writesBlocked") return null;
  if (result.kind === "pending" && server.lossless) {
    const unresponsiveMs = Math.min(elapsedMs, result.unresponsiveMs ?? Infinity);
    return unresponsiveMs < server.busyMs
      ? null
      : `it has not answered the fence for ${server.busyMs} ms`;
  }
  return elapsedMs < server.fenceMs
    ? null
    : `it still accepts writes after ${server.fenceMs} ms: ${result.reason}`;
}
