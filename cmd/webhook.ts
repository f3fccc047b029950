/** Runs `xenon webhook`. In a test, each agent posts an event and reports the result. */
import { callEach, type NodeResult } from "../agent/transport/rpc/calls.ts";
import type { Result } from "../agent/schemas/methods.ts";
import type { WebhookTestResults } from "../agent/schemas/node.ts";
import { callError } from "../procedures/calls.ts";
import { nodesOf } from "../procedures/gather.ts";
import { Refusal } from "../agent/transport/rpc/agents.ts";
import { plural } from "../lib/text.ts";
import { outputOption, parseNodes } from "./arguments.ts";
import {
  changeDeadlineMs,
  openCluster,
  openLocalCluster,
  queryDeadlineMs,
  readDeadlineMs,
} from "./calls/connect.ts";
import { command, group } from "./command.ts";
import { CommandError, type Outcome, success, withFailure } from "./exit.ts";
import { findConfig, optionalConfig } from "./lookup.ts";
import type { Output } from "./output/formats.ts";
import { render } from "./output/output.ts";
import type { Cluster, CommandContext } from "./ports.ts";
import { checkConfiguration } from "../procedures/configure.ts";
import { configurationPorts } from "./config/configure.ts";

interface WebhookTest {
  readonly id: string;
  readonly tried: WebhookTestResults;
  /** Why the agent sent nothing, or null. */
  readonly failed: Refusal | null;
}

export const webhookCommand = group({
  name: "webhook",
  description: "Set up and test webhook notifications",
  examples: ["xenon webhook test --all"],
  commands: [
    command({
      name: "setup",
      description: "Set the URLs and a signing key on every member, and send a test event. " +
        "The URLs are read from a prompt or standard input, separated by spaces",
      summary: "Set the URLs and a signing key on every member",
      examples: ["xenon webhook setup", "xenon webhook setup --off"],
      options: (line) =>
        line.option("--off", "Remove all URLs", false).option(
          "--yes",
          "Replace existing settings without asking",
          false,
        ),
      run: setup,
    }),
    command({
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
        return await sendTest(context, cluster, ids);
      },
    }),
  ],
});

/** A URL may contain a credential, so it is no argument. An existing signing key is kept. */
async function setup(
  context: CommandContext,
  { off, yes }: Record<"off" | "yes", boolean>,
): Promise<Outcome> {
  const { env, services } = context;
  const cluster = await openLocalCluster(context);
  const members = await nodesOf(cluster, "all", queryDeadlineMs(context));
  const { interactive, newSecret } = await services.openSetup();
  const source = interactive
    ? { kind: "prompt", label: "Webhook URLs" } as const
    : { kind: "stdin" } as const;
  const urls = off ? "" : (await env.readSecret(source, "<")).trim();
  if (!off && urls === "") {
    throw new CommandError("No URL was given", { next: "to remove all, use --off" });
  }
  const { secretFile, caFile } = (await optionalConfig(context))?.webhooks ?? {};
  const usual = (await findConfig(env, context.config)).path.replace(/[^/]*$/, "webhook.secret");
  const key = await env.readText(secretFile ?? usual) ??
    `whsec_${Uint8Array.fromHex(newSecret()).toBase64()}\n`;
  const ca = caFile && await env.readText(caFile);
  const ports = configurationPorts(context, cluster, { yes: yes || off });
  const write = await checkConfiguration(ports, {
    // This host is first, so that a repetition finds the key.
    ids: [...new Set([cluster.local, ...members])],
    retry: "xenon webhook setup",
    settings: { "webhooks.urls": urls },
    files: off ? {} : { "webhooks.secret-file": key, ...ca && { "webhooks.ca-file": ca } },
  });
  await write();
  if (off) return success("No member sends webhooks now\n");
  env.report(`Configured every member. Receivers verify requests with the key in ${usual}`);
  return await sendTest(context, cluster, members);
}

async function sendTest(context: CommandContext, cluster: Cluster, ids: readonly string[]) {
  const call = {
    method: "node.tryWebhooks",
    params: {},
    deadlineMs: changeDeadlineMs(context),
  } as const;
  const results = (await callEach(cluster, ids, call)).map(testOf);
  return withFailure(render(outputOf(results), context), failureOf(results));
}

function testOf(result: NodeResult<Result<"node.tryWebhooks">>): WebhookTest {
  const { id } = result;
  if ("failed" in result) {
    const action = `test the webhooks of "${id}"`;
    const next = "read that agent's log";
    return { id, tried: [], failed: callError(id, result.failed, { action, next }) };
  }
  const { tried } = result.ok;
  if (tried.length > 0) return { id, tried, failed: null };
  const next = "run xenon webhook setup";
  return { id, tried, failed: new CommandError(`No webhooks are configured on "${id}"`, { next }) };
}

function outputOf(results: readonly WebhookTest[]): Output {
  const rows = results.flatMap(({ id, tried }) => tried.map((result) => ({ id, ...result })));
  return {
    text: rows.map(({ id, url, because }) =>
      because === null ? `${id} posted to ${url}\n` : `${id} could not post to ${url}: ${because}\n`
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

function failureOf(results: readonly WebhookTest[]): Refusal | null {
  const nodeErrors = results.flatMap(({ failed }) => failed ?? []);
  const [first] = nodeErrors;
  if (first !== undefined && results.length === 1) return first;
  const postErrors = results.flatMap(({ tried }) => tried).filter(({ because }) =>
    because !== null
  );
  const count = nodeErrors.length + postErrors.length;
  if (count === 0) return null;
  return new CommandError(`Webhook test failed with ${plural(count, "error")}`, {
    next: "fix the errors above and repeat the test",
    details: nodeErrors.map(({ message, next }) => `${message}; next: ${next}`),
  });
}
