/**
 * Detects two faults after which the GTID set of a primary does not describe its data, until that is
 * replaced.
 *
 * After RESET BINARY LOGS AND GTIDS, the server numbers its transactions from 1 again, and replicas
 * skip them as already executed. Its own GTIDs soon grow back, but the term marker does not.
 *
 * After it has closed its binary log because of an error, the server commits without GTIDs and
 * without waiting for acknowledgements.
 */
import { persisting, type Step } from "../roles/common.ts";
import type { Event } from "../model/event.ts";
import { otherVoters } from "../model/quorum.ts";
import { sameRun, withoutBound } from "./uncertain.ts";
import { gtidFault, type State, withoutFault } from "../model/state.ts";
import type { Config, Durable } from "../model/types.ts";
import { fenceServer, resign } from "../roles/resignation.ts";

/** Ends the leadership if the poll shows a reset. Null otherwise. */
export function onGtidReset(
  config: Config,
  state: State,
  { view, at }: Event & { readonly kind: "server" },
): Step | null {
  const { membership, term, incarnation, resumable } = state.durable;
  const resuming = state.role === "fencing" && state.pollDeadline !== null;
  if (state.role !== "leader" && !resuming) return null;
  // A single voter has no successor.
  if (membership === null || otherVoters(membership, config.id).length === 0) return null;
  const responds = view.health === "alive" || view.health === "blocked";
  if (!responds || !sameRun(incarnation, view.incarnation)) return null;
  const { markerTerm } = config.positions;
  if (markerTerm(view.position, membership.cluster) >= term) return null;
  const isFirstPoll = resuming || state.server.busy === true;
  const before = isFirstPoll
    ? resumable?.term
    : markerTerm(state.server.position, membership.cluster);
  if (before !== term) return null;
  // Its vote no longer proves that a candidate has the writes that it committed.
  const uncertain = "its GTID history was reset";
  const durable: Durable = {
    ...withoutBound(withoutFault(state.durable)),
    resetOrigin: view.origin,
    uncertain,
    resigned: term,
  };
  const why = { name: "gtids_reset" } as const;
  return stopLeading(config, { ...state, durable, server: view }, { at, why });
}

/**
 * Records a closed binary log on the last primary, and ends its leadership. It may have been deposed
 * while its agent was down. Null if there is nothing to record.
 */
export function onBinlogClosed(
  config: Config,
  state: State,
  { view, at }: Event & { readonly kind: "server" },
): Step | null {
  // The commit record may name the transactions whose write failed, which no replica can get.
  const { committed: _, ...before } = state.durable;
  const { membership, lastLeader, origin } = before;
  if (!view.binlogClosed || lastLeader?.id !== config.id || gtidFault(before) !== null) return null;
  const how = { at, why: { name: "binlog_closed" } } as const;
  // A single voter has no successor, and leads again after a restart of its server.
  if (otherVoters(membership, config.id).length === 0) {
    return state.role === "leader" ? resign(config, { ...state, server: view }, how) : null;
  }
  const resigned = Math.max(before.resigned, lastLeader.term);
  const durable: Durable = {
    ...withoutFault(before),
    resetOrigin: origin,
    binlogClosed: true,
    resigned,
  };
  return stopLeading(config, { ...state, durable, server: view }, how);
}

function stopLeading(config: Config, state: State, how: Parameters<typeof resign>[2]): Step {
  if (state.role === "leader") return resign(config, state, how);
  const [next, effects] = fenceServer(state, how.why);
  return [next, [persisting(state.durable), ...effects]];
}
