/** Builds the cluster document of GET /cluster and GET /events from the members' status. */
import type { Advice } from "../../../diagnosis/cluster/advice.ts";
import {
  type ClusterView,
  statusesOf,
  type StatusResult,
} from "../../../diagnosis/cluster/gather.ts";
import { pauseOf } from "../../../diagnosis/cluster/verdict.ts";
import type { ClusterDocument, Warning } from "../../../api/schemas.ts";
import { describeSummary, lastVerification } from "../../../operations/verify/report.ts";
import {
  assessMember,
  assessWithAdvice,
  rateReplication,
  rateUpstream,
} from "../../../diagnosis/cluster/assessment.ts";
import { encodeKeys } from "../../../schemas/released_keys.ts";
import { isUnreachableOnlyFromHere } from "../../../diagnosis/cluster/conditions.ts";
import { nextLosses } from "../../../diagnosis/cluster/prediction.ts";
import {
  outageGroup,
  type ProblemGroup,
  problemGroups,
} from "../../../diagnosis/cluster/problem_groups.ts";
import { locateReadAddress } from "../../../diagnosis/cluster/read_address.ts";

export function clusterDocument(
  gathered: ClusterView,
  { at, node, tls, vip, jobs }: Pick<ClusterDocument, "at" | "node" | "tls" | "vip" | "jobs">,
): ClusterDocument {
  const { view, nodes } = gathered;
  const leader = view?.role === "LEADER" ? view : null;
  const { verdict, advice } = assessWithAdvice(gathered);
  const pause = pauseOf(nodes);
  const last = lastVerification(nodes);
  const verification = last &&
    {
      result: last.result,
      endedAt: new Date(last.endedAt).toISOString(),
      message: describeSummary(last),
    };
  const read = locateReadAddress(statusesOf(nodes));
  const tolerance = leader &&
    { failures: leader.tolerance.losses, message: leader.tolerance.message };
  return {
    at,
    node,
    cluster: view?.cluster ?? null,
    term: view?.term ?? 0,
    verdict: { name: verdict.name, message: verdict.message },
    primary: leader?.id ?? null,
    tolerance,
    predictedDowntime: leader?.downtime
      ? { ms: leader.downtime.ms, message: leader.downtime.message }
      : null,
    ...dependsOnPrimary(gathered) && { outageIfPrimaryFails: true },
    pause: pause && { until: pause.until, reason: pause.reason },
    readOnly: view?.readOnly ?? null,
    ...view?.upstream &&
      { upstream: { ...view.upstream, replication: rateUpstream(view.upstream) } },
    ...verification && { verification },
    vip,
    ...read && { readAddress: { address: read.address, holder: read.holders[0] ?? null } },
    tls,
    members: nodes.map((member) => ({
      ...memberDocument(member),
      health: assessMember(gathered, member).rating,
      ...member.id !== leader?.id && { replication: rateReplication(gathered, member) },
    })),
    warnings: advice.map(warningOf),
    problems: [...problemGroups(gathered), outageGroup(gathered, verdict.name)]
      .filter(({ steps }) => steps.length > 0).map(problemOf),
    jobs,
  };
}

/** Whether no failover would restore writes. False if that is unknown from here. */
function dependsOnPrimary(gathered: ClusterView): boolean {
  if (gathered.view === null) return false;
  if (gathered.nodes.some((node) => isUnreachableOnlyFromHere(gathered, node))) return false;
  const loss = nextLosses(gathered).find(({ node }) => node === gathered.view.id);
  return loss !== undefined && loss.then !== "another_leads";
}

export function memberDocument(
  node: StatusResult,
): Omit<ClusterDocument["members"][number], "health"> {
  const { id } = node;
  return "ok" in node
    ? { id, answered: true, error: null, status: encodeKeys(node.ok) }
    : { id, answered: false, error: node.failed.message, status: null };
}

export function warningOf({ node, name, message, fix }: Advice): Warning {
  return { node, name, message, fix: fix ?? null };
}

function problemOf({ title, nodes, steps }: ProblemGroup) {
  return {
    title,
    nodes,
    steps: steps.map(({ nodes, message, instruction, fix = null }) => ({
      nodes,
      message: instruction === undefined ? message : `${instruction}:`,
      fix,
    })),
  };
}

/** Changes when an operator would notice a difference, but not with every transaction or second of uptime. */
export function fingerprintOf(
  { verdict, term, vip, readAddress, members, warnings, jobs }: ClusterDocument,
): string {
  const states = members.map(({ id, status }) => {
    if (status === null) return id;
    const { role, leader, mysql: { state, option, receiverRunning, applierRunning } } = status;
    return [id, role, leader, state, option, receiverRunning, applierRunning];
  });
  const names = warnings.map(({ node, name }) => [node, name]);
  return JSON.stringify([
    verdict,
    term,
    vip,
    readAddress,
    states,
    names,
    jobs.map(({ node, number, step }) => [node, number, step]),
  ]);
}
