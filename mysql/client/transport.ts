/**
 * TLS settings for MySQL connections, with the modes of MySQL's --ssl-mode.
 *
 * The server's greeting shows whether it supports TLS, so no second connection is needed.
 */

export const sslModes = [
  "DISABLED",
  "PREFERRED",
  "REQUIRED",
  "VERIFY_CA",
  "VERIFY_IDENTITY",
] as const;
export type SslMode = typeof sslModes[number];

export interface Transport {
  readonly mode: SslMode;
  /** Trusted CA certificates as PEM, for the modes that verify. */
  readonly ca: string | null;
  /** See `TransportSettings`. */
  readonly pinned?: string | undefined;
}

/** A transport as it is configured. */
export interface TransportSettings {
  readonly mode: SslMode;
  /** The CA certificate file on this host. */
  readonly caFile: string | null;
  /** With REQUIRED: the chain that the server must match, by `matchesPin`. */
  readonly pinned?: string | undefined;
}

export function verifiesServer(mode: SslMode): boolean {
  return mode === "VERIFY_CA" || mode === "VERIFY_IDENTITY";
}

/** Uses TLS if the server supports it, without verifying the certificate. */
export const preferTls: Transport = { mode: "PREFERRED", ca: null };

/** The driver's TLS options. `client_wire.ts` checks the host name. */
export interface DriverTls {
  readonly rejectUnauthorized: boolean;
  readonly ca?: string;
}

/**
 * The driver caches TLS sessions and certificates per options object, so each transport reuses one.
 */
const drivers = new WeakMap<Transport, DriverTls>();

export function driverTls(transport: Transport): DriverTls {
  const known = drivers.get(transport);
  if (known !== undefined) return known;
  const { mode, ca } = transport;
  const made = { rejectUnauthorized: verifiesServer(mode), ...(ca === null ? {} : { ca }) };
  drivers.set(transport, made);
  return made;
}

/** "impossible": TLS is required, but the server does not support it. */
export type Encryption = "none" | "tls" | "impossible";

/** Like MySQL's clients, PREFERRED does not encrypt a Unix socket. */
export function encryptionFor(
  { mode }: Transport,
  server: { readonly offersTls: boolean; readonly bySocket: boolean },
): Encryption {
  if (mode === "DISABLED") return "none";
  if (mode === "PREFERRED") return server.offersTls && !server.bySocket ? "tls" : "none";
  return server.offersTls ? "tls" : "impossible";
}

const headerBytes = 4;
const errorPacket = 0xff;
/** CLIENT_SSL among the capabilities of a server. */
const tlsCapability = 0x0800;

/** The length of the first packet including its header; Infinity until the header has arrived. */
export function greetingBytes(received: Uint8Array): number {
  if (received.length < headerBytes) return Infinity;
  const [low = 0, middle = 0, high = 0] = received;
  return headerBytes + (low | middle << 8 | high << 16);
}

/** False if the first packet is an error, such as too many connections or a blocked host. */
export function isGreeting(packet: Uint8Array): boolean {
  return packet[headerBytes] !== errorPacket;
}

/**
 * Whether the server supports TLS. See "Protocol::HandshakeV10" in MySQL's source documentation.
 */
export function offersTls(greeting: Uint8Array): boolean {
  const versionEnd = greeting.indexOf(0, headerBytes + 1);
  if (!isGreeting(greeting) || versionEnd < 0) return false;
  // After the version: session ID (4), first part of the salt (8), a filler (1).
  const at = versionEnd + 1 + 4 + 8 + 1;
  const [low = 0, high = 0] = greeting.subarray(at, at + 2);
  return ((low | high << 8) & tlsCapability) !== 0;
}
