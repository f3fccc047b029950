/**
 * Sends one HTTP request over a kept connection. Errors of the system carry names like ECONNREFUSED, which is
 * evidence that the process at the other end is gone. By plain sockets, as to load node:http takes longer than all
 * the rest of a short command.
 */
import type { BodyReader, Message } from "../rpc/body.ts";
import { type HeaderLines, readResponseHead, type ResponseHead, writeHead } from "./head.ts";
import { type HttpBody, HttpWire } from "./wire.ts";
import { connectTcp } from "../../mysql/server/reach.ts";

/** Idle connections are closed before the server would do it. */
const IDLE_MS_MAX = 30_000;
const CONNECTIONS_PER_PEER_MAX = 16;
const HEADER_BYTES_MAX = 16 * 1024;

export interface TransportInit {
  readonly method: string;
  readonly headers: Readonly<Record<string, string>>;
  readonly body: Uint8Array;
  readonly signal: AbortSignal;
}

/** What came back; the web's `Response` fits too. */
export interface Answer extends Message {
  readonly status: number;
}

/** Like `fetch`, which a test may put in its place. Rejects with an error that may have a `code`. */
export type Transport = (url: URL, init: TransportInit) => Promise<Answer>;

export interface HttpTransport {
  readonly send: Transport;
  /** Closes idle connections. Calls under way end by their own signals. */
  close(): void;
}

/** What answers is no agent, nor any other server of HTTP. */
export class NotHttpError extends Error {
  override readonly name = "NotHttpError";
}

/** HTTP with connections that are kept for the next call. */
export function createHttpTransport(): HttpTransport {
  const peers = new Map<string, Peer>();
  return {
    send(url, init) {
      const peer = peers.get(url.host) ?? new Peer(url);
      peers.set(url.host, peer);
      return peer.send(url.pathname, init);
    },
    close() {
      for (const peer of peers.values()) peer.close();
      peers.clear();
    },
  };
}

/** The connections to one agent. */
class Peer {
  readonly #address: { readonly hostname: string; readonly port: number };
  readonly #host: string;
  readonly #idle: { readonly wire: HttpWire; readonly since: number }[] = [];
  readonly #waiting: (() => void)[] = [];
  #busy = 0;
  #sweeps = false;

  constructor({ host, hostname, port }: URL) {
    this.#host = host;
    this.#address = { hostname: hostname.replace(/^\[|\]$/g, ""), port: Number(port || "80") };
  }

  /**
   * A kept connection may have died unseen: the peer restarted. Then the same bytes go over a new
   * one. They carry the same nonce, so one process never serves them twice.
   */
  async send(path: string, init: TransportInit): Promise<Answer> {
    await this.#turn(init.signal);
    const kept = this.#idle.pop();
    if (kept === undefined) return await this.#exchange(path, init, null);
    try {
      return await this.#exchange(path, init, kept.wire);
    } catch (error) {
      if (init.signal.aborted || error instanceof NotHttpError) throw error;
    }
    await this.#turn(init.signal);
    return await this.#exchange(path, init, null);
  }

  close(): void {
    for (const { wire } of this.#idle.splice(0)) wire.close();
  }

  /** Waits until there may be one connection more. */
  async #turn(signal: AbortSignal): Promise<void> {
    while (this.#busy >= CONNECTIONS_PER_PEER_MAX) {
      await new Promise<void>((resolve) => this.#waiting.push(resolve));
    }
    // Whoever lost patience leaves its turn to the next one.
    if (signal.aborted) this.#waiting.shift()?.();
    signal.throwIfAborted();
    this.#busy++;
  }

  async #exchange(path: string, init: TransportInit, kept: HttpWire | null): Promise<Answer> {
    const { signal } = init;
    let wire = kept;
    const stop = () => wire?.close();
    const end = (keeps: boolean) => {
      signal.removeEventListener("abort", stop);
      this.#busy--;
      if (wire !== null && keeps) this.#keep(wire);
      else stop();
      this.#waiting.shift()?.();
    };
    try {
      wire ??= await this.#connect(signal);
      signal.addEventListener("abort", stop, { once: true });
      await wire.write(this.#messageOf(path, init));
      const head = await readHead(wire);
      return new Received(head, wire.body(head.bodyBytes), end);
    } catch (error) {
      end(false);
      throw error;
    }
  }

  async #connect(signal: AbortSignal): Promise<HttpWire> {
    const connection = await connectTcp(this.#address, signal);
    connection.setNoDelay(true);
    return new HttpWire(connection);
  }

  #messageOf(path: string, { method, headers, body }: TransportInit): Uint8Array {
    const lines = Object.entries(headers).map(([name, value]) => `${name}: ${value}`);
    const head = new TextEncoder().encode(
      writeHead(`${method} ${path} HTTP/1.1`, [
        `host: ${this.#host}`,
        ...lines,
        `content-length: ${body.length}`,
      ]),
    );
    const message = new Uint8Array(head.length + body.length);
    message.set(head);
    message.set(body, head.length);
    return message;
  }

  #keep(wire: HttpWire): void {
    this.#idle.push({ wire, since: performance.now() });
    if (!this.#sweeps) this.#sweepLater();
  }

  /** Keeps no program alive, and needs no part of Node, as the ordinary timers do. */
  #sweepLater(): void {
    this.#sweeps = true;
    AbortSignal.timeout(IDLE_MS_MAX).addEventListener("abort", () => {
      const oldest = performance.now() - IDLE_MS_MAX;
      const young = this.#idle.findIndex(({ since }) => since > oldest);
      const old = this.#idle.splice(0, young < 0 ? this.#idle.length : young);
      for (const { wire } of old) wire.close();
      this.#sweeps = false;
      if (this.#idle.length > 0) this.#sweepLater();
    }, { once: true });
  }
}

/** An answer whose connection serves the next call as soon as it is read. */
class Received implements Answer, BodyReader {
  readonly status: number;
  readonly headers: HeaderLines;
  readonly #keeps: boolean;
  readonly #body: HttpBody;
  readonly #end: (keeps: boolean) => void;
  #ended = false;

  constructor(
    { status, headers, keeps }: ResponseHead,
    body: HttpBody,
    end: (keeps: boolean) => void,
  ) {
    this.status = status;
    this.headers = headers;
    this.#keeps = keeps;
    this.#body = body;
    this.#end = end;
  }

  get body() {
    return { getReader: () => this };
  }

  async read() {
    try {
      const part = await this.#body.read();
      if (part.done || this.#body.whole) this.#finish(this.#keeps && this.#body.whole);
      return part;
    } catch (error) {
      this.#finish(false);
      throw error;
    }
  }

  cancel(): Promise<void> {
    this.#finish(false);
    return this.#body.cancel();
  }

  #finish(keeps: boolean): void {
    if (!this.#ended) this.#end(keeps);
    this.#ended = true;
  }
}

async function readHead(wire: HttpWire): Promise<ResponseHead> {
  // Many servers of other protocols speak first, and then wait.
  const speaks = !await wire.begins() || wire.startsLike("HTTP/");
  const text = speaks ? await wire.head(HEADER_BYTES_MAX) : null;
  const head = text === null ? null : readResponseHead(text);
  if (head === null) throw new NotHttpError("No answer in HTTP");
  return head;
}
