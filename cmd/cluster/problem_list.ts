/** Prints the problems in `xenon status`. */
import type { ClusterView } from "../../agent/diagnosis/cluster/gather.ts";
import {
  outageGroup,
  type ProblemGroup,
  problemGroups,
} from "../../agent/diagnosis/cluster/problem_groups.ts";
import { listed, oneLine } from "../../agent/diagnosis/cluster/text.ts";
import type { Verdict } from "../../agent/diagnosis/cluster/verdict.ts";
import type { MemberNames } from "../../lib/member_names.ts";
import { fill, wordsOf, wrap } from "../output/blocks.ts";

interface Options {
  readonly verdict: Verdict["name"];
  readonly names: MemberNames;
  readonly columns: number;
}

/** Empty for a healthy cluster. */
export function problemLines(gathered: ClusterView, options: Options): readonly string[] {
  const problems = problemGroups(gathered)
    .flatMap((group, at) => groupLines(group, `${at + 1}.`.padEnd(3), options));
  const outage = outageGroup(gathered, options.verdict);
  const steps = outage.steps.flatMap(({ nodes, message, fix }) => {
    const text = options.names.inText(`On ${listed(nodes, "or")}, ${message}`);
    return hanging("-  ", wordsOf(text, fix), options.columns);
  });
  const lines = [
    ...problems.length > 0 ? ["", "Problems, worst first", ...problems] : [],
    ...steps.length > 0 ? ["", outage.title, ...steps] : [],
  ];
  const more = '"xenon why" adds the status messages, and what the next failure would do.';
  return lines.length === 0 ? [] : [...lines, "", ...wrap(more, options.columns)];
}

/** A step that applies to only some of the group's members starts with their names. */
function groupLines(group: ProblemGroup, number: string, { names, columns }: Options) {
  const namesOf = (nodes: readonly string[]) => nodes.map((id) => names.of(id)).join(", ");
  const steps = group.steps.flatMap(({ nodes, message, deferredFix, fix, sql }) => {
    const text = nodes.length === group.nodes.length ? message : `${namesOf(nodes)}: ${message}`;
    const words = wordsOf(names.inText(oneLine(text)), deferredFix ?? fix ?? sql);
    return hanging("   - ", words, columns);
  });
  const heading = [namesOf(group.nodes), group.title].filter(Boolean).join(": ");
  return [...hanging(number, wordsOf(heading), columns), ...steps];
}

/** Starts with `marker`, and indents the further lines by its width. */
function hanging(marker: string, words: readonly string[], columns: number): readonly string[] {
  return fill(words, columns, " ".repeat(marker.length))
    .map((line, at) => at === 0 ? marker + line.trimStart() : line);
}
