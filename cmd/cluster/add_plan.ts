/** `xenon cluster add --dry-run`: the existing replication, and every change that the command would make. */
import { printReport, requestLocal } from "../calls/ask.ts";
import { withFailure } from "../calls/wait.ts";
import { CommandError, type Outcome, success } from "../exit.ts";
import type { Cluster } from "../ports.ts";
import type { AgentCall } from "../../agent/base/schemas/calls.ts";

/** Ends with exit code 1 if the command would be refused. */
export async function showAddPlan(
  cluster: Cluster,
  { params, deadlineMs }: Omit<AgentCall<"cluster.planAdd">, "method">,
): Promise<Outcome> {
  const answer = await requestLocal(cluster, {
    method: "cluster.planAdd",
    params,
    deadlineMs,
    what: "plan the change",
    next: "use the same xenon version as the local agent",
  });
  const { report, obstacles } = answer;
  const printed = report.map((line) => `${line.replace(/\p{Cc}/gu, " ")}\n`).join("") +
    printReport(answer).stdout;
  if (obstacles.length === 0) return success(`${printed}Dry run: nothing was changed\n`);
  const refusal = new CommandError("Adding the nodes would fail for the reasons above", {
    next: "fix them and repeat the dry run",
    details: obstacles.map((obstacle) => `- ${obstacle}`),
  });
  return withFailure(success(printed), refusal);
}
