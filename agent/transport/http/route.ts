/** The request and reply types that every handler on the agent's port uses. */

/** Default limit for a request body. */
export const BODY_BYTES_MAX = 64 * 1024;

export interface HeaderReader {
  /** `name` is in lower case. Repeated headers are joined with commas. */
  get(name: string): string | null;
}

export interface HttpRequest {
  readonly method: string;
  /** Only the path and the query are meaningful. */
  readonly url: URL;
  readonly headers: HeaderReader;
  /** The client's IP address, without a port. */
  readonly remote: string;
  /** Both ends of the TCP connection. */
  readonly ends?: Readonly<Record<"client" | "server", { host: string; port: number }>> | undefined;
  /** True if the connection uses TLS. */
  readonly encrypted: boolean;
  /** Common name of the client certificate; null unless one was sent and the CA signed it. */
  readonly peerName: string | null;
  /** Aborted when the client disconnects or the server closes. */
  readonly signal: AbortSignal;
  /** Reads the body, once. Rejects with an `HttpError` if it is too large or too slow. */
  bytes(bytesMax?: number): Promise<Uint8Array>;
  /** Like `bytes`, and also rejects invalid or deeply nested JSON. Undefined for an empty body. */
  json(bytesMax?: number): Promise<unknown>;
  /**
   * Call this once the credentials are verified. It protects the connection from eviction and takes
   * it out of the queue that anonymous clients share. A "member" has proved the cluster secret, and
   * is never throttled.
   */
  authenticated(as?: "client" | "member"): void;
}

export interface HttpReply {
  readonly status: number;
  /** Names are in lower case. */
  readonly headers: Readonly<Record<string, string>>;
  /**
   * An iterable is streamed, with backpressure. It should end when the request's signal is aborted.
   */
  readonly body: string | Uint8Array | AsyncIterable<string | Uint8Array> | null;
}

export type Handler = (request: HttpRequest) => HttpReply | Promise<HttpReply>;

/** Serves `prefix` and every path below it. The longest prefix wins; "/" catches all other paths. */
export interface Route {
  /** For example "/api/v1", without a trailing slash. */
  readonly prefix: string;
  readonly handle: Handler;
  /** Its requests and replies are encrypted even without TLS. */
  readonly encrypts?: boolean;
}

/** If a handler does not catch it, the client gets the status and `{"because": message}`. */
export class HttpError extends Error {
  override readonly name = "HttpError";
  readonly status: number;

  constructor(status: number, message: string) {
    super(message);
    this.status = status;
  }
}

/** A JSON reply that must not be cached. */
export function jsonReply(status: number, value: unknown): HttpReply {
  const headers = { "content-type": "application/json", "cache-control": "no-store" };
  return { status, headers, body: `${JSON.stringify(value)}\n` };
}
