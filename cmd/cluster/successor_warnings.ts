/** What the leader cannot know of its successor, which is asked before a switch over: its troubles and its host. */
import type { NodeAnswer } from "../calls/gather.ts";
import { CommandError } from "../exit.ts";
import type { Cluster } from "../ports.ts";
import { oneLine } from "./node_tables.ts";
import { callAgent } from "../../agent/cluster/agents.ts";

/** Named as the trouble or the doctor's finding that it is. */
export interface SuccessorWarning {
  readonly name: string;
  readonly sentence: string;
}

const checkupMs = 5_000;

/**
 * What speaks against this node and does not forbid it. An earlier agent does not check its host.
 *
 * @throws {CommandError} where it could not take the virtual address: that shows behind the point of no return.
 */
export async function successorWarnings(
  cluster: Cluster,
  { id, behind }: { readonly id: string; readonly behind: boolean },
  nodes: readonly NodeAnswer[],
): Promise<readonly SuccessorWarning[]> {
  const answer = await callAgent(cluster, id, {
    method: "node.checkup",
    params: {},
    deadlineMs: checkupMs,
  });
  const findings = answer.kind === "answered" ? answer.result.findings : [];
  const errors = findings.filter(({ severity }) => severity === "error");
  const address = errors.find(({ name }) => name === "virtual_address");
  if (address !== undefined) {
    throw new CommandError(`Cannot switch over to ${id} as ${oneLine(address.sentence)}`, {
      next: `${address.fix ?? "see xenon doctor"}; xenon raft trytoleader there goes past this`,
    });
  }
  const keyless = findings.filter(({ name, severity }) =>
    behind && name === "keyless_tables" && severity !== "good"
  );
  const node = nodes.find((one) => one.id === id);
  const troubles = node?.kind === "answered" ? node.status.troubles : [];
  const untold = errors.filter((error) => !troubles.some(({ name }) => name === error.name));
  return [...troubles, ...untold, ...keyless].map(({ name, sentence }) => {
    return { name, sentence: oneLine(sentence) };
  });
}
