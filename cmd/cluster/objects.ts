/** Prints the comparison of objects for `cluster verify`, `cluster add` and `join`. */
import { roundDeadlineMs } from "../../agent/diagnosis/cluster/gather.ts";
import { describeUnlogged } from "../../raft/model/reason_messages.ts";
import { callPeer } from "../../agent/transport/rpc/calls.ts";
import { describe, toJson } from "../../agent/diagnosis/registry/finding.ts";
import {
  compareObjects,
  compareSuccessor,
  currentObjectWarnings,
  findingsOfMembers,
} from "../../agent/operations/objects.ts";
import { joinLines, oneLine } from "../../agent/diagnosis/cluster/text.ts";
import type { VerifySummary } from "../../agent/schemas/verify.ts";
import { CommandError } from "../exit.ts";
import type { Output } from "../output/formats.ts";
import type { Cluster, Environment } from "../ports.ts";

const verifyMs = 600_000;

/**
 * The findings as JSON and as text, and the result together with `ofTables`. Findings about tables are
 * left to the verification's own report.
 */
export async function verifyObjects(
  cluster: Cluster,
  ids: readonly string[],
  ofTables: VerifySummary["result"],
  report: (line: string) => void,
) {
  const findings = findingsOfMembers(await compareObjects(cluster, ids, verifyMs, { report }))
    .filter(({ severity, about }) => severity !== "good" && about !== "table");
  const value = findings.map((finding) => ({ node: finding.node, ...toJson(finding) }));
  const lines = findings.map((finding) => `${finding.node}: ${oneLine(describe(finding))}`);
  const has = (name: string) => value.filter((finding) => finding.name === name);
  const differs = ofTables === "different" ||
    has("objects_differ").some(({ severity }) => severity !== "note");
  const otherwise = has("objects_not_compared").length > 0 ? "incomplete" : ofTables;
  return {
    value,
    result: differs ? "different" : otherwise,
    text: joinLines(lines.length === 0 ? [] : ["", "Objects other than tables:", ...lines]),
  } as const;
}

/** Adds the result of `verifyObjects` to the report of a verification. */
export function withFindings(
  output: Output,
  { value, text, result }: Awaited<ReturnType<typeof verifyObjects>>,
): Output {
  if (value.length === 0) return output;
  return {
    ...output,
    text: output.text + text,
    value: { ...output.value as object, result, objects: value },
  };
}

/** Before this host asks for the primary's role. Without a primary, nothing is compared. */
export async function requireEqualObjects(cluster: Cluster): Promise<void> {
  const { refusal = null } = await compareSuccessor(cluster, cluster.local) ?? {};
  if (refusal === null) return;
  // Neither a repair of the objects nor --force would help.
  const call = { method: "node.status", params: {}, deadlineMs: roundDeadlineMs } as const;
  const status = await callPeer(cluster, cluster.local, call);
  if ("ok" in status && status.ok.lacksUnlogged) {
    const rows = oneLine(describeUnlogged(status.ok.lacksUnlogged));
    const message = `Cannot make this node the primary: it lacks ${rows}`;
    throw new CommandError(message, { next: "copy them as xenon why advises" });
  }
  throw new CommandError(`Cannot make this node the primary: ${oneLine(refusal)}`, {
    next: "repair the difference, and repeat the command",
  });
}

/** For new members. What a longer comparison finds appears in their status. */
export async function warnOfObjects(cluster: Cluster, ids: readonly string[], env: Environment) {
  await Promise.all([...new Set(ids)].map(async (id) => {
    for (const { message } of await currentObjectWarnings(cluster, id) ?? []) {
      env.report(`Warning: ${id}: ${message}`);
    }
  }));
}
