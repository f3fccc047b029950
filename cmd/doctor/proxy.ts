/** Only a running agent knows whether a proxy takes the place of MySQL at the virtual IP. */
import type { Finding } from "../../agent/diagnosis/registry/finding.ts";
import type { NodeStatus } from "../../agent/schemas/status.ts";
import { named } from "../../agent/diagnosis/registry/problems.ts";

export const isUnbound = named("virtual_address_unbound");

/** Removes the finding about bind_address if the host's agent has found a proxy. */
export function allowForProxy<Name extends string>(
  findings: readonly Finding<Name>[],
  status: NodeStatus | null | undefined,
): readonly Finding<Name>[] {
  const hasProxy = status?.clients.bound === false && !status.warnings.some(isUnbound);
  return hasProxy ? findings.filter((finding) => !isUnbound(finding)) : findings;
}
