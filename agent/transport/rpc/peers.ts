/**
 * Calls agents. Every call ends by its deadline and returns a value, because an unreachable peer is
 * a normal event and not an exception.
 */
import { readBody } from "../http/body.ts";
import { BODY_BYTES_MAX } from "../http/route.ts";
import { type Endpoint, parseEndpoint } from "../../config/endpoint.ts";
import type { Secret } from "../../config/secret.ts";
import { sameSignature } from "../../credentials/hashes.ts";
import {
  createPeerClocks,
  HEADER_BOOT,
  HEADER_LENGTH_MAC,
  HEADER_MAC,
  HEADER_NONCE,
  HEADER_TIME,
  type PeerClocks,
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
  RPC_VERSION,
} from "../../schemas/rpc.ts";
import { versionRefusal, worksBetweenVersions } from "../../schemas/mixed_versions.ts";
import { commonEnvelope } from "../../schemas/previous_release.ts";
import {
  type Answer,
  type ClientTls,
  createHttpTransport,
  HandshakeError,
  NotHttpError,
  type Transport,
} from "../http/transport.ts";
import {
  type AnswerSealing,
  seal,
  SEAL_NONCE_BYTES,
  sealedLength,
  unsealAnswer,
} from "./sealing.ts";
import { after } from "../../../lib/real_clock.ts";
import { messageOf } from "../../../lib/text.ts";
import {
  type CallDeadline,
  type CallFailure,
  type CallResult,
  errorResult,
  type Peers,
  type RpcRequest,
} from "./calls.ts";
import { isRecord, parseJson } from "../../../lib/json.ts";

export interface PeerConnections extends Peers {
  /** Closes the idle connections. */
  close(): void;
}

export interface PeersOptions {
  /** The caller's node id; null for the command line. */
  readonly self: string | null;
  /** Read at each use. */
  readonly secret: Secret | null;
  /** Also accepted in answers while the secret is being rotated. */
  readonly otherSecrets?: () => readonly Secret[];
  readonly tls?: ClientTls;
  /** The operator's name, for the audit log of the receiver. */
  readonly user?: string;
  /** The caller's version of xenon. Without it, agents of any version serve the calls. */
  readonly version?: string;
  /** The caller's cluster, sent with every call. */
  readonly clusterId?: () => string | null;
  readonly nowMs?: () => number;
  /** Where to connect for a node whose advertised address may not work from this host. */
  readonly via?: ReadonlyMap<string, Endpoint>;
  /** Whether an unsigned answer from there is trusted; see `isOwnAgent` in socket_owner.ts. */
  readonly isOwnProcess?: (endpoint: Endpoint) => Promise<boolean>;
  /** Replaces real connections in tests. */
  readonly transport?: Transport;
}

interface Caller {
  readonly options: PeersOptions;
  readonly send: Transport;
  readonly nowMs: () => number;
  readonly clocks: PeerClocks;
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

/** `proven` is true if the signature is valid, or if no secret is configured. */
interface Received {
  readonly status: number;
  readonly text: string;
  readonly proven: boolean;
  readonly isSigned: boolean;
}

/**
 * These carry only roles and GTID sets, several times a second. Their random nonces would wear out the
 * key that all params share.
 */
const unsealedMethods: ReadonlySet<string> = new Set(["raft.message", "node.reads"]);
const answerBytesMax = sealedLength(RPC_ANSWER_BYTES_MAX) + '{"sealed":""}'.length;

export function createPeers(options: PeersOptions): PeerConnections {
  // It connects only when it is used.
  const http = createHttpTransport(options);
  const caller: Caller = {
    options,
    send: options.transport ?? http.send,
    nowMs: options.nowMs ?? (() => performance.now()),
    clocks: createPeerClocks(),
    nextId: 1,
  };
  return {
    call: (endpoint, request, callOptions) =>
      callWithin(caller, { endpoint, ...request }, callOptions),
    close: () => http.close(),
  };
}

/** The deadline holds even if the transport ignores its signal. */
async function callWithin(
  caller: Caller,
  request: RpcRequest & { readonly endpoint: string },
  { deadlineMs, signal }: CallDeadline,
): Promise<CallResult> {
  const { endpoint } = request;
  if (signal?.aborted === true) return canceled(endpoint);
  const end = Promise.withResolvers<CallResult>();
  const stop = new AbortController();
  function abandon(result: CallResult): void {
    end.resolve(result);
    // Closes the connection, on which the answer could still arrive.
    stop.abort();
  }
  const cancel = () => abandon(canceled(endpoint));
  signal?.addEventListener("abort", cancel, { once: true });
  const reason = `Node ${endpoint} did not answer within ${Math.round(deadlineMs)} ms`;
  const cancelTimer = after(deadlineMs, () => abandon(failed("timeout", reason)));
  try {
    const answer = ask(caller, request, { deadlineMs, signal: stop.signal });
    const result = await Promise.race([answer, end.promise]);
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
  request: RpcRequest & { readonly endpoint: string },
  { deadlineMs, signal }: Required<CallDeadline>,
  secret = caller.options.secret,
): Promise<CallResult> {
  const { endpoint, method } = request;
  const address = parseEndpoint(endpoint);
  if (address === null) {
    return failed("unreachable", `Node ${JSON.stringify(endpoint)} is not host:port`);
  }
  const { self, clusterId, user, version, isOwnProcess } = caller.options;
  const id = caller.nextId++;
  const sent = sendable(request, secret);
  const call = { id, method, ...sent, from: self, cluster: clusterId?.() ?? null, deadlineMs };
  const envelope = version === undefined || worksBetweenVersions(method)
    ? commonEnvelope
    : RPC_VERSION;
  const body = new TextEncoder().encode(encodeCall({ ...call, user, version }, envelope));
  if (body.length > RPC_CALL_BYTES_MAX) {
    const reason =
      `The call of ${method} has ${body.length} bytes; the limit is ${RPC_CALL_BYTES_MAX}`;
    return failed("decode", reason);
  }
  const attempt = { endpoint, url: new URL(`http://${endpoint}/rpc`), id, body, secret, signal };
  try {
    const received = await callWithChallenge(caller, attempt);
    if (received === null) {
      return failed("decode", `Node ${endpoint} sent an answer that is too large or broke off`);
    }
    if (received.proven || received.isSigned || !await isOwnProcess?.(address)) {
      return resultOf(attempt, received);
    }
    // An agent without a secret has run the call, unless it could not read the params.
    if (sent.sealed) return await ask(caller, request, { deadlineMs, signal }, null);
    return resultOf(attempt, { ...received, proven: true });
  } catch (error) {
    return connectionFailure(endpoint, error);
  }
}

/** Without a secret nothing is encrypted; such a call stays on this host. */
function sendable(
  { method, params = null }: RpcRequest,
  secret: Secret | null,
): { readonly params: unknown; readonly sealed: boolean; readonly sealAnswer?: boolean } {
  if (secret === null || unsealedMethods.has(method)) return { params, sealed: false };
  const nonce = crypto.getRandomValues(new Uint8Array(SEAL_NONCE_BYTES));
  const sealed = seal(JSON.stringify(params), { secret, method }, nonce);
  return { params: sealed, sealed: true, sealAnswer: true };
}

/** Repeats the call once if the receiver answers with a challenge. */
async function callWithChallenge(caller: Caller, attempt: Attempt): Promise<Received | null> {
  const first = await exchange(caller, attempt);
  const signed = attempt.secret !== null;
  const challenged = signed && first !== null && first.status === 401 && first.proven;
  return challenged ? await exchange(caller, attempt) : first;
}

async function exchange(caller: Caller, attempt: Attempt): Promise<Received | null> {
  const { endpoint, url, body, secret, signal } = attempt;
  const stamp: Stamp = { nonce: newNonce(), ...caller.clocks.stampFor(endpoint, caller.nowMs()) };
  const headers: Record<string, string> = { "content-type": "application/json" };
  if (secret !== null) {
    headers[HEADER_NONCE] = stamp.nonce;
    headers[HEADER_BOOT] = stamp.boot;
    headers[HEADER_TIME] = String(stamp.timeMs);
    const request = { ...stamp, method: "POST", path: "/rpc", body };
    headers[HEADER_MAC] = signRequest(secret, request);
    if (body.length > BODY_BYTES_MAX) {
      headers[HEADER_LENGTH_MAC] = signLength(secret, stamp, body.length);
    }
  }
  const via = caller.options.via?.get(endpoint);
  const init = { method: "POST", headers, body, signal, ...via && { via } };
  const response = await caller.send(url, init);
  const read = await readBody(response, { bytesMax: answerBytesMax, signal });
  if (read.kind !== "read") return null;
  const proven = secret === null ||
    verifyAnswer(caller, { endpoint, secret, stamp }, response, read.bytes);
  const text = new TextDecoder().decode(read.bytes);
  return {
    status: response.status,
    text: secret !== null && proven ? opened(text, { secret, nonce: stamp.nonce }) : text,
    proven,
    isSigned: response.headers.get(HEADER_MAC) !== null,
  };
}

/** Refusals before the call is read are not sealed. */
function opened(text: string, sealing: AnswerSealing): string {
  const prefix = '{"sealed":"';
  if (!text.startsWith(prefix)) return text;
  return unsealAnswer(text.slice(prefix.length, -'"}'.length), sealing) ?? "";
}

/** Verifies an answer's signature, and only then records the receiver's time. */
function verifyAnswer(
  caller: Caller,
  { endpoint, secret, stamp }: {
    readonly endpoint: string;
    readonly secret: Secret;
    readonly stamp: Stamp;
  },
  response: Answer,
  body: Uint8Array,
): boolean {
  const boot = response.headers.get(HEADER_BOOT) ?? "";
  const timeMs = Number(response.headers.get(HEADER_TIME) ?? "NaN");
  const answer = { nonce: stamp.nonce, status: response.status, boot, timeMs, body };
  const mac = response.headers.get(HEADER_MAC) ?? "";
  if (!Number.isSafeInteger(timeMs)) return false;
  for (const accepted of [secret, ...caller.options.otherSecrets?.() ?? []]) {
    const expected = signAnswer(accepted, answer);
    if (!sameSignature(mac, expected)) continue;
    caller.clocks.learn(endpoint, { boot, timeMs }, caller.nowMs());
    return true;
  }
  return false;
}

function resultOf({ endpoint, id }: Attempt, received: Received): CallResult {
  const { status, text, proven } = received;
  // The port sends this before it has read a signature, so it says nothing about the secret.
  if (status === 408) return failed("timeout", `Node ${endpoint} did not get the request in time`);
  if (!proven) {
    const reason = `Node ${endpoint} did not prove that it knows the cluster secret: its ` +
      "rpc.secret-file differs, or another program uses the port; copy this host's file (by default " +
      "/etc/xenon/secret) there, and restart that agent";
    return failed("denied", reason);
  }
  if (status === 401 || status === 403) return failed("denied", reasonIn(text, endpoint, status));
  const decoded = decodeAnswer(text, id);
  if (decoded.kind === "result") return { ok: decoded.result };
  if (decoded.kind === "error") {
    // A node that cannot read the envelope has only its version numbers to report.
    if (decoded.name === "version") return errorResult("version", versionRefusal(endpoint));
    return { failed: { ...decoded, kind: "rpc" } };
  }
  const reason = status === 200 ? decoded.message : reasonIn(text, endpoint, status);
  return failed("decode", `Cannot read the answer of node ${endpoint}: ${reason}`);
}

/** Extracts the message of a refusal. Any other content is not shown to the operator. */
function reasonIn(text: string, endpoint: string, status: number): string {
  const reasonCharactersMax = 500;
  const body = parseJson(text);
  if (isRecord(body) && typeof body.because === "string") {
    return body.because.slice(0, reasonCharactersMax);
  }
  return `${endpoint} answered with HTTP status ${status}`;
}

function connectionFailure(endpoint: string, error: unknown): CallResult {
  const code = error instanceof Error && "code" in error ? String(error.code) : "";
  if (code === "ECONNREFUSED") {
    return failed("refused", `Node ${endpoint} refused the connection: no agent runs there`);
  }
  if (error instanceof HandshakeError) {
    const reason = error.message.includes("wrong version number")
      ? `Node ${endpoint} does not use TLS, but this host requires it: compare tls.mode on both`
      : `The TLS handshake with node ${endpoint} failed (${error.message}): check that both hosts ` +
        "have valid certificates from the same CA";
    return failed("denied", reason);
  }
  if (error instanceof NotHttpError) {
    const reason = `Node ${endpoint} does not speak HTTP: another program uses the port`;
    return failed("unreachable", reason);
  }
  const reason = messageOf(error);
  return failed("unreachable", `Cannot reach node ${endpoint}: ${reason}`);
}

function canceled(endpoint: string): CallResult {
  return failed("canceled", `Call to node ${endpoint} was canceled`);
}

function failed(kind: Exclude<CallFailure["kind"], "rpc">, reason: string): CallResult {
  return { failed: { kind, message: reason } };
}

/** Random, because a clock or a counter could repeat after a restart. */
function newNonce(): string {
  return crypto.randomUUID().replaceAll("-", "");
}
