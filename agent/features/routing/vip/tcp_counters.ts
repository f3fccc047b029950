/** Shows cheaply whether this host's TCP connections have changed. Listing them starts a process. */
import { readIfPossible } from "../../../../lib/files.ts";

/**
 * The numbers of accepted and of open connections, for IPv4 and IPv6 together, as a text to compare
 * with an earlier one. Null if the kernel does not report them.
 */
export function readTcpCounters(snmp = readIfPossible("/proc/net/snmp")): string | null {
  const [names = [], values = []] = snmp?.match(/^Tcp: .*/gm)?.map((line) => line.split(" ")) ?? [];
  const accepted = values[names.indexOf("PassiveOpens")];
  const open = values[names.indexOf("CurrEstab")];
  return Number(accepted) > 0 ? `${accepted} ${open}` : null;
}
