/**
 * Identifies the user at the other end of a TCP connection within this host. If rpc.secret-file is
 * unset, the agent's own user and root need no signature: both could read the secret. That also lets
 * agents of the previous release, which then have no secret, be upgraded one by one.
 */
import { Buffer } from "node:buffer";
import { readFile } from "node:fs/promises";
import { type Endpoint, isLoopback } from "../config/endpoint.ts";
import { sameAddress } from "../config/ip_address.ts";
import { addressOf, hasAddress } from "./own_address.ts";

export interface TcpSocket {
  readonly local: Endpoint;
  readonly remote: Endpoint;
  readonly state: string;
  readonly uid: number;
}

const states = { established: "01", listening: "0A" };

/** Whether this user or root has the client's end of that connection, and has not closed it. */
export async function isOwnClient(client: Endpoint, server: Endpoint): Promise<boolean> {
  const isAt = (one: Endpoint, other: Endpoint) =>
    one.port === other.port && sameAddress(one.host, other.host);
  return isOnThisHost(client.host) &&
    await areOwn(({ local, remote }) => isAt(local, client) && isAt(remote, server), "established");
}

/**
 * Whether a process of this user or root listens there. A connection that another user has accepted on
 * that port earlier could be the one that answered.
 */
export async function isOwnAgent({ host, port }: Endpoint): Promise<boolean> {
  return isOnThisHost(await addressOf(host) ?? "") &&
    await areOwn(({ local }) => local.port === port, "listening");
}

export function isOnThisHost(address: string): boolean {
  return isLoopback(address) || hasAddress(address);
}

/** One of the sockets must have that state, because the kernel lists a closed one as root's. */
async function areOwn(
  matches: (socket: TcpSocket) => boolean,
  state: keyof typeof states,
): Promise<boolean> {
  // A kernel without IPv6 has no second file.
  const read = (name: string) => readFile(`/proc/self/net/${name}`, "utf8").catch(() => "");
  const sockets = (await Promise.all(["tcp", "tcp6"].map(read))).flatMap(socketsIn).filter(matches);
  return sockets.some((socket) => socket.state === states[state]) &&
    sockets.every(({ uid }) => uid === 0 || uid === Deno.uid());
}

/** Parses lines such as "0: 0100007F:2261 00000000:0000 0A 0:0 00:0 0 1000 0 4242". */
export function socketsIn(table: string): readonly TcpSocket[] {
  return table.split("\n").slice(1, -1).map((line) => {
    const [, local = "", remote = "", state = "", , , , uid] = line.trim().split(/\s+/);
    return { local: endpointOf(local), remote: endpointOf(remote), state, uid: Number(uid) };
  });
}

/** Addresses are in 32-bit words of the host's byte order, which is little-endian on both CPUs. */
function endpointOf(field: string): Endpoint {
  const [address = "", port = ""] = field.split(":");
  const bytes = Buffer.from(address, "hex").swap32();
  const ipv4 = bytes.length === 4 || bytes.toString("hex", 0, 12) === `${"0".repeat(20)}ffff`;
  const host = ipv4
    ? bytes.subarray(-4).join(".")
    : bytes.toString("hex").replace(/(.{4})(?!$)/g, "$1:");
  return { host, port: parseInt(port, 16) };
}
