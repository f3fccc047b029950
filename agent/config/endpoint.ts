/** Parses and formats `host:port` addresses. IPv6 hosts are written in brackets. */
import { formatAddress } from "../../lib/text.ts";

export interface Endpoint {
  /** Without brackets. */
  readonly host: string;
  readonly port: number;
}

/** Null if the text is not `host:port`. */
export function parseEndpoint(text: string): Endpoint | null {
  const match = /^(?:\[([0-9a-f:.]+)\]|([^:[\]\s/@]+)):(\d{1,5})$/i.exec(text);
  const host = match?.[1] ?? match?.[2];
  const port = Number(match?.[3]);
  if (host === undefined || port < 1 || port > 65_535) return null;
  if (match?.[1] !== undefined) return host.includes(":") ? { host, port } : null;
  return isAddressOrName(host) ? { host, port } : null;
}

/** The default port of an agent. */
export const agentPort = 8801;

/** Adds the default port to a bare host, and returns any other text unchanged. */
export function withPort(text: string): string {
  const whole = `${text}:${agentPort}`;
  return parseEndpoint(text) === null && parseEndpoint(whole) !== null ? whole : text;
}

export function formatEndpoint({ host, port }: Endpoint): string {
  return formatAddress(host, port);
}

/** A wildcard address can be listened on, but cannot name a node. */
export function isWildcard(host: string): boolean {
  return host === "0.0.0.0" || host === "*" || /^[0:]*$/.test(host);
}

export function isLoopback(address: string): boolean {
  const plain = unmapped(address);
  return plain === "::1" || plain === "localhost" || /^127\.\d+\.\d+\.\d+$/.test(plain);
}

/** Converts an IPv4-mapped address such as `::ffff:10.0.0.1` to `10.0.0.1`. */
export function unmapped(address: string): string {
  return address.toLowerCase().replace(/^::ffff:(?=\d+\.)/, "");
}

export function isIpv4(text: string): boolean {
  const parts = text.split(".");
  return parts.length === 4 && parts.every((part) => /^\d{1,3}$/.test(part) && Number(part) <= 255);
}

/** An approximate syntax check. */
export function isIpv6(text: string): boolean {
  if (!/^[0-9a-f:]+(?:\d+\.\d+\.\d+\.\d+)?$/i.test(text) || text.includes(":::")) return false;
  const halves = text.split("::");
  const groups = text.split(":").filter((group) => group !== "").length;
  return halves.length === 2 ? groups < 8 : halves.length === 1 && groups === 8;
}

function isAddressOrName(host: string): boolean {
  if (/^[\d.]+$/.test(host)) return isIpv4(host);
  return host === "*" || /^[a-z0-9_](?:[a-z0-9_.-]{0,251}[a-z0-9_])?$/i.test(host);
}
