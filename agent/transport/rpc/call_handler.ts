/** Serves POST /rpc: authenticates the caller, runs the method within limits, and signs the answer. */
import { mayCall, versionRefusal } from "../../schemas/mixed_versions.ts";
import { impliedVersion } from "../../schemas/previous_release.ts";
import { messageOf } from "../../../lib/text.ts";
import { InvariantError } from "../../../raft/model/invariant.ts";
import type { Secret } from "../../config/secret.ts";
import { exceededJsonLimit } from "../http/limits.ts";
import { HttpError, type HttpReply, type HttpRequest } from "../http/route.ts";
import { type AuthenticationOptions, Authenticator } from "./authentication.ts";
import { parseJson } from "../../../lib/json.ts";
import { sealAnswer, unseal } from "./sealing.ts";
import { HEADER_BOOT, HEADER_MAC, HEADER_TIME, readStamp, signAnswer } from "./signing.ts";
import { createSlots, type Slots } from "./slots.ts";
import {
  decodeCall,
  encodeError,
  encodeResult,
  RPC_ANSWER_BYTES_MAX,
  type RpcCall,
  RpcError,
  type RpcMethods,
  timeScaleOf,
  usualCallMs,
} from "../../schemas/rpc.ts";

/** Methods that may run at the same time. Raft has its own share, so other calls cannot starve it. */
const raftCallsMax = 64;
const otherCallsMax = 32;
/** It includes a switchover and a fence, and its caller waits 80 s. */
const prestopMsMax = 73_000;

export interface RpcOptions extends AuthenticationOptions {
  /** Calls `then` after `afterMs`, unless the returned function is called first. */
  readonly after: (afterMs: number, then: () => void) => () => void;
  /** Null while this node is in no cluster. */
  readonly clusterId: () => string | null;
  /** This agent's version of xenon. */
  readonly version: string;
  readonly methods: RpcMethods;
  /** Receives program errors. An InvariantError must end the process. */
  readonly onFault: (error: unknown) => void;
}

interface Rpc {
  readonly options: RpcOptions;
  readonly afterCall: () => void;
  readonly raftCalls: Slots;
  readonly otherCalls: Slots;
}

/** An answer before it is signed. */
interface Answer {
  readonly status: number;
  readonly text: string;
  /** The caller has asked for its encryption. */
  readonly seals?: boolean;
}

/** An authenticated request. */
interface Received {
  readonly request: HttpRequest;
  readonly secret: Secret | null;
}

const encoder = new TextEncoder();
const decoder = new TextDecoder();

/** `afterCall` runs after every authenticated call except `raft.message`. */
export function createCallHandler(
  options: RpcOptions,
  afterCall: () => void,
): (request: HttpRequest) => Promise<HttpReply> {
  const authenticator = new Authenticator(options);
  const rpc: Rpc = {
    options,
    afterCall,
    raftCalls: createSlots({ max: raftCallsMax, perKeyMax: raftCallsMax }),
    otherCalls: createSlots({ max: otherCallsMax, perKeyMax: otherCallsMax }),
  };
  return async function handle(request) {
    const stamp = readStamp(request.headers);
    let secret: Secret | null = options.secret;
    const { status, text, seals } = await authenticator.check(request, stamp).then((passed) => {
      secret = passed.secret;
      return serveBody(rpc, decoder.decode(passed.body), { request, secret });
    }).catch(refusal);
    const sealing = seals && secret !== null && stamp !== null && { secret, nonce: stamp.nonce };
    const body = encoder.encode(
      sealing ? JSON.stringify({ sealed: sealAnswer(text, sealing) }) : text,
    );
    const headers: Record<string, string> = { "content-type": "application/json" };
    // A signature without the caller's nonce would prove nothing.
    if (secret !== null && stamp !== null) {
      const timeMs = Math.round(options.nowMs());
      const answer = { nonce: stamp.nonce, status, boot: options.bootId, timeMs, body };
      headers[HEADER_BOOT] = options.bootId;
      headers[HEADER_TIME] = String(timeMs);
      headers[HEADER_MAC] = signAnswer(secret, answer);
    }
    return { status, headers, body };
  };
}

async function serveBody(rpc: Rpc, text: string, received: Received): Promise<Answer> {
  const { onCall, onFault, self } = rpc.options;
  checkJsonLimits(rpc, text, received);
  const decoded = decodeCall(text);
  if (decoded.kind === "error") {
    return errorAnswer(new RpcError(decoded.name, decoded.reason), decoded.id);
  }
  let call = { ...decoded.call, version: decoded.call.version ?? impliedVersion(decoded.call) };
  let failure: RpcError | null = null;
  const seals = call.sealAnswer === true;
  try {
    if (call.sealed) call = { ...call, params: unsealParams(rpc, call, received) };
    return { ...resultAnswer(call, await dispatch(rpc, call, received.request)), seals };
  } catch (error) {
    if (error instanceof RpcError) failure = error;
    else {
      const fault = new Error(`Cannot serve ${call.method}: ${messageOf(error)}`, { cause: error });
      onFault(error instanceof InvariantError ? error : fault);
      failure = new RpcError("internal", `Node ${self} had an internal error, see its log`);
    }
    return { ...errorAnswer(failure, call.id), seals };
  } finally {
    if (call.method !== "raft.message") {
      const { remote, peerName } = received.request;
      rpc.afterCall();
      onCall?.({ remote, peerName, call, error: failure?.message ?? null });
    }
  }
}

function checkJsonLimits({ options }: Rpc, text: string, { request }: Received): void {
  const limit = exceededJsonLimit(text);
  if (limit === null) return;
  options.onLimit?.(request.remote, limit);
  throw new RpcError("invalidRequest", `Node ${options.self} refuses the call: ${limit}`);
}

function unsealParams(rpc: Rpc, { params, method }: RpcCall, received: Received): unknown {
  const { secret } = received;
  const text = secret !== null && typeof params === "string"
    ? unseal(params, { secret, method })
    : null;
  if (text === null) {
    const reason = `Node ${rpc.options.self} cannot decrypt the params: rpc.secret-file differs`;
    throw new RpcError("invalidParams", reason);
  }
  checkJsonLimits(rpc, text, received);
  return parseJson(text);
}

async function dispatch(rpc: Rpc, call: RpcCall, request: HttpRequest): Promise<unknown> {
  const { self, clusterId, methods, version } = rpc.options;
  const ours = clusterId();
  if (call.cluster !== null && ours !== null && call.cluster !== ours) {
    const reason = `Caller ${call.from ?? "without a name"} is in cluster ${call.cluster}, ` +
      `node ${self} in ${ours}`;
    throw new RpcError("wrongCluster", reason);
  }
  if (call.version !== undefined && !mayCall(call.method, call.version, version)) {
    throw new RpcError("version", versionRefusal(self));
  }
  if (!Object.hasOwn(methods, call.method)) {
    const reason = `Node ${self} knows no method ${JSON.stringify(call.method)}`;
    throw new RpcError("methodNotFound", reason);
  }
  const slots = call.method.startsWith("raft.") ? rpc.raftCalls : rpc.otherCalls;
  const release = slots.take(call.method);
  if (release === null) throw new RpcError("busy", `Node ${self} is serving too many calls`);
  return await runWithTimeout(rpc, call, request).finally(release);
}

async function runWithTimeout(rpc: Rpc, call: RpcCall, request: HttpRequest): Promise<unknown> {
  const { methods, after, self } = rpc.options;
  let timeout: AbortController | null = null;
  const late = Promise.withResolvers<never>();
  const timeScale = timeScaleOf(call.deadlineMs);
  const limitMs = call.method === "mysql.prestop"
    ? prestopMsMax
    : Math.round(timeScale * usualCallMs);
  const cancel = after(limitMs, () => {
    (timeout ??= new AbortController()).abort();
    late.reject(new RpcError("timeout", `Node ${self} did not finish within ${limitMs} ms`));
  });
  const context = {
    from: call.from,
    cluster: call.cluster,
    version: call.version,
    remote: request.remote,
    peerName: request.peerName,
    timeScale,
    // Created on demand, because few methods use it.
    get signal() {
      return (timeout ??= new AbortController()).signal;
    },
  };
  try {
    return await Promise.race([methods[call.method]?.(call.params, context), late.promise]);
  } finally {
    cancel();
  }
}

function resultAnswer(call: RpcCall, result: unknown): Answer {
  const text = encodeResult(call.id, result);
  // A UTF-16 code unit takes at most three bytes, so short texts need no count.
  const bytes = text.length * 3 <= RPC_ANSWER_BYTES_MAX ? 0 : encoder.encode(text).length;
  if (bytes <= RPC_ANSWER_BYTES_MAX) return { status: 200, text };
  const reason = `The answer has ${bytes} bytes; the limit is ${RPC_ANSWER_BYTES_MAX}`;
  throw new RpcError("internal", reason);
}

function errorAnswer({ kind, message: reason, reasons }: RpcError, id: number | null): Answer {
  return { status: kind === "busy" ? 503 : 200, text: encodeError(id, kind, { reason, reasons }) };
}

function refusal(error: unknown): Answer {
  if (error instanceof RpcError) return errorAnswer(error, null);
  if (!(error instanceof HttpError)) throw error;
  return { status: error.status, text: JSON.stringify({ because: error.message }) };
}
