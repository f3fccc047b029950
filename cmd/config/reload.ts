/** `config reload`: makes agents reread their files, and prints what changed. */
import {
  describeChange,
  describeEffect,
  describeWaiting,
} from "../../agent/base/config/running_config.ts";
import { countProblems, describeFinding } from "../../agent/base/config/config.ts";
import type { Reloaded } from "../../agent/base/schemas/node.ts";
import { nodesOf, unreachableAgent } from "../calls/gather.ts";
import { changeDeadlineMs, factsDeadlineMs, openCluster } from "../calls/open.ts";
import { withFailure } from "../calls/wait.ts";
import { CommandError, type Outcome } from "../exit.ts";
import { invalidConfigError } from "../lookup.ts";
import { type Facts, printFacts } from "../output/facts.ts";
import type { Cluster, CommandContext } from "../ports.ts";
import type { ConfigCommand } from "./command.ts";
import { callPeer, isUnreachable } from "../../agent/base/schemas/calls.ts";

interface Reply {
  readonly id: string;
  /** Null if the call failed. */
  readonly reloaded: Reloaded | null;
  readonly failed: CommandError | null;
}

export async function reloadConfigs(
  { nodes, common, form }: ConfigCommand & { readonly kind: "reload" },
  around: CommandContext,
): Promise<Outcome> {
  const cluster = await openCluster(common, around);
  const ids = await nodesOf(cluster, nodes, factsDeadlineMs(common));
  const deadlineMs = changeDeadlineMs(common);
  const replies = await Promise.all(ids.map((id) => reloadOne(cluster, id, deadlineMs)));
  const outcome = printFacts(factsOf(replies, nodes !== undefined), { form, world: around.world });
  return withFailure(outcome, failureOf(replies));
}

async function reloadOne(cluster: Cluster, id: string, deadlineMs: number): Promise<Reply> {
  const answer = await callPeer(cluster, id, { method: "node.reload", params: {}, deadlineMs });
  if ("failed" in answer && isUnreachable(answer.failed)) {
    return { id, reloaded: null, failed: unreachableAgent(id, answer.failed) };
  }
  if ("failed" in answer) {
    const message = `Cannot reload the configuration of "${id}": ${answer.failed.because}`;
    const next = "if the agent is an older version, restart it with systemctl restart xenon";
    return { id, reloaded: null, failed: new CommandError(message, { next }) };
  }
  const reloaded = answer.ok;
  const problems = countProblems(reloaded.findings);
  return {
    id,
    reloaded,
    failed: problems === 0 ? null : invalidConfigError(reloaded.path, problems),
  };
}

function factsOf(replies: readonly Reply[], named: boolean): Facts {
  const lines = replies.flatMap(({ id, reloaded }) =>
    reloaded === null ? [] : linesOf(reloaded).map((line) => named ? `${id} ${line}` : line)
  );
  const changes = replies.flatMap(({ id, reloaded }) =>
    (reloaded?.changes ?? []).map((change) => ({ id, ...change }))
  );
  const cell = (value: unknown) => value === null ? "" : String(value);
  return {
    text: lines.map((line) => `${line}\n`).join(""),
    table: {
      header: ["ID", "Setting", "Old", "New", "Counts"],
      rows: changes.map(({ id, key, from, to, effect }) => [
        id,
        key,
        cell(from),
        cell(to),
        describeEffect(effect),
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
  const found = findings.map((finding) => describeFinding(path, finding));
  if (countProblems(findings) > 0) return found;
  if (changes.length === 0) return [...found, `${path} has no changes`];
  return [...found, ...changes.map(describeChange), ...[describeWaiting(changes) ?? []].flat()];
}

function failureOf(replies: readonly Reply[]): CommandError | null {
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
