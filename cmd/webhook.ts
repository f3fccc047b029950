/** Runs `xenon webhook test`: each agent posts a test event and reports the result. */
import {
  callEach,
  type NodeResult,
  type Result,
  type WebhookTestResults,
} from "../agent/exports/client.ts";
import { outputOption, parseNodes } from "./arguments.ts";
import { changeDeadlineMs, openCluster, readDeadlineMs } from "./calls/connect.ts";
import { nodesOf } from "./calls/gather.ts";
import { callError } from "./calls/request.ts";
import { command, group } from "./command.ts";
import { CommandError, withFailure } from "./exit.ts";
import type { Output } from "./output/formats.ts";
import { render } from "./output/output.ts";

interface WebhookTest {
  readonly id: string;
  readonly tried: WebhookTestResults;
  /** Why the agent sent nothing, or null. */
  readonly failed: CommandError | null;
}

export const webhookCommand = group({
  name: "webhook",
  description: "Test webhook notifications",
  examples: ["xenon webhook test --all"],
  commands: [command({
    name: "test",
    description: "Send a test event to every URL in the agent's [webhooks] section",
    examples: ["xenon webhook test", "xenon webhook test --all"],
    options: (line) =>
      line.argument(
        "[nodes]",
        "Comma-separated agents, each HOST or HOST:PORT (default: this host)",
        parseNodes,
      )
        .option("--all", "Send from every member", false)
        .addOption(outputOption()),
    async run(context, { all }, [nodes]) {
      const cluster = await openCluster(context);
      const ids = await nodesOf(cluster, all ? "all" : nodes, readDeadlineMs(context));
      const call = {
        method: "node.tryWebhooks",
        params: {},
        deadlineMs: changeDeadlineMs(context),
      } as const;
      const results = (await callEach(cluster, ids, call)).map(testOf);
      return withFailure(render(outputOf(results), context), failureOf(results));
    },
  })],
});

function testOf(result: NodeResult<Result<"node.tryWebhooks">>): WebhookTest {
  const { id } = result;
  if ("failed" in result) {
    const action = `test the webhooks of "${id}"`;
    const next = "upgrade that agent if it runs an older version";
    return { id, tried: [], failed: callError(id, result.failed, { action, next }) };
  }
  const { tried } = result.ok;
  if (tried.length > 0) return { id, tried, failed: null };
  const next = "add a URL to [webhooks] urls, then run xenon config reload";
  return { id, tried, failed: new CommandError(`No webhooks are configured on "${id}"`, { next }) };
}

function outputOf(results: readonly WebhookTest[]): Output {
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

function failureOf(results: readonly WebhookTest[]): CommandError | null {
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
