/**
 * Detects whether the server still has everything that it received, and so may have acknowledged.
 * GTID sets alone cannot prove this, because the server acknowledges transactions between polls. A
 * continuous relay log does prove it. If the relay log is renamed, reset or unreadable, the node is
 * an uncertain voter until it has caught up with a promoted leader.
 */
import { persisting, persistingInBackground } from "./common.ts";
import type { Effect } from "./effect.ts";
import type { State } from "./state.ts";
import {
  type Config,
  type Durable,
  EMPTY_POSITION,
  type Position,
  type RelayLog,
  type ServerView,
} from "./types.ts";
import { sameRun } from "./restart.ts";
import { withErrant } from "./errant.ts";

/** Updates the durable state from a poll of a replica. */
export function withRelayLog(
  config: Config,
  { durable: before, server: last }: State,
  seen: { readonly durable: Durable; readonly view: ServerView },
): Durable {
  const { durable, view } = seen;
  if (view.health !== "alive" && view.health !== "blocked") return durable;
  const { relayLog } = view;
  const kept = sameLog(durable.relayLog, relayLog) ? durable : { ...durable, relayLog };
  // A replaced server has different data and is already uncertain.
  if (before.origin !== "" && before.origin !== view.origin) return kept;
  const all = withErrant(config, view.position, view.errants?.set);
  const forgotten = config.positions.subtract(last.position, all);
  const because = view.relayLogLost ??
    (sameRun(before.incarnation, view.incarnation)
      ? emptied(config, { before, last, view })
      : discontinuity(before.relayLog, relayLog) ?? lacking(config, before.promised, view)) ??
    lackingSet(forgotten);
  if (because === null) return kept;
  const promised = config.positions.contains(kept.promised, forgotten)
    ? kept.promised
    : config.positions.union(kept.promised, forgotten);
  const uncertain = kept.uncertain ?? because;
  const known = uncertain === kept.uncertain && promised === kept.promised;
  return known ? kept : { ...kept, uncertain, promised };
}

/**
 * Persists what a poll changed. All replicas rotate their relay logs at about the same time, and
 * usually on a busy disk. If they waited for that write, they would answer no heartbeats and the
 * leader could lose its lease. Waiting gains nothing: the server keeps acknowledging meanwhile.
 */
export function persistingPoll(before: Durable, after: Durable): readonly Effect[] {
  if (after === before) return [];
  const [was, now] = [before.relayLog, after.relayLog];
  const rotated = was !== null && now?.name === was.name && now.file > was.file;
  const keys = Object.keys(after) as (keyof Durable)[];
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
  seen: { readonly before: Durable; readonly last: ServerView; readonly view: ServerView },
): string | null {
  const { before, last, view } = seen;
  // The node has led since: everything received is in `promised`, and a promotion resets
  // replication.
  if (before.relayLog === null) return null;
  const drained = last.health === "alive" && last.receivingFrom === null && last.unapplied === 0;
  if (drained) return null;
  const complete = config.positions.contains(view.received, last.received);
  return discontinuity(before.relayLog, view.relayLog) ?? (complete ? null : purgedMessage);
}

const purgedMessage = "its relay log was purged";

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
