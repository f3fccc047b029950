/** Combines the errors and warnings about a configuration and its files into one list. */
import {
  aboutFile,
  type ConfigMessage,
  describeConfigMessage,
  type DetailedResult,
  type FileFindings,
} from "./config.ts";

/** A "problem" prevents the agent from starting or reloading. */
export interface ConfigFinding extends ConfigMessage {
  readonly severity: "problem" | "warning";
}

/** Problems first. */
export function findingsOf(read: DetailedResult, files: FileFindings): readonly ConfigFinding[] {
  const list = (severity: ConfigFinding["severity"], remarks: readonly ConfigMessage[]) =>
    remarks.map((remark): ConfigFinding => ({ severity, ...remark }));
  const unit = files.unit === undefined ? [] : [files.unit];
  return [
    ...list("problem", read.kind === "wrong" ? read.problems : []),
    ...list("problem", files.problems.map(aboutFile)),
    ...list("warning", read.kind === "config" ? read.warnings : []),
    ...list("warning", [...files.warnings, ...unit].map(aboutFile)),
  ];
}

/** `problem: /etc/xenon/xenon.toml:12:1 raft.witness: message`. */
export function describeFinding(path: string, finding: ConfigFinding): string {
  return `${finding.severity}: ${describeConfigMessage(path, finding)}`;
}

export function countProblems(findings: readonly Pick<ConfigFinding, "severity">[]): number {
  return findings.filter(({ severity }) => severity === "problem").length;
}
