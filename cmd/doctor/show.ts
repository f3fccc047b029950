/** Prints the findings of `xenon doctor`, the most severe first, each with its fix. */
import { type Finding, toJson } from "../../agent/diagnosis/registry/finding.ts";
import { severities } from "../../agent/schemas/checks.ts";
import type { MemberNames } from "../../lib/member_names.ts";
import { plural } from "../../lib/text.ts";
import { wrap } from "../output/blocks.ts";
import type { Output } from "../output/formats.ts";
import { fromReleased } from "../../agent/schemas/released_keys.ts";
import { joinLines } from "../../agent/diagnosis/cluster/text.ts";

/** `node` is empty for a finding about the whole cluster. */
export type NodeFinding = Finding<string> & { readonly node: string };

export interface Report {
  readonly findings: readonly NodeFinding[];
  readonly names: MemberNames;
  /** Also list the checks that passed. */
  readonly all: boolean;
  readonly columns: number | null;
  /** The next steps, printed last. */
  readonly next: readonly string[];
}

const titles = { error: "Errors", warning: "Warnings", note: "Notes", good: "Good" };

export function shownFindings(report: Report): Output {
  const rows = report.findings.map((finding) => ({ node: finding.node, ...toJson(finding) }));
  const of = (severity: string) => rows.filter((row) => row.severity === severity);
  const failed = severities.filter((severity) => severity !== "good" && of(severity).length > 0);
  const listed = report.all && of("good").length > 0 ? [...failed, "good" as const] : failed;
  const groups = (severity: string) => groupsOf(of(severity).map(fromReleased));
  const passed = `${plural(groups("good").length, "check")} passed`;
  const counts = failed.map((severity) => plural(groups(severity).length, severity)).join(", ");
  const lines = [
    counts === "" ? `No problems found: ${passed}` : `${counts}; ${passed}`,
    ...listed.flatMap((
      severity,
    ) => ["", titles[severity], ...linesOf(groups(severity), report)]),
    ...report.next.length > 0 ? ["", ...report.next] : [],
  ];
  return {
    text: joinLines(lines),
    table: {
      header: ["Severity", "Node", "Name", "About", "Sentence", "Fix"],
      rows: listed.flatMap(of).map(({ severity, node, name, about, sentence, fix }) => {
        return [severity, node, name, about, sentence, fix ?? ""];
      }),
    },
    value: { good: !needsWork(report.findings), findings: failed.flatMap(of), checks: of("good") },
  };
}

/** Whether there is an error or a warning. */
export function needsWork(findings: readonly Finding<string>[]): boolean {
  return findings.some((finding) => ["error", "warning"].includes(toJson(finding).severity));
}

type Group = readonly NodeFinding[];

/** A finding that several hosts share is printed and counted once. */
function groupsOf(findings: readonly NodeFinding[]): readonly Group[] {
  return [...Map.groupBy(findings, ({ message, fix }) => `${message}\n${fix}`).values()];
}

function linesOf(
  groups: readonly Group[],
  { findings, names, columns }: Report,
): readonly string[] {
  const nodesOf = (
    list: readonly NodeFinding[],
  ) => [...new Set(list.map(({ node }) => node).filter(Boolean))];
  const hosts = nodesOf(findings).length;
  return groups.flatMap((group) => {
    const nodes = nodesOf(group);
    const { message = "", fix = null, name } = group[0] ?? {};
    const all = hosts === 2 ? "both hosts" : `all ${hosts} hosts`;
    const where = nodes.length === hosts ? all : nodes.map((id) => names.of(id)).join(" and ");
    // That check is about the address itself.
    const named = name === "agent_port" ? message : names.inText(message);
    const text = hosts < 2 || where === "" ? named : `${where}: ${named}`;
    // The fix is never wrapped, so that it can be copied.
    return [
      ...columns === null ? [`  ${text}`] : wrap(text, columns, "  "),
      ...fix ? [`    ${names.inText(fix)}`] : [],
    ];
  });
}
