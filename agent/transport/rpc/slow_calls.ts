/** The caller's side of slow methods: starts a run and follows it. See `schemas/runs.ts`. */
import { type Clock, wait } from "../../../lib/clock.ts";
import { accessOf, type Result, type SlowMethod } from "../../schemas/methods.ts";
import { offerPolling, previousPoll } from "../../schemas/previous_release.ts";
import { canceledText, pageMs, pageOf } from "../../schemas/runs.ts";
import {
  type AgentCall,
  type CallFailure,
  type CallResult,
  decodeResult,
  errorResult,
  isError,
  type Peers,
  reasonsOf,
  type RpcRequest,
} from "./calls.ts";

/** `deadlineMs` limits the wait for each answer, not the run. Aborting `signal` cancels the run. */
export interface SlowCall<M extends SlowMethod> extends AgentCall<M> {
  /** Receives what the run is doing or waiting for, each message once. */
  readonly report?: ((message: string) => void) | undefined;
  /** Called about once a second while the run continues. If it throws, the run is canceled. */
  readonly onWait?: (progress: number | undefined) => void;
  /** Without it, the first lost answer ends the call, and `limitMs` has no effect. */
  readonly clock?: Clock | { now(): number; sleep(ms: number): Promise<void> } | undefined;
  /**
   * The run is canceled after this time, and the call fails with the error "timeout". Work that cannot
   * stop at once gets another `deadlineMs`, and the call returns its outcome.
   */
  readonly limitMs?: number | undefined;
}

/** How long answers may be lost before the call fails. Below `abandonedMs`. */
export const silenceMs = 20_000;
/** Leaves time to ask again after a lost answer. */
const followMsMax = 10_000;
const retryMs = 500;

/**
 * Like `callPeer`, for as long as the run takes. The first call is not repeated, so an agent that is
 * down is reported at once. Rejects only if a callback throws.
 */
export async function callSlow<M extends SlowMethod>(
  peers: Peers,
  id: string,
  call: SlowCall<M>,
): Promise<CallResult<Result<M>>> {
  const { method, deadlineMs, signal, limitMs = Infinity, clock } = call;
  const canceled = {
    failed: { kind: "canceled", message: `Call to node ${id} was canceled` },
  } as const;
  if (signal?.aborted) return canceled;
  const now = () => clock?.now() ?? 0;
  const startedAt = now();
  let heardAt = startedAt;
  let last = "";
  let next: RpcRequest | null = null;
  // An agent that misses this cancels the run after `abandonedMs`.
  const cancel = async (request: RpcRequest | null) => {
    if (request?.method !== "run.follow") return;
    await peers.call(id, canceling(request, { seen: Number.MAX_SAFE_INTEGER }), {
      deadlineMs: pageMs,
    });
  };
  const timedOut = (note = "") => {
    const reason = `${id} has not finished within ${limitMs / 1_000} s${note}`;
    return errorResult("timeout", last === "" ? reason : `${reason}: ${last}`);
  };
  for (let answer = await start(peers, id, call);;) {
    if ("ok" in answer) {
      heardAt = now();
      const page = pageOf(answer.ok);
      next = page === null
        ? previousPoll(call, answer.ok)
        : { method: "run.follow", params: { method, run: page.id, seen: page.seen } };
      if (next === null) return decodeResult(method, answer.ok);
      for (const message of page?.messages ?? []) call.report?.(last = message);
      if (page?.end) return decodeResult(method, page.end.result);
      try {
        call.onWait?.(page?.progress);
      } catch (error) {
        await cancel(next);
        throw error;
      }
    } else if (reasonsOf(answer.failed).includes(offerPolling.reason)) {
      heardAt = now();
      if (next === null) call.report?.(last = offerPolling.reason);
      next = { method, params: call.params };
    } else if (!signal?.aborted) {
      if (now() - startedAt >= limitMs && answer.failed.message === canceledText) return timedOut();
      const isSilent = !clock || now() - heardAt >= Math.max(silenceMs, deadlineMs);
      if (next === null || !mayPass(answer.failed) || isSilent) return answer;
      await pause(call, retryMs);
    }
    if (next === null || signal?.aborted) {
      await cancel(next);
      return canceled;
    }
    const overMs = now() - startedAt - limitMs;
    if (overMs >= deadlineMs) {
      await cancel(next);
      return "failed" in answer ? answer : timedOut(", and may still finish its last step");
    }
    answer = await peers.call(id, overMs < 0 ? next : canceling(next), {
      deadlineMs: Math.min(deadlineMs, followMsMax),
      ...signal && { signal },
    });
  }
}

/** Starts work that continues without its caller, and ignores the answer. */
export async function startOnly<M extends SlowMethod>(
  peers: Peers,
  id: string,
  call: AgentCall<M>,
): Promise<void> {
  await start(peers, id, call);
}

/** A caller that cancels meanwhile still waits briefly for the answer, which has the run's id. */
async function start<M extends SlowMethod>(
  peers: Peers,
  id: string,
  call: SlowCall<M>,
): Promise<CallResult> {
  const { method, params, deadlineMs, signal, clock } = call;
  const confidential = accessOf(method).confidential && { confidential: true };
  const request = { method, params: { ...params as object, run: true }, ...confidential };
  const late = new AbortController();
  const giveUp = () => clock && pause(call, 2 * pageMs).then(() => late.abort());
  signal?.addEventListener("abort", giveUp);
  try {
    return await peers.call(id, request, { deadlineMs, signal: late.signal });
  } finally {
    signal?.removeEventListener("abort", giveUp);
  }
}

function canceling(request: RpcRequest, more = {}): RpcRequest {
  return { ...request, params: { ...Object(request.params), ...more, cancel: true } };
}

async function pause({ clock }: Pick<SlowCall<SlowMethod>, "clock">, ms: number): Promise<void> {
  if (clock) await ("sleep" in clock ? clock.sleep(ms) : wait(clock, ms));
}

/** Whether the run may still exist. An agent that refuses connections has ended, and its runs too. */
export function mayPass(failure: CallFailure): boolean {
  return failure.kind === "timeout" || failure.kind === "unreachable" || isError(failure, "busy");
}
