/** `config reload`: makes agents reread their files, and prints what changed. */
import { countProblems, describeFinding } from "../../agent/config/findings.ts";
import {
  describeSettingChange,
  describeSettingEffect,
  describeWaiting,
} from "../../agent/config/setting_changes.ts";
import { callPeer } from "../../agent/transport/rpc/calls.ts";
import type { Reloaded } from "../../agent/schemas/node.ts";
import { fromReleased } from "../../agent/schemas/released_keys.ts";
import { callError } from "../../procedures/calls.ts";
import { nodesOf } from "../../procedures/gather.ts";
import { Refusal } from "../../agent/transport/rpc/agents.ts";
import { joinLines } from "../../agent/diagnosis/cluster/text.ts";
import { outputOption, parseNodes } from "../arguments.ts";
import { changeDeadlineMs, openCluster, readDeadlineMs } from "../calls/connect.ts";
import { command } from "../command.ts";
import { CommandError, withFailure } from "../exit.ts";
import { invalidConfigError } from "../lookup.ts";
import type { Output } from "../output/formats.ts";
import { render } from "../output/output.ts";
import type { Cluster } from "../ports.ts";

interface NodeReload {
  readonly id: string;
  /** Null if the call failed. */
  readonly reloaded: Reloaded | null;
  readonly failed: Refusal | null;
}

export const reloadCommand = command({
  name: "reload",
  description: "Make the agent reread its configuration, and list the changes that need a restart",
  examples: ["xenon config reload", "xenon config reload --all"],
  options: (line) =>
    line.argument("[nodes]", "Agents as HOST or HOST:PORT, separated by commas", parseNodes)
      .option("--all", "On every node of the cluster", false)
      .addOption(outputOption()),
  async run(context, { all }, [named]) {
    const nodes = all ? "all" : named;
    const cluster = await openCluster(context);
    const ids = await nodesOf(cluster, nodes, readDeadlineMs(context));
    const deadlineMs = changeDeadlineMs(context);
    const replies = await Promise.all(ids.map((id) => reloadOne(cluster, id, deadlineMs)));
    const outcome = render(outputOf(replies, nodes !== undefined), context);
    return withFailure(outcome, failureOf(replies));
  },
});

async function reloadOne(cluster: Cluster, id: string, deadlineMs: number): Promise<NodeReload> {
  const answer = await callPeer(cluster, id, { method: "node.reload", params: {}, deadlineMs });
  if ("failed" in answer) {
    const action = `reload the configuration of "${id}"`;
    const next = "correct that, and repeat the command";
    return { id, reloaded: null, failed: callError(id, answer.failed, { action, next }) };
  }
  const reloaded = answer.ok;
  const problems = countProblems(reloaded.findings);
  return {
    id,
    reloaded,
    failed: problems === 0 ? null : invalidConfigError(reloaded.path, problems),
  };
}

function outputOf(replies: readonly NodeReload[], named: boolean): Output {
  const lines = replies.flatMap(({ id, reloaded }) =>
    reloaded === null ? [] : linesOf(reloaded).map((line) => named ? `${id} ${line}` : line)
  );
  const changes = replies.flatMap(({ id, reloaded }) =>
    (reloaded?.changes ?? []).map((change) => ({ id, ...change }))
  );
  const cell = (value: unknown) => value === null ? "" : String(value);
  return {
    text: joinLines(lines),
    table: {
      header: ["ID", "Setting", "Old", "New", "Counts"],
      rows: changes.map(({ id, key, from, to, effect }) => [
        id,
        key,
        cell(from),
        cell(to),
        describeSettingEffect(effect),
      ]),
    },
    value: {
      nodes: replies.map(({ id, reloaded, failed }) => ({
        id,
        good: failed === null,
        error: failed?.message ?? null,
        path: reloaded?.path ?? null,
        findings: reloaded?.findings ?? [],
        changes: reloaded?.changes ?? [],
      })),
    },
  };
}

function linesOf({ path, findings, changes }: Reloaded): readonly string[] {
  const found = findings.map((finding) => describeFinding(path, fromReleased(finding)));
  if (countProblems(findings) > 0) return found;
  if (changes.length === 0) return [...found, `${path} has no changes`];
  return [
    ...found,
    ...changes.map(describeSettingChange),
    ...[describeWaiting(changes) ?? []].flat(),
  ];
}

function failureOf(replies: readonly NodeReload[]): Refusal | null {
  const failures = replies.flatMap(({ id, failed }) => failed === null ? [] : [{ id, failed }]);
  const [first] = failures;
  if (first === undefined || replies.length === 1) return first?.failed ?? null;
  return new CommandError(
    `Cannot reload the configuration on ${failures.length} of ${replies.length} nodes`,
    {
      next: "correct the errors above, and reload again",
      details: failures.map(({ id, failed }) => `${id}: ${failed.message}; next: ${failed.next}`),
    },
  );
}
