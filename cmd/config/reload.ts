/** `config reload`: agents read their files again, and tell what changed. */
import {
  describeChange,
  describeEffect,
  describeWaiting,
} from "../../agent/config/config_change.ts";
import { countProblems, describeFinding } from "../../agent/config/config_findings.ts";
import { decodeReloaded, type Reloaded } from "../../agent/rpc/wire_reload.ts";
import { nodesOf, unreachableAgent } from "../calls/gather.ts";
import { changeDeadlineMs, factsDeadlineMs, openCluster } from "../calls/open.ts";
import { withFailure } from "../calls/wait.ts";
import { CommandError, type Outcome } from "../exit.ts";
import { wrongConfig } from "../lookup.ts";
import { type Facts, printFacts } from "../output/facts.ts";
import type { Cluster, Surroundings } from "../ports.ts";
import type { ConfigCommand } from "./command.ts";

interface Told {
  readonly id: string;
  /** Null where the agent did not do it. */
  readonly reloaded: Reloaded | null;
  readonly failed: CommandError | null;
}

/** The runner of the command. */
export async function reloadConfigs(
  { nodes, common, form }: ConfigCommand & { readonly kind: "reload" },
  around: Surroundings,
): Promise<Outcome> {
  const cluster = await openCluster(common, around);
  const ids = await nodesOf(cluster, nodes, factsDeadlineMs(common));
  const deadlineMs = changeDeadlineMs(common);
  const told = await Promise.all(ids.map((id) => tell(cluster, id, deadlineMs)));
  const outcome = printFacts(factsOf(told, nodes !== undefined), { form, world: around.world });
  return withFailure(outcome, failureOf(told));
}

async function tell(cluster: Cluster, id: string, deadlineMs: number): Promise<Told> {
  const answer = await cluster.call(id, { method: "node.reload", params: {}, deadlineMs });
  if (answer.kind === "silent") return { id, reloaded: null, failed: unreachableAgent(id, answer) };
  const reloaded = answer.kind === "answered" ? decodeReloaded(answer.result) : null;
  if (reloaded === null) {
    const because = answer.kind === "refused" ? answer.because : "its answer is not understood";
    const message = `Cannot reload the configuration of "${id}": ${because}`;
    const next = "restart an agent of an earlier version with systemctl restart xenon";
    return { id, reloaded: null, failed: new CommandError(message, { next }) };
  }
  const problems = countProblems(reloaded.findings);
  return { id, reloaded, failed: problems === 0 ? null : wrongConfig(reloaded.path, problems) };
}

function factsOf(told: readonly Told[], named: boolean): Facts {
  const lines = told.flatMap(({ id, reloaded }) =>
    reloaded === null ? [] : linesOf(reloaded).map((line) => named ? `${id} ${line}` : line)
  );
  const changes = told.flatMap(({ id, reloaded }) =>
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
      nodes: told.map(({ id, reloaded, failed }) => ({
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
  if (changes.length === 0) return [...found, `${path} says nothing new`];
  return [...found, ...changes.map(describeChange), ...[describeWaiting(changes) ?? []].flat()];
}

function failureOf(told: readonly Told[]): CommandError | null {
  const failures = told.flatMap(({ id, failed }) => failed === null ? [] : [{ id, failed }]);
  const [first] = failures;
  if (first === undefined || told.length === 1) return first?.failed ?? null;
  return new CommandError(
    `Cannot reload the configuration on ${failures.length} of ${told.length} nodes`,
    {
      next: "correct what is named above, and reload again",
      details: failures.map(({ id, failed }) => `${id}: ${failed.message}; next: ${failed.next}`),
    },
  );
}
