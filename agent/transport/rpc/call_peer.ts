/** Typed calls from one agent to another. */
import type { PeerAnswer, Peers } from "../../base/ports.ts";
import {
  decodeResult,
  type MethodCall,
  type MethodName,
  requestOf,
  type Result,
} from "../../base/schemas/methods.ts";

export type PeerResult<M extends MethodName> =
  | { readonly ok: Result<M> }
  | Extract<PeerAnswer, { readonly failed: unknown }>;

/** Never rejects. A result that does not match the method's schema is a failure of kind "decode". */
export async function callPeer<M extends MethodName>(
  peers: Peers,
  id: string,
  call: MethodCall<M> & { readonly deadlineMs: number; readonly signal?: AbortSignal },
): Promise<PeerResult<M>> {
  const { deadlineMs, signal } = call;
  const answer = await peers.call(id, requestOf(call), { deadlineMs, ...signal && { signal } });
  if ("failed" in answer) return answer;
  const decoded = decodeResult(call.method, answer.ok);
  return "ok" in decoded ? decoded : { failed: { kind: "decode", because: decoded.because } };
}
