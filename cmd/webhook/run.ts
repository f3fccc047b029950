/** Runs `xenon webhook test`: each agent posts a test event and reports the result. */
import { nodesOf, refusedBy, unreachableAgent } from "../calls/gather.ts";
import { changeDeadlineMs, factsDeadlineMs, openCluster } from "../calls/open.ts";
import { withFailure } from "../calls/wait.ts";
import { CommandError, type Outcome } from "../exit.ts";
import { type Facts, printFacts } from "../output/facts.ts";
import type { Cluster, CommandContext } from "../ports.ts";
import type { WebhookCommand } from "./command.ts";
import type { WebhookTestResults } from "../../agent/base/schemas/node.ts";
import { callPeer, isUnreachable } from "../../agent/base/schemas/calls.ts";

interface NodeResult {
  readonly id: string;
  readonly tried: WebhookTestResults;
  /** Why the agent sent nothing, or null. */
  readonly failed: CommandError | null;
}

export async function runWebhook(
  { nodes, common, form }: WebhookCommand,
  around: CommandContext,
): Promise<Outcome> {
  const cluster = await openCluster(common, around);
  const ids = await nodesOf(cluster, nodes, factsDeadlineMs(common));
  const deadlineMs = changeDeadlineMs(common);
  const results = await Promise.all(ids.map((id) => ask(cluster, id, deadlineMs)));
  return withFailure(
    printFacts(factsOf(results), { form, world: around.world }),
    failureOf(results),
  );
}

async function ask(cluster: Cluster, id: string, deadlineMs: number): Promise<NodeResult> {
  const answer = await callPeer(cluster, id, {
    method: "node.tryWebhooks",
    params: {},
    deadlineMs,
  });
  const none = (failed: CommandError): NodeResult => ({ id, tried: [], failed });
  if ("failed" in answer && isUnreachable(answer.failed)) {
    return none(unreachableAgent(id, answer.failed));
  }
  if ("failed" in answer) {
    if (answer.failed.kind === "denied") return none(refusedBy(id, answer.failed.because));
    const next = "upgrade that agent if it runs an older version";
    return none(
      new CommandError(`Cannot test the webhooks of "${id}": ${answer.failed.because}`, { next }),
    );
  }
  const { tried } = answer.ok;
  if (tried.length > 0) return { id, tried, failed: null };
  return none(
    new CommandError(`No webhooks are configured on "${id}"`, {
      next: "add a URL to [webhooks] urls, then run xenon config reload",
    }),
  );
}

function factsOf(results: readonly NodeResult[]): Facts {
  const rows = results.flatMap(({ id, tried }) => tried.map((one) => ({ id, ...one })));
  return {
    text: rows.map(({ id, url, because }) =>
      `${id} ${because === null ? "posted to" : "could not post to"} ${url}${
        because === null ? "" : `: ${because}`
      }\n`
    ).join(""),
    table: {
      header: ["ID", "URL", "Posted", "Sentence"],
      rows: rows.map(({ id, url, because }) => [
        id,
        url,
        because === null ? "yes" : "no",
        because ?? "",
      ]),
    },
    value: {
      nodes: results.map(({ id, tried, failed }) => ({
        id,
        tried,
        error: failed?.message ?? null,
      })),
    },
  };
}

function failureOf(results: readonly NodeResult[]): CommandError | null {
  const nodeErrors = results.flatMap(({ failed }) => failed ?? []);
  const [first] = nodeErrors;
  if (first !== undefined && results.length === 1) return first;
  const postErrors = results.flatMap(({ tried }) => tried).filter(({ because }) =>
    because !== null
  );
  const count = nodeErrors.length + postErrors.length;
  if (count === 0) return null;
  return new CommandError(`Webhook test failed with ${count} ${count === 1 ? "error" : "errors"}`, {
    next: "fix the errors above and repeat the test",
    details: nodeErrors.map(({ message, next }) => `${message}; next: ${next}`),
  });
}
