/** The advice for a member that load balancers do not know. */
import type { Finding } from "../registry/finding.ts";

const namedMax = 10;

export function unknownToBalancers(node: string, addresses: readonly string[]): Finding {
  const more = addresses.length > namedMax ? ` and ${addresses.length - namedMax} more hosts` : "";
  const hosts = addresses.slice(0, namedMax).join(", ") + more;
  return {
    name: "load_balancer_missing",
    message: `the load balancer on ${hosts} checks other members but not ${node}, ` +
      "so its clients cannot write while that is the primary",
    fix: 'add the member there; for HAProxy, install the output of "xenon config haproxy", ' +
      "with the same options as before, and reload it",
  };
}
