/**
 * One accepted connection, as the stream that `node:http` reads.
 *
 * The HTTP parser handles every request in a network read at once, which can be thousands. This
 * stream therefore passes on one request at a time, when the scheduler allows it and the previous
 * reply has been sent. Once the client has proved the cluster secret, data passes straight through.
 */
import { Buffer } from "node:buffer";
import type { IncomingMessage, ServerResponse } from "node:http";
import type { Socket } from "node:net";
import { Duplex } from "node:stream";
import { pauseReading } from "../../../lib/flow_control.ts";
import { IDLE_MS_MAX, PIPELINED_BYTES_MAX, READ_MS_MAX } from "./limits.ts";
import { unmapped } from "../../config/endpoint.ts";
import type { HttpRequest } from "./route.ts";
import type { TurnScheduler } from "./scheduler.ts";

export interface ConnectionOptions {
  readonly socket: Socket;
  readonly remote: string;
  readonly scheduler: TurnScheduler;
  readonly onLimit: (limit: string) => void;
  /** Performs the server's TLS handshake. Returns null if TLS is off. */
  readonly startTls: (socket: Socket) => Promise<Secured> | null;
}

export interface Secured {
  readonly socket: Socket;
  readonly peerName: string | null;
  /** False once the CA that verified the client has been replaced. */
  readonly isCurrent: () => boolean;
}

const sliceBytesMax = 8 * 1024;
/** Enough for a health check or a signed call with its challenge, also over TLS. */
const earlyTurns = 8;
/** Closing a socket with unread data resets it and can lose the reply, so this much is discarded. */
const discardedBytesMax = 8 * 1024 * 1024;
const tlsHandshakeByte = 0x16;
const endOfHeaders = Buffer.from("\r\n\r\n");
const empty = Buffer.alloc(0);

export class AcceptedConnection extends Duplex {
  readonly remote: string;
  readonly ends: HttpRequest["ends"];
  readonly openedAt = performance.now();
  trust: "anonymous" | "client" | "member" = "anonymous";
  secured: Secured | null = null;
  readonly #options: ConnectionOptions;
  #socket: Socket;
  #pending: Buffer = empty;
  #paused = false;
  #peerEnded = false;
  #parserWaits = true;
  #queued = false;
  #cancelTurn = () => {};
  #turns = 0;
  #discarded = 0;
  /** The request whose reply has not been sent yet. */
  #request: IncomingMessage | null = null;
  #response: ServerResponse | null = null;
  #streaming = false;
  #idle = false;
  #deadline = this.openedAt + READ_MS_MAX;

  constructor(options: ConnectionOptions) {
    super({ highWaterMark: sliceBytesMax });
    this.#options = options;
    this.remote = options.remote;
    const { remotePort = 0, localAddress = "", localPort = 0 } = options.socket;
    this.ends = {
      client: { host: options.remote, port: remotePort },
      server: { host: unmapped(localAddress), port: localPort },
    };
    this.#socket = options.socket;
    // The stream closes itself after an error. Without a listener, the error would end the process.
    this.on("error", () => {});
    this.#attach(options.socket);
  }

  /** True from the headers of a request to the end of its reply. */
  get busy(): boolean {
    return this.#request !== null;
  }

  begin(request: IncomingMessage, response: ServerResponse): void {
    this.#request = request;
    this.#response = response;
    this.#streaming = this.#idle = false;
    // The handler limits its own time.
    this.#deadline = Infinity;
    response.once("finish", () => {
      if (this.#request !== request) return;
      this.#request = this.#response = null;
      this.#idle = request.complete;
      if (this.writableEnded) return;
      this.#deadline = performance.now() + IDLE_MS_MAX;
      this.#advance();
    });
  }

  /** The handler has returned. A stream keeps reading, to notice when the client disconnects. */
  replying(streaming: boolean): void {
    this.#streaming = streaming;
    if (streaming) this.#advance();
    else this.#deadline = performance.now() + IDLE_MS_MAX;
  }

  /** Answers input that is not a request, and closes. */
  refuse(status: string): void {
    if (this.writableEnded) return;
    if (this.#response?.headersSent === true) this.destroy();
    else this.end(`HTTP/1.1 ${status}\r\nconnection: close\r\ncontent-length: 0\r\n\r\n`);
  }

  /** Closes the connection if it has been idle or stalled for too long. */
  expire(now: number): void {
    if (now < this.#deadline) return;
    const reading = this.#turns > 0 && !this.#idle && !this.busy && !this.writableEnded;
    if (!reading) return void this.destroy();
    this.#options.onLimit(`the request headers took over ${READ_MS_MAX} ms`);
    this.refuse("408 Request Timeout");
  }

  override _read(): void {
    this.#parserWaits = true;
    this.#advance();
  }

  override _writev(parts: { chunk: Buffer }[], done: (error?: Error | null) => void): void {
    this.#socket.write(Buffer.concat(parts.map(({ chunk }) => chunk)), done);
  }

  override _final(done: () => void): void {
    this.#deadline = performance.now() + READ_MS_MAX;
    this.#pending = empty;
    this.#socket.end(done);
    this.#setPaused(false);
  }

  override _destroy(error: Error | null, done: (error: Error | null) => void): void {
    this.#pending = empty;
    this.#cancelTurn();
    this.#socket.destroy();
    this.#options.socket.destroy();
    done(error);
  }

  #attach(socket: Socket): void {
    this.#socket = socket;
    socket.on("error", () => this.destroy()).on("close", () => this.destroy());
    socket.on("data", (data: Buffer) => this.#receive(data)).on("end", () => {
      this.#peerEnded = true;
      this.#advance();
    });
  }

  #receive(data: Buffer): void {
    if (this.writableEnded) {
      this.#discarded += data.length;
      if (this.#discarded > discardedBytesMax) this.destroy();
      return;
    }
    this.#pending = this.#pending.length === 0 ? data : Buffer.concat([this.#pending, data]);
    this.#advance();
    if (this.#pending.length > 0) this.#setPaused(true);
  }

  #setPaused(paused: boolean): void {
    if (paused === this.#paused) return;
    this.#paused = paused;
    pauseReading({ stream: this.#socket, socket: this.#options.socket }, paused);
  }

  #advance(): void {
    if (this.#queued || this.destroyed || !this.#parserWaits) return;
    if (this.#pending.length === 0 && !this.#peerEnded) return;
    if (this.trust === "member") return this.#feed(this.#pending.length);
    const queue = this.#queue();
    const awaitsReply = this.#request?.complete === true && !this.#streaming;
    if ((awaitsReply || queue === "pipelined") && this.#pending.length > PIPELINED_BYTES_MAX) {
      this.#options.onLimit(`more than ${PIPELINED_BYTES_MAX} bytes of pipelined requests`);
      return void this.destroy();
    }
    if (awaitsReply) return;
    this.#queued = true;
    const name = `${this.remote} ${this.trust} ${queue}`;
    this.#cancelTurn = this.#options.scheduler.add(name, this.#takeTurn);
  }

  /** Each address has separate queues, so that a flood of one kind does not delay its health checks. */
  #queue(): "handshake" | "pipelined" | "new" | "established" {
    if (this.#turns === 0 && this.#pending[0] === tlsHandshakeByte) return "handshake";
    if (!this.busy) {
      const start = this.#pending.subarray(0, sliceBytesMax);
      if (start.indexOf(endOfHeaders) !== start.lastIndexOf(endOfHeaders)) return "pipelined";
    }
    return this.#turns < earlyTurns ? "new" : "established";
  }

  readonly #takeTurn = (): void => {
    if (this.destroyed) return;
    const first = this.#turns++ === 0;
    if (first && this.#pending[0] === tlsHandshakeByte) return this.#upgrade();
    const end = this.#pending.subarray(0, sliceBytesMax).indexOf(endOfHeaders);
    this.#feed(end < 0 ? sliceBytesMax : end + endOfHeaders.length);
    this.#queued = false;
    this.#advance();
  };

  #feed(bytes: number): void {
    if (this.#pending.length === 0) {
      this.#parserWaits = false;
      if (this.#peerEnded) this.push(null);
      return;
    }
    if (this.#idle) this.#deadline = performance.now() + READ_MS_MAX;
    this.#idle = false;
    const slice = this.#pending.subarray(0, bytes);
    this.#pending = bytes < this.#pending.length ? this.#pending.subarray(bytes) : empty;
    this.#parserWaits = this.push(slice);
    if (this.#pending.length === 0) this.#setPaused(false);
  }

  #upgrade(): void {
    const plain = this.#socket;
    plain.pause().removeAllListeners("data").removeAllListeners("end").unshift(this.#pending);
    this.#pending = empty;
    this.#paused = false;
    const handshake = this.#options.startTls(plain);
    if (handshake === null) {
      plain.resume();
      return this.refuse("400 Bad Request");
    }
    // A timeout during the handshake closes the connection without an HTTP reply.
    this.#turns = 0;
    handshake.then((secured) => {
      this.secured = secured;
      this.#turns = 1;
      this.#queued = false;
      this.#attach(secured.socket);
      if (this.destroyed) secured.socket.destroy();
    }, () => this.destroy());
  }
}
