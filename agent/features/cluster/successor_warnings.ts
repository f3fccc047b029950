/** Checks the target of a switchover for problems that the leader cannot see: its health warnings and its host. */
import type { Cluster } from "./agents.ts";
import { statusesOf, type StatusResult } from "./gather.ts";
import { Refusal } from "./refusal.ts";
import { oneLine } from "./text.ts";
import { callPeer } from "../../base/schemas/calls.ts";

export interface SuccessorWarning {
  /** The name of the health warning or doctor finding. */
  readonly name: string;
  readonly sentence: string;
}

const checkupMs = 5_000;

/**
 * Problems that do not block the switchover. An older agent does not check its host.
 *
 * @throws {Refusal} if the node could not take the virtual IP, which would show only after the point of no return.
 */
export async function successorWarnings(
  cluster: Cluster,
  { id, behind }: { readonly id: string; readonly behind: boolean },
  nodes: readonly StatusResult[],
): Promise<readonly SuccessorWarning[]> {
  const call = { method: "node.checkup", params: {}, deadlineMs: checkupMs } as const;
  const answer = await callPeer(cluster, id, call);
  const findings = "ok" in answer ? answer.ok.findings : [];
  const errors = findings.filter(({ severity }) => severity === "error");
  const address = errors.find(({ name }) => name === "virtual_address");
  if (address !== undefined) {
    throw new Refusal(`Cannot switch over to ${id}: ${oneLine(address.sentence)}`, {
      next: `${
        address.fix ?? "run xenon doctor"
      }; xenon raft trytoleader on that host skips this check`,
    });
  }
  const keyless = findings.filter(({ name, severity }) =>
    behind && name === "keyless_tables" && severity !== "good"
  );
  const troubles = statusesOf(nodes).find((status) => status.id === id)?.troubles ?? [];
  const others = errors.filter((error) => !troubles.some(({ name }) => name === error.name));
  return [...troubles, ...others, ...keyless].map(({ name, sentence }) => {
    return { name, sentence: oneLine(sentence) };
  });
}
