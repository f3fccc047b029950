/**
 * The agent's port: HTTP and HTTPS on one address, served by `node:http`. connection.ts sits between
 * the socket and the parser, so that anonymous clients cannot delay consensus traffic.
 */
import { once } from "node:events";
import * as http from "node:http";
import type * as net from "node:net";
import { type Endpoint, formatEndpoint, unmapped } from "../../config/endpoint.ts";
import { headerReader } from "./body.ts";
import { AcceptedConnection } from "./connection.ts";
import { AnonymousConnections } from "./eviction.ts";
import { CLIENT_CONNECTIONS_MAX, HEADER_BYTES_MAX, type OnLimit } from "./limits.ts";
import { TcpListener } from "./listener.ts";
import { BODY_BYTES_MAX, type Handler, type HttpReply } from "./route.ts";
import { TurnScheduler } from "./scheduler.ts";
import { createRequest } from "./request.ts";
import { type ServerCredentials, tlsAcceptor } from "./handshake.ts";
import { after } from "../../../lib/real_clock.ts";
import { replaceable } from "../../../lib/replaceable.ts";

const expiryCheckMs = 1_000;

export interface Listener {
  /** Has the port that the system chose if port 0 was requested. */
  readonly endpoint: Endpoint;
  /** Stops accepting, waits for running requests, and cuts them off after `deadlineMs`. */
  close(deadlineMs: number): Promise<void>;
}

export interface HttpOptions extends Endpoint {
  readonly handler: Handler;
  readonly onFault: (error: unknown) => void;
  readonly onLimit?: OnLimit;
  /** Read for each new connection. Null while TLS is off. */
  readonly tls?: () => ServerCredentials | null;
}

/** Rejects with a message that names the fix if the address cannot be used. */
export const serveHttp = replaceable(async (options: HttpOptions): Promise<Listener> => {
  let accept = (socket: net.Socket): void => void socket.destroy();
  const listener = await TcpListener.open({ ...options, onConnection: (socket) => accept(socket) })
    .catch((error) => Promise.reject(listenError(options, error)));
  const server = new HttpServer(listener, options);
  accept = (socket) => server.accept(socket);
  return server;
});

class HttpServer implements Listener {
  readonly endpoint: Endpoint;
  readonly #options: HttpOptions;
  readonly #listener: TcpListener;
  readonly #http: http.Server;
  readonly #scheduler = new TurnScheduler();
  readonly #startTls: ReturnType<typeof tlsAcceptor>;
  readonly #connections = new Set<AcceptedConnection>();
  readonly #anonymous = new AnonymousConnections<AcceptedConnection>();
  readonly #clients = new Set<AcceptedConnection>();
  readonly #expiry: ReturnType<typeof setInterval>;
  #closing = false;

  constructor(listener: TcpListener, options: HttpOptions) {
    this.#options = options;
    this.#listener = listener;
    this.#startTls = tlsAcceptor(options.tls ?? (() => null));
    this.endpoint = { host: options.host, port: listener.port };
    // Connection has the timeouts. Some load balancers send no Host header.
    const settings = { maxHeaderSize: HEADER_BYTES_MAX, requireHostHeader: false };
    this.#http = http.createServer({ ...settings, keepAliveTimeout: 0 }, (request, response) => {
      this.#serve(request, response).catch((error) => {
        response.destroy();
        options.onFault(error);
      });
    });
    // Deno ends keep-alive on a server that does not listen itself.
    Object.defineProperty(this.#http, "listening", { get: () => !this.#closing });
    this.#http.on(
      "clientError",
      (error, stream) => this.#refuse(stream as AcceptedConnection, error),
    );
    this.#expiry = setInterval(() => {
      const now = performance.now();
      for (const connection of this.#connections) connection.expire(now);
      if (!this.#closing) listener.check();
    }, expiryCheckMs);
  }

  async close(deadlineMs: number): Promise<void> {
    this.#closing = true;
    const closed = this.#listener.close();
    for (const connection of this.#connections) if (!connection.busy) connection.destroy();
    const timer = setTimeout(
      () => this.#connections.forEach((connection) => connection.destroy()),
      deadlineMs,
    );
    await closed;
    clearTimeout(timer);
    clearInterval(this.#expiry);
    this.#scheduler.close();
  }

  accept(socket: net.Socket): void {
    // A socket that was reset before it was accepted has no address.
    if (socket.remoteAddress === undefined) return void socket.destroy();
    const remote = unmapped(socket.remoteAddress);
    const connection = new AcceptedConnection({
      socket,
      remote,
      scheduler: this.#scheduler,
      startTls: this.#startTls,
      onLimit: (limit) => this.#options.onLimit?.(remote, limit),
    });
    this.#connections.add(connection);
    connection.once("close", () => {
      this.#connections.delete(connection);
      this.#clients.delete(connection);
      this.#anonymous.delete(connection);
    });
    this.#http.emit("connection", connection);
    for (const evicted of this.#anonymous.add(connection)) {
      this.#options.onLimit?.(evicted.remote, "too many connections, so the oldest are closed");
      evicted.destroy();
    }
  }

  #refuse(connection: AcceptedConnection, { code }: Error & { readonly code?: string }): void {
    if (code === "HPE_HEADER_OVERFLOW") {
      this.#options.onLimit?.(connection.remote, `the headers exceed ${HEADER_BYTES_MAX} bytes`);
      connection.refuse("431 Request Header Fields Too Large");
    } else if (code?.startsWith("HPE_")) connection.refuse("400 Bad Request");
    else connection.destroy();
  }

  #trust(connection: AcceptedConnection, trust: "client" | "member"): void {
    if (connection.trust === "member" || connection.destroyed) return;
    if (trust === "client") {
      if (this.#clients.size >= CLIENT_CONNECTIONS_MAX) return;
      this.#clients.add(connection);
    }
    connection.trust = trust;
    this.#anonymous.delete(connection);
  }

  async #serve(incoming: http.IncomingMessage, response: http.ServerResponse): Promise<void> {
    const connection = incoming.socket as unknown as AcceptedConnection;
    const { remote, secured } = connection;
    connection.begin(incoming, response);
    this.#anonymous.markUsed(connection);
    const url = URL.parse(incoming.url ?? "", "http://agent");
    let signal: AbortSignal | undefined;
    const request = url === null ? null : createRequest({
      method: incoming.method ?? "",
      url,
      headers: headerReader(incoming.headers),
      body: incoming,
      remote,
      ends: connection.ends,
      encrypted: secured !== null,
      peerName: secured?.peerName ?? null,
      signal: () => signal ??= closeSignal(response),
      after,
      authenticated: (as = "client") => this.#trust(connection, as),
      onLimit: (limit) => this.#options.onLimit?.(remote, limit),
    });
    const reply = request === null ? badRequest : await this.#options.handler(request);
    if (!connection.writable) return;
    if (this.#closing || leavesBodyUnread(incoming) || secured?.isCurrent() === false) {
      response.shouldKeepAlive = false;
    }
    const { status, headers, body } = reply;
    const whole = body === null || typeof body === "string" || body instanceof Uint8Array;
    connection.replying(!whole);
    response.statusCode = status;
    response.setHeader("x-content-type-options", "nosniff");
    for (const name in headers) response.setHeader(name, headers[name] ?? "");
    if (whole) response.end(body ?? undefined);
    else await stream(response, body, signal ??= closeSignal(response));
  }
}

const badRequest: HttpReply = { status: 400, headers: {}, body: null };

/** `node:http` skips a body that no handler has touched. That is only worthwhile for a small one. */
function leavesBodyUnread({ complete, readableDidRead, headers }: http.IncomingMessage): boolean {
  const large = Number(headers["content-length"] ?? 0) > BODY_BYTES_MAX;
  return !complete && (readableDidRead || large || "transfer-encoding" in headers);
}

function closeSignal(response: http.ServerResponse): AbortSignal {
  if (response.destroyed || response.req.socket.destroyed) return AbortSignal.abort();
  const closed = new AbortController();
  response.once("close", () => closed.abort());
  return closed.signal;
}

async function stream(
  response: http.ServerResponse,
  body: AsyncIterable<string | Uint8Array>,
  signal: AbortSignal,
): Promise<void> {
  response.flushHeaders();
  try {
    for await (const part of body) {
      if (signal.aborted || response.req.method === "HEAD") break;
      if (!response.write(part)) await once(response, "drain", { signal });
    }
  } catch (error) {
    if (!signal.aborted) throw error;
  }
  response.end();
}

function listenError(endpoint: Endpoint, cause: Error & { readonly code?: string }): Error {
  const unknownName = "the name is unknown: correct server.endpoint or set rpc.bind";
  const foreignAddress =
    "this host does not have the address: if a member's address has changed, run " +
    '"xenon cluster readdress OLD=NEW" on every host; otherwise correct server.endpoint or set rpc.bind';
  const reasons: Readonly<Record<string, string>> = {
    EADDRINUSE: "another program listens there, perhaps a second agent: stop it or change the port",
    EADDRNOTAVAIL: foreignAddress,
    // Deno reports a foreign address this way.
    EINVAL: foreignAddress,
    EACCES: "this account may not listen on the port: use a port above 1023",
    ENOTFOUND: unknownName,
    EAI_AGAIN: unknownName,
  };
  const reason = reasons[cause.code ?? ""] ?? cause.message;
  return new Error(`Cannot listen on ${formatEndpoint(endpoint)}: ${reason}`, { cause });
}
