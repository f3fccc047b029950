/** `xenon doctor` on a host outside a cluster, whose server may be in production. */
import type { Finding } from "../../agent/diagnosis/registry/finding.ts";
import type { NodeReplication } from "../../agent/schemas/replication.ts";
import { askLocal } from "../../procedures/gather.ts";
import { observing } from "../../procedures/observed_findings.ts";
import { Refusal } from "../../agent/transport/rpc/agents.ts";
import { observedBlock } from "../cluster/observed.ts";
import type { Cluster } from "../ports.ts";

function unknown(error: unknown): null {
  if (error instanceof Refusal) return null;
  throw error;
}

/** Null if the agent does not respond. */
export async function localStatus(open: () => Promise<Cluster | null>, deadlineMs: number) {
  const cluster = await open().catch(unknown);
  return cluster && await askLocal(cluster, deadlineMs).catch(unknown);
}

/** Asks the agent, or reads its state file if it is not running. */
export async function isOutsideCluster(
  open: () => Promise<Cluster | null>,
  deadlineMs: number,
): Promise<boolean> {
  const cluster = await open().catch(unknown);
  if (cluster === null) return true;
  if ((await cluster.members?.() ?? null) !== null) return false;
  return ((await askLocal(cluster, deadlineMs).catch(unknown))?.cluster ?? null) === null;
}

/**
 * For a server that doctor cannot log in to, and that may therefore be in use. Outside a cluster, the
 * agent does not start MySQL, so whatever starts it now must stay.
 */
export function forLaterMember(finding: Finding): Finding {
  const isAboutStart = ["unit_starts", "other_supervisor"].includes(finding.name);
  if (!isAboutStart || !finding.fix) return finding;
  return { ...finding, fix: `once this host is a member, ${finding.fix}` };
}

export function observedSteps(node: NodeReplication): readonly string[] {
  return [observing, ...observedBlock(node)];
}
