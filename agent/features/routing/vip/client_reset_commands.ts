/**
 * Commands that reject clients of a virtual IP that has just left this host. Dropped packets would
 * cost a second or more, because TCP retransmits only then, and a client waiting for the server's
 * greeting would wait forever. Rejected clients can retry at once until the address is on its new
 * host.
 *
 * Uses nft(8) from nftables, which is optional, and ss(8) from iproute2. The reject rule expires in
 * the kernel.
 */
import type { VipConfig } from "../../../config/config_shape.ts";
import type { ClientConnection } from "../../../schemas/node.ts";
import type { Command, Instruction } from "./vip_commands.ts";

/** Longer than an election plus the time for neighbors to learn the new location. */
export const refusalMs = 5_000;

/** After connection tracking, so that a local firewall recognizes the reset as a reply. */
const hookPriority = -150;

/** The address and its interface, as the kernel lists them. */
export interface AddressTarget extends Pick<VipConfig, "address" | "interface"> {
  /** The interface's MAC address, if it has one and it is known. */
  readonly hardware?: string;
}

/**
 * "hold" drops the first packet of a new connection, and notes its sender. The client's kernel repeats
 * it when it is tickled, or after a second, and then reaches the new primary without the application
 * seeing an error. "drop" notes nothing, which nftables before 0.9.1 cannot.
 */
export type Refusal = "reject" | "hold" | "drop";

/**
 * Rejects new connections, and all TCP packets once the address is removed. Forwarded traffic is
 * not affected: container traffic arrives on other interfaces, and bridged guests have other MAC
 * addresses.
 */
export function refuseCommand(
  { address, interface: name, hardware }: AddressTarget,
  how: Refusal = "reject",
): Instruction {
  const [type, family] = address.includes(":") ? ["ipv6_addr", "ip6"] : ["ipv4_addr", "ip"];
  // A label such as eth0:1 is not part of the packet's interface name.
  const device = `iifname "${name.replace(/:.*$/, "")}"`;
  const here = hardware === undefined ? device : `${device} ether daddr ${hardware}`;
  const ours = `${here} ${family} daddr @gone`;
  const refuse = "reject with tcp reset";
  const table = tableOf(address);
  const opens = `${ours} tcp flags & (fin | syn | rst | ack) == syn`;
  const hook = `type filter hook prerouting priority ${hookPriority}; policy accept;`;
  const gone = `{ ${address} timeout ${refusalMs / 1000}s }`;
  const rules = `${opens} ${how === "reject" ? refuse : "drop"}
    ${ours} fib daddr type != local meta l4proto tcp ${refuse}`;
  // A renewal keeps the held clients. They have their own rule, which a full set would end.
  const holding = `table ${table} {
  set gone { type ${type}; flags timeout; }
  set held { type ${type} . inet_service . inet_service; flags dynamic, timeout; timeout 1s; }
  chain refuse { ${hook} }
}
flush chain ${table} refuse
flush set ${table} gone
add element ${table} gone ${gone}
table ${table} {
  chain refuse {
    ${opens} add @held { ${family} saddr . tcp sport . tcp dport }
    ${rules}
  }
}
`;
  const replacing = `table ${table}
delete table ${table}
table ${table} {
  set gone { type ${type}; flags timeout; elements = ${gone}; }
  chain refuse {
    ${hook}
    ${rules}
  }
}
`;
  const stdin = how === "hold" ? holding : replacing;
  return { command: ["nft", "-f", "-"], stdin };
}

/**
 * Resets and lists the existing connections; clients of a frozen server would otherwise keep
 * waiting. A kernel without CONFIG_INET_DIAG_DESTROY silently resets none.
 */
export function resetCommand(target: AddressTarget, kernelRelease: string): Command {
  return killCommand(target, destroyableStates(kernelRelease));
}

/** Destroys the sockets of an address that has left. */
export function clearCommand(target: AddressTarget, kernelRelease: string): Command {
  return killCommand(target, [...destroyableStates(kernelRelease), "time-wait"]);
}

/**
 * If a closed socket with an unacknowledged FIN is destroyed, Linux before 6.11 sends no reset and
 * keeps the socket forever. There, such a socket is left to expire.
 */
function destroyableStates(kernelRelease: string): readonly string[] {
  const states = ["established", "close-wait", "fin-wait-2"];
  const [major = 0, minor = 0] = kernelRelease.split(".").map((part) => parseInt(part));
  const freesClosedSockets = major > 6 || (major === 6 && minor >= 11);
  return freesClosedSockets ? [...states, "fin-wait-1", "closing", "last-ack"] : states;
}

function killCommand(target: AddressTarget, states: readonly string[]): Command {
  return socketsCommand(target, ["--kill", ...states.flatMap((state) => ["state", state])]);
}

/** Lists the established connections. */
export function connectedCommand(target: AddressTarget): Command {
  return socketsCommand(target, ["state", "established"]);
}

/** Lists the connections that a client may still consider open. */
export function unclosedCommand(target: AddressTarget): Command {
  return socketsCommand(target, ["state", "established", "state", "fin-wait-1"]);
}

/** Lists the connections that this host has closed, and whose client has not acknowledged that. */
export function closingCommand(target: AddressTarget): Command {
  return socketsCommand(target, ["state", "fin-wait-1", "state", "closing"]);
}

/** Reads the output of `closingCommand`: state, Recv-Q, Send-Q. The FIN counts as one byte. */
export function hasUnsentData(listing: string): boolean {
  return listing.split("\n").some((line) => Number(line.trim().split(/\s+/)[2]) > 1);
}

function socketsCommand({ address }: AddressTarget, args: Command): Command {
  const source = address.includes(":") ? `[${address}]` : address;
  return ["ss", "--no-header", "--numeric", "--tcp", ...args, "src", source];
}

/** Lists the clients whose first packet was dropped within the last second. */
export function heldCommand({ address }: AddressTarget): Command {
  return ["nft", "--numeric", "list", "set", ...tableOf(address).split(" "), "held"];
}

/** Reads the output of `heldCommand`. */
export function parseHeld(listing: string): ClientConnection[] {
  const elements = listing.matchAll(/([\da-f.:]+) \. (\d+) \. (\d+)/g);
  return [...elements].map(([, client = "", from, to]) => [client, Number(from), Number(to)]);
}

/** Removes the reject rule. Fails if there is none. */
export function admitCommand({ address }: AddressTarget): Command {
  return ["nft", "delete", "table", ...tableOf(address).split(" ")];
}

/** One table per address, because a host may serve several clusters. */
function tableOf(address: string): string {
  return `inet xenon_moved_${address.replaceAll(":", "_")}`;
}
