/**
 * Where this host's own name leads. Debian's installer gives it the address 127.0.1.1 in /etc/hosts: an
 * agent that listens by that name is heard on its own host only.
 */
import { lookup } from "node:dns/promises";
import { isIpv4, isLoopback } from "../config/endpoint.ts";

/** The address, where a name that is not meant to be local leads to this host only; else "". */
export async function localAddressOf(name: string, find = firstAddress): Promise<string> {
  if (isIpv4(name) || name.includes(":") || name === "localhost") return "";
  try {
    const address = await find(name);
    return isLoopback(address) ? address : "";
  } catch {
    // An unknown name is told by whoever listens there.
    return "";
  }
}

async function firstAddress(name: string): Promise<string> {
  return (await lookup(name)).address;
}

/** The sentence for it. */
export function loopbackOnlyWarning(name: string, address: string): string {
  return `${name} is ${address} on this host, so no other host reaches its agent: write the address ` +
    `that the others know in front of ${name} in /etc/hosts, or set rpc.bind to it`;
}
