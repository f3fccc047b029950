/** What must happen before an advised command would be accepted, and would not block writes. */
import { chooseDonor } from "../../../backup/physical/donor.ts";
import { clusterProblems, continueAloneRemedy } from "../../../backup/rebuild/cluster_problems.ts";
import type { NodeStatus, Precondition } from "../../schemas/status.ts";
import { canUnblockCopy, commitsWait, hasWarning, servesClients } from "./conditions.ts";
import { candidateOf } from "./donor_candidate.ts";
import { type Gathered, isTooOld, statusesOf } from "./gather.ts";
import { replacementCondition } from "./join_advice.ts";
import { isLastAcknowledger } from "./prediction.ts";
import { fullCount } from "./redundancy.ts";

const untilWrites = "once writes are back";

/** When a command with this precondition can run for this member; null if it can now. */
export function unmetCondition(
  needs: Precondition,
  status: NodeStatus,
  cluster: Gathered,
): string | null {
  if (cluster.nodes.some(isTooOld)) return "once the other members are upgraded";
  if (needs.kind === "rebuild") return beforeRebuild(needs, status, cluster);
  // Every kind needs a primary, which is also assumed for that of a newer agent.
  if (cluster.view.leader === "") return "once there is a primary";
  if (needs.kind === "writes") return replacementCondition(cluster, status.id, status);
  const lacksTarget = needs.kind === "successor" && !statusesOf(cluster.nodes).some(isTarget);
  return lacksTarget ? "once a replica can be promoted" : null;
}

/** A pause prevents only failovers. */
function isTarget({ role, ineligible }: NodeStatus): boolean {
  return role === "FOLLOWER" &&
    (ineligible?.reasons.every(({ name }) => name === "paused") ?? true);
}

function beforeRebuild(needs: Precondition, status: NodeStatus, cluster: Gathered): string | null {
  const { id: self, role, mysql } = status;
  const { nodes, view } = cluster;
  if (hasWarning(status, "unlogged_writes")) {
    return "once the rows that only this server has are copied to the primary (then add --force)";
  }
  if (["", self].includes(view.leader)) return "once another member is the primary";
  const members = nodes.map((node) => candidateOf(node.id, "ok" in node ? node.ok : null));
  if (isLastAcknowledger(cluster, self)) {
    const { voters, lowestCount, quorum: { q: quorum } } = view;
    // Nothing else ends that state, in which no failover is possible.
    const alone = status.lacksUnlogged &&
      continueAloneRemedy({ leader: null, members, voters, quorum, lowestCount });
    const when = alone ? `you ${alone} (undo that afterwards)` : "another replica is back or added";
    return `once ${when}, because a rebuild now would block all writes`;
  }
  const { from = null, force = false, errant = false } = needs;
  const choice = chooseDonor(members, { self, from });
  if (choice.kind === "none") return "once a donor is available";
  // A copy from the primary cannot proceed while the primary's commits wait for acknowledgements.
  const isBlocked = choice.donor.id === view.id && servesClients(view) && commitsWait(view);
  if (isBlocked && !canUnblockCopy(cluster)) return untilWrites;
  const { replicates = false, acknowledges = false } = candidateOf(self, status).status ?? {};
  // "errant rebuild" needs a quorum of the others even if this replica has stopped.
  const follows = errant ? fullCount(view) > 0 : replicates && role !== "INVALID";
  const problems = clusterProblems({ host: { self }, request: { automatic: false, force } }, {
    local: { role, follows, acknowledges },
    cluster: {
      leader: null,
      members,
      voters: view.voters,
      quorum: view.quorum.q,
      lowestCount: view.lowestCount,
    },
  });
  if (problems.length > 0) return "once the other voters are healthy, and no copy is running";
  if (force || status.mysqld.noData) return null;
  if (mysql.state !== "ALIVE") return "once its MySQL is running, or else with --force";
  const hasOwnData = status.errant !== "" || hasWarning(status, "only_copy");
  return hasOwnData && !errant
    ? "once the transactions that only this server has are resolved"
    : null;
}
