/**
 * Two servers without a witness. An election needs both, so it sees every write at any wait count. The
 * leader's minimum alone decides whether commits wait, which keeps them when its disk is lost.
 *
 * The member list records that they do, so that the next leader waits from its first commit. A list that
 * shrinks to two voters has the mark at once. Otherwise the leader adds it when the replica has caught up.
 */
import type { OperationDone } from "../model/event.ts";
import { isPair, withoutWaiting } from "../model/quorum.ts";
import { reasonMessage } from "../model/reason_messages.ts";
import { awaitsCommit, hasMarker, type Leader } from "../model/state.ts";
import type { Config, Millis } from "../model/types.ts";
import { failureOf, type Step } from "../roles/common.ts";
import { connected, isCaughtUp, pairMustWait } from "../roles/peer_status.ts";
import { storeVersion } from "./reduction.ts";

/** At each heartbeat, starts the step that is due. It needs no reply, because the replica may be lost. */
export function pairProgress(config: Config, state: Leader, at: Millis): Step {
  const { change, server, transfer, durable: { membership } } = state;
  // Under an unsettled list, three voters may still elect without this one.
  if (membership === null || !isPair(membership) || membership.unsettled) return [state, []];
  if (transfer !== null || change !== null && !awaitsCommit(state)) return [state, []];
  if (pairMustWait(config, state)) {
    const isReady = connected(config, state, at).some((id) =>
      isCaughtUp(config, state, { id, at })
    );
    const isDue = !membership.pairWaits && change === null && hasMarker(state) && isReady &&
      (server.semiSyncClients ?? 0) > 0;
    return isDue ? setCount(config, state, "raising") : [state, []];
  }
  if (membership.pairWaits) {
    const [stored, effects] = storeVersion(config, state, withoutWaiting(membership), at);
    const [next, more] = setCount(config, stored, "lowering");
    return [next, [...effects, ...more]];
  }
  // The statement has failed, or that of an interrupted step has run after it.
  const stillWaits = change === null && server.health === "blocked" && Boolean(server.waitsFor);
  const isDue = stillWaits || change?.stage === "raising";
  return isDue ? setCount(config, state, "lowering") : [state, []];
}

function setCount(config: Config, state: Leader, stage: "raising" | "lowering"): Step {
  const op = state.op + 1;
  const change = { target: config.id, stage, op, request: null };
  return [{ ...state, op, change }, [
    stage === "raising"
      ? { kind: "setWaitCount", op, k: 1, revoke: null, term: state.durable.term }
      : { kind: "lowerWaitCount", op, k: 0 },
  ]];
}

/** Handles the result of a step. A failed one is repeated when it is due. */
export function onPairStep(config: Config, state: Leader, event: OperationDone): Step {
  const { membership } = state.durable;
  const idle: Leader = { ...state, change: null };
  if (event.kind !== "waitCountSet" || membership === null) {
    const message = `cannot change the semi-sync wait count: ${reasonMessage(failureOf(event))}`;
    return [idle, [{ kind: "log", message }]];
  }
  const waitsFor = Number(state.change?.stage === "raising");
  const changed = { ...idle, server: { ...state.server, waitsFor } };
  if (waitsFor === 0) {
    return [changed, [{ kind: "log", message: "commits no longer wait for the replica" }]];
  }
  const list = { ...membership, pairWaits: true } as const;
  const [next, effects] = storeVersion(config, changed, list, event.at);
  return [next, [...effects, { kind: "log", message: "commits now wait for the replica" }]];
}
