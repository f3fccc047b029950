/**
 * Access to the HTTP API and the dashboard: `xenon token` and `xenon ui`. A new token is generated
 * here, and only its hash is sent to the agents.
 */
import { InvalidArgumentError, Option } from "@commander-js/extra-typings";
import {
  hashToken,
  type TokenInfo,
  tokenNamePattern,
  tokenPattern,
  tokenPrefix,
  tokenRoles,
} from "../agent/schemas/auth.ts";
import { callOrRefuse } from "../procedures/calls.ts";
import { gatherAnywhere } from "../procedures/gather.ts";
import { statusesOf } from "../agent/diagnosis/cluster/gather.ts";
import { listed, timeOf } from "../agent/diagnosis/cluster/text.ts";
import { outputOption, spanUpTo, withOutput } from "./arguments.ts";
import { openCluster, readDeadlineMs } from "./calls/connect.ts";
import { callLocal } from "./calls/request.ts";
import { command, group } from "./command.ts";
import { type Outcome, printLines, success } from "./exit.ts";
import type { Table } from "./output/table.ts";

const defaultLifeMs = 90 * 86_400_000;

const parseLife = spanUpTo(3_650 * 86_400_000, "Expected at most 3650d.");

const next = "check xenon token list and xenon cluster status";

const create = command({
  name: "create",
  description: "Create a token for the whole cluster, and print it once",
  examples: [
    "xenon token create alice --role operator",
    "xenon token create grafana --expires never",
  ],
  options: (line) =>
    line.argument("<name>", "Name of the person or tool, as the audit log shows it", parseName)
      .addOption(
        new Option("--role <role>", "A viewer can only read; site is for a standby cluster")
          .choices(tokenRoles).default(
            "viewer" as const,
          ),
      )
      .option(
        "--expires <duration>",
        'Such as "12h", or "never" (default: 90d; never for a site)',
        (text) => text === "never" ? Infinity : parseLife(text),
      )
      .addOption(outputOption()),
  async run(context, { role, expires = role === "site" ? Infinity : defaultLifeMs }, [name]) {
    const token = tokenPrefix + (await context.services.openSetup()).newSecret();
    const { tokens: [info], missing } = await callLocal(context, {
      method: "token.create",
      params: { name, role, forMs: expires === Infinity ? null : expires, hash: hashToken(token) },
      action: "create the token",
      next,
    });
    const created = `Created the ${role} token "${name}", which ${expiryOf(info)}.`;
    return {
      text: `${token}\n`,
      table: { header: ["Name", "Token"], rows: [[name, token]] },
      value: { ...info, token },
      notes: [`${created} It is not shown again.`, ...lateMembers(missing)],
    };
  },
});

const list = command({
  name: "list",
  description: "List the tokens, including expired and revoked ones",
  examples: ["xenon token list", "xenon token list -o json"],
  options: withOutput,
  async run(context) {
    const { tokens, missing } = await callLocal(context, {
      method: "token.list",
      params: {},
      action: "list the tokens",
      next,
    });
    const notes = missing.map((id) => `${id} is unreachable, or runs a version without tokens`);
    return { table: tableOf(tokens), value: { tokens }, notes, complete: missing.length === 0 };
  },
});

const expire = command({
  name: "expire",
  description: "Make a token expire earlier, for example while it is replaced",
  examples: ["xenon token expire grafana --in 1h"],
  options: (line) =>
    line.argument("<name>", "Name of the token", parseName)
      .option("--in <duration>", "Remaining lifetime (default: none)", parseLife),
  async run(context, { in: inMs = 0 }, [name]) {
    const { tokens, missing } = await callLocal(context, {
      method: "token.expire",
      params: { name, inMs },
      action: "expire the token",
      next,
    });
    const active = tokens.findLast(({ state }) => state === "active");
    const state = active === undefined ? "is no longer valid" : expiryOf(active);
    return report(`Token "${name}" ${state}.`, missing);
  },
});

const revoke = command({
  name: "revoke",
  description: "Revoke a token on all members",
  examples: ["xenon token revoke alice"],
  options: (line) => line.argument("<name>", "Name of the token", parseName),
  async run(context, _options, [name]) {
    const { missing } = await callLocal(context, {
      method: "token.revoke",
      params: { name },
      action: "revoke the token",
      next,
    });
    return report(`Token "${name}" is revoked.`, missing);
  },
});

export const tokenCommand = group({
  name: "token",
  description: "Manage access tokens for the HTTP API and remote commands",
  examples: ["xenon token create alice --role operator", "xenon token list"],
  commands: [create, list, expire, revoke],
});

function parseName(text: string): string {
  // Commander would repeat the argument in its message.
  if (tokenPattern.test(text)) {
    throw new Error(
      'Give the name of the token, not the token itself; "xenon token list" shows the names',
    );
  }
  if (tokenNamePattern.test(text)) return text;
  throw new InvalidArgumentError(
    'Expected up to 64 letters, digits and "_.@-", starting with a letter or digit.',
  );
}

function expiryOf(token: TokenInfo | undefined): string {
  return token?.expiresAt ? `expires at ${timeOf(token.expiresAt)}` : "does not expire";
}

function lateMembers(missing: readonly string[]): readonly string[] {
  if (missing.length === 0) return [];
  return [
    `${listed(missing, "and")} did not confirm, and will fetch the change from the other members.`,
  ];
}

function report(message: string, missing: readonly string[]): Outcome {
  return printLines([message, ...lateMembers(missing)]);
}

function tableOf(tokens: readonly TokenInfo[]): Table {
  return {
    header: ["Name", "Role", "State", "Created", "Expires"],
    rows: tokens.map((
      { name, role, state, createdAt, expiresAt },
    ) => [name, role, state, timeOf(createdAt), timeOf(expiresAt ?? "never")]),
  };
}

const linkDeadlineMs = 5_000;

/** If the local agent is down, the link leads to another member. */
export const uiCommand = command({
  name: "ui",
  description: "Print a one-time login link for the web dashboard",
  examples: ["xenon ui", "xenon ui --viewer"],
  options: (line) => line.option("--viewer", "Log in without the right to change anything", false),
  async run(context, { viewer }) {
    const cluster = await openCluster(context);
    const { nodes } = await gatherAnywhere(cluster, readDeadlineMs(context));
    const reachable = statusesOf(nodes).map(({ id }) => id);
    const node = reachable.includes(cluster.local) ? cluster.local : reachable[0] ?? cluster.local;
    const user = context.env.variable("SUDO_USER") || context.env.variable("USER") || "admin";
    const { url, role, minutes, isLocal } = await callOrRefuse(cluster, {
      node,
      method: "dashboard.link",
      params: { user, viewer },
      deadlineMs: context.timeoutMs ?? linkDeadlineMs,
      action: "create a login link",
      next: "check xenon cluster status",
    });
    return {
      ...success(`${url}\n`),
      stderr:
        `The link logs in with the ${role} role. It works once, within ${minutes} minutes.\n` +
        (isLocal ? tunnelAdvice(new URL(url)) : ""),
    };
  },
});

function tunnelAdvice({ host, hostname, port }: URL): string {
  return 'Without TLS, it opens only on that host. Turn TLS on with "xenon tls enable", or run ' +
    `"ssh -L ${port}:${host} ${hostname}" and replace its host with localhost.\n`;
}
