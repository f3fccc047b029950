/** Typed calls to an agent, and their result. Agents, commands and the HTTP API all use these. */
import * as v from "valibot";
import {
  accessOf,
  type MethodCall,
  type MethodName,
  methods,
  type Result,
} from "../../schemas/methods.ts";
import type { RpcErrorName } from "../../schemas/rpc.ts";
import { describeTooOld, tooOldVersionIn } from "../../schemas/status.ts";

export type CallResult<T = unknown> = { readonly ok: T } | { readonly failed: CallFailure };

/** A result with the node that it came from. */
export type NodeResult<T> = { readonly id: string } & CallResult<T>;

/**
 * The kinds cannot change, because `CallError` exposes them.
 *
 * @internal
 */
export type CallFailure =
  /**
   * The host refused the connection, so the agent is not running. Elections rely on that: no other
   * failure may have this kind.
   */
  | { readonly kind: "refused"; readonly message: string }
  | { readonly kind: "timeout"; readonly message: string }
  /** There is no route, or the connection broke. */
  | { readonly kind: "unreachable"; readonly message: string }
  /** Authentication failed: the secrets differ, or a certificate or address is not accepted. */
  | { readonly kind: "denied"; readonly message: string }
  /** The method returned an error. */
  | {
    readonly kind: "rpc";
    readonly name: RpcErrorName;
    readonly message: string;
    readonly reasons?: readonly string[];
  }
  /** `tooOld` is the version of an agent whose status is not read because of its age. */
  | { readonly kind: "decode"; readonly message: string; readonly tooOld?: string }
  | { readonly kind: "canceled"; readonly message: string };

export interface RpcRequest {
  readonly method: string;
  readonly params: unknown;
  /** The params contain a password, so a command with a token does not send them. */
  readonly confidential?: boolean;
}

export interface CallDeadline {
  readonly deadlineMs: number;
  readonly signal?: AbortSignal;
}

/** The untyped transport; use `callPeer`. */
export interface Peers {
  /** Calls a method at `endpoint` (`host:port`). Resolves by the deadline, and never rejects. */
  call(endpoint: string, request: RpcRequest, deadline: CallDeadline): Promise<CallResult>;
}

export type AgentCall<M extends MethodName> = MethodCall<M> & CallDeadline;

/** Never rejects. A result that does not match the method's schema is a failure of kind "decode". */
export async function callPeer<M extends MethodName>(
  peers: Peers,
  id: string,
  { method, params, deadlineMs, signal }: AgentCall<M>,
): Promise<CallResult<Result<M>>> {
  const request = { method, params, ...accessOf(method).confidential && { confidential: true } };
  const result = await peers.call(id, request, { deadlineMs, ...signal && { signal } });
  if ("failed" in result) return result;
  const tooOld = method === "node.status" ? tooOldVersionIn(result.ok) : null;
  if (tooOld === null) return decodeResult(method, result.ok);
  return { failed: { kind: "decode", message: describeTooOld(id, tooOld), tooOld } };
}

/** Makes the same call to several agents in parallel. */
export function callEach<M extends MethodName>(
  peers: Peers,
  ids: readonly string[],
  call: AgentCall<M>,
): Promise<NodeResult<Result<M>>[]> {
  return Promise.all(ids.map(async (id) => ({ id, ...await callPeer(peers, id, call) })));
}

/** These find the members that are down, so a longer deadline would delay every operation. */
const probes: ReadonlySet<string> = new Set<MethodName>(["node.introduce", "node.ping"]);

/** Multiplies the deadlines of the calls that are steps of one operation; see `timeScaleOf`. */
export function withTimeScale(peers: Peers, timeScale: number): Peers {
  return {
    call(id, request, deadline) {
      const factor = probes.has(request.method) ? 1 : timeScale;
      return peers.call(id, request, { ...deadline, deadlineMs: factor * deadline.deadlineMs });
    },
  };
}

/** Unknown keys are dropped, so a later release may add some. */
export function decodeResult<M extends MethodName>(
  method: M,
  value: unknown,
): CallResult<Result<M>> {
  const decoded = v.safeParse(methods[method].result, value);
  if (decoded.success) return { ok: decoded.output as Result<M> };
  const [issue] = decoded.issues;
  const problem = `"${v.getDotPath(issue) ?? "result"}" is ${issue.received}`;
  const expected = issue.expected === null ? "" : `, expected ${issue.expected}`;
  const reason = `Cannot read the result of ${method}: ${problem}${expected}`;
  return { failed: { kind: "decode", message: reason } };
}

/** The result of a method that returned an error. */
export function errorResult(
  name: RpcErrorName,
  reason: string,
  reasons: readonly string[] = [],
): CallResult<never> {
  return { failed: { kind: "rpc", name, message: reason, ...reasons.length > 0 && { reasons } } };
}

/** True if no response arrived, as opposed to an error or an unreadable response. */
export function isUnreachable({ kind }: CallFailure): boolean {
  return kind !== "rpc" && kind !== "denied" && kind !== "decode";
}

/** True if the method returned this error. */
export function isError(failure: CallFailure, name: RpcErrorName): boolean {
  return failure.kind === "rpc" && failure.name === name;
}

/** The individual reasons of an error, if it has several. */
export function reasonsOf(failure: CallFailure): readonly string[] {
  return failure.kind === "rpc" ? failure.reasons ?? [] : [];
}
