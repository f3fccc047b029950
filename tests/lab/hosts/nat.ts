/** Puts a host behind a NAT router. */
import { must } from "./cleanup.ts";
import { agentPort, mysqlPort } from "./namespace_node.ts";
import { type Host, hostInterface } from "./network.ts";

/** The host's address behind the router. */
export const inside = "192.168.77.2";
const gateway = "192.168.77.1";

/** Moves the host's address to the router, which counts and drops what is sent to it from the inside. */
export async function putBehind(router: Host, host: Host, port: number): Promise<void> {
  const sh = (on: Host, script: string) => must(on.command(["sh", "-ec", script]));
  await sh(
    host,
    `ip addr flush dev ${hostInterface}; ip link set ${hostInterface} down
    ip link add lan type veth peer name lan netns ${router.namespace}
    ip addr add ${inside}/24 dev lan; ip link set lan up; ip route add default via ${gateway}`,
  );
  await sh(
    router,
    `ip addr flush dev ${hostInterface}; ip addr add ${host.address}/24 dev ${hostInterface}
    ip addr add ${gateway}/24 dev lan; ip link set lan up; sysctl -qw net.ipv4.ip_forward=1
    nft 'table ip nat {
      chain in { type nat hook prerouting priority -100
        iifname ${hostInterface} tcp dport ${agentPort} dnat to ${inside}:${port}
        iifname ${hostInterface} tcp dport ${mysqlPort} dnat to ${inside}; }
      chain out { type nat hook postrouting priority 100; oifname ${hostInterface} masquerade; }
      chain own { type filter hook input priority 0
        iifname lan tcp dport ${agentPort} counter drop
        iifname lan tcp dport ${mysqlPort} counter drop; }
    }'`,
  );
}
