/** `mysql createuser` and its kin: accounts, changed at the leader whichever node is asked. */
import { askAgent, requestChange } from "../calls/ask.ts";
import type { Outcome } from "../exit.ts";
import type { Facts } from "../output/facts.ts";
import type { Cluster, World } from "../ports.ts";
import type { UserChange } from "./users_command.ts";

const next = "see the accounts with xenon mysql getuser, and the leader with xenon cluster status";

/** Makes, changes or drops an account. Its password is sealed on its way and never printed. */
export async function changeUser(
  cluster: Cluster,
  world: World,
  wish: { readonly change: UserChange; readonly deadlineMs: number },
): Promise<Outcome> {
  const { change, deadlineMs } = wish;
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

/** `mysql getuser`: every account of the leader, with the original's keys. */
export async function getUsers(cluster: Cluster, deadlineMs: number): Promise<Facts> {
  const question = { method: "user.list", params: {}, deadlineMs } as const;
  const { accounts } = await askAgent(cluster, {
    ...question,
    what: "list the accounts",
    next: "see the cluster and its leader with xenon cluster status",
  });

  const value = accounts.map(({ user, host, superior }) => ({
    User: user,
    Host: host,
    SuperPriv: superior ? "Y" : "N",
  }));
  const rows = value.map(({ User, Host, SuperPriv }) => [User, Host, SuperPriv]);
  return { table: { header: ["User", "Host", "SuperPriv"], rows }, value };
}
