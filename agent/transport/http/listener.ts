/**
 * A listening socket that survives a failed accept. After one, as when the process has no file
 * descriptor left, the runtime silently stops accepting, while the kernel still completes connections.
 */
import { once } from "node:events";
import * as net from "node:net";
import type { Endpoint } from "../../config/endpoint.ts";

/** A socket that has accepted nothing during so many checks gets a connection from this process. */
const quietChecks = 4;
/** It is replaced if it has not accepted that connection after so many more. */
const acceptChecks = 2;

export interface ListenerOptions extends Endpoint {
  readonly onConnection: (socket: net.Socket) => void;
  readonly onFault: (error: unknown) => void;
}

export class TcpListener {
  readonly #options: ListenerOptions;
  readonly #closed: Promise<unknown>[] = [];
  #server: net.Server;
  #address: { readonly host: string; readonly port: number };
  #quiet = 0;
  #probe: { readonly socket: net.Socket; connectedAt: number } | null = null;

  private constructor(options: ListenerOptions) {
    this.#options = options;
    this.#address = { host: options.host, port: options.port };
    this.#server = this.#listen();
  }

  static async open(options: ListenerOptions): Promise<TcpListener> {
    const listener = new TcpListener(options);
    await once(listener.#server, "listening");
    const { address: host, port } = listener.#server.address() as net.AddressInfo;
    listener.#address = { host, port };
    listener.#server.on("error", options.onFault);
    return listener;
  }

  get port(): number {
    return this.#address.port;
  }

  /** Call it about once a second. */
  check(): void {
    const waited = ++this.#quiet - (this.#probe?.connectedAt ?? Infinity);
    if (!this.#server.listening || waited > acceptChecks) return this.#replace();
    if (waited >= 0 || this.#quiet % quietChecks !== 0) return;
    this.#endProbe();
    const probe = this.#probe = { socket: net.connect(this.#address), connectedAt: Infinity };
    // A connection that fails shows nothing about the socket.
    probe.socket.on("connect", () => probe.connectedAt = this.#quiet).on("error", () => {});
  }

  /** Stops accepting. Resolves when the accepted connections have ended. */
  async close(): Promise<void> {
    this.#stop();
    await Promise.all(this.#closed);
  }

  #replace(): void {
    if (this.#server.listening) {
      this.#options.onFault(new Error("the port has stopped accepting connections: reopening it"));
      this.#stop();
    }
    this.#server = this.#listen().on("error", this.#options.onFault);
  }

  #listen(): net.Server {
    const settings = { noDelay: true, allowHalfOpen: true, highWaterMark: 1 };
    return net.createServer(settings, (socket) => {
      this.#quiet = 0;
      this.#endProbe();
      this.#options.onConnection(socket);
    }).listen(this.#address);
  }

  #stop(): void {
    this.#endProbe();
    this.#closed.push(new Promise((resolve) => this.#server.close(resolve)));
  }

  #endProbe(): void {
    this.#probe?.socket.destroy();
    this.#probe = null;
  }
}
