/**
 * The commands around a virtual address as argument lists, and what their answers mean. Programs:
 * ip(8) of iproute2, arping(8) of iputils (not the other program of that name), and for IPv6
 * ndisc6(8) and ndptool(8), which are optional.
 */
import type { VipConfig } from "../config/config_shape.ts";

export type Command = readonly string[];

/** A command and what it reads. */
export interface Instruction {
  readonly command: Command;
  readonly stdin?: string;
}

/** One address of an interface, as `ip -json addr show` lists it. */
export interface ListedAddress {
  readonly interface: string;
  readonly address: string;
  readonly prefix: number;
  /** Infinity for an address that the kernel does not remove by itself. */
  readonly validSeconds: number;
  /** Other names of the interface, which ip(8) takes as well. */
  readonly altNames?: readonly string[];
  /** What its neighbours send to; left out where it has none. */
  readonly hardware?: string;
}

/** What `valid_life_time` says for ever. */
const forever = 4_294_967_295;

const wholeIpv4 = 32;
/** Behind every route to the same network that the host has by an address of its own. */
const routeMetric = 30_000;

/** The address as it stands on the interface. */
export function placed<T extends { readonly address: string; readonly prefix: number }>(vip: T): T {
  // Beside an address of the same IPv4 network, one of the two is secondary, and the kernel removes it with
  // the other one: the host would lose its own. An address without a network is neither.
  return isIpv6(vip.address) ? vip : { ...vip, prefix: wholeIpv4 };
}

/** Adds the address, or lengthens its life: one instruction for both, safe to repeat. */
export function addCommand(vip: VipConfig): Instruction {
  const [first = [], ...more] = addWords(vip);
  const ip = ["ip", family(vip.address)];
  if (more.length === 0) return { command: [...ip, ...first] };
  return { command: [...ip, "-batch", "-"], stdin: `${addLines(vip).join("\n")}\n` };
}

function addLines(vip: VipConfig): readonly string[] {
  return addWords(vip).map((words) => words.join(" "));
}

function addWords(vip: VipConfig): readonly Command[] {
  const { address, prefix, leaseMs, interface: name } = vip;
  const seconds = leaseMs === Infinity ? "forever" : String(Math.ceil(leaseMs / 1000));
  const place = ["addr", "replace", `${address}/${placed(vip).prefix}`, "dev", name];
  // A deprecated address is served but never chosen for connections that this host opens, which
  // would break when the address moves. The kernel's own probe would hold it back for seconds.
  if (isIpv6(address)) return [[...place, "valid_lft", seconds, "preferred_lft", "0", "nodad"]];
  const add = [...place, "valid_lft", seconds, "preferred_lft", seconds];
  if (prefix === wholeIpv4) return [add];
  // Its network is reached by a route, which goes with the address.
  const route = ["route", "replace", `${networkOf(address, prefix)}/${prefix}`, "dev", name];
  return [add, [...route, "scope", "link", "src", address, "metric", String(routeMetric)]];
}

/** The first address of an IPv4 network. */
export function networkOf(address: string, prefix: number): string {
  return address.split(".").map((byte, index) => {
    const bits = Math.min(8, Math.max(0, prefix - 8 * index));
    return Number(byte) & (0xff00 >> bits);
  }).join(".");
}

/** Takes an address away that `ip` listed, from the interface where it was seen. */
export function removeCommand(
  listed: Pick<ListedAddress, "address" | "prefix" | "interface">,
): Command {
  const { address, prefix } = listed;
  return ["ip", family(address), "addr", "del", `${address}/${prefix}`, "dev", listed.interface];
}

/** The same, and what is left then: one process, as clients wait for it. An address that is absent is no end. */
export function removeAndList(
  listed: Pick<ListedAddress, "address" | "prefix" | "interface">,
): Instruction {
  const [ip = "ip", version = "-4", ...removal] = removeCommand(listed);
  const stdin = `${removal.join(" ")}\naddr show\n`;
  return { command: [ip, "-force", version, "-json", "-batch", "-"], stdin };
}

/** Lists the addresses of all interfaces. */
export function listCommand(address: string): Command {
  return ["ip", family(address), "-json", "addr", "show"];
}

/** Lets the kernel forget what it knows of the address, so that it has to ask for it anew. */
export function forgetCommand({ address, interface: name }: VipConfig): Command {
  return ["ip", family(address), "neigh", "del", address, "dev", name];
}

/** What the kernel heard when it last asked for an IPv6 address. */
export function heardCommand({ address, interface: name }: VipConfig): Command {
  return ["ip", family(address), "neigh", "show", address, "dev", name];
}

/** Who has the address as far as is known: `holder` is a hardware address. */
export type Occupancy =
  | { readonly kind: "free" }
  | { readonly kind: "taken"; readonly holder: string }
  | { readonly kind: "unknown"; readonly because: string };

const hardwareAddress = /([0-9a-f]{2}:){5}[0-9a-f]{2}/i;

/** Reads the output of `heardCommand`, some time after the kernel began to ask; null: it never asked. */
export function readHeard(text: string): Occupancy | null {
  const holder = hardwareAddress.exec(text)?.[0];
  if (holder !== undefined) return { kind: "taken", holder };
  return /\b(INCOMPLETE|FAILED)\b/.test(text) ? { kind: "free" } : null;
}

/** The same of an IPv4 address, from /proc/net/arp: a hardware address of zeros is one that nobody gave. */
export function readNeighbours(
  table: string,
  { address, interface: name }: Pick<VipConfig, "address" | "interface">,
): Occupancy | null {
  for (const line of table.split("\n")) {
    const [ip, , flags, holder = "", , device] = line.trim().split(/\s+/);
    if (ip !== address || device !== name) continue;
    return flags === "0x0" ? { kind: "free" } : { kind: "taken", holder };
  }
  return null;
}

/** Asks for the address past the kernel, and listens for a whole second. */
export function probeCommand(vip: VipConfig): Command {
  if (isIpv6(vip.address)) {
    return ["ndisc6", "-1", "-q", "-r", "1", "-w", "1000", vip.address, vip.interface];
  }
  return ["arping", "-D", "-c", "1", "-w", "1", "-I", vip.interface, vip.address];
}

/** Reads how `probeCommand` ended; null for every end but one after a whole second or an answer. */
export function readProbe(
  command: Command,
  ended: { readonly code: number; readonly output: string },
): Occupancy | null {
  const { code, output } = ended;
  const holder = hardwareAddress.exec(output)?.[0];
  if (holder !== undefined) return { kind: "taken", holder };
  // An interface such as "lo" has no neighbours who could have the address.
  if (/is not ARPable/.test(output)) return { kind: "free" };
  const silent = command[0] === "arping"
    ? code === 0 && /Received 0 response/.test(output)
    : code === 2;
  return silent ? { kind: "free" } : null;
}

/** Tells the neighbours where the address is. Some listen to requests only, some to replies only. */
export function announceCommands(vip: VipConfig): readonly Command[] {
  if (isIpv6(vip.address)) {
    return [["ndptool", "-t", "na", "-U", "-i", vip.interface, "-T", vip.address, "send"]];
  }
  const rest = ["-q", "-c", "1", "-w", "1", "-I", vip.interface, vip.address];
  return [["arping", "-U", ...rest], ["arping", "-A", ...rest]];
}

/** Shows the version of each program besides ip(8), to see whether it is there. */
export function helperCommands({ address }: VipConfig): readonly Command[] {
  return isIpv6(address) ? [["ndisc6", "-V"], ["ndptool", "-h"]] : [["arping", "-V"]];
}

/** Reads the output of `listCommand`. Throws where it is not a list of interfaces. */
export function readAddresses(text: string): readonly ListedAddress[] {
  const links: unknown = JSON.parse(text === "" ? "[]" : text);
  if (!Array.isArray(links)) throw new TypeError(`Expected a list of interfaces, found ${text}`);
  return links.flatMap((link: unknown) => {
    const { ifname, addr_info: list, altnames, link_type: type, address } = asRecord(link);
    const names = Array.isArray(altnames) ? { altNames: altnames.map(String) } : {};
    const hardware = type === "ether" ? { hardware: String(address) } : {};
    return Array.isArray(list)
      ? list.map((entry) => ({ ...readEntry(String(ifname), entry), ...names, ...hardware }))
      : [];
  });
}

/** Is it on the interface of this name? */
export function isOn(listed: ListedAddress, name: string): boolean {
  return listed.interface === name || listed.altNames?.includes(name) === true;
}

function readEntry(ifname: string, entry: unknown): ListedAddress {
  const { local, prefixlen, valid_life_time: seconds } = asRecord(entry);
  return {
    // The other end of a veth pair stands behind an @ in some versions.
    interface: ifname.replace(/@.*$/, ""),
    address: String(local),
    prefix: Number(prefixlen),
    validSeconds: seconds === forever || typeof seconds !== "number" ? Infinity : seconds,
  };
}

function asRecord(value: unknown): Readonly<Record<string, unknown>> {
  return typeof value === "object" && value !== null ? value as Record<string, unknown> : {};
}

/** True for two spellings of one address; IPv6 has many. */
export function sameAddress(left: string, right: string): boolean {
  return canonical(left) === canonical(right);
}

function canonical(address: string): string {
  if (!isIpv6(address)) return address;
  return URL.parse(`http://[${address}]/`)?.hostname ?? address;
}

function isIpv6(address: string): boolean {
  return address.includes(":");
}

function family(address: string): "-4" | "-6" {
  return isIpv6(address) ? "-6" : "-4";
}

/** Which Debian package brings a program. */
const packages: Readonly<Record<string, string>> = {
  ip: "iproute2",
  arping: "iputils-arping",
  ndisc6: "ndisc6",
  ndptool: "libndp-tools",
  nft: "nftables",
};

/** What an operator can do about a command that failed; null when its own words say enough. */
export function fixFor(
  command: Command,
  failure: { readonly started: boolean; readonly output: string },
): string | null {
  const program = command[0] ?? "";
  if (!failure.started) return `install the package ${packages[program] ?? program}`;
  // Another program of that name takes other options; its own errors would lead astray.
  if (program === "arping" && command[1] === "-V") return "install the package iputils-arping";
  if (/not permitted|permission denied/i.test(failure.output)) {
    return "run the agent as root or give it the capabilities CAP_NET_ADMIN and CAP_NET_RAW";
  }
  if (/cannot find device|does not exist|no such device/i.test(failure.output)) {
    return "set vip.interface to an interface of this host";
  }
  return null;
}
