/**
 * Decides whether a restart may have lost received transactions. That depends on the settings of
 * the process that ended, not of the new one: most settings can be changed at runtime, and a
 * restart reverts them to the option file.
 */
import type { OperationDone } from "./event.ts";
import type { State } from "./state.ts";
import type { Config, Durable, Forgets, Incarnation, Position, ServerView } from "./types.ts";

/** Updates the durable state from a poll. Returns the same object if nothing changed. */
export function withProcess(config: Config, durable: Durable, view: ServerView): Durable {
  const { incarnation, origin } = view;
  const replaced = durable.origin !== "" && origin !== "" && origin !== durable.origin;
  if (!replaced && sameRun(durable.incarnation, incarnation) && durable.origin === origin) {
    return withUnsafeSettings(durable, view);
  }
  const because = replaced ? "its server was replaced by another one" : forgotten(durable, view);
  return {
    ...durable,
    incarnation,
    origin: origin === "" ? durable.origin : origin,
    // A replaced server may lack what this node committed as the leader.
    lastLeader: replaced && durable.lastLeader?.id === config.id ? null : durable.lastLeader,
    uncertain: durable.uncertain ?? because,
    forgets: replaced ? seenNow(view) : seenSoFar(durable, view),
  };
}

/**
 * Updates the durable state after a rewind. No client saw the rewound transactions committed, so
 * they are removed from `promised`, and the new server_uuid does not count as a replaced server. A
 * node that was already uncertain, or had lost more, recovers only by catching up.
 */
export function afterRewind(
  config: Config,
  durable: Durable,
  { before, position }: { readonly before: Position; readonly position: Position },
): Durable {
  const certain = durable.uncertain === null &&
    config.positions.contains(before, durable.promised);
  return certain ? { ...durable, promised: position, origin: "" } : durable;
}

/** Records any setting under which the next restart could lose received transactions. */
export function withUnsafeSettings(durable: Durable, view: ServerView): Durable {
  if (!sameRun(durable.incarnation, view.incarnation)) return durable;
  const { forgets } = durable;
  const next = seenSoFar(durable, view);
  return next.process === forgets.process && next.host === forgets.host
    ? durable
    : { ...durable, forgets: next };
}

/**
 * Whether the receiver was stopped in the mysqld process that was last polled. For a newer process
 * it is not yet known what the restart lost, and a vote would wrongly count as certain.
 */
export function isReceiverStopped(
  { durable }: State,
  event: OperationDone,
): event is Extract<OperationDone, { readonly kind: "receiverStopped" }> {
  return event.kind === "receiverStopped" && sameRun(durable.incarnation, event.incarnation);
}

/** Whether the node is expected to remain certain after a restart of mysqld alone. */
export function certainAfterRestart({ uncertain, forgets }: Durable): boolean {
  return uncertain === null && forgets.process === null;
}

/** Whether both are the same mysqld process. Two unknown processes count as the same. */
export function sameRun(left: Incarnation | null, right: Incarnation | null): boolean {
  return left?.boot === right?.boot && left?.process === right?.process;
}

/** Why this restart may have lost received transactions, or null. */
function forgotten({ incarnation: before, forgets }: Durable, view: ServerView): string | null {
  const { incarnation, startForgot, processRestartForgets, hostRestartForgets } = view;
  if (before === null || incarnation === null || sameRun(before, incarnation)) return null;
  if (startForgot !== null) return startForgot;
  // If no agent recorded the old process's settings, use those of the new process.
  return before.boot === incarnation.boot
    ? forgets.process ?? processRestartForgets
    : forgets.host ?? hostRestartForgets;
}

/**
 * The first unsafe setting seen in this process and in this boot. It is kept after the setting is
 * fixed: earlier transactions may still be unwritten, or only in the page cache, which outlives the
 * process.
 */
function seenSoFar({ incarnation: before, forgets }: Durable, view: ServerView): Forgets {
  const now = seenNow(view);
  return {
    process: sameRun(before, view.incarnation) ? forgets.process ?? now.process : now.process,
    host: before?.boot === view.incarnation?.boot ? forgets.host ?? now.host : now.host,
  };
}

function seenNow(view: ServerView): Forgets {
  return { process: view.processRestartForgets, host: view.hostRestartForgets };
}
