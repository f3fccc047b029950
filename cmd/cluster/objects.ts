/** Prints the comparison of objects for `cluster verify`, `cluster add` and `join`. */
import { describe, toJson } from "../../agent/diagnosis/registry/finding.ts";
import {
  compareObjects,
  currentObjectWarnings,
  findingsOfMembers,
} from "../../agent/operations/objects.ts";
import { joinLines, oneLine } from "../../agent/diagnosis/cluster/text.ts";
import type { Output } from "../output/formats.ts";
import type { Cluster, Environment } from "../ports.ts";

const verifyMs = 600_000;

/** The findings as JSON and as text. Those about tables are left to the verification's own report. */
export async function verifyObjects(cluster: Cluster, ids: readonly string[]) {
  const findings = findingsOfMembers(await compareObjects(cluster, ids, verifyMs))
    .filter(({ severity, about }) => severity !== "good" && about !== "table");
  const value = findings.map((finding) => ({ node: finding.node, ...toJson(finding) }));
  const lines = findings.map((finding) => `${finding.node}: ${oneLine(describe(finding))}`);
  return {
    value,
    text: joinLines(lines.length === 0 ? [] : ["", "Objects other than tables:", ...lines]),
  };
}

/** Adds the result of `verifyObjects` to the report of a verification, whose own result is about tables. */
export function withFindings(
  output: Output,
  { value, text }: Awaited<ReturnType<typeof verifyObjects>>,
): Output {
  if (value.length === 0) return output;
  return {
    ...output,
    text: output.text + text,
    value: { ...output.value as object, objects: value },
  };
}

/** For new members. What a longer comparison finds appears in their status. */
export async function warnOfObjects(cluster: Cluster, ids: readonly string[], env: Environment) {
  await Promise.all([...new Set(ids)].map(async (id) => {
    for (const { message } of await currentObjectWarnings(cluster, id) ?? []) {
      env.report(`Warning: ${id}: ${message}`);
    }
  }));
}
