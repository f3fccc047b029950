/** Opens the wire below a connection: finds the server, encrypts and logs in, all within one limit. */

import { Buffer } from "node:buffer";
import { connect as connectSocket, isIP, type Socket } from "node:net";
import type { Connection as WireConnection } from "mysql2";
import { cannotConnect, DatabaseError, tlsFailed } from "./client_error.ts";
import {
  driverTls,
  encryptionFor,
  greetingBytes,
  isGreeting,
  offersTls,
  preferTls,
  type Transport,
} from "./transport.ts";
import { formatAddress } from "../../lib/format_address.ts";

export interface Endpoint {
  readonly user: string;
  readonly password: string;
  /** Path of a Unix socket; it goes before host and port. */
  readonly socketPath?: string;
  readonly host?: string;
  readonly port?: number;
  /** Where the same server listens too, for when the first address cannot be reached. */
  readonly elsewhere?: readonly Place[];
  /** Encrypted wherever the server can, unless given. */
  readonly transport?: Transport;
}

export interface ConnectOptions extends Endpoint {
  /** Limit for connecting and logging in together. */
  readonly connectMs: number;
  /** Shown by the server as the attribute program_name of this session. */
  readonly programName?: string;
  /** Called when the host takes the connection, and at the server's first word, before the login. */
  readonly connected?: () => void;
  readonly greeted?: () => void;
  /** Ends the attempt. */
  readonly signal?: AbortSignal;
}

export interface Wire {
  readonly wire: WireConnection;
  /** Closing it ends everything, the encryption on top of it too. */
  readonly socket: Socket;
  /** Where it leads: a socket path or host:port. */
  readonly target: string;
  readonly offersTls: boolean;
}

export type Place = { readonly host: string; readonly port: number };
type Address = Place | { readonly path: string };

const portDefault = 3306;
/** A server says a name and a number in its first packet, or why it does not want to talk. */
const greetingBytesMax = 4_096;
/** ER_SECURE_TRANSPORT_REQUIRED */
const tlsRequired = 3159;

/** Targets whose TLS this program cannot speak, as old servers have it. */
const withoutTls = new Set<string>();

/** The driver is loaded at the first connection, so that commands without one start quickly. */
export async function openWire(options: ConnectOptions): Promise<Wire> {
  const opening = new Opening(options);
  try {
    return await opening.open();
  } finally {
    opening.end();
  }
}

/** What one call opens on its way; whatever it does not give away is closed at its end. */
class Opening {
  readonly #options: ConnectOptions;
  readonly #transport: Transport;
  readonly #late = Promise.withResolvers<never>();
  readonly #timer: ReturnType<typeof setTimeout>;
  readonly #aborted = () => this.#late.reject(cannotConnect(this.#target, notWanted));
  #socket: Socket | null = null;
  #address: Address;

  constructor(options: ConnectOptions) {
    const { connectMs, transport = preferTls } = options;
    this.#options = options;
    this.#transport = transport;
    [this.#address] = addressesOf(options);
    // Nobody may be listening when it comes.
    this.#late.promise.catch(() => {});
    this.#timer = setTimeout(() => {
      const text = `Cannot connect to ${this.#target}: no answer within ${connectMs} ms`;
      this.#late.reject(new DatabaseError(text, { kind: "timeout", code: "ETIMEDOUT", errno: 0 }));
    }, connectMs);
    if (options.signal?.aborted === true) this.#aborted();
    options.signal?.addEventListener("abort", this.#aborted, { once: true });
  }

  get #target(): string {
    const address = this.#address;
    return "path" in address ? address.path : formatAddress(address.host, address.port);
  }

  end(): void {
    clearTimeout(this.#timer);
    this.#options.signal?.removeEventListener("abort", this.#aborted);
    this.#socket?.destroy();
  }

  async open(): Promise<Wire> {
    const prefers = this.#transport.mode === "PREFERRED";
    try {
      return await this.#once({ plain: prefers && withoutTls.has(this.#target) });
    } catch (error) {
      if (!prefers || !(error instanceof DatabaseError)) throw error;
      // Another try shows again what is wrong with its TLS.
      if (error.errno === tlsRequired) withoutTls.delete(this.#target);
      if (error.code !== tlsFailed) throw error;
      // Whoever only prefers TLS is better served without it than not at all.
      withoutTls.add(this.#target);
      return await this.#once({ plain: true });
    }
  }

  async #once({ plain }: { readonly plain: boolean }): Promise<Wire> {
    const socket = await this.#reach();
    const greeting = await this.#greeting(socket);
    this.#options.greeted?.();
    const offered = { offersTls: offersTls(greeting), bySocket: "path" in this.#address };
    const encryption = plain ? "none" : encryptionFor(this.#transport, offered);
    // An error in place of a greeting is for the driver to read.
    if (encryption === "impossible" && isGreeting(greeting)) {
      throw cannotConnect(this.#target, withoutAny);
    }
    const wire = await this.#logIn(socket, encryption === "tls");
    this.#socket = null;
    return { wire, socket, target: this.#target, offersTls: offered.offersTls };
  }

  /** A connection to the first address that can be reached. */
  async #reach(): Promise<Socket> {
    const failures: DatabaseError[] = [];
    for (const address of addressesOf(this.#options)) {
      this.#address = address;
      this.#socket?.destroy();
      const socket = openSocket(address);
      this.#socket = socket;
      const { promise, resolve, reject } = Promise.withResolvers<void>();
      socket.once("connect", () => resolve());
      socket.once("error", (error: unknown) => reject(cannotConnect(this.#target, error)));
      try {
        await this.#inTime(promise);
        this.#options.connected?.();
        return socket;
      } catch (error) {
        if (!(error instanceof DatabaseError) || error.kind === "timeout") throw error;
        failures.push(error);
        // A socket that is there and refuses is a server that goes down: no other door matters.
        if ("path" in address && error.kind !== "unreachable") break;
      }
    }
    const [last] = failures.slice(-1);
    const text = failures.map(({ message }) => message).join("; ");
    throw new DatabaseError(text, last ?? { kind: "lost", code: "UNKNOWN", errno: 0 });
  }

  /** The first packet, which stays on the socket for the driver. */
  #greeting(socket: Socket): Promise<Uint8Array> {
    const { promise, resolve, reject } = Promise.withResolvers<Uint8Array>();
    const chunks: Uint8Array[] = [];
    const take = (chunk: Uint8Array) => {
      chunks.push(chunk);
      const received = Buffer.concat(chunks);
      if (received.length < Math.min(greetingBytes(received), greetingBytesMax)) return;
      socket.off("data", take);
      socket.pause();
      socket.unshift(received);
      resolve(received);
    };
    socket.on("data", take);
    socket.once("close", () => reject(cannotConnect(this.#target, closedEarly)));
    return this.#inTime(promise);
  }

  async #logIn(socket: Socket, encrypted: boolean): Promise<WireConnection> {
    const { user, password, programName = "xenon-client" } = this.#options;
    const { createConnection } = await import("./driver.ts");
    const { promise, resolve, reject } = Promise.withResolvers<void>();
    const wire = createConnection({
      user,
      password,
      // The socket is ours, because closing it hard is the only stop that always works.
      stream: socket,
      // The driver only asks these how safe the way is, and whose name a certificate must have.
      ...("path" in this.#address
        ? { socketPath: this.#address.path }
        : { host: this.#address.host }),
      ...(encrypted ? { ssl: driverTls(this.#transport) } : {}),
      connectTimeout: 0,
      // None is prepared, and room for the usual 16,000 costs each connection half a megabyte.
      maxPreparedStatements: 1,
      charset: "utf8mb4",
      supportBigNumbers: true,
      bigNumberStrings: true,
      dateStrings: true,
      jsonStrings: true,
      flags: ["-LOCAL_FILES"],
      connectAttributes: { program_name: programName },
    });
    // Stays for the life of the connection: an error nobody listens to would end the process.
    wire.on("error", (error: unknown) => reject(cannotConnect(this.#target, error)));
    wire.once("connect", () => resolve());
    socket.resume();
    await this.#inTime(promise);
    return wire;
  }

  #inTime<T>(work: Promise<T>): Promise<T> {
    // It may fail later, when nobody waits for it any more.
    work.catch(() => {});
    return Promise.race([work, this.#late.promise]);
  }
}

const notWanted = new Error("it is not wanted any more");
const closedEarly = new Error("the server closed the connection without a word");
const withoutAny = Object.assign(
  new Error("the server offers no TLS, and mysql.ssl-mode wants it"),
  {
    code: tlsFailed,
  },
);

function addressesOf(endpoint: Endpoint): readonly [Address, ...Address[]] {
  const { socketPath, host = "127.0.0.1", port = portDefault, elsewhere = [] } = endpoint;
  return [socketPath === undefined ? { host, port } : { path: socketPath }, ...elsewhere];
}

function openSocket(address: Address): Socket {
  if ("path" in address) return connectSocket(address);
  const socket = connectSocket(address).setNoDelay(true);
  // Whose certificate is expected is asked of the socket, which knows names only, where it is an address.
  if (isIP(address.host) !== 0) Object.assign(socket, { _host: address.host });
  return socket;
}
