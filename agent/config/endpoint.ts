/** Parses and formats `host:port` addresses. IPv6 hosts are written in brackets. */
import { BlockList, isIPv4, isIPv6 } from "node:net";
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
  if (match?.[1] !== undefined) return isIpv6(host) ? { host, port } : null;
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
  return plain === "::1" || plain === "localhost" || isIPv4(plain) && plain.startsWith("127.");
}

/** Converts an IPv4-mapped address such as `::ffff:10.0.0.1` to `10.0.0.1`. */
export function unmapped(address: string): string {
  return address.toLowerCase().replace(/^::ffff:(?=\d+\.)/, "");
}

/** An IP address that one interface can have. */
export function isUnicast(text: string): boolean {
  const others = new BlockList();
  others.addSubnet("0.0.0.0", 8);
  others.addSubnet("224.0.0.0", 4);
  others.addAddress("255.255.255.255");
  others.addAddress("::", "ipv6");
  others.addSubnet("ff00::", 8, "ipv6");
  return isIpv4(text) ? !others.check(text) : isIpv6(text) && !others.check(text, "ipv6");
}

export function isIpv4(text: string): boolean {
  return isIPv4(text);
}

/** Without a zone such as "%eth0", which other hosts could not use. */
export function isIpv6(text: string): boolean {
  return isIPv6(text) && !text.includes("%");
}

function isAddressOrName(host: string): boolean {
  if (/^[\d.]+$/.test(host)) return isIpv4(host);
  return host === "*" || /^[a-z0-9_](?:[a-z0-9_.-]{0,251}[a-z0-9_])?$/i.test(host);
}
