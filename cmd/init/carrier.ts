/**
 * Linux empties an interface's neighbor cache when its carrier is lost, and then asks only once a
 * second. A loss of 2 s would so interrupt the heartbeats for 3 s, which is the election timeout.
 */
import type { ListedAddress } from "../../agent/config/ip_address.ts";
import { isIpv4 } from "../../agent/config/endpoint.ts";
import { messageOf } from "../../lib/text.ts";
import { packagedConfig } from "../lookup.ts";
import type { Environment, Setup } from "../ports.ts";

const sysctlFile = "/etc/sysctl.d/60-xenon.conf";

/** Turns that off for the agent's interface and address family, and reports it. Never rejects. */
export async function tolerateCarrierLoss(
  own: ListedAddress,
  { path, env, setup }: {
    /** Of the configuration file. */
    readonly path: string;
    readonly env: Pick<Environment, "readText" | "report">;
    readonly setup: Pick<Setup, "writeSystemFile">;
  },
): Promise<void> {
  if (own.interface === "lo") return;
  // With slashes, because the name of a VLAN interface has a dot.
  const key = isIpv4(own.address)
    ? `net/ipv4/conf/${own.interface}/arp_evict_nocarrier`
    : `net/ipv6/conf/${own.interface}/ndisc_evict_nocarrier`;
  const loss = `a carrier loss of 2 s on ${own.interface}`;
  const warn = (remedy: string) => env.report(`Warning: ${loss} can cause a failover: ${remedy}`);
  const remedy = `as root, add "${key} = 0" to ${sysctlFile} and run "sysctl -p ${sysctlFile}"`;
  try {
    const value = await env.readText(`/proc/sys/${key}`);
    if (value === undefined) return warn("avoiding that needs Linux 5.16 or later");
    // A configuration elsewhere may be a trial, which must leave nothing in /etc.
    if (path !== packagedConfig) return value.trim() === "0" ? undefined : warn(remedy);
    await setup.writeSystemFile(`/proc/sys/${key}`, "0\n");
    const present = await env.readText(sysctlFile) ??
      "# xenon: keep the neighbor cache during a carrier loss.";
    const line = `${key} = 0`;
    if (!present.split("\n").includes(line)) {
      await setup.writeSystemFile(sysctlFile, `${present.trimEnd()}\n${line}\n`);
    }
    env.report(`Set the sysctl ${line}, also in ${sysctlFile}, so that ${loss} causes no failover`);
  } catch (error) {
    warn(`${remedy} (${messageOf(error)})`);
  }
}
