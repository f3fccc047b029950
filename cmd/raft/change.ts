/** What changes the role of this host: `raft trytoleader`, `disable` and `enable`. */
import { CommandError, type Outcome } from "../exit.ts";
import type { Cluster } from "../ports.ts";
import { printReport } from "../calls/ask.ts";
import { callAgent } from "../../agent/cluster/agents.ts";
import { unreachableAgent } from "../calls/gather.ts";

export type RoleVerb = "trytoleader" | "disable" | "enable";

interface RoleChange {
  readonly method: `raft.${"tryToLeader" | "disable" | "enable"}`;
  /** What failed, in front of the reason. */
  readonly cannot: (node: string) => string;
}

const changes: Readonly<Record<RoleVerb, RoleChange>> = {
  trytoleader: { method: "raft.tryToLeader", cannot: (node) => `make ${node} the leader` },
  disable: { method: "raft.disable", cannot: (node) => `disable ${node}` },
  enable: { method: "raft.enable", cannot: (node) => `enable ${node}` },
};

/**
 * Asks the local agent. `trytoleader` is answered once it leads and its server is open for writes;
 * `disable` of a leader once its successor is open. Or when they gave up, with the reason.
 */
export async function changeRole(
  cluster: Cluster,
  word: RoleVerb,
  request: { readonly deadlineMs: number; readonly forMs?: number },
): Promise<Outcome> {
  const { method, cannot } = changes[word];
  const { deadlineMs, forMs } = request;
  const params = forMs === undefined ? {} : { forMs };
  const answer = await callAgent(cluster, cluster.local, { method, params, deadlineMs });
  if (answer.kind === "answered") return printReport(answer.result);
  if (answer.kind === "silent") throw unreachableAgent(cluster.local, answer);
  throw new CommandError(`Cannot ${cannot(`"${cluster.local}"`)}: ${answer.because}`, {
    next: "see every node's own sentence with xenon cluster status",
  });
}
