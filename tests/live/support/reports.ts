/** What xenon reports, by the names and identifiers that stay the same when a message is reworded. */
import assert from "node:assert/strict";
import type { Change } from "../../../agent/diagnosis/cluster/changes.ts";
import type { CheckName } from "../../../agent/diagnosis/registry/checks.ts";
import type { Diagnostics } from "../../../agent/schemas/checks.ts";
import type { Disturbance, HistoryEvent } from "../../../agent/schemas/history.ts";
import type { Released } from "../../../agent/schemas/released_keys.ts";
import type { ReleasedStatus } from "../../../agent/schemas/status.ts";
import { fixedMessages, type ReasonName } from "../../../raft/model/reason.ts";
import type { ClusterNode } from "../../../sandbox/cluster_node.ts";
import { waitFor } from "../../../sandbox/wait.ts";

interface Reports {
  /** `checks` are those that passed. */
  doctor: Record<"findings" | "checks", Diagnostics["findings"]>;
  history: {
    readonly changes: readonly Released<Change>[];
    readonly disturbances: readonly Disturbance[];
    readonly events: readonly HistoryEvent[];
  };
  why: { readonly advice: readonly { readonly name: string }[] };
}

/** Matches a line with these members, files, tables, settings or commands, in this order. */
export function naming(...identifiers: readonly string[]): RegExp {
  return new RegExp(identifiers.map(RegExp.escape).join(".*"));
}

/** The JSON output of a command, whatever its exit code. */
export async function reportOf<Command extends keyof Reports>(
  node: ClusterNode,
  command: Command,
): Promise<Reports[Command]> {
  const { stdoutTail, stderrTail } = await node.xenon([command, "-o", "json"]);
  assert.notEqual(stdoutTail, "", stderrTail);
  return JSON.parse(stdoutTail);
}

export async function waitForReport<Command extends keyof Reports>(
  node: ClusterNode,
  command: Command,
  matches: (report: Reports[Command]) => unknown,
): Promise<void> {
  let report: Reports[Command];
  await waitFor(async () => {
    report = await reportOf(node, command);
    return matches(report);
  }, () => `${matches} is false for ${JSON.stringify(report)}`);
}

/** Waits for an entry of this kind among the history's other changes. */
export function waitForEvent(node: ClusterNode, kind: string, about = /./): Promise<void> {
  const matches = (event: HistoryEvent) => event.kind === kind && about.test(event.message);
  return waitForReport(node, "history", ({ events }) => events.some(matches));
}

export async function waitForWarning(node: ClusterNode, check: CheckName, about = /./) {
  await node.waitForStatus(({ troubles }) =>
    troubles.some(({ name, sentence }) => name === check && about.test(sentence))
  );
}

export function findReason(status: ReleasedStatus | null, reason: ReasonName) {
  return status?.reasons.find(({ name }) => name === reason);
}

/** Returns the reason with its details. */
export async function waitForReason(node: ClusterNode, reason: ReasonName) {
  return findReason(await node.waitForStatus((status) => findReason(status, reason)), reason)!;
}

/** The status shows this reason too briefly, so the log is read. */
export function waitForFence(node: ClusterNode, reason: keyof typeof fixedMessages): Promise<void> {
  return node.waitForLog(naming("fencing", fixedMessages[reason]));
}
