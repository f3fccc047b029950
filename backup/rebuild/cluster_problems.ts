/** Why the state of the other members forbids a rebuild now. The advice to rebuild checks it too. */
import { plural } from "../../lib/text.ts";
import type { DonorCandidate } from "../physical/donor.ts";
import type { ClusterState, LocalNode } from "../job/ports.ts";

interface Request {
  readonly host: { readonly self: string };
  readonly request: { readonly automatic: boolean; readonly force: boolean };
}

type Recipient = Pick<LocalNode, "role" | "follows" | "acknowledges">;

export const mixedVersionsProblem =
  "The members run different versions of xenon: finish the upgrade";

export function clusterProblems(
  { host, request }: Request,
  { local, cluster }: { readonly local: Recipient; readonly cluster: Omit<ClusterState, "member"> },
): readonly string[] {
  const problems: string[] = [];
  const { members, voters, quorum } = cluster;
  // Another donor or a new primary would refuse its calls after this server has stopped.
  if (cluster.hasMixedVersions) problems.push(mixedVersionsProblem);
  if (local.role === "LEADER" || cluster.leader?.id === host.self) {
    problems.push(
      `This node is the primary: run "xenon cluster switchover" first`,
    );
  }
  const others = members.filter(({ id, status }) =>
    id !== host.self && voters.includes(id) && isHealthy(status, local)
  );
  const matters = request.automatic ||
    ((local.follows || local.acknowledges) && voters.includes(host.self) && !request.force);
  // The primary of two voters needs no quorum, so only the acknowledgements of its replica matter.
  const isSecond = voters.length === 2 && others.length === 1 && !request.automatic;
  if (matters && others.length < quorum && !isSecond) {
    problems.push(
      `Only ${plural(others.length, "other voter is", "other voters are")} healthy, but ` +
        `an election needs ${quorum}: bring the other nodes back first, or use --force, ` +
        "which can stop all writes until the job is canceled",
    );
  } else if (matters && local.acknowledges && commitsNeed(host.self, cluster)) {
    const remedy = continueAloneRemedy(cluster) ?? "repair or add another replica first";
    problems.push(
      `Commits need this node's acknowledgements: ${remedy}, or use ` +
        "--force, which can stop all writes until the job is canceled",
    );
  }
  const before = members.find(({ id, status }) => id < host.self && status?.role === "INVALID");
  if (request.automatic && before !== undefined) {
    problems.push(`${before.id} is also INVALID and will be rebuilt first`);
  }
  const rebuilding = members.filter(({ id, status }) => id !== host.self && busy(status));
  if (rebuilding.length > 0 && !request.force) {
    const ids = rebuilding.map(({ id }) => id).join(", ");
    problems.push(
      `A rebuild or backup is running on ${ids}: wait for it to finish, or use --force`,
    );
  }
  return problems;
}

export const continueAloneCommand = "xenon config set raft.min-acknowledgements 0 --cluster";

/** Null unless the setting would keep one of two servers writable. */
export function continueAloneRemedy(
  { members, voters, lowestCount }: Omit<ClusterState, "member">,
): string | null {
  const hasWitness = members.some(({ status }) => status?.role === "WITNESS");
  return voters.length === (hasWitness ? 3 : 2) && lowestCount === 1
    ? `let the primary continue alone with "${continueAloneCommand}"`
    : null;
}

/** Whether too few other voters acknowledge commits. */
export function commitsNeed(
  self: string,
  { members, voters, quorum, lowestCount = voters.length - quorum }: Omit<ClusterState, "member">,
): boolean {
  const receivers = members.filter(({ id, status }) =>
    id !== self && voters.includes(id) && status?.role === "FOLLOWER" && status.alive &&
    status.acknowledges
  );
  return voters.includes(self) && receivers.length < lowestCount;
}

/** Whether this voter can vote and, if this node acknowledges commits now, can take that over. */
function isHealthy(status: DonorCandidate["status"], { follows }: Recipient): boolean {
  if (status === null || status.role === "WITNESS") return status !== null;
  if (!status.alive) return false;
  return status.role === "LEADER" ||
    (status.role === "FOLLOWER" && (status.replicates || !follows));
}

function busy(status: DonorCandidate["status"]): boolean {
  return status !== null && status.backup !== "NONE";
}
