/**
 * Does the server still hold what it received, and so may have acknowledged? Between two looks it acknowledges
 * what no look has seen, so that the sets alone do not prove it. A relay log does: it holds everything, as long
 * as it goes on where it was. One that has another name, begins anew or cannot be read may have lost some, by
 * whatever cause, and the node is uncertain until it is in step with an open leader.
 */
import type { State } from "./state.ts";
import type { Config, Durable, Position, RelayLog, ServerView } from "./types.ts";
import { EMPTY_POSITION } from "./types.ts";
import { sameRun } from "./restart.ts";
import { withErrant } from "./errant.ts";

/** The durable state once this view of a server that does not lead is taken in. */
export function receiptSeen(
  config: Config,
  { durable: before, server: last }: State,
  seen: { readonly durable: Durable; readonly view: ServerView },
): Durable {
  const { durable, view } = seen;
  if (view.health !== "alive" && view.health !== "blocked") return durable;
  const { relayLog } = view;
  const kept = sameLog(durable.relayLog, relayLog) ? durable : { ...durable, relayLog };
  // Another server holds other data, and is uncertain already.
  if (before.origin !== "" && before.origin !== view.origin) return kept;
  const all = withErrant(config, view.held, view.errants?.set);
  const forgotten = config.positions.subtract(last.held, all);
  const because = view.relayLogLost ??
    (sameRun(before.incarnation, view.incarnation)
      ? emptied(config, { before, last, view })
      : movedOn(before.relayLog, relayLog) ?? lacking(config, before.promised, view)) ??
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
 * May a relay log that cannot be read be thrown away? An elected leader has all that counts. A candidate may
 * not, and what lies on this disk may then be all that is left for somebody's hands.
 */
export function mayForget(state: State | null): boolean {
  return state?.role === "follower" && state.leader !== null && state.durable.uncertain !== null;
}

/** The same process: its log only grows. Once all is applied and nothing comes, anybody may empty it. */
function emptied(
  config: Config,
  seen: { readonly before: Durable; readonly last: ServerView; readonly view: ServerView },
): string | null {
  const { before, last, view } = seen;
  // It led since: all that it had received is promised, and a leader forgets its source by itself.
  if (before.relayLog === null) return null;
  const drained = last.health === "alive" && last.receivingFrom === null && last.unapplied === 0;
  if (drained) return null;
  const whole = config.positions.contains(view.received, last.received);
  return movedOn(before.relayLog, view.relayLog) ?? (whole ? null : anew);
}

const anew = "its relay log was purged";

/** Why the log that is seen now does not go on where it was; null when it does. */
function movedOn(before: RelayLog | null, now: RelayLog | null): string | null {
  if (before === null) return null;
  if (now === null) return "its replication was reset, which deleted the relay log";
  if (now.name !== before.name) {
    return `its relay log was renamed from ${before.name} to ${now.name}`;
  }
  return now.file < before.file ? anew : null;
}

function lacking(config: Config, promised: Position, view: ServerView): string | null {
  return lackingSet(config.positions.subtract(promised, view.held));
}

function lackingSet(set: Position): string | null {
  return set === EMPTY_POSITION ? null : `it lacks ${set}, which it had before`;
}

function sameLog(one: RelayLog | null, other: RelayLog | null): boolean {
  return one?.name === other?.name && one?.file === other?.file;
}
