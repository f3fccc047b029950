/** Runs `xenon token`. A new token is generated here, and only its hash is sent to the agents. */
import { hashToken, type TokenInfo, tokenPrefix } from "../../agent/base/schemas/auth.ts";
import { listed, timeOf } from "../../agent/features/cluster/text.ts";
import { requestLocal } from "../calls/ask.ts";
import { changeDeadlineMs, openCluster } from "../calls/open.ts";
import { type Outcome, success } from "../exit.ts";
import { printFacts } from "../output/facts.ts";
import type { Table } from "../output/table.ts";
import type { CommandContext } from "../ports.ts";
import type { TokenCommand } from "./command.ts";

export async function runToken(command: TokenCommand, around: CommandContext): Promise<Outcome> {
  const { world, programs } = around;
  const cluster = await openCluster(command.common, around);
  const call = {
    deadlineMs: changeDeadlineMs(command.common),
    what: command.kind === "list" ? "list the tokens" : `${command.kind} the token`,
    next: "check xenon token list and xenon cluster status",
  };
  switch (command.kind) {
    case "create": {
      const { name, role, forMs, form } = command;
      const token = tokenPrefix + (await programs.openSetup()).newSecret();
      const params = { name, role, forMs, hash: hashToken(token) };
      const { tokens, missing } = await requestLocal(cluster, {
        ...call,
        method: "token.create",
        params,
      });
      const [info] = tokens;
      const created = `Created the ${role} token "${name}", which ${
        expiryOf(info)
      }. It is not shown again.`;
      return printFacts({
        text: `${token}\n`,
        table: { header: ["Name", "Token"], rows: [[name, token]] },
        value: { ...info, token },
        notes: [created, ...lateMembers(missing)],
      }, { form, world });
    }
    case "list": {
      const { tokens, missing } = await requestLocal(cluster, {
        ...call,
        method: "token.list",
        params: {},
      });
      const notes = missing.map((id) => `${id} is unreachable, or runs a version without tokens`);
      const facts = {
        table: tableOf(tokens),
        value: { tokens },
        notes,
        complete: missing.length === 0,
      };
      return printFacts(facts, { form: command.form, world });
    }
    case "expire": {
      const { name, inMs } = command;
      const { tokens, missing } = await requestLocal(cluster, {
        ...call,
        method: "token.expire",
        params: { name, inMs },
      });
      const active = tokens.findLast(({ state }) => state === "active");
      return report(
        `Token "${name}" ${active === undefined ? "is no longer valid" : expiryOf(active)}.`,
        missing,
      );
    }
    case "revoke": {
      const { name } = command;
      const { missing } = await requestLocal(cluster, {
        ...call,
        method: "token.revoke",
        params: { name },
      });
      return report(`Token "${name}" is revoked.`, missing);
    }
  }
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
  return success([message, ...lateMembers(missing)].map((line) => `${line}\n`).join(""));
}

function tableOf(tokens: readonly TokenInfo[]): Table {
  return {
    header: ["Name", "Role", "State", "Created", "Expires"],
    rows: tokens.map((
      { name, role, state, createdAt, expiresAt },
    ) => [name, role, state, timeOf(createdAt), timeOf(expiresAt ?? "never")]),
  };
}
