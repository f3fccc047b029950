/** The problems in `xenon status`: each once, the worst first, with its members and its remedy. */
import { checkOf, severityOf } from "../../agent/diagnosis/registry/checks.ts";
import type { Advice } from "../../agent/diagnosis/cluster/advice.ts";
import { clusterAdvice } from "../../agent/diagnosis/cluster/assessment.ts";
import {
  type ClusterView,
  type StatusResult,
  withLocalNode,
} from "../../agent/diagnosis/cluster/gather.ts";
import { type Problem, problemsOf } from "../../agent/diagnosis/cluster/member_problems.ts";
import { outageAdvice, replacementAdvice } from "../../agent/diagnosis/cluster/outage_advice.ts";
import { oneLine } from "../../agent/diagnosis/cluster/text.ts";
import { describeSchedule, type Verdict } from "../../agent/diagnosis/cluster/verdict.ts";
import { fill, wordsOf, wrap } from "../output/blocks.ts";
import type { MemberNames } from "../../lib/member_names.ts";
import { causeTitles, named, titleOf } from "../../agent/diagnosis/registry/problems.ts";

/** The verdict says the same. */
const isInVerdict = named("writes_wait", "quorum_silent", "election_pending");

interface Options {
  readonly verdict: Verdict["name"];
  readonly names: MemberNames;
  readonly columns: number;
}

interface Paragraph {
  /** Empty for the whole cluster. */
  readonly node: string;
  readonly text: string;
  readonly command?: string | undefined;
}

interface Entry {
  readonly node: string;
  readonly title: string;
  /** Lower is worse. */
  readonly rank: number;
  readonly paragraphs: readonly Paragraph[];
  /** Shown after the remedies. */
  readonly lastResorts?: readonly Paragraph[];
}

/** Empty for a healthy cluster. */
export function problemLines(gathered: ClusterView, options: Options): readonly string[] {
  const entries = [
    ...withLocalNode(gathered).nodes.flatMap((node) =>
      problemsOf(node, gathered).filter((problem) => !isInVerdict(problem))
        .map((problem) => memberEntry(node, problem, gathered))
    ),
    ...clusterAdvice(gathered).map((advice) => clusterEntry(advice, gathered)),
  ].sort((one, other) => one.rank - other.rank);
  const problems = [...Map.groupBy(entries, ({ title }) => title).values()]
    .flatMap((group, at) => groupLines(group, `${at + 1}.`.padEnd(3), options));
  // A host is replaced only after the outage.
  const steps = outageAdvice(gathered, { name: options.verdict })
    .filter(({ name }) => name !== "host_replacement")
    .flatMap(({ node, message, fix }) => {
      const text = options.names.inText(`On ${node}, ${message}`);
      return hanging("-  ", wordsOf(text, fix), options.columns);
    });
  const lines = [
    ...problems.length > 0 ? ["", "Problems, worst first", ...problems] : [],
    ...steps.length > 0 ? ["", "If that does not restore writes", ...steps] : [],
  ];
  const more = '"xenon why" adds the status messages, and what the next failure would do.';
  return lines.length === 0 ? [] : [...lines, "", ...wrap(more, options.columns)];
}

function memberEntry(member: StatusResult, problem: Problem, gathered: ClusterView): Entry {
  const { id: node } = member;
  const isPrimary = node === gathered.view?.leader;
  const { name, state, deferred } = problem;
  const isWarning = "ok" in member && member.ok.warnings.some((warning) => warning.name === name);
  const check = checkOf(name)?.title;
  const command = deferred?.fix ?? problem.fix ?? problem.sql;
  const texts = [
    isWarning ? "" : causeOf(member, name),
    deferred?.message ?? problem.message,
    deferred?.when ?? "",
  ];
  const level = state?.[0] === "bad" ? 0 : levelOf(name, isWarning);
  return {
    node,
    title: (isWarning ? check : causeTitles.get(name) ?? state?.[1]) ?? "Not ready for a failover",
    // A fault of the primary affects clients now.
    rank: isPrimary && level < 2 ? level - 2 : level,
    paragraphs: texts.filter(Boolean).map((text) => ({ node, text, command })),
    lastResorts: replacementAdvice(gathered, member).map(({ message, fix }) => ({
      node,
      text: message,
      command: fix,
    })),
  };
}

/** The details that a title lacks, such as a network error or a GTID set. */
function causeOf(member: StatusResult, name: string): string {
  if ("failed" in member) return name === "agent_unreachable" ? member.failed.message : "";
  const { message = "", reasons: [reason] = [] } = member.ok.ineligible ?? {};
  // The messages of the other reasons repeat the title or the remedy.
  const hasDetails = reason !== undefined && "transactions" in reason && name !== "left_out";
  return hasDetails && reason.name === name && causeTitles.has(name) ? message : "";
}

function clusterEntry({ name, message, fix }: Advice, { view }: ClusterView): Entry {
  const texts = [name === "switchover_refused" ? describeSchedule(view) : "", message];
  const paragraphs = texts.filter(Boolean).map((text) => ({ node: "", text, command: fix }));
  return { node: "", title: titleOf(name), rank: 4, paragraphs };
}

/** A paragraph that applies to only some of the group's members starts with their names. */
function groupLines(group: readonly Entry[], number: string, { names, columns }: Options) {
  const namesOf = (list: readonly { readonly node: string }[]) =>
    [...new Set(list.map(({ node }) => names.of(node)))].join(", ");
  const all = namesOf(group);
  const same = [...Map.groupBy(group.flatMap((one) => one.paragraphs), ({ text }) => text)];
  // The members' own details come before the remedy that they share.
  const { own = [], shared = [] } = Object.groupBy(
    same,
    ([, members]) => namesOf(members) === all ? "shared" : "own",
  );
  const last = Map.groupBy(group.flatMap((one) => one.lastResorts ?? []), ({ text }) => text);
  const paragraphs = [...own, ...shared, ...last].flatMap(([text, members]) => {
    const some = namesOf(members);
    const shown = names.inText(oneLine(some === all ? text : `${some}: ${text}`));
    const words = wordsOf(shown, members[0]?.command);
    return hanging("   - ", words, columns);
  });
  const heading = [all, group[0]?.title].filter(Boolean).join(": ");
  return [...hanging(number, wordsOf(heading), columns), ...paragraphs];
}

/** Starts with `marker`, and indents the further lines by its width. */
function hanging(marker: string, words: readonly string[], columns: number): readonly string[] {
  return fill(words, columns, " ".repeat(marker.length))
    .map((line, at) => at === 0 ? marker + line.trimStart() : line);
}

/** A check that is only a warning does not affect the next failover, so it is listed last. */
function levelOf(name: string, isWarning: boolean): number {
  if (!isWarning) return 2;
  return severityOf(name) === "error" ? 1 : 3;
}
