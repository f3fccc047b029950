/**
 * Calls other agents. Every call ends by its deadline, whatever the other end does, and ends as a
 * value: a peer that does not answer is an ordinary event, not an exception.
 */
import { readBody } from "../http/body.ts";
import { BODY_BYTES_MAX } from "../http/route.ts";
import { isLoopback, parseEndpoint } from "../config/endpoint.ts";
import type { Secret } from "../config/secret.ts";
import {
  createPeerClocks,
  type Hashes,
  HEADER_BOOT,
  HEADER_LENGTH_MAC,
  HEADER_MAC,
  HEADER_NONCE,
  HEADER_TIME,
  type PeerClocks,
  sameMac,
  signAnswer,
  signLength,
  signRequest,
  type Stamp,
} from "./signing.ts";
import {
  decodeAnswer,
  encodeCall,
  RPC_ANSWER_BYTES_MAX,
  RPC_CALL_BYTES_MAX,
  type RpcErrorName,
} from "./wire_rpc.ts";
import {
  type Answer,
  type ClientTls,
  createHttpTransport,
  HandshakeError,
  NotHttpError,
  type Transport,
} from "../http/transport.ts";
import { webHashes } from "./web_hashes.ts";
import { messageOf } from "../../lib/message_of.ts";

export type CallFailure =
  /** Nothing listens there: the host answered, the process is gone. */
  | { readonly kind: "refused"; readonly because: string }
  | { readonly kind: "timeout"; readonly because: string }
  /** No way there, or the connection broke. */
  | { readonly kind: "unreachable"; readonly because: string }
  /** One of the two does not accept the other: secrets differ, or an address is not served. */
  | { readonly kind: "denied"; readonly because: string }
  /** The method answered with an error; `name` says which kind. */
  | {
    readonly kind: "rpc";
    readonly name: RpcErrorName;
    readonly because: string;
    readonly reasons?: readonly string[];
  }
  | { readonly kind: "decode"; readonly because: string }
  | { readonly kind: "canceled"; readonly because: string };

export type CallResult = { readonly ok: unknown } | { readonly failed: CallFailure };

export interface RpcQuestion {
  readonly method: string;
  readonly params: unknown;
  /** The params hold a password: they are sealed where there is a secret. */
  readonly confidential?: boolean;
}

export interface CallOptions {
  readonly deadlineMs: number;
  readonly signal?: AbortSignal;
}

export interface Peers {
  /** Calls a method at `endpoint` (`host:port`). Never rejects. */
  call(endpoint: string, question: RpcQuestion, options: CallOptions): Promise<CallResult>;
  close(): void;
}

export interface PeersOptions {
  /** Our node id; null for the command line. */
  readonly self: string | null;
  /** Read at each use. */
  readonly secret: Secret | null;
  /** Also accepted in answers while the secret is being rotated. */
  readonly otherSecrets?: () => readonly Secret[];
  readonly tls?: ClientTls;
  /** The operator's name, for the audit log of the receiver. */
  readonly user?: string;
  /** The cluster we are in; every call carries it. */
  readonly clusterId?: () => string | null;
  readonly nowMs?: () => number;
  /** An agent has both at hand. What is used otherwise starts faster, and costs more each time. */
  readonly hashes?: Hashes;
  readonly after?: After;
  /** In place of real connections. */
  readonly transport?: Transport;
}

/** Calls back once after so long; the result cancels it. */
type After = (ms: number, call: () => void) => () => void;

interface Caller {
  readonly options: PeersOptions;
  readonly send: Transport;
  readonly nowMs: () => number;
  readonly clocks: PeerClocks;
  readonly hashes: Hashes;
  readonly after: After;
  nextId: number;
}

interface Attempt {
  readonly endpoint: string;
  readonly url: URL;
  readonly id: number;
  readonly body: Uint8Array;
  /** Seals and signs this call, even if the secret is rotated meanwhile. */
  readonly secret: Secret | null;
  readonly signal: AbortSignal;
}

/** What came back, with a proof of its origin where we have a secret. */
interface Received {
  readonly status: number;
  readonly text: string;
  readonly proven: boolean;
}

/** Calls of other agents, signed where there is a secret; a call never rejects. */
export function createPeers(options: PeersOptions): Peers {
  const http = options.transport === undefined ? createHttpTransport(options) : null;
  const caller: Caller = {
    options,
    send: options.transport ?? http?.send ?? fail,
    nowMs: options.nowMs ?? (() => performance.now()),
    clocks: createPeerClocks(),
    hashes: options.hashes ?? webHashes,
    after: options.after ?? afterOnce,
    nextId: 1,
  };
  return {
    call: (endpoint, question, callOptions) =>
      callWithin(caller, { endpoint, ...question }, callOptions),
    close: () => http?.close(),
  };
}

/** The ordinary timers are a part of Node, which a command would have to load. */
function afterOnce(ms: number, call: () => void): () => void {
  const signal = AbortSignal.timeout(ms);
  signal.addEventListener("abort", call, { once: true });
  return () => signal.removeEventListener("abort", call);
}

function fail(): never {
  throw new TypeError("Cannot call peers without a transport");
}

/** Races the call with its deadline: even a transport that ignores its signal cannot hold us. */
async function callWithin(
  caller: Caller,
  question: RpcQuestion & { readonly endpoint: string },
  { deadlineMs, signal }: CallOptions,
): Promise<CallResult> {
  const { endpoint } = question;
  if (signal?.aborted === true) return canceled(endpoint);
  const end = Promise.withResolvers<CallResult>();
  const stop = new AbortController();
  function give(result: CallResult): void {
    end.resolve(result);
    // Only an unfinished call is aborted: its connection is of no more use.
    stop.abort();
  }
  const cancel = () => give(canceled(endpoint));
  signal?.addEventListener("abort", cancel, { once: true });
  const because = `Node ${endpoint} did not answer within ${Math.round(deadlineMs)} ms`;
  const cancelTimer = caller.after(deadlineMs, () => give(failed("timeout", because)));
  try {
    const result = await Promise.race([ask(caller, question, stop.signal), end.promise]);
    // Closes the connection of an answer that was not read to its end.
    if ("failed" in result && result.failed.kind === "decode") stop.abort();
    return result;
  } finally {
    cancelTimer();
    signal?.removeEventListener("abort", cancel);
  }
}

async function ask(
  caller: Caller,
  question: RpcQuestion & { readonly endpoint: string },
  signal: AbortSignal,
): Promise<CallResult> {
  const { endpoint, method } = question;
  const url = parseEndpoint(endpoint) === null ? null : new URL(`http://${endpoint}/rpc`);
  if (url === null) {
    return failed("unreachable", `Node ${JSON.stringify(endpoint)} is no host:port`);
  }
  const { self, clusterId, secret, user } = caller.options;
  if (question.confidential === true && secret === null && leaves(endpoint, self)) {
    const because = `A password is not sent to ${endpoint} without rpc.secret-file to encrypt it`;
    return failed("denied", because);
  }
  const id = caller.nextId++;
  const sent = await sendable(question, secret);
  const call = { id, method, ...sent, from: self, cluster: clusterId?.() ?? null };
  const body = new TextEncoder().encode(
    encodeCall({ ...call, ...user === undefined ? {} : { user } }),
  );
  if (body.length > RPC_CALL_BYTES_MAX) {
    const because = `Call of ${method} has ${body.length} bytes, the most is ${RPC_CALL_BYTES_MAX}`;
    return failed("decode", because);
  }
  try {
    return await converse(caller, { endpoint, url, id, body, secret, signal });
  } catch (error) {
    return connectionFailure(endpoint, error);
  }
}

/** Does a call to this endpoint leave the host? The command line calls only the agent of its own. */
function leaves(endpoint: string, self: string | null): boolean {
  const host = parseEndpoint(endpoint)?.host ?? "";
  return self !== null && host !== parseEndpoint(self)?.host && !isLoopback(host);
}

/** Without a secret nothing is sealed: such a call stays on this host. */
async function sendable(
  { method, params, confidential }: RpcQuestion,
  secret: Secret | null,
): Promise<{ readonly params: unknown; readonly sealed: boolean }> {
  if (confidential !== true || secret === null) return { params, sealed: false };
  const { seal, SEAL_NONCE_BYTES } = await import("./sealing.ts");
  const nonce = crypto.getRandomValues(new Uint8Array(SEAL_NONCE_BYTES));
  return { params: seal(JSON.stringify(params), { secret, method }, nonce), sealed: true };
}

/** One call, repeated once when the receiver asks for a stamp with its own time. */
async function converse(caller: Caller, attempt: Attempt): Promise<CallResult> {
  const first = await exchange(caller, attempt);
  const signed = attempt.secret !== null;
  const challenged = signed && first !== null && first.status === 401 && first.proven;
  const last = challenged ? await exchange(caller, attempt) : first;
  return last === null
    ? failed("decode", `Node ${attempt.endpoint} sent an answer that is too large or broke off`)
    : judge(attempt, last);
}

async function exchange(caller: Caller, attempt: Attempt): Promise<Received | null> {
  const { endpoint, url, body, secret, signal } = attempt;
  const stamp: Stamp = { nonce: drawNonce(), ...caller.clocks.stampFor(endpoint, caller.nowMs()) };
  const headers: Record<string, string> = { "content-type": "application/json" };
  if (secret !== null) {
    headers[HEADER_NONCE] = stamp.nonce;
    headers[HEADER_BOOT] = stamp.boot;
    headers[HEADER_TIME] = String(stamp.timeMs);
    const request = { ...stamp, method: "POST", path: "/rpc", body };
    const signer = { secret, hashes: caller.hashes };
    headers[HEADER_MAC] = await signRequest(signer, request);
    if (body.length > BODY_BYTES_MAX) {
      headers[HEADER_LENGTH_MAC] = await signLength(signer, stamp, body.length);
    }
  }
  const response = await caller.send(url, { method: "POST", headers, body, signal });
  const read = await readBody(response, { bytesMax: RPC_ANSWER_BYTES_MAX, signal });
  if (read.kind !== "read") return null;
  const proven = secret === null || await proves(caller, { endpoint, secret, stamp }, {
    response,
    body: read.bytes,
  });
  return { status: response.status, text: new TextDecoder().decode(read.bytes), proven };
}

/** Checks the signature of an answer and, only then, believes its clock. */
async function proves(
  caller: Caller,
  { endpoint, secret, stamp }: {
    readonly endpoint: string;
    readonly secret: Secret;
    readonly stamp: Stamp;
  },
  { response, body }: { readonly response: Answer; readonly body: Uint8Array },
): Promise<boolean> {
  const boot = response.headers.get(HEADER_BOOT) ?? "";
  const timeMs = Number(response.headers.get(HEADER_TIME) ?? "NaN");
  const answer = { nonce: stamp.nonce, status: response.status, boot, timeMs, body };
  const mac = response.headers.get(HEADER_MAC) ?? "";
  if (!Number.isSafeInteger(timeMs)) return false;
  for (const accepted of [secret, ...caller.options.otherSecrets?.() ?? []]) {
    const expected = await signAnswer({ secret: accepted, hashes: caller.hashes }, answer);
    if (!sameMac(mac, expected)) continue;
    caller.clocks.learn(endpoint, { boot, timeMs }, caller.nowMs());
    return true;
  }
  return false;
}

function judge({ endpoint, id }: Attempt, received: Received): CallResult {
  const { status, text, proven } = received;
  if (!proven) {
    const because = `Node ${endpoint} did not prove that it knows our secret: its ` +
      `rpc.secret-file differs or is not set, or another program uses the port`;
    return failed("denied", because);
  }
  if (status === 401 || status === 403) return failed("denied", reasonIn(text, endpoint, status));
  const decoded = decodeAnswer(text, id);
  if (decoded.kind === "result") return { ok: decoded.result };
  if (decoded.kind === "error") return { failed: { ...decoded, kind: "rpc" } };
  const because = status === 200 ? decoded.because : reasonIn(text, endpoint, status);
  return failed("decode", `Cannot read the answer of node ${endpoint}: ${because}`);
}

/** The sentence in a refusal; anything else there is not for the operator's screen. */
function reasonIn(text: string, endpoint: string, status: number): string {
  const reasonCharactersMax = 500;
  try {
    const { because } = JSON.parse(text) as { readonly because?: unknown };
    if (typeof because === "string") return because.slice(0, reasonCharactersMax);
  } catch {
    // No JSON: another program answered.
  }
  return `${endpoint} answered with HTTP status ${status}`;
}

function connectionFailure(endpoint: string, error: unknown): CallResult {
  const code = error instanceof Error && "code" in error ? String(error.code) : "";
  if (code === "ECONNREFUSED") {
    return failed("refused", `Node ${endpoint} refused the connection: no agent runs there`);
  }
  if (error instanceof HandshakeError) {
    const because = `The TLS handshake with node ${endpoint} failed (${error.message}): ` +
      'run "xenon tls status" on both hosts';
    return failed("denied", because);
  }
  if (error instanceof NotHttpError) {
    const because =
      `Node ${endpoint} does not speak HTTP: another program uses the port, no agent ` +
      "of xenon answers there";
    return failed("unreachable", because);
  }
  const because = messageOf(error);
  return failed("unreachable", `Cannot reach node ${endpoint}: ${because}`);
}

function canceled(endpoint: string): CallResult {
  return failed("canceled", `Call to node ${endpoint} was canceled`);
}

function failed(kind: Exclude<CallFailure["kind"], "rpc">, because: string): CallResult {
  return { failed: { kind, because } };
}

/** 32 hexadecimal digits; wall clock and counters would repeat after a restart. */
function drawNonce(): string {
  return crypto.randomUUID().replaceAll("-", "");
}
