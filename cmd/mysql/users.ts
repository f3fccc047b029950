/** Runs the account commands. The local agent forwards them to the primary. */
import { requestChange, requestLocal } from "../calls/ask.ts";
import type { Outcome } from "../exit.ts";
import type { Facts } from "../output/facts.ts";
import type { Cluster, World } from "../ports.ts";
import type { UserChange } from "./users_command.ts";

const next =
  "list the accounts with xenon mysql getuser, or check the primary with xenon cluster status";

/** Creates, changes or drops an account. The password is encrypted in transit and never printed. */
export async function changeUser(
  cluster: Cluster,
  world: World,
  request: { readonly change: UserChange; readonly deadlineMs: number },
): Promise<Outcome> {
  const { change, deadlineMs } = request;
  const params = "password" in change
    ? { ...change.account, password: await world.readSecret(change.password, "--password-file") }
    : change.account;
  return await requestChange(cluster, {
    method: "user.change",
    params,
    deadlineMs,
    what: "change the account",
    next,
  });
}

/** `mysql getuser`: the primary's accounts, with radondb/xenon's keys. */
export async function getUsers(cluster: Cluster, deadlineMs: number): Promise<Facts> {
  const question = { method: "user.list", params: {}, deadlineMs } as const;
  const { accounts } = await requestLocal(cluster, {
    ...question,
    what: "list the accounts",
    next: "check the primary with xenon cluster status",
  });

  const value = accounts.map(({ user, host, superior }) => ({
    User: user,
    Host: host,
    SuperPriv: superior ? "Y" : "N",
  }));
  const rows = value.map(({ User, Host, SuperPriv }) => [User, Host, SuperPriv]);
  return { table: { header: ["User", "Host", "SuperPriv"], rows }, value };
}
