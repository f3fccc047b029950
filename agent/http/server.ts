/**
 * Listens for callers. By plain sockets: the servers that come with the runtime build several objects, streams and
 * events for each request, which is most of what a heartbeat would cost.
 */
import { type Endpoint, formatEndpoint, unmapped } from "../config/endpoint.ts";
import type { Handler } from "../rpc/call_handler.ts";
import { HttpConnection } from "./connection.ts";

const CONNECTIONS_MAX = 512;
/** How often the limits of all connections are looked at. */
const CHECK_MS = 2_500;
/** Where no more connections can be opened, the next one is waited for a moment. */
const ACCEPT_AGAIN_MS = 100;

export interface Listener {
  /** Where it listens, with the port that the system chose for port 0. */
  readonly endpoint: Endpoint;
  /** Takes no new calls, waits for those under way, and cuts them off after `deadlineMs`. */
  close(deadlineMs: number): Promise<void>;
}

export interface HttpOptions extends Endpoint {
  readonly handler: Handler;
  readonly onFault: (error: unknown) => void;
}

/** Listens on one address. A taken port or a foreign address is an error with its fix. */
export function serveHttp(options: HttpOptions): Promise<Listener> {
  // What it throws is the caller's to hear as a rejection.
  return new Promise((resolve) => resolve(new HttpServer(options)));
}

class HttpServer implements Listener {
  readonly endpoint: Endpoint;
  readonly #options: HttpOptions;
  readonly #listener: Deno.TcpListener;
  /** With the end of each. */
  readonly #connections = new Map<HttpConnection, Promise<void>>();
  readonly #accepting: Promise<void>;
  readonly #checks: ReturnType<typeof setInterval>;
  #closed = false;

  constructor(options: HttpOptions) {
    const { host, port } = options;
    this.#options = options;
    try {
      this.#listener = Deno.listen({ hostname: host, port });
    } catch (error) {
      throw listenError(options, error as Error);
    }
    this.endpoint = { host, port: this.#listener.addr.port };
    this.#accepting = this.#accept();
    this.#checks = setInterval(() => {
      const now = performance.now();
      for (const connection of this.#connections.keys()) connection.check(now);
    }, CHECK_MS);
  }

  async close(deadlineMs: number): Promise<void> {
    if (!this.#closed) this.#listener.close();
    this.#closed = true;
    await this.#accepting;
    for (const connection of this.#connections.keys()) connection.finish();
    const timer = setTimeout(() => {
      for (const connection of this.#connections.keys()) connection.close();
    }, deadlineMs);
    await Promise.all(this.#connections.values());
    clearTimeout(timer);
    clearInterval(this.#checks);
  }

  async #accept(): Promise<void> {
    while (!this.#closed) {
      try {
        this.#serve(await this.#listener.accept());
      } catch (error) {
        if (this.#closed) return;
        // The caller was gone before it was let in, or this process has no file left for it.
        this.#options.onFault(error);
        await new Promise((resolve) => setTimeout(resolve, ACCEPT_AGAIN_MS));
      }
    }
  }

  #serve(accepted: Deno.TcpConn): void {
    if (this.#connections.size >= CONNECTIONS_MAX) return accepted.close();
    accepted.setNoDelay(true);
    const remote = unmapped(accepted.remoteAddr.hostname);
    const connection = new HttpConnection({ ...this.#options, connection: accepted, remote });
    const served = connection.serve().finally(() => this.#connections.delete(connection));
    this.#connections.set(connection, served);
  }
}

function listenError(endpoint: Endpoint, cause: Error & { readonly code?: string }): Error {
  const reasons: Readonly<Record<string, string>> = {
    EADDRINUSE: "another program listens there, perhaps a second agent: stop it or change the port",
    EADDRNOTAVAIL: "this host does not have the address: if a member's address has changed, run " +
      '"xenon cluster readdress OLD=NEW" on every host; otherwise correct server.endpoint or set rpc.bind',
    EACCES: "this account may not listen on the port: use a port above 1023",
  };
  const unknown = cause.message.startsWith("failed to lookup")
    ? "the name is unknown: correct server.endpoint or set rpc.bind"
    : cause.message;
  const because = reasons[cause.code ?? ""] ?? unknown;
  return new Error(`Cannot listen on ${formatEndpoint(endpoint)}: ${because}`, { cause });
}
