/**
 * What a host answers to clients of an address that has just left it. Silence would cost them a second
 * or more: their kernel tries again only then, and whoever waits for the greeting of a server waits for
 * ever. So they are refused at once, and come again until the address is in its new place.
 *
 * Programs: nft(8) of nftables, which is optional, and ss(8) of iproute2. The kernel ends the refusal by
 * itself.
 */
import type { VipConfig } from "../config/config_shape.ts";
import type { Command, Instruction } from "./vip_commands.ts";

/** Longer than an election, and than it takes the neighbours to hear where the address is. */
export const refusalMs = 5_000;

/** Behind the tracking of connections, so that a firewall here knows the answer as one. */
const hookPriority = -150;

/** Where the address is, as the kernel told it. */
export interface Place extends Pick<VipConfig, "address" | "interface"> {
  /** What neighbours send to; left out where it is not known, or there is none. */
  readonly hardware?: string;
}

/**
 * Refuses who connects from now on, and whatever still comes for the address once it is gone. What only
 * passes by is left alone: that of containers arrives on other interfaces, and that of guests behind a
 * bridge is sent to other hosts.
 */
export function refuseCommand({ address, interface: name, hardware }: Place): Instruction {
  const [type, family] = address.includes(":") ? ["ipv6_addr", "ip6"] : ["ipv4_addr", "ip"];
  // A label, as in eth0:1, is none of the packet's interface.
  const device = `iifname "${name.replace(/:.*$/, "")}"`;
  const here = hardware === undefined ? device : `${device} ether daddr ${hardware}`;
  const ours = `${here} ${family} daddr @gone`;
  const refuse = "reject with tcp reset";
  const table = tableOf(address);
  const stdin = `table ${table}
delete table ${table}
table ${table} {
  set gone { type ${type}; flags timeout; elements = { ${address} timeout ${refusalMs / 1000}s }; }
  chain refuse {
    type filter hook prerouting priority ${hookPriority}; policy accept;
    ${ours} tcp flags & (fin | syn | rst | ack) == syn ${refuse}
    ${ours} fib daddr type != local meta l4proto tcp ${refuse}
  }
}
`;
  return { command: ["nft", "-f", "-"], stdin };
}

/**
 * Ends the connections that there are, and lists those that it ended: behind a frozen server nobody else tells
 * those who wait. A kernel without CONFIG_INET_DIAG_DESTROY ends none, and does not say so.
 */
export function resetCommand(place: Place): Command {
  return socketsCommand(place, ["--kill"]);
}

/** Lists the connections that neither side has ended. */
export function connectedCommand(place: Place): Command {
  return socketsCommand(place, ["state", "established"]);
}

function socketsCommand({ address }: Place, words: Command): Command {
  const source = address.includes(":") ? `[${address}]` : address;
  return ["ss", "--no-header", "--numeric", "--tcp", ...words, "src", source];
}

/** Nobody is refused any more. Fails where nobody was. */
export function admitCommand({ address }: Place): Command {
  return ["nft", "delete", "table", ...tableOf(address).split(" ")];
}

/** Its own for each address: a host may serve several clusters. */
function tableOf(address: string): string {
  return `inet xenon_moved_${address.replaceAll(":", "_")}`;
}
