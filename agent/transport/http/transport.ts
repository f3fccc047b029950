/**
 * Sends HTTP requests to agents over keep-alive connections, with `node:http` and `node:https`.
 * Unlike `fetch`, they ignore proxy variables and report error codes such as ECONNREFUSED, which
 * proves that the agent's process is gone.
 */
import * as http from "node:http";
import * as https from "node:https";
import * as net from "node:net";
import type { Duplex } from "node:stream";
import {
  checkServerIdentity,
  connect,
  type ConnectionOptions,
  createSecureContext,
  type PeerCertificate,
  type TLSSocket,
} from "node:tls";
import { headerReader, type Message } from "./body.ts";
import { peerProblem } from "../../../lib/certificate_chain.ts";
import { replaceable } from "../../../lib/replaceable.ts";

/** Shorter than the server's limit, so that the client closes an idle connection first. */
const idleMsMax = 30_000;
const connectionsPerPeerMax = 16;
/** How long a peer that failed the TLS handshake is called without TLS, if that is allowed. */
const plainMs = 5_000;

export interface TransportInit {
  readonly method: string;
  readonly headers: Readonly<Record<string, string>>;
  readonly body: Uint8Array;
  /** Also ends the reading of the response, and closes its connection. */
  readonly signal: AbortSignal;
  /** Connects here instead. The certificate must still be that of the URL's host. */
  readonly via?: { readonly host: string; readonly port: number };
}

/** The web's `Response` has this shape too. */
export interface Answer extends Message {
  readonly status: number;
}

/** Rejects with an error that may have a `code`. The `tls` option decides about TLS, not the URL. */
export type Transport = (url: URL, init: TransportInit) => Promise<Answer>;

export interface HttpTransport {
  readonly send: Transport;
  /** Closes idle connections. Running requests end by their own signals. */
  close(): void;
}

/** PEM texts. A reload replaces the whole object. */
export interface ClientCredentials {
  readonly ca: string;
  readonly cert?: string;
  readonly key?: string;
  /** False falls back to plain HTTP if the handshake fails, as needed during a migration to TLS. */
  readonly required: boolean;
}

/** Read for each request. Null while TLS is off. */
export type ClientTls = () => ClientCredentials | null;

/** The port belongs to a program that does not speak HTTP. */
export class NotHttpError extends Error {
  override readonly name = "NotHttpError";
}

/** The peer accepted the connection, but the TLS handshake failed. Nothing was sent. */
export class HandshakeError extends Error {
  override readonly name = "HandshakeError";
}

interface Pool {
  readonly agent: http.Agent;
  readonly request: typeof http.request;
  /** Resolves to why the server is not trusted, or to null. Absent without TLS. */
  readonly verify?: (socket: TLSSocket) => Promise<string | null>;
}

export const createHttpTransport = replaceable(openTransport);

function openTransport({ tls }: { readonly tls?: ClientTls } = {}): HttpTransport {
  let plain: Pool | null = null;
  let secure: { readonly from: ClientCredentials; readonly pool: Pool } | null = null;
  const plainUntil = new Map<string, number>();
  function securePool(from: ClientCredentials): Pool {
    if (secure?.from === from) return secure.pool;
    retire(secure?.pool);
    secure = { from, pool: openSecurePool(from) };
    return secure.pool;
  }
  const sendPlain = (url: URL, init: TransportInit) => send(plain ??= openPlainPool(), url, init);
  return {
    async send(url, init) {
      const credentials = tls?.() ?? null;
      if (credentials === null) return await sendPlain(url, init);
      if (!credentials.required && performance.now() < (plainUntil.get(url.host) ?? 0)) {
        const answer = await sendPlain(url, init);
        if (answer.status !== 403) return answer;
        // The peer may have begun to require TLS since the handshake failed.
        plainUntil.delete(url.host);
        answer.body.destroy();
      }
      try {
        return await send(securePool(credentials), url, init);
      } catch (error) {
        if (credentials.required || !(error instanceof HandshakeError)) throw error;
        plainUntil.set(url.host, performance.now() + plainMs);
      }
      return await sendPlain(url, init);
    },
    close() {
      retire(plain);
      retire(secure?.pool);
      plain = secure = null;
    },
  };
}

const poolOptions = {
  keepAlive: true,
  noDelay: true,
  maxSockets: connectionsPerPeerMax,
  timeout: idleMsMax,
};

function openPlainPool(): Pool {
  return { agent: new http.Agent(poolOptions), request: http.request };
}

/**
 * Starts TLS only on an established connection. Deno never frees a TLS socket that closes before it has
 * connected, so the heartbeats to a member that is down would fill the heap within minutes.
 */
function connectSecurely(
  options: https.RequestOptions & { readonly connectSignal?: AbortSignal },
  done: (error: Error | null, socket: Duplex) => void,
): void {
  const { host, port, connectSignal } = options;
  const socket = net.connect({
    host: host ?? "",
    port: Number(port),
    noDelay: true,
    keepAlive: true,
  });
  const abort = () => socket.destroy(new Error("the connection attempt was canceled"));
  connectSignal?.addEventListener("abort", abort);
  socket.on("error", (error) => {
    connectSignal?.removeEventListener("abort", abort);
    done(error, socket);
  });
  socket.once("connect", () => {
    connectSignal?.removeEventListener("abort", abort);
    done(null, connect({ ...options as ConnectionOptions, socket }));
  });
}

function openSecurePool({ ca, cert, key }: ClientCredentials): Pool {
  const secureContext = createSecureContext({ ca, cert, key, minVersion: "TLSv1.2" });
  // Explicit, so that NODE_TLS_REJECT_UNAUTHORIZED cannot turn verification off.
  const verified = { secureContext, rejectUnauthorized: true, maxCachedSessions: 0 };
  const agent = new https.Agent({ ...poolOptions, ...verified });
  // The runtime's types lack the form of this method that returns its socket through the callback.
  Object.assign(agent, { createConnection: connectSecurely });
  const trusted = new WeakSet<TLSSocket>();
  async function verify(socket: TLSSocket) {
    if (trusted.has(socket)) return null;
    if (!socket.authorized) await new Promise((resolve) => socket.once("secureConnect", resolve));
    const problem = await peerProblem(socket.getPeerCertificate(true), { ca });
    if (problem === null) trusted.add(socket);
    return problem;
  }
  return { agent, request: https.request, verify };
}

/** Closes the idle connections now, and the others when their requests end. */
function retire(pool: Pool | null | undefined): void {
  if (!pool) return;
  pool.agent.maxFreeSockets = 0;
  Object.values(pool.agent.freeSockets).flat().forEach((socket) => socket?.destroy());
}

/**
 * A kept connection is dead if the peer has restarted or evicted it. The request is then repeated on
 * another one. A signed call carries the same nonce again, so one process never executes it twice.
 */
async function send(pool: Pool, url: URL, init: TransportInit) {
  for (;;) {
    init.signal.throwIfAborted();
    const response = await attempt(pool, url, init);
    if (response === null) continue;
    const { statusCode: status = 0, headers } = response;
    return { status, headers: headerReader(headers), body: response };
  }
}

/** Null if a kept connection turned out to be dead. */
function attempt(pool: Pool, url: URL, init: TransportInit): Promise<http.IncomingMessage | null> {
  const { method, headers, body, signal, via } = init;
  const host = url.hostname.replace(/^\[|\]$/g, "");
  const request = pool.request({
    agent: pool.agent,
    ...pool.verify && { connectSignal: signal },
    host,
    port: url.port === "" ? defaultPorts[url.protocol] : url.port,
    ...via && {
      ...via,
      checkServerIdentity: (_: string, peer: PeerCertificate) => checkServerIdentity(host, peer),
    },
    path: url.pathname + url.search,
    method,
    headers: { ...headers, "content-length": body.length },
  });
  return new Promise((resolve, reject) => {
    let shakingHands = false;
    let reused = false;
    const abort = () => {
      reject(signal.reason);
      request.destroy();
    };
    signal.addEventListener("abort", abort, { once: true });
    request.once("close", () => signal.removeEventListener("abort", abort));
    request.once("socket", async (socket) => {
      // Deno repeats a request whose kept connection closes, even a destroyed request, and would send
      // it to a server that is not verified yet.
      reused = request.reusedSocket;
      request.reusedSocket = false;
      if (pool.verify === undefined) return;
      shakingHands = !(socket as TLSSocket).authorized;
      if (shakingHands) socket.once("secureConnect", () => shakingHands = false);
      const problem = await pool.verify(socket as TLSSocket);
      if (problem === null) return void request.end(body);
      reject(new HandshakeError(problem));
      request.destroy();
    });
    request.once("response", resolve).on("error", (cause: Error & { readonly code?: string }) => {
      // A reset during the handshake means a dying peer, not a wrong certificate.
      if (shakingHands && cause.code !== "ECONNRESET") {
        reject(new HandshakeError(cause.message, { cause }));
      } else if (cause.code?.startsWith("HPE_")) reject(new NotHttpError(cause.message, { cause }));
      else if (reused || request.reusedSocket) resolve(null);
      else reject(cause);
    });
    if (pool.verify === undefined) request.end(body);
  });
}

const defaultPorts: Readonly<Record<string, number>> = { "http:": 80, "https:": 443 };
