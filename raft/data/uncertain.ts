/**
 * Uncertain voters: servers that may have lost transactions which they acknowledged.
 *
 * Whether a restart loses any depends on the settings of the process that ended, not of the new one:
 * most settings can be changed at runtime, and a restart reverts them to the option file.
 */
import type { OperationDone } from "../model/event.ts";
import type { State } from "../model/state.ts";
import {
  type Config,
  type Durable,
  EMPTY_POSITION,
  type Forgets,
  type Incarnation,
  type Position,
  type RelayLog,
} from "../model/types.ts";
import { persisting, persistingInBackground } from "../roles/common.ts";
import type { Effect } from "../model/effect.ts";
import { withErrant } from "./errant.ts";
import type { ServerView } from "../model/server_view.ts";

/** Updates the durable state from a poll. Returns the same object if nothing changed. */
export function withProcess(config: Config, durable: Durable, view: ServerView): Durable {
  const { incarnation, origin } = view;
  const replaced = durable.origin !== "" && origin !== "" && origin !== durable.origin;
  if (!replaced && sameRun(durable.incarnation, incarnation) && durable.origin === origin) {
    return withUnsafeSettings(durable, view);
  }
  const reason = replaced ? "its server was replaced by another one" : forgotten(durable, view);
  return {
    ...reason === null ? durable : withoutBound(durable),
    incarnation,
    origin: origin === "" ? durable.origin : origin,
    // A replaced server may lack what this node committed as the leader.
    lastLeader: replaced && durable.lastLeader?.id === config.id ? null : durable.lastLeader,
    uncertain: durable.uncertain ?? reason,
    forgets: replaced ? seenNow(view) : seenSoFar(durable, view),
  };
}

/** A bound does not cover what the server lost after it could acknowledge again. */
export function withoutBound(durable: Durable): Durable {
  const { bound, ...rest } = durable;
  return bound === undefined || durable.rebuilding ? durable : rest;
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
  const { incarnation, relayLogDiscarded, processRestartForgets, hostRestartForgets } = view;
  if (before === null || incarnation === null || sameRun(before, incarnation)) return null;
  if (relayLogDiscarded !== null) return relayLogDiscarded;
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

// Detects whether the server still has everything that it received, and so may have acknowledged.
// GTID sets alone cannot prove this, because the server acknowledges transactions between polls. A
// continuous relay log does prove it. If the relay log is renamed, reset or unreadable, the node is
// an uncertain voter until it has caught up with a promoted leader.

/** Updates the durable state from a poll of a replica. */
export function withRelayLog(
  config: Config,
  { durable: before, server: last }: State,
  observed: { readonly durable: Durable; readonly view: ServerView },
): Durable {
  const { durable, view } = observed;
  if (view.health !== "alive" && view.health !== "blocked") return durable;
  const { relayLog } = view;
  const kept = sameLog(durable.relayLog, relayLog) ? durable : { ...durable, relayLog };
  // A replaced server has different data and is already uncertain.
  if (before.origin !== "" && before.origin !== view.origin) return kept;
  const all = withErrant(config, view.position, view.errants?.set);
  const forgotten = config.positions.subtract(last.position, all);
  const reason = view.relayLogLost ??
    (sameRun(before.incarnation, view.incarnation)
      ? emptied(config, { before, last, view })
      : discontinuity(before.relayLog, relayLog) ?? lacking(config, before.promised, view)) ??
    lackingSet(forgotten);
  if (reason === null) return kept;
  const promised = config.positions.contains(kept.promised, forgotten)
    ? kept.promised
    : config.positions.union(kept.promised, forgotten);
  const uncertain = kept.uncertain ?? reason;
  const known = uncertain === kept.uncertain && promised === kept.promised;
  return withoutBound(known ? kept : { ...kept, uncertain, promised });
}

/**
 * Persists what a poll changed. All replicas rotate their relay logs at about the same time, and
 * usually on a busy disk. If they waited for that write, they would answer no heartbeats and the
 * leader could lose its lease. Waiting gains nothing: the server keeps acknowledging meanwhile.
 */
export function persistingPoll(before: Durable, after: Durable): readonly Effect[] {
  if (after === before) return [];
  const was = before.relayLog;
  const now = after.relayLog;
  const rotated = was !== null && now?.name === was.name && now.file > was.file;
  const keys = Object.keys({ ...before, ...after }) as (keyof Durable)[];
  const nothingElse = keys.every((key) => key === "relayLog" || after[key] === before[key]);
  return rotated && nothingElse ? [persistingInBackground(after)] : [persisting(after)];
}

/**
 * Whether an unreadable relay log may be discarded. An elected leader has every acknowledged
 * transaction. A candidate may not, and the relay log may then be the only source for manual
 * recovery.
 */
export function mayDiscardRelayLog(state: State | null): boolean {
  return state?.role === "follower" && state.leader !== null && state.durable.uncertain !== null;
}

/**
 * Within one mysqld process the relay log only grows. It may be purged once it is applied and the
 * receiver is stopped.
 */
function emptied(
  config: Config,
  observed: { readonly before: Durable; readonly last: ServerView; readonly view: ServerView },
): string | null {
  const { before, last, view } = observed;
  // The node has led since: everything received is in `promised`, and a promotion resets
  // replication.
  if (before.relayLog === null) return null;
  const drained = last.health === "alive" && last.receivingFrom === null && last.unapplied === 0;
  if (drained) return null;
  const complete = config.positions.contains(view.received, last.received);
  return discontinuity(before.relayLog, view.relayLog) ?? (complete ? null : purgedMessage);
}

const purgedMessage = "its relay log was purged by RESET REPLICA or a change of source " +
  "(the agent's log says if it did that)";

/** Why the current relay log does not continue the previous one, or null. */
function discontinuity(before: RelayLog | null, now: RelayLog | null): string | null {
  if (before === null) return null;
  if (now === null) return "its replication was reset, which deleted the relay log";
  if (now.name !== before.name) {
    return `its relay log was renamed from ${before.name} to ${now.name}`;
  }
  return now.file < before.file ? purgedMessage : null;
}

function lacking(config: Config, promised: Position, view: ServerView): string | null {
  return lackingSet(config.positions.subtract(promised, view.position));
}

function lackingSet(set: Position): string | null {
  return set === EMPTY_POSITION ? null : `it lacks ${set}, which it had before`;
}

function sameLog(one: RelayLog | null, other: RelayLog | null): boolean {
  return one?.name === other?.name && one?.file === other?.file;
}
