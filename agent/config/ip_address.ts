/** The IP addresses of network interfaces, and their comparison. */
import { BlockList, isIP } from "node:net";

/** One address of an interface, as `ip -json addr show` lists it. */
export interface ListedAddress {
  readonly interface: string;
  readonly address: string;
  readonly prefix: number;
  /** Infinity for a permanent address. */
  readonly validSeconds: number;
  /** Alternative interface names, which ip(8) also accepts. */
  readonly altNames?: readonly string[];
  /** The interface's MAC address, if it has one. */
  readonly hardware?: string;
}

/** The first address of an IPv4 network. */
export function networkOf(address: string, prefix: number): string {
  return address.split(".").map((byte, index) => {
    const bits = Math.min(8, Math.max(0, prefix - 8 * index));
    return Number(byte) & (0xff00 >> bits);
  }).join(".");
}

export function isInSubnet(
  address: string,
  subnet: Pick<ListedAddress, "address" | "prefix">,
): boolean {
  const version = isIP(address);
  if (version === 0 || version !== isIP(subnet.address)) return false;
  const family = version === 4 ? "ipv4" : "ipv6";
  const list = new BlockList();
  list.addSubnet(subnet.address, subnet.prefix, family);
  return list.check(address, family);
}

/** The address as a string of zeros and ones. */
export function bitsOf(address: string): string {
  const binary = (value: number, length: number) => value.toString(2).padStart(length, "0");
  if (!address.includes(":")) return address.split(".").map((byte) => binary(+byte, 8)).join("");
  const [head = "", tail = ""] = canonical(address).slice(1, -1).split("::")
    .map((part) => part.replaceAll(/(\w+):?/g, (_, group) => binary(parseInt(group, 16), 16)));
  return head + tail.padStart(128 - head.length, "0");
}

/** Whether the address is on the named interface. */
export function isOn(listed: Pick<ListedAddress, "interface" | "altNames">, name: string): boolean {
  return listed.interface === name || listed.altNames?.includes(name) === true;
}

/** Compares addresses, allowing for the many spellings of IPv6. */
export function sameAddress(left: string, right: string): boolean {
  return canonical(left) === canonical(right);
}

function canonical(address: string): string {
  if (!address.includes(":")) return address;
  return URL.parse(`http://[${address}]/`)?.hostname ?? address;
}

/** The prefix of the interface's IPv4 subnet that contains the address; null if there is none. */
export function subnetPrefix(
  placed: Pick<ListedAddress, "address" | "interface">,
  listed: readonly Omit<ListedAddress, "validSeconds">[],
): number | null {
  const prefixes = listed.filter((own) =>
    own.prefix < 32 && !own.address.includes(":") && !sameAddress(own.address, placed.address) &&
    isOn(own, placed.interface) && isInSubnet(placed.address, own)
  ).map(({ prefix }) => prefix);
  return prefixes.length === 0 ? null : Math.max(...prefixes);
}
