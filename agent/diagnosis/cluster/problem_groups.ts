/** The problems for `xenon status` and the dashboard: each once, the worst first, with its remedy. */
import { checkOf, severityOf } from "../registry/checks.ts";
import { causeTitles, named, titleOf } from "../registry/problems.ts";
import type { Advice, Remedy } from "./advice.ts";
import { clusterAdvice } from "./assessment.ts";
import { type ClusterView, type StatusResult, withLocalNode } from "./gather.ts";
import { type Problem, problemsOf } from "./member_problems.ts";
import { outageAdvice, replacementAdvice } from "./outage_advice.ts";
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

interface Entry extends ProblemGroup {
  /** Lower is worse. */
  readonly rank: number;
  /** Shown after the remedies. */
  readonly lastResorts?: readonly Step[];
}

const isInVerdict = named("writes_wait", "quorum_silent", "election_pending");

/** Empty for a healthy cluster. */
export function problemGroups(gathered: ClusterView): readonly ProblemGroup[] {
  const entries = [
    ...withLocalNode(gathered).nodes.flatMap((node) =>
      problemsOf(node, gathered).filter((problem) => !isInVerdict(problem))
        .map((problem) => memberEntry(node, problem, gathered))
    ),
    ...clusterAdvice(gathered).map((advice) => clusterEntry(advice, gathered)),
  ].sort((one, other) => one.rank - other.rank);
  return [...Map.groupBy(entries, ({ title }) => title)].map(([title, group]) => {
    const nodes = nodesOf(group);
    // The members' own details come before the remedy that they share.
    const { own = [], shared = [] } = Object.groupBy(
      merged(group.flatMap(({ steps }) => steps)),
      (step) => step.nodes.length === nodes.length ? "shared" : "own",
    );
    const last = merged(group.flatMap(({ lastResorts = [] }) => lastResorts));
    return { title, nodes, steps: [...own, ...shared, ...last] };
  });
}

/** It has steps only during an outage. A host is replaced after that. */
export function outageGroup(gathered: ClusterView, name: Verdict["name"]): ProblemGroup {
  const advice = outageAdvice(gathered, { name }).filter((one) => !named("host_replacement")(one));
  return { title: "If that does not restore writes", nodes: [], steps: merged(advice.map(stepOf)) };
}

function memberEntry(member: StatusResult, problem: Problem, gathered: ClusterView): Entry {
  const nodes = [member.id];
  const { name, state, deferred } = problem;
  const isWarning = "ok" in member && member.ok.warnings.some((warning) => warning.name === name);
  const title = isWarning ? checkOf(name)?.title : causeTitles.get(name) ?? state?.[1];
  const remedies = deferred
    ? [deferred.message, deferred.when].map((message) => ({ message, deferredFix: deferred.fix }))
    : [problem];
  const level = state?.[0] === "bad" ? 0 : levelOf(name, isWarning);
  return {
    title: title ?? titleOf("replica_not_ready"),
    nodes,
    // A fault of the primary affects clients now.
    rank: member.id === gathered.view?.leader && level < 2 ? level - 2 : level,
    steps: [{ message: isWarning ? "" : causeOf(member, name) }, ...remedies].map((step) => ({
      ...step,
      nodes,
    })),
    lastResorts: replacementAdvice(gathered, member).map(stepOf),
  };
}

/** A check whose severity is only a warning is listed last. */
function levelOf(name: string, isWarning: boolean): number {
  if (!isWarning) return 2;
  return severityOf(name) === "error" ? 1 : 3;
}

/** The details that a title lacks, such as a network error or a GTID set. */
function causeOf(member: StatusResult, name: string): string {
  if ("failed" in member) return name === "agent_unreachable" ? member.failed.message : "";
  const { message = "", reasons: [reason] = [] } = member.ok.ineligible ?? {};
  // The messages of the other reasons repeat the title or the remedy.
  const hasDetails = reason !== undefined && "transactions" in reason && name !== "left_out";
  return hasDetails && reason.name === name && causeTitles.has(name) ? message : "";
}

function clusterEntry(advice: Advice, { view }: ClusterView): Entry {
  const details: Readonly<Record<string, string>> = {
    switchover_refused: describeSchedule(view),
    redundancy_reduced: describeReduction(view),
  };
  const message = details[advice.name] ?? "";
  const steps = [{ message, nodes: [] }, { ...advice, nodes: [] }];
  return { title: titleOf(advice.name), nodes: [], rank: 4, steps };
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
