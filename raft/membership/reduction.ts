/**
 * With a witness, a quorum can lack one of the k replicas that commits wait for. The leader then
 * continues with k - 1:
 *
 * 1. It adds a record with its own name to the member list.
 * 2. Once k + 1 voters have stored the record, every election sees it and must satisfy
 *    `coversReduction`. Only then does the leader lower the wait count.
 * 3. When k replicas are back, it raises the count, verifies that with a commit, and drops the record.
 *
 * The record of an earlier term never allows a lower count. `shortage.ts` decides when a step is due.
 */
import type { OperationDone } from "../model/event.ts";
import {
  counted,
  isLowered,
  quorum,
  reducedCount,
  serversOf,
  voters,
  withVersion,
  witnessOf,
} from "../model/quorum.ts";
import { reasonMessage } from "../model/reason_messages.ts";
import { awaitsCommit, hasMarker, type Leader } from "../model/state.ts";
import type { Config, Membership, Millis, Reduction } from "../model/types.ts";
import { failureOf, persisting, type Step } from "../roles/common.ts";
import { heartbeats } from "../roles/leader_heartbeat.ts";
import { hasStored } from "../roles/peer_status.ts";
import { yieldsToCutOffReplica } from "../switchover/followable.ts";
import {
  afterLowering,
  afterRaising,
  isRedundantAgain,
  isShort,
  observeReplicas,
} from "./shortage.ts";
import { minimumOf } from "./suspension.ts";

/** After each heartbeat reply, starts the step that is due. */
export function reductionProgress(config: Config, state: Leader, at: Millis): Step {
  const { membership } = state.durable;
  // A record outlasts a witness that is being replaced.
  if (membership === null || !witnessOf(membership) && !membership.reduced) return [state, []];
  return nextStep(config, observeReplicas(config, state, at), membership, at);
}

function nextStep(config: Config, state: Leader, membership: Membership, at: Millis): Step {
  const { reduced } = membership;
  if (state.transfer !== null || state.change !== null && !awaitsCommit(state)) return [state, []];
  if (reduced && isLowered(state.durable)) return whileLowered(config, state, reduced, at);
  const k = reducedCount(state.durable, minimumOf(config, state));
  if (k === null || !isShort(config, state, at)) {
    // The term marker had k acknowledgements, and so had every commit since.
    const isObsolete = reduced && hasMarker(state);
    return isObsolete
      ? storeVersion(config, state, { ...membership, reduced: null }, at)
      : [state, []];
  }
  if (reduced?.term === state.durable.term) {
    return isConfirmed(config, state, membership) ? lower(config, state, reduced, at) : [state, []];
  }
  if (yieldsToCutOffReplica(config, state, at)) return [state, []];
  const record: Reduction = {
    leader: config.id,
    term: state.durable.term,
    k,
    servers: serversOf(membership),
    since: reduced?.since ?? Math.round(at + state.wallClockOffset),
  };
  // A membership change repeats its step after the record is dropped.
  return storeVersion(config, { ...state, change: null }, { ...membership, reduced: record }, at);
}

/** The version of a voter's list does not prove that it has the record; see `lacksReduction`. */
function isConfirmed(config: Config, state: Leader, membership: Membership): boolean {
  const others = voters(membership).filter(({ id }) =>
    state.replies[id]?.reduced === true && hasStored(config, state, id, membership)
  );
  return others.length >= quorum(membership).k;
}

function whileLowered(config: Config, state: Leader, record: Reduction, at: Millis): Step {
  const isAllowed = record.k >= minimumOf(config, state);
  if (state.change?.stage === "raising") {
    return isAllowed && isShort(config, state, at) ? lower(config, state, record, at) : [state, []];
  }
  const isDue = !isAllowed || isRedundantAgain(config, state, at);
  if (isDue && hasMarker(state) && state.change === null) return raise(config, state, record, at);
  // The statement has failed, or that of an interrupted step has run after it.
  return (state.server.waitsFor ?? 0) > record.k ? lower(config, state, record, at) : [state, []];
}

function lower(config: Config, state: Leader, { k, term }: Reduction, at: Millis): Step {
  const op = state.op + 1;
  const durable = { ...state.durable, loweredTerm: term };
  const change = { target: config.id, stage: "lowering", op, request: null } as const;
  return [{ ...afterLowering(config, state, at), op, durable, change }, [
    persisting(durable),
    { kind: "lowerWaitCount", op, k },
  ]];
}

function raise(config: Config, state: Leader, { k, term }: Reduction, at: Millis): Step {
  const op = state.op + 1;
  const change = { target: config.id, stage: "raising", op, request: null } as const;
  return [{ ...afterRaising(state, at), op, change }, [
    { kind: "setWaitCount", op, k: k + 1, revoke: null, term },
  ]];
}

/** Handles the result of lowering or raising the count. A failed step is repeated when it is due. */
export function onReductionStep(config: Config, state: Leader, event: OperationDone): Step {
  const { membership } = state.durable;
  const idle: Leader = { ...state, change: null };
  if (event.kind !== "waitCountSet" || !membership?.reduced) {
    const message = `cannot change the semi-sync wait count: ${reasonMessage(failureOf(event))}`;
    return [idle, [{ kind: "log", message }]];
  }
  const { k } = membership.reduced;
  if (state.change?.stage === "lowering") {
    const server = { ...state.server, waitsFor: Math.min(state.server.waitsFor ?? 0, k) };
    const message = `too few replicas can acknowledge: commits wait for ${k} instead of ${k + 1}`;
    return [{ ...idle, server }, [{ kind: "log", message }]];
  }
  const { loweredTerm: _, asynchronousTerm: __, ...durable } = state.durable;
  const raised = { ...idle, durable, server: { ...state.server, waitsFor: k + 1 } };
  const [next, effects] = storeVersion(config, raised, { ...membership, reduced: null }, event.at);
  const message = `commits wait for ${counted(k + 1, "acknowledgement")} again`;
  return [next, [...effects, { kind: "log", message }]];
}

/** Stores and sends a list with the same members. */
export function storeVersion(
  config: Config,
  state: Leader,
  list: Membership,
  at: Millis,
): readonly [Leader, Step[1]] {
  const membership = withVersion(list, state.durable.term, list.epoch + 1);
  const next: Leader = { ...state, durable: { ...state.durable, membership } };
  return [next, [persisting(next.durable), ...heartbeats(config, next, at)]];
}
