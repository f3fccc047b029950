/** The states in which a member's loss of files rightly leaves the cluster without writes. */
import { readOnlyPolicy } from "../../raft/election/priority.ts";
import {
  ackers,
  coversReduction,
  isNewer,
  memberOf,
  quorum,
  reducedCount,
  voters,
  votesNeeded,
} from "../../raft/model/quorum.ts";
import { EMPTY_POSITION, type Membership, type Position } from "../../raft/model/types.ts";
import type { SimAgent } from "./agent.ts";
import type { SimCluster } from "./forced_quorum.ts";
import type { Loss } from "./rows.ts";
import { compactPositions } from "./transactions.ts";

/** Whether the agent has lost the state file with which it was a member, and so takes no part. */
export function isStranger(
  { agents, checkers }: SimCluster,
  { index, disk, config }: SimAgent,
): boolean {
  return checkers.rows.losses.some((loss) => loss.index === index) &&
    memberOf(newestList(agents), config.id)?.member !== disk.member;
}

export function isStalemate(cluster: SimCluster): boolean {
  const living = cluster.agents.filter(({ alive }) => alive);
  const { losses } = cluster.checkers.rows;
  if (losses.length === 0) return false;
  const list = newestList(living);
  if (list === null || cluster.checkers.rows.hasRivalWrites) return true;
  // A single voter sends no record, so only MySQL refuses a replica that has more.
  const { servers } = cluster;
  const isBehind = ({ index }: Loss) => servers.some((other) => servers[index]!.isBehind(other));
  if (voters(list).length === 1 && losses.some(isBehind)) return true;
  // A snapshot from before it joined has no member list.
  const present = living.filter((agent) =>
    agent.disk.membership !== null &&
    voters(list).some(({ id }) => id === agent.config.id) && !isStranger(cluster, agent)
  );
  const sound = present.filter(({ index }) => !losses.some((loss) => loss.index === index));
  const isComplete = present.length === voters(list).length;
  return !isComplete && !canContinue(list, sound) || isKnownLoss(cluster, list, present) ||
    losses.some((loss) => refusesItsReplicas(cluster, { list, present }, loss));
}

/**
 * Whether a reverted server has the newest marker, and MySQL refuses the replicas that it needs. Their
 * executed sets alone show the revert, and an operator's commits would look the same.
 */
function refusesItsReplicas(
  { agents, servers }: SimCluster,
  { list, present }: { readonly list: Membership; readonly present: readonly SimAgent[] },
  { index, rows, gtids }: Loss,
): boolean {
  const { markerTerm, subtract } = compactPositions;
  const markerOf = (one: number) => markerTerm(servers[one]!.position.text(), "");
  const hasEvidence = ({ index, disk: { heard = EMPTY_POSITION } }: SimAgent) =>
    servers[index]!.relay.some((row) => rows.has(row)) || subtract(gtids, heard) !== gtids;
  const others = present.filter((agent) => agent.index !== index);
  const { disk, config } = agents[index]!;
  if (disk.reverted || others.some(hasEvidence)) return false;
  const replicas = others.filter(({ isWitness }) => !isWitness);
  const refused = replicas.filter((one) =>
    servers[index]!.isBehind(servers[one.index]!) && markerOf(one.index) < markerOf(index)
  );
  const k = reducedCount(disk, config.minAcknowledgements) ?? quorum(list).k;
  return refused.length > 0 && replicas.length - refused.length < k;
}

/** Whether these voters can elect a primary and acknowledge its commits without the others. */
function canContinue(list: Membership, agents: readonly SimAgent[]): boolean {
  const certain = agents.filter(({ disk }) => disk.uncertain === null);
  const servers = agents.filter(({ config }) => ackers(list).some(({ id }) => id === config.id));
  const confirms = agents.length > quorum(list).k;
  const canLead = ({ config, disk }: SimAgent) => {
    const lowered = reducedCount({ ...disk, membership: list }, config.minAcknowledgements);
    const k = confirms && lowered !== null ? lowered : quorum(list).k;
    return readOnlyPolicy(config) === null && disk.bootstrap === null && servers.length > k;
  };
  return certain.length >= votesNeeded(list) && servers.some(canLead) &&
    coversReduction(list.reduced, certain.map(({ config }) => config.id));
}

/** Whether a voter knows of a lost transaction that no other voter has. Only a forced failover gives it up. */
function isKnownLoss(
  { checkers, servers }: SimCluster,
  list: Membership,
  present: readonly SimAgent[],
): boolean {
  const { subtract, union } = compactPositions;
  const none = "" as Position;
  const known = present.map(({ state, disk }) => state?.durable ?? disk)
    .flatMap(({ promised, committed = none, heard = none }) => [promised, committed, heard])
    .reduce(union, none);
  return checkers.rows.losses.some(({ index, gtids }) => {
    const kept = present
      .filter((one) => one.index !== index && memberOf(list, one.config.id)?.kind === "voter")
      .map((one) => servers[one.index]!.position.text()).reduce(union, none);
    const gone = subtract(gtids, kept);
    return subtract(gone, known) !== gone;
  });
}

function newestList(agents: readonly SimAgent[]): Membership | null {
  return agents.reduce<Membership | null>(
    (newest, { disk: { membership } }) =>
      membership !== null && isNewer(membership, newest) ? membership : newest,
    null,
  );
}
