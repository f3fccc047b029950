/** What must happen before an advised command would be accepted, and would not block writes. */
import { chooseDonor } from "../../../backup/physical/donor.ts";
import { clusterProblems } from "../../../backup/rebuild/cluster_problems.ts";
import type { NodeStatus } from "../../schemas/status.ts";
import { hasWarning } from "./conditions.ts";
import { candidateOf } from "./donor_candidate.ts";
import { type Gathered, statusesOf } from "./gather.ts";
import { isLastAcknowledger } from "./prediction.ts";

/** The command line is the only form that agents of all versions send. */
function parse(fix = "") {
  const [, group, verb, ...options] = fix.split(" ");
  return { command: `${group} ${verb}`, options };
}

export function isRebuild(fix: string | undefined): boolean {
  return ["mysql rebuildme", "errant rebuild"].includes(parse(fix).command);
}

const needPrimary = ["add", "remove", "restart", "set", "switchover", "verify"]
  .map((verb) => `cluster ${verb}`);

/** The condition for running `fix` for this member; null if it can run now. */
export function precondition(fix: string, status: NodeStatus, cluster: Gathered): string | null {
  const { command } = parse(fix);
  if (isRebuild(fix)) return beforeRebuild(fix, status, cluster);
  if (needPrimary.includes(command) && cluster.view.leader === "") return "once there is a primary";
  const lacksTarget = command === "cluster switchover" && !statusesOf(cluster.nodes).some(isTarget);
  return lacksTarget ? "once a replica can be promoted" : null;
}

/** A pause prevents only failovers. */
function isTarget({ role, ineligible }: NodeStatus): boolean {
  return role === "FOLLOWER" &&
    (ineligible?.reasons.every(({ name }) => name === "paused") ?? true);
}

function beforeRebuild(fix: string, status: NodeStatus, cluster: Gathered): string | null {
  const { id: self, role, mysql } = status;
  const { nodes, view } = cluster;
  if (hasWarning(status, "unlogged_writes")) {
    return "once the rows that only this server has are copied to the primary, and then with --force";
  }
  if (["", self].includes(view.leader)) return "once another member is the primary";
  if (isLastAcknowledger(cluster, self)) {
    return "once another replica is back or added, because a rebuild now would block all writes";
  }
  const { command, options } = parse(fix);
  const force = options.includes("--force");
  const members = nodes.map((node) => candidateOf(node.id, "ok" in node ? node.ok : null));
  const from = options.find((option) => option.startsWith("--from="))?.split("=")[1] ?? null;
  if (chooseDonor(members, { self, from }).kind === "none") return "once a donor is available";
  const { replicates = false, acknowledges = false } = candidateOf(self, status).status ?? {};
  // "errant rebuild" needs a quorum of the others even if this replica has stopped.
  const follows = command === "errant rebuild"
    ? view.quorum.k > 0
    : replicates && role !== "INVALID";
  const problems = clusterProblems({ host: { self }, request: { automatic: false, force } }, {
    local: { role, follows, acknowledges },
    cluster: { leader: null, members, voters: view.voters, quorum: view.quorum.q },
  });
  if (problems.length > 0) return "once the other voters are healthy, and no copy is running";
  if (force) return null;
  if (mysql.state !== "ALIVE") return "once its MySQL is running, or else with --force";
  const hasOwnData = status.errant !== "" || hasWarning(status, "only_copy");
  return hasOwnData && command === "mysql rebuildme"
    ? "once the transactions that only this server has are resolved"
    : null;
}
