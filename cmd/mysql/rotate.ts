/** Runs `xenon mysql rotate`. agent/features/mysql/settings/passwords.ts explains the steps. */
import { Argument } from "@commander-js/extra-typings";
import type { Input } from "../../agent/schemas/methods.ts";
import { rotatedAccounts } from "../../agent/schemas/settings.ts";
import { callEachMember, failuresIn } from "../../procedures/calls.ts";
import { gather } from "../../procedures/gather.ts";
import { primaryServesClients } from "../../agent/diagnosis/cluster/conditions.ts";
import { newPassword } from "../../mysql/accounts/new_password.ts";
import { changeDeadlineMs, openCluster, queryDeadlineMs } from "../calls/connect.ts";
import { command } from "../command.ts";
import { CommandError, success } from "../exit.ts";

export const rotateCommand = command({
  name: "rotate",
  description: "Replace the agents' or the replication password on every member",
  examples: ["xenon mysql rotate admin", "xenon mysql rotate replication"],
  options: (line) =>
    line.addArgument(new Argument("<account>", "Which password").choices(rotatedAccounts)),
  async run(context, _options, [account]) {
    const failure = `Cannot rotate the ${account} password`;
    const retry = `xenon mysql rotate ${account}`;
    const key = `${account === "admin" ? "mysql" : account}.passwd-file`;
    const cluster = await openCluster(context);
    const gathered = await gather(cluster, queryDeadlineMs(context));
    const problem = failuresIn(gathered.nodes)[0] ??
      primaryServesClients(gathered);
    if (problem !== null) {
      throw new CommandError(`${failure}, and nothing was changed: ${problem}`, {
        next: `every member must take part: correct that, then run ${retry} again`,
      });
    }
    const members = gathered.nodes.map(({ id }) => id);
    const password = newPassword((await context.services.openSetup()).newSecret());
    const run = (step: Input<"password.step">["step"], ids = members, executed = "") => {
      const params = { account, step, password, members, executed };
      const call = {
        method: "password.step",
        params,
        deadlineMs: changeDeadlineMs(context),
      } as const;
      return callEachMember(cluster, ids, { call, failure, retry });
    };
    const logins = (await run("check")).flatMap(({ id, login }) => login ? { id, ...login } : []);
    const accounts = [...new Set(logins.map((login) => login.accounts))];
    if (!logins.some(({ hasPassword }) => hasPassword)) {
      return success(`Nothing was changed: ${accounts.join(", ")} has no password\n`);
    }
    if (accounts.length > 1 || logins.some(({ hasPassword }) => !hasPassword)) {
      throw new CommandError(`${failure}, and nothing was changed: the members' accounts differ`, {
        details: logins.map((login) =>
          `- ${login.id}: ${login.accounts}${login.hasPassword ? "" : ", no password"}`
        ),
        next: `give every member the same account and plugin, then run ${retry} again`,
      });
    }
    await run("accept");
    await run("use");
    context.env.report("Every agent knows the old and the new password");
    const [applied] = await run("apply", [gathered.view.leader]);
    context.env.report(`Changed the password of ${accounts[0]} on the primary`);
    const behind = (await run("finish", members, applied?.executed)).filter((answer) =>
      answer.behind
    );
    return success(
      `Rotated the ${account} password; it is in each member's ${key}\n` +
        behind.map(({ id }) => `MySQL on ${id} has the old one until it applies the change\n`).join(
          "",
        ) +
        (account === "admin"
          ? "Earlier backups need the old one: see that file with the suffix .previous\n"
          : "") +
        "Update your configuration management, and any other client of that account\n",
    );
  },
});
