/** The problems for `xenon status` and the dashboard: each once, the worst first, with its remedy. */
import { causeTitles, named, titleOf } from "../registry/problems.ts";
import type { Advice, Remedy } from "./advice.ts";
import { clusterAdvice } from "./assessment.ts";
import { type ClusterView, type StatusResult, withFormerMembers } from "./gather.ts";
import { replacementAdvice } from "./join_advice.ts";
import { outageAdvice } from "./outage_advice.ts";
import { isInVerdict, type MemberProblem, rankedProblems } from "./ranking.ts";
import { describeSchedule, type Verdict } from "./verdict.ts";
import { describeReduction } from "./redundancy.ts";

export interface ProblemGroup {
  readonly title: string;
  /** Empty for the whole cluster. */
  readonly nodes: readonly string[];
  readonly steps: readonly Step[];
}

/** A detail or a remedy, with the members to which it applies. */
export interface Step extends Remedy {
  readonly nodes: readonly string[];
  /** A command in the message that cannot run now. */
  readonly deferredFix?: string;
}

/** Empty for a healthy cluster. */
export function problemGroups(gathered: ClusterView): readonly ProblemGroup[] {
  const ofMembers = [...rankedProblems(withFormerMembers(gathered))].flatMap(([title, all]) => {
    const group = all.filter(({ problem }) => !isInVerdict(problem));
    const nodes = [...new Set(group.map(({ member }) => member.id))];
    // The members' own details come before the remedy that they share.
    const { own = [], shared = [] } = Object.groupBy(
      merged(group.flatMap(memberSteps)),
      (step) => step.nodes.length === nodes.length ? "shared" : "own",
    );
    const last = group.flatMap(({ member }) => replacementAdvice(gathered, member)).map(stepOf);
    return nodes.length > 0 ? [{ title, nodes, steps: [...own, ...shared, ...merged(last)] }] : [];
  });
  return [...ofMembers, ...clusterAdvice(gathered).map((advice) => clusterGroup(advice, gathered))];
}

/** It has steps only during an outage. A host is replaced after that. */
export function outageGroup(gathered: ClusterView, name: Verdict["name"]): ProblemGroup {
  const advice = outageAdvice(gathered, { name }).filter((one) => !named("host_replacement")(one));
  return { title: "If that does not restore writes", nodes: [], steps: merged(advice.map(stepOf)) };
}

function memberSteps({ member, problem, isWarning }: MemberProblem): readonly Step[] {
  const { name, deferred } = problem;
  const remedies = deferred
    ? [deferred.message, deferred.when].map((message) => ({ message, deferredFix: deferred.fix }))
    : [problem];
  return [{ message: isWarning ? "" : causeOf(member, name) }, ...remedies]
    .map((step) => ({ ...step, nodes: [member.id] }));
}

/** The details that a title lacks, such as a network error or a GTID set. */
function causeOf(member: StatusResult, name: string): string {
  if ("failed" in member) return name === "agent_unreachable" ? member.failed.message : "";
  const { message = "", reasons: [reason] = [] } = member.ok.ineligible ?? {};
  // The messages of the other reasons repeat the title or the remedy.
  const hasDetails = reason !== undefined && "transactions" in reason && name !== "left_out";
  return hasDetails && reason.name === name && causeTitles.has(name) ? message : "";
}

function clusterGroup(advice: Advice, { view }: ClusterView): ProblemGroup {
  const details: Readonly<Record<string, string>> = {
    switchover_refused: describeSchedule(view),
    redundancy_reduced: describeReduction(view),
  };
  const message = details[advice.name] ?? "";
  const steps = [{ message, nodes: [] }, { ...advice, nodes: [] }];
  return { title: titleOf(advice.name), nodes: [], steps: merged(steps) };
}

function stepOf(advice: Advice): Step {
  return { ...advice, nodes: [advice.node] };
}

/** Each message once, with all its members. Its command is offered only if it can run for all. */
function merged(steps: readonly Step[]): readonly Step[] {
  const byMessage = Map.groupBy(steps.filter(({ message }) => message), ({ message }) => message);
  return [...byMessage.values()].map((same) => ({
    ...same.find(({ deferredFix }) => deferredFix) ?? same[0]!,
    nodes: nodesOf(same),
  }));
}

function nodesOf(list: readonly Pick<Step, "nodes">[]): readonly string[] {
  return [...new Set(list.flatMap(({ nodes }) => nodes))];
}
