/** The advice to replace a member. It asks the plan of `xenon join` whether the command can run. */
import type { NodeStatus } from "../../schemas/status.ts";
import { isUnreachable } from "../../transport/rpc/calls.ts";
import { commands } from "../registry/commands.ts";
import { type Advice, remedy } from "./advice.ts";
import {
  commitsWait,
  hasServingPrimary,
  isUnreachableOnlyFromHere,
  reachesQuorum,
} from "./conditions.ts";
import { type ClusterView, type Gathered, isTooOld, type StatusResult } from "./gather.ts";
import { dataOfMember } from "./join_facts.ts";
import { remainingSteps } from "./join_plan.ts";
import { hasVacancy } from "./redundancy.ts";

/**
 * Whether a member without its state file should give up its extra transactions. It could join with
 * errant ones, but commits might then need it, which would prevent its rebuild.
 */
export function discardsData(own: NodeStatus): boolean {
  return dataOfMember(own).kind === "foreign" || own.mayHaveDiverged === true;
}

/**
 * When `join --replace` can run for the member `replace`; null if it can now. It runs on `own`, or
 * on a new host.
 */
export function replacementCondition(
  cluster: Gathered,
  replace: string,
  own: NodeStatus | null,
): string | null {
  const witness = own === null ? replace === cluster.view.witness : own.role === "WITNESS";
  const data = own === null ? { kind: "empty" } as const : dataOfMember(own);
  const steps = remainingSteps({
    local: own?.id ?? "",
    configured: { path: "", witness, superIdle: false },
    request: { replace, discardData: own !== null && discardsData(own) },
    progress: { contacts: [], prepared: false, replace },
    cluster,
    own,
    data,
    done: new Map(),
    date: 0,
  });
  for (const step of steps) {
    if (step.kind === "refuse") return step.obstacle.until ?? `once you ${step.obstacle.next}`;
    if (step.kind !== "record") return step.kind === "wait" ? "once writes are back" : null;
  }
  return null;
}

/** For a member with a problem: how to do without a host that is down, or whose join has failed. */
export function replacementAdvice(known: ClusterView, node: StatusResult): readonly Advice[] {
  const { view, nodes } = known;
  if (view === null || nodes.some(isTooOld)) return [];
  const cluster = { view, nodes };
  const advice = { node: node.id, name: "host_replacement" };
  const isLearner = view.learners?.includes(node.id) === true && !hasVacancy(view);
  const mayRemove = hasServingPrimary(known) && reachesQuorum(cluster) && !commitsWait(view);
  const remove = `xenon cluster remove ${node.id}`;
  if ("ok" in node) {
    const message = `if its join has failed and will not be repeated, run "${remove}" on a member`;
    return isLearner && mayRemove ? [{ ...advice, message }] : [];
  }
  if (!isUnreachable(node.failed) || isUnreachableOnlyFromHere(cluster, node)) return [];
  const what = "it has no vote. If its host is permanently lost and needs no successor, remove it";
  const removal = mayRemove ? [{ ...advice, ...remedy(what, remove), on: view.id }] : [];
  if (isLearner) return removal;
  if (replacementCondition(cluster, node.id, null) !== null) return [];
  const how = 'if its host is permanently lost, run "xenon invite HOST" on a member, ' +
    "and then on the new host";
  const { line } = commands.replace(node.id, { witness: node.id === view.witness });
  const isIdle = view.idle.includes(node.id) && !view.learners?.includes(node.id);
  return [{ ...advice, ...remedy(how, line) }, ...isIdle ? removal : []];
}
