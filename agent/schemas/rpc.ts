/**
 * The envelope of every RPC call: JSON-RPC 2.0 (https://www.jsonrpc.org/specification) with extra members.
 * `xenon` is the envelope version, `version` the caller's version of xenon, `from` the calling node,
 * `cluster` its cluster id, `user` the account that ran the command, `sealed` marks encrypted params,
 * `sealAnswer` asks for the answer as `{"sealed": "..."}`, and `deadlineMs` is how long the caller waits.
 * The schemas of `params` and `result` are in methods.ts.
 */
import { isRecord, parseJson } from "../../lib/json.ts";

/** A node refuses calls with a later envelope version. */
export const RPC_VERSION = 2;

/** The longest GTID set or message. A set with 20,000 intervals takes half of this. */
export const RPC_TEXT_CHARACTERS_MAX = 1024 * 1024;

/** The largest calls carry two or three GTID sets. */
export const RPC_CALL_BYTES_MAX = 4 * RPC_TEXT_CHARACTERS_MAX;

/** A response may carry a node's status, with its GTID sets and errors. */
export const RPC_ANSWER_BYTES_MAX = 4 * RPC_TEXT_CHARACTERS_MAX;

const TEXT_CHARACTERS_MAX = 256;

/** How long a method may run unless its caller waits longer. Longer work is a slow method or a job. */
export const usualCallMs = 30_000;
/** A method that hangs occupies one of a few slots, even after its caller has gone. */
const timeScaleMax = 20;

/** The factor by which a caller's deadline extends the time limits of the work that it asks for. */
export function timeScaleOf(deadlineMs = usualCallMs): number {
  return Math.min(Math.max(1, deadlineMs / usualCallMs), timeScaleMax);
}

/** The codes below -32099 are defined by JSON-RPC. */
export const RPC_ERROR_CODES = {
  /** The body is not JSON. */
  parse: -32700,
  /** Valid JSON, but not a call. */
  invalidRequest: -32600,
  methodNotFound: -32601,
  invalidParams: -32602,
  /** An internal error; the details are only in the receiver's log. */
  internal: -32603,
  /** Understood and declined, with a reason for the operator. */
  refused: -32000,
  /** The caller is in another cluster. */
  wrongCluster: -32001,
  /** Too many calls at once. */
  busy: -32002,
  /** The method did not finish in time. */
  timeout: -32003,
  /** The caller runs another version of xenon; see mixed_versions.ts. */
  version: -32004,
} as const;

export type RpcErrorName = keyof typeof RPC_ERROR_CODES;

/** Thrown by a method to respond with a specific error. The caller receives the message. */
export class RpcError extends Error {
  override readonly name = "RpcError";
  readonly kind: RpcErrorName;
  /** The individual reasons, if there are several; the message contains all of them. */
  readonly reasons: readonly string[];

  constructor(
    kind: RpcErrorName,
    message: string,
    { reasons = [], ...options }: ErrorOptions & { readonly reasons?: readonly string[] } = {},
  ) {
    super(message, options);
    this.kind = kind;
    this.reasons = reasons;
  }
}

export interface RpcCall {
  readonly id: number;
  readonly method: string;
  readonly params: unknown;
  /** True if the params are encrypted; see sealing.ts. */
  readonly sealed: boolean;
  readonly sealAnswer?: boolean;
  /** Node id of the caller; null for the command line. Authenticated only with a secret. */
  readonly from: string | null;
  readonly cluster: string | null;
  /** "account@host" as the command reports it, for the audit log. Absent from agents. */
  readonly user?: string | undefined;
  /** Sent only if it exceeds `usualCallMs`. */
  readonly deadlineMs?: number;
  /** Absent from other programs, which may call an agent of any version. */
  readonly version?: string | undefined;
}

/** What a method learns about its caller besides the params. */
export interface RpcContext {
  readonly from: string | null;
  readonly cluster: string | null;
  /** See `RpcCall`. */
  readonly version?: string | undefined;
  /** Address of the connection, without a port. */
  readonly remote: string;
  /** Common name of the verified client certificate. */
  readonly peerName?: string | null;
  /** See `timeScaleOf`; 1 if absent. */
  readonly timeScale?: number;
  /** Aborted when the call ran out of time, or its run was canceled. */
  readonly signal: AbortSignal;
  /** In a run: tells the caller what it is doing or waiting for. */
  readonly report?: (message: string) => void;
  /** In a run: sets the amount of work done. */
  readonly progress?: (done: number) => void;
}

export type RpcMethod = (params: unknown, context: RpcContext) => Promise<unknown>;
/** By full name, such as `node.status`. Build them with `serve`. */
export type RpcMethods = Readonly<Record<string, RpcMethod>>;

export type DecodedCall =
  | { readonly kind: "call"; readonly call: RpcCall }
  | {
    readonly kind: "error";
    readonly name: RpcErrorName;
    readonly reason: string;
    readonly id: number | null;
  };

export type DecodedAnswer =
  | { readonly kind: "result"; readonly result: unknown }
  | {
    readonly kind: "error";
    readonly name: RpcErrorName;
    readonly message: string;
    /** Absent if there is only one. */
    readonly reasons?: readonly string[];
  }
  | { readonly kind: "undecodable"; readonly message: string };

export function encodeCall(call: RpcCall, envelope = RPC_VERSION): string {
  const { id, method, params, from, cluster, user, version, deadlineMs = 0 } = call;
  const sealed = {
    ...call.sealed && { sealed: true },
    ...call.sealAnswer && { sealAnswer: true },
  };
  return JSON.stringify({
    jsonrpc: "2.0",
    xenon: envelope,
    version,
    id,
    method,
    ...sealed,
    params,
    from,
    cluster,
    user,
    ...deadlineMs > usualCallMs && { deadlineMs },
  });
}

/** An invalid call yields the error to respond with. */
export function decodeCall(text: string): DecodedCall {
  const document = parseJson(text);
  if (document === undefined) return invalid("parse", "Body is not JSON", null);
  if (!isRecord(document)) return invalid("invalidRequest", "Body is not one call", null);
  const { xenon, method, params, from, cluster, deadlineMs } = document;
  const id = typeof document.id === "number" && Number.isSafeInteger(document.id)
    ? document.id
    : null;
  if (typeof xenon === "number" && xenon > RPC_VERSION) {
    const reason =
      `The caller uses RPC version ${xenon}, but this node supports only version ${RPC_VERSION}: upgrade it`;
    return invalid("version", reason, id);
  }
  if (document.jsonrpc !== "2.0" || typeof xenon !== "number" || xenon < 1) {
    return invalid("invalidRequest", "Body is not a call of a known version", id);
  }
  if (id === null) return invalid("invalidRequest", "Call has no number", null);
  if (!isShortText(method)) return invalid("invalidRequest", "Call has no method", id);
  if (!isShortTextOrNull(from) || !isShortTextOrNull(cluster)) {
    return invalid("invalidRequest", '"from" and "cluster" must be strings or null', id);
  }
  const sealed = document.sealed === true;
  const user = isShortText(document.user) ? { user: document.user } : {};
  const deadline = typeof deadlineMs === "number" ? { deadlineMs } : {};
  const version = isShortText(document.version) ? { version: document.version } : {};
  const sealAnswer = document.sealAnswer === true && { sealAnswer: true };
  const options = { ...user, ...deadline, ...version, ...sealAnswer };
  return { kind: "call", call: { id, method, params, sealed, from, cluster, ...options } };
}

/** An absent result (a method that returns nothing) is sent as null. */
export function encodeResult(id: number, result: unknown): string {
  return JSON.stringify({ jsonrpc: "2.0", id, result: result ?? null });
}

/** `id` is null if the call could not be parsed. */
export function encodeError(
  id: number | null,
  name: RpcErrorName,
  { reason, reasons = [] }: { readonly reason: string; readonly reasons?: readonly string[] },
): string {
  const data = reasons.length === 0 ? { name } : { name, reasons };
  const error = { code: RPC_ERROR_CODES[name], message: reason, data };
  return JSON.stringify({ jsonrpc: "2.0", id, error });
}

/** Decodes the response to call `id`. */
export function decodeAnswer(text: string, id: number): DecodedAnswer {
  const document = parseJson(text);
  if (!isRecord(document) || document.jsonrpc !== "2.0") {
    return { kind: "undecodable", message: "the answer is not JSON-RPC" };
  }
  if (isRecord(document.error)) return decodeError(document.error);
  if (document.id !== id) {
    return { kind: "undecodable", message: `the answer is to another call than ${id}` };
  }
  if (!("result" in document)) {
    return { kind: "undecodable", message: "the answer has neither result nor error" };
  }
  return { kind: "result", result: document.result };
}

function decodeError(error: Readonly<Record<string, unknown>>): DecodedAnswer {
  const found = Object.entries(RPC_ERROR_CODES).find(([, code]) => code === error.code);
  if (found === undefined || typeof error.message !== "string") {
    return { kind: "undecodable", message: "the answer is an error of an unknown kind" };
  }
  const reasons = isRecord(error.data) ? error.data.reasons : undefined;
  const hasReasons = Array.isArray(reasons) && reasons.every((item) => typeof item === "string");
  const answer = { name: found[0] as RpcErrorName, message: error.message };
  return { kind: "error", ...answer, ...(hasReasons ? { reasons } : {}) };
}

function invalid(name: RpcErrorName, reason: string, id: number | null): DecodedCall {
  return { kind: "error", name, reason, id };
}

function isShortText(value: unknown): value is string {
  return typeof value === "string" && value !== "" && value.length <= TEXT_CHARACTERS_MAX;
}

function isShortTextOrNull(value: unknown): value is string | null {
  return value === null || isShortText(value);
}

// The error for a request that needs a leader when there is none.

/** A node outside a cluster will never have a leader, so it gets different advice. */
export function noLeaderError(member: boolean): string {
  return member
    ? "there is no leader: run xenon cluster status to see why"
    : 'this node is not in a cluster: run "xenon cluster add" here to bootstrap one, or on a member to add this node';
}
