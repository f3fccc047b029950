/** How findings are printed: the worst first, each with its fix. */
import { bySeverity, type Finding, type Severity } from "../../agent/doctor/finding.ts";
import { plural } from "../../lib/plural.ts";
import { wrap } from "../output/blocks.ts";
import type { Facts } from "../output/facts.ts";

/** What a check found, and where. */
export interface Found extends Omit<Finding, "name"> {
  /** One of ours, or that of a trouble which an agent knows. */
  readonly name: string;
  /** Empty for the whole cluster. */
  readonly node: string;
}

export interface Shown {
  readonly findings: readonly Found[];
  /** List what is good too. */
  readonly all: boolean;
  readonly columns: number | null;
  /** What is left to do, below everything. */
  readonly next: readonly string[];
}

const titles: Readonly<Record<Severity, string>> = {
  error: "Errors",
  warning: "Warnings",
  note: "Notes",
  good: "Good",
};
const indent = "  ";

/** Everything that was found, in all forms. */
export function shownFindings(shown: Shown): Facts {
  const sorted = bySeverity(shown.findings);
  const bad = sorted.filter(({ severity }) => severity !== "good");
  const listed = shown.all ? sorted : bad;
  return {
    text: textOf(shown, listed),
    table: {
      header: ["Severity", "Node", "Name", "About", "Sentence", "Fix"],
      rows: listed.map((one) => [
        one.severity,
        one.node,
        one.name,
        one.about,
        one.sentence,
        one.fix ?? "",
      ]),
    },
    value: {
      good: !needsWork(shown.findings),
      findings: bad.map(valueOf),
      checks: sorted.filter(({ severity }) => severity === "good").map(valueOf),
    },
  };
}

/** Is anything wrong? Notes are none. */
export function needsWork(findings: readonly Pick<Finding, "severity">[]): boolean {
  return findings.some(({ severity }) => severity === "error" || severity === "warning");
}

function valueOf({ node, severity, name, about, sentence, fix, restart = false }: Found) {
  return { node, severity, name, about, sentence, fix, restart };
}

function textOf({ findings, columns, next }: Shown, listed: readonly Found[]): string {
  const lines = [verdictOf(findings)];
  const nodes = new Set(findings.map(({ node }) => node).filter((node) => node !== ""));
  for (const [severity, title] of Object.entries(titles)) {
    const own = listed.filter((one) => one.severity === severity);
    if (own.length === 0) continue;
    lines.push("", title);
    // What several hosts have in common is said once.
    for (const alike of Map.groupBy(own, ({ sentence, fix }) => `${sentence}\n${fix}`).values()) {
      const [first] = alike;
      if (first === undefined) continue;
      const whole = whereOf(alike, nodes.size) + first.sentence;
      lines.push(...columns === null ? [indent + whole] : wrap(whole, columns, indent));
      // Never wrapped, as it is copied.
      if (first.fix !== null) lines.push(`${indent}${indent}${first.fix}`);
    }
  }
  if (next.length > 0) lines.push("", ...next);
  return lines.map((line) => `${line}\n`).join("");
}

/** One host needs no name. */
function whereOf(alike: readonly Found[], hosts: number): string {
  const own = alike.map(({ node }) => node).filter((node) => node !== "");
  if (hosts < 2 || own.length === 0) return "";
  const all = hosts === 2 ? "both hosts" : `all ${hosts} hosts`;
  return `${own.length === hosts ? all : own.join(" and ")}: `;
}

function verdictOf(findings: readonly Found[]): string {
  const count = (severity: Severity) => findings.filter((one) => one.severity === severity).length;
  const bad = (["error", "warning", "note"] as const).map((severity) =>
    [count(severity), severity] as const
  ).filter(([number]) => number > 0).map(([number, severity]) => plural(number, severity));
  const good = `${plural(count("good"), "check")} passed`;
  return bad.length === 0 ? `Nothing to mend: ${good}` : `${bad.join(", ")}; ${good}`;
}
