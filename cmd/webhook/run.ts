/** Runs `xenon webhook test`: the agents post, as they will when it matters, and tell what came of it. */
import { nodesOf, refusedBy, unreachableAgent } from "../calls/gather.ts";
import { changeDeadlineMs, factsDeadlineMs, openCluster } from "../calls/open.ts";
import { withFailure } from "../calls/wait.ts";
import { CommandError, type Outcome } from "../exit.ts";
import { type Facts, printFacts } from "../output/facts.ts";
import type { Cluster, Surroundings } from "../ports.ts";
import type { WebhookCommand } from "./command.ts";
import { callAgent } from "../../agent/cluster/agents.ts";
import type { WebhookTestResults } from "../../agent/rpc/wire_node.ts";

interface Told {
  readonly id: string;
  readonly tried: WebhookTestResults;
  /** Why the agent did not try; null where it did. */
  readonly failed: CommandError | null;
}

/** The runner of the group. */
export async function runWebhook(
  { nodes, common, form }: WebhookCommand,
  around: Surroundings,
): Promise<Outcome> {
  const cluster = await openCluster(common, around);
  const ids = await nodesOf(cluster, nodes, factsDeadlineMs(common));
  const deadlineMs = changeDeadlineMs(common);
  const told = await Promise.all(ids.map((id) => ask(cluster, id, deadlineMs)));
  return withFailure(printFacts(factsOf(told), { form, world: around.world }), failureOf(told));
}

async function ask(cluster: Cluster, id: string, deadlineMs: number): Promise<Told> {
  const answer = await callAgent(cluster, id, {
    method: "node.tryWebhooks",
    params: {},
    deadlineMs,
  });
  const none = (failed: CommandError): Told => ({ id, tried: [], failed });
  if (answer.kind === "silent") return none(unreachableAgent(id, answer));
  if (answer.kind === "refused") {
    if (answer.denied) return none(refusedBy(id, answer.because));
    const next = "update its agent if it is of an earlier version";
    return none(new CommandError(`Cannot test webhooks of "${id}": ${answer.because}`, { next }));
  }
  const { tried } = answer.result;
  if (tried.length > 0) return { id, tried, failed: null };
  return none(
    new CommandError(`Cannot test webhooks of "${id}", as its configuration has none`, {
      next: "name a URL in [webhooks] urls, then run xenon config reload",
    }),
  );
}

function factsOf(told: readonly Told[]): Facts {
  const rows = told.flatMap(({ id, tried }) => tried.map((one) => ({ id, ...one })));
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
      nodes: told.map(({ id, tried, failed }) => ({ id, tried, error: failed?.message ?? null })),
    },
  };
}

function failureOf(told: readonly Told[]): CommandError | null {
  const silent = told.flatMap(({ failed }) => failed ?? []);
  const [first] = silent;
  if (first !== undefined && told.length === 1) return first;
  const refused = told.flatMap(({ tried }) => tried).filter(({ because }) => because !== null);
  const count = silent.length + refused.length;
  if (count === 0) return null;
  return new CommandError(`Cannot post everywhere: ${count === 1 ? "one" : count} failed`, {
    next: "correct what is named above, and test again",
    details: silent.map(({ message, next }) => `${message}; next: ${next}`),
  });
}
