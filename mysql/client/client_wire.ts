/**
 * Opens the socket for a `Connection`: connects, negotiates TLS and logs in, all within one
 * timeout.
 */
import { Buffer } from "node:buffer";
import { connect as connectSocket, type Socket } from "node:net";
import type { Connection, Connection as WireConnection, QueryError } from "mysql2";
import {
  bothFailed,
  cannotConnect,
  DatabaseError,
  timeoutError,
  tlsFailed,
} from "./client_error.ts";
import {
  driverTls,
  encryptionFor,
  greetingBytes,
  isGreeting,
  offersTls,
  preferTls,
  type Transport,
  type TransportSettings,
  verifiesServer,
} from "./transport.ts";
import { afterRunning } from "../../lib/real_clock.ts";
import { replaceable } from "../../lib/replaceable.ts";
import { formatAddress } from "../../lib/text.ts";
import { checkServerIdentity, type TLSSocket } from "node:tls";
import type { Streams } from "../../lib/flow_control.ts";
import { peerProblem, presented } from "../../lib/certificate_chain.ts";
import { readCaFile } from "../../lib/trust_store.ts";
import type { Duplex } from "node:stream";
import { matchesPin, pemOf } from "./server_certificate.ts";
import type { PasswordRing } from "./password_ring.ts";

export interface Endpoint {
  readonly user: string;
  /** An account with the same password that is tried first; see `agent_account.ts`. */
  readonly preferredUser?: string | undefined;
  readonly password: string;
  /** Tried if `password` is one of them and is refused. */
  readonly passwords?: PasswordRing | undefined;
  /** Path of a Unix socket. It takes precedence over host and port. */
  readonly socketPath?: string;
  readonly host?: string;
  readonly port?: number;
  /** Fallback addresses of the same server. */
  readonly elsewhere?: readonly TcpAddress[];
  /** By default, TLS is used if the server offers it. */
  readonly transport?: Transport | TransportSettings | undefined;
}

export interface ConnectOptions extends Endpoint {
  /** Timeout for connecting and logging in together, and then for the session settings. */
  readonly connectMs: number;
  /** Leaves the session with the server's defaults. Only for the clients of tests and the demo. */
  readonly asApplication?: boolean;
  /** Shown by the server as the attribute program_name of this session. */
  readonly programName?: string;
  /** Allows several statements in one query. Only for connections that send no user-supplied text. */
  readonly batches?: boolean;
  /** Called after the TCP connect and after the server's greeting, both before the login. */
  readonly connected?: () => void;
  readonly greeted?: () => void;
  /** Ends the attempt. */
  readonly signal?: AbortSignal;
}

export interface Wire {
  readonly wire: WireConnection;
  /** Closing it also ends the TLS session. */
  readonly socket: Socket;
  /** A socket path or host:port. */
  readonly target: string;
  readonly offersTls: boolean;
  /** The certificates that the server has sent, as PEM; empty without TLS. */
  readonly chain: () => string;
}

export type TcpAddress = { readonly host: string; readonly port: number };
type Address = TcpAddress | { readonly path: string };

const otherCertificate = "the server has another TLS certificate than expected";

const portDefault = 3306;
/** The first packet is a short greeting or an error. */
const greetingBytesMax = 4_096;
/** The kernel accepts a connection however busy the server is, and a shutdown is delayed by only 8 s. */
const afterRefusalMs = 2_000;
/** ER_SECURE_TRANSPORT_REQUIRED */
const tlsRequired = 3159;

/** Targets whose TLS handshake failed, typically old servers with obsolete protocols. */
const withoutTls = new Set<string>();

/** The driver is loaded at the first connection, so that commands without one start quickly. */
export const openWire = replaceable(async (options: ConnectOptions): Promise<Wire> => {
  const { transport = preferTls } = options;
  const loaded = "caFile" in transport ? await loadTransport(transport) : transport;
  const attempt = new ConnectAttempt(options, loaded);
  try {
    return await attempt.open();
  } finally {
    attempt.end();
  }
});

/** One connection attempt. `end` closes any socket that was not returned. */
class ConnectAttempt {
  readonly #options: ConnectOptions;
  readonly #transport: Transport;
  readonly #timeout = Promise.withResolvers<never>();
  readonly #timer: ReturnType<typeof setTimeout>;
  readonly #aborted = () => this.#timeout.reject(cannotConnect(this.#target, canceled));
  #socket: Socket | null = null;
  #address: Address;

  constructor(options: ConnectOptions, transport: Transport) {
    const { connectMs } = options;
    this.#options = options;
    this.#transport = transport;
    [this.#address] = addressesOf(options);
    // The rejection may come while nothing awaits it.
    this.#timeout.promise.catch(() => {});
    this.#timer = setTimeout(() => {
      this.#timeout.reject(timeoutError(`connect to ${this.#target}`, connectMs));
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
      // The next attempt uses TLS again, and so reports the TLS error.
      if (error.errno === tlsRequired) withoutTls.delete(this.#target);
      if (error.code !== tlsFailed) throw error;
      // PREFERRED falls back to an unencrypted connection.
      withoutTls.add(this.#target);
      return await this.#once({ plain: true });
    }
  }

  async #once({ plain }: { readonly plain: boolean }): Promise<Wire> {
    const { socket, greeting } = await this.#reach();
    this.#options.greeted?.();
    const offered = { offersTls: offersTls(greeting), bySocket: "path" in this.#address };
    const encryption = plain ? "none" : encryptionFor(this.#transport, offered);
    // If the first packet is an error, the driver reports it.
    if (encryption === "impossible" && isGreeting(greeting)) {
      throw cannotConnect(this.#target, tlsUnsupported);
    }
    const wire = await this.#logIn(socket, encryption === "tls");
    this.#socket = null;
    const chain = () => encryption === "tls" ? chainOf(wire) : "";
    return { wire, socket, target: this.#target, offersTls: offered.offersTls, chain };
  }

  /**
   * A connection to the first address that can be reached. A refusal suggests a shutdown, and stands
   * unless a later address greets: that may be a proxy, or be out of this host's reach.
   */
  async #reach(): Promise<{ readonly socket: Socket; readonly greeting: Uint8Array }> {
    const failures: DatabaseError[] = [];
    let wasRefused = false;
    for (const address of addressesOf(this.#options)) {
      try {
        const socket = await this.#connect(address, wasRefused);
        return { socket, greeting: await this.#greeting(socket) };
      } catch (error) {
        if (!(error instanceof DatabaseError) || error.kind === "timeout") throw error;
        failures.push(error);
        wasRefused ||= error.kind === "refused";
        // A socket file that refuses connections means a shutdown, so other addresses are not tried.
        if (error.kind === "lost" || "path" in address && wasRefused) break;
      }
    }
    throw failures.reduce((first, last) =>
      bothFailed(first, last, wasRefused ? "refused" : last.kind)
    );
  }

  async #connect(address: Address, wasRefused: boolean): Promise<Socket> {
    this.#address = address;
    this.#socket?.destroy();
    const socket = this.#socket = openSocket(address);
    const { promise, resolve, reject } = Promise.withResolvers<void>();
    const fail = (error: unknown) => reject(cannotConnect(this.#target, error));
    socket.once("connect", () => resolve()).once("error", fail);
    const cancel = wasRefused ? afterRunning(afterRefusalMs, () => fail(noAnswer)) : undefined;
    await this.#inTime(promise).finally(cancel);
    this.#options.connected?.();
    return socket;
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
      multipleStatements: this.#options.batches === true,
      // This code owns the socket, because destroying it is the only reliable way to abort.
      stream: socket,
      // The driver uses these only to judge transport security and for SNI.
      ...("path" in this.#address
        ? { socketPath: this.#address.path }
        : { host: this.#address.host }),
      ...(encrypted ? { ssl: driverTls(this.#transport) } : {}),
      connectTimeout: 0,
      // No statements are prepared, and the default of 16,000 costs 0.5 MB per connection.
      maxPreparedStatements: 1,
      charset: "utf8mb4",
      supportBigNumbers: true,
      bigNumberStrings: true,
      dateStrings: true,
      jsonStrings: true,
      flags: ["-LOCAL_FILES"],
      connectAttributes: { program_name: programName },
    });
    verifyBeforeLogin(
      wire,
      this.#transport,
      "path" in this.#address ? "localhost" : this.#address.host,
    );
    // Stays for the life of the connection: an unhandled error event would end the process.
    wire.on("error", (error: unknown) => reject(cannotConnect(this.#target, error)));
    wire.once("connect", () => resolve());
    socket.resume();
    await this.#inTime(promise);
    return wire;
  }

  #inTime<T>(work: Promise<T>): Promise<T> {
    // It may fail after the timeout, when nothing awaits it.
    work.catch(() => {});
    return Promise.race([work, this.#timeout.promise]);
  }
}

const canceled = new Error("the attempt was canceled");
const noAnswer = new Error(`no answer within ${afterRefusalMs} ms`);
const closedEarly = new Error("the server closed the connection before its greeting");
const tlsUnsupported = Object.assign(new Error("the server does not support TLS"), {
  code: tlsFailed,
});

function addressesOf(endpoint: Endpoint): readonly [Address, ...Address[]] {
  const { socketPath, host = "127.0.0.1", port = portDefault, elsewhere = [] } = endpoint;
  return [socketPath === undefined ? { host, port } : { path: socketPath }, ...elsewhere];
}

function openSocket(address: Address): Socket {
  if ("path" in address) return connectSocket(address);
  return connectSocket(address).setNoDelay(true);
}

/** The driver has no option for this. It sends the login when `done` is called without an error. */
interface DriverInternals {
  readonly stream: TLSSocket;
  startTLS(done: (error?: Error) => void): void;
}

function chainOf(connection: Connection): string {
  const { stream } = connection as unknown as DriverInternals;
  return presented(stream.getPeerCertificate(true)).map(pemOf).join("");
}

async function loadTransport({ mode, caFile, pinned }: TransportSettings): Promise<Transport> {
  if (caFile === null || !verifiesServer(mode)) return { mode, ca: null, pinned };
  return { mode, ca: (await readCaFile(caFile, "ssl-ca")).join("\n") };
}

/**
 * Verifies a MySQL server's certificate between the TLS handshake and the login.
 *
 * Must be called before the driver reads the server's greeting.
 */
function verifyBeforeLogin(
  connection: Connection,
  transport: Transport,
  host: string,
): void {
  const { mode, pinned } = transport;
  if (!verifiesServer(mode) && !pinned) return;
  const driver = connection as unknown as DriverInternals;
  const verify = async () => {
    if (!pinned) return await certificateError(driver.stream, transport, host);
    return await matchesPin(chainOf(connection), pinned) ? undefined : new Error(otherCertificate);
  };
  const startTls = driver.startTLS.bind(driver);
  driver.startTLS = (done) => startTls(async (error) => done(error ?? await verify()));
}

async function certificateError(
  socket: TLSSocket,
  { mode, ca }: Transport,
  host: string,
): Promise<Error | undefined> {
  const peer = socket.getPeerCertificate(true);
  // MySQL's manual creates version 1 certificates, so many servers have one.
  const problem = await peerProblem(peer, { ca: ca ?? "", allowVersion1: true });
  if (problem !== null) return new Error(problem);
  // Unlike the runtime, MySQL also accepts an IP address as the common name.
  const byCommonName = !peer.subjectaltname && peer.subject?.CN === host;
  return mode === "VERIFY_CA" || byCommonName ? undefined : checkServerIdentity(host, peer);
}

const comBinlogDump = 0x12;
const firstEventOffset = 4;
/** A dump with server ID 0 would stop at the end of the log. */
const serverId = 2 ** 32 - 1;
const errorPacket = 0xff;

/**
 * COM_BINLOG_DUMP for a session that reads no events. The driver's own command cannot encode a file
 * name, and registers the session as a replica.
 *
 * Takes the stream of an idle connection from the driver. Calls `done` at the first reply.
 */
export function sendUnreadDump(
  { stream, socket }: Streams,
  file: string,
  done: (error: QueryError | null) => void,
): void {
  const packet = Buffer.concat([Buffer.alloc(15), Buffer.from(file)]);
  packet.writeUIntLE(packet.length - 4, 0, 3);
  packet.writeUInt8(comBinlogDump, 4);
  packet.writeUInt32LE(firstEventOffset, 5);
  packet.writeUInt32LE(serverId, 11);
  stream.removeAllListeners("data").once("data", (reply: Buffer) => {
    stream.pause();
    // Deno keeps reading a paused TLS stream into memory.
    socket._handle?.readStop();
    done(reply[4] === errorPacket && reply.length >= 13 ? errorOf(reply) : null);
  }).write(packet);
}

/** A packet of this size is continued by the next one. */
const fullPacketBytes = 4 + 0xffffff;

interface DumpReader {
  readonly isLast: (event: Uint8Array) => boolean;
  readonly eventBytesMax: number;
}

/** Takes the stream of an idle connection from the driver. */
export function sendDump(
  stream: Duplex,
  request: Uint8Array,
  { isLast, eventBytesMax }: DumpReader,
  done: (error: QueryError | null) => void,
): void {
  const packet = Buffer.concat([Buffer.alloc(4), request]);
  packet.writeUIntLE(request.length, 0, 3);
  const chunks: Buffer[] = [];
  const continued: Uint8Array[] = [];
  let missingBytes = 0;
  const end = (error: QueryError | null) => {
    stream.removeAllListeners("data");
    done(error);
  };
  stream.removeAllListeners("data").on("data", (chunk: Buffer) => {
    chunks.push(chunk);
    missingBytes -= chunk.length;
    if (missingBytes > 0) return;
    const data = Buffer.concat(chunks.splice(0));
    const { buffer, byteOffset } = data;
    let at = 0;
    while (at + 4 <= data.length) {
      const bytes = Math.min(4 + data.readUIntLE(at, 3), eventBytesMax);
      missingBytes = at + bytes - data.length;
      if (missingBytes > 0) break;
      const start = at;
      at += bytes;
      try {
        // A reply starts with its status, and a continuation does not.
        const isFirst = continued.length === 0;
        if (isFirst && (bytes === 4 || data[start + 4] !== 0)) {
          const reply = data.subarray(start, at);
          return end(reply[4] === errorPacket ? errorOf(reply) : null);
        }
        const skipped = isFirst ? 5 : 4;
        // A Buffer takes much longer to create.
        const part = new Uint8Array(buffer, byteOffset + start + skipped, bytes - skipped);
        if (!isFirst || bytes === fullPacketBytes) continued.push(part);
        if (bytes === fullPacketBytes) continue;
        const event = isFirst ? part : Buffer.concat(continued.splice(0));
        if (isLast(event) || bytes === eventBytesMax) return end(null);
      } catch (error) {
        return end(error as QueryError);
      }
    }
    chunks.push(data.subarray(at));
  }).write(packet);
}

function errorOf(reply: Buffer): QueryError {
  const details = { errno: reply.readUInt16LE(5), sqlState: reply.toString("ascii", 8, 13) };
  const error = new Error(reply.toString("utf8", 13));
  return Object.assign(error, details, { code: `ER_${details.errno}`, fatal: false });
}
