/** One connection of a caller: its requests one after the other, each with its limits. */
import type { BodyReader } from "../rpc/body.ts";
import type { CallRequest, Handler, HttpReply } from "../rpc/call_handler.ts";
import { readRequestHead, type RequestHead, writeHead } from "./head.ts";
import { ChunkedBody } from "./chunked_body.ts";
import { type HttpBody, HttpWire } from "./wire.ts";

const HEADER_BYTES_MAX = 16 * 1024;
/** A caller that does not finish its headers or its whole request in time is cut off. */
const HEADERS_MS_MAX = 5_000;
const REQUEST_MS_MAX = 15_000;
/** Longer than callers keep an idle connection, so that they close it and not we. */
const IDLE_MS_MAX = 60_000;
/** What nobody wanted of a body is taken from the line, or the answer would be lost with it. */
const LEFT_BYTES_MAX = 8 * 1024 * 1024;

const words: Readonly<Record<number, string>> = {
  200: "OK",
  204: "No Content",
  400: "Bad Request",
  401: "Unauthorized",
  403: "Forbidden",
  404: "Not Found",
  405: "Method Not Allowed",
  408: "Request Timeout",
  413: "Content Too Large",
  431: "Request Header Fields Too Large",
  500: "Internal Server Error",
  503: "Service Unavailable",
};

export interface ConnectionOptions {
  readonly connection: Deno.TcpConn;
  /** Address of the other end, without a port. */
  readonly remote: string;
  readonly handler: Handler;
  readonly onFault: (error: unknown) => void;
}

/** `waiting` for a request; `reading` one; `busy` with it. */
type Phase = "waiting" | "reading" | "busy";

/** Ends by itself, and within its limits as long as `check` is called now and then. */
export class HttpConnection {
  readonly #options: ConnectionOptions;
  readonly #wire: HttpWire;
  #phase: Phase = "waiting";
  #until = performance.now() + HEADERS_MS_MAX;
  #last = false;

  constructor(options: ConnectionOptions) {
    this.#options = options;
    this.#wire = new HttpWire(options.connection);
  }

  /** Serves until either side closes. Never rejects. */
  async serve(): Promise<void> {
    try {
      while (!this.#last && await this.#wire.begins()) await this.#one();
    } catch {
      // The caller broke off, or was cut off.
    }
    this.#wire.close();
  }

  /** Cuts off who takes too long. */
  check(now: number): void {
    if (now < this.#until) return;
    this.#until = Infinity;
    if (this.#phase !== "reading") return this.#wire.close();
    this.#last = true;
    void this.#refuse(408).catch(() => {}).finally(() => this.#wire.close());
  }

  /** Takes no further request. */
  finish(): void {
    this.#last = true;
    if (this.#phase === "waiting") this.#wire.close();
  }

  close(): void {
    this.#wire.close();
  }

  async #one(): Promise<void> {
    const begun = performance.now();
    this.#enter("reading", begun + HEADERS_MS_MAX);
    // Whoever speaks TLS would wait for an answer to it.
    if (!this.#wire.beginsWithLetter) return await this.#refuse(400);
    const text = await this.#wire.head(HEADER_BYTES_MAX);
    if (text === null) return await this.#refuse(431);
    const head = readRequestHead(text);
    if (head === null) return await this.#refuse(400);
    const whole = head.bodyBytes === null ? null : this.#wire.held(head.bodyBytes);
    if (whole !== null) await this.#serveOne(head, whole);
    else {
      this.#enter("reading", begun + REQUEST_MS_MAX);
      const { bodyBytes } = head;
      await this.#serveOne(
        head,
        bodyBytes === null ? new ChunkedBody(this.#wire) : this.#wire.body(bodyBytes),
      );
    }
    this.#enter("waiting", performance.now() + IDLE_MS_MAX);
  }

  async #serveOne(head: RequestHead, body: Uint8Array | HttpBody | ChunkedBody): Promise<void> {
    const here = body instanceof Uint8Array;
    const request = requestOf(head, here ? body : this.#awaited(head, body));
    if (request === null) return await this.#refuse(400);
    if (here) this.#enter("busy", Infinity);
    const { handler, remote, onFault } = this.#options;
    let reply: HttpReply;
    try {
      reply = await handler(request, { remote });
    } catch (error) {
      onFault(error);
      this.#last = true;
      return;
    }
    this.#enter("busy", performance.now() + IDLE_MS_MAX);
    const whole = here || body.whole;
    // What is left of a body that nobody wanted would be taken for the next request.
    if (!head.keeps || !whole) this.#last = true;
    await this.#answer(head, reply);
    if (!whole) await this.#leave();
  }

  async #answer({ method }: RequestHead, { status, headers, body }: HttpReply): Promise<void> {
    const lines: string[] = [];
    for (const name in headers) lines.push(`${name}: ${headers[name]}`);
    const untold = !("content-length" in headers) && (body !== null || method !== "HEAD");
    if (untold && status !== noContent) lines.push(`content-length: ${body?.length ?? 0}`);
    await this.#write(status, lines, method === "HEAD" || body === null ? nothing : body);
  }

  /** Some callers send a large body only when they are told to; the limits of a request end with its body. */
  #awaited({ headers }: RequestHead, body: HttpBody | ChunkedBody): BodyReader {
    let asked = headers.get("expect")?.toLowerCase() === "100-continue";
    return {
      read: async () => {
        if (asked) await this.#wire.write(goOn);
        asked = false;
        const part = await body.read();
        if (body.whole) this.#enter("busy", Infinity);
        return part;
      },
      cancel: () => body.cancel(),
    };
  }

  async #refuse(status: number): Promise<void> {
    this.#last = true;
    await this.#write(status, ["content-length: 0"], nothing);
    await this.#leave();
  }

  async #write(status: number, lines: readonly string[], body: Uint8Array): Promise<void> {
    const connection = this.#last ? "close" : "keep-alive";
    const first = `HTTP/1.1 ${status} ${words[status] ?? ""}`;
    const head = encoder.encode(writeHead(first, [...lines, `connection: ${connection}`]));
    const message = new Uint8Array(head.length + body.length);
    message.set(head);
    message.set(body, head.length);
    await this.#wire.write(message);
  }

  /** A connection that is closed with something unread takes the answer with it. */
  async #leave(): Promise<void> {
    this.#enter("busy", performance.now() + HEADERS_MS_MAX);
    await this.#options.connection.closeWrite();
    const rest = this.#wire.body(Infinity).getReader();
    for (let left = LEFT_BYTES_MAX; left > 0;) {
      const { done, value } = await rest.read();
      if (done || value === undefined) return;
      left -= value.length;
    }
  }

  #enter(phase: Phase, until: number): void {
    this.#phase = phase;
    this.#until = until;
  }
}

const noContent = 204;
const encoder = new TextEncoder();
const nothing = new Uint8Array();
const goOn = encoder.encode("HTTP/1.1 100 Continue\r\n\r\n");

/** Null where the address of the request is none. */
function requestOf(
  { method, target, headers }: RequestHead,
  body: Uint8Array | BodyReader,
): CallRequest | null {
  const address = URL.parse(target, "http://agent");
  if (address === null) return null;
  const request = { method, url: address.href, path: address.pathname, headers };
  return body instanceof Uint8Array
    ? { ...request, whole: body, body: readerOf(body) }
    : { ...request, body: { getReader: () => body } };
}

/** For whoever reads what is whole as if it still came. */
function readerOf(bytes: Uint8Array): CallRequest["body"] {
  let value: Uint8Array | undefined = bytes;
  const read = () => {
    const part = { done: value === undefined, value };
    value = undefined;
    return Promise.resolve(part);
  };
  return { getReader: () => ({ read, cancel: () => Promise.resolve() }) };
}
