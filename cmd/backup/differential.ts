/** Runs `xenon backup differential`, which changes the format of the cluster's repository. */
import { gather } from "../../procedures/gather.ts";
import { callEach } from "../../agent/transport/rpc/calls.ts";
import { formats } from "../../backup/repository/records.ts";
import { Repository } from "../../backup/repository/repository.ts";
import { openCluster, queryDeadlineMs } from "../calls/connect.ts";
import { CommandError, type Outcome, success } from "../exit.ts";
import { optionalConfig } from "../lookup.ts";
import type { CommandContext } from "../ports.ts";
import { type RepositoryFlags, settingsFor } from "./repository_options.ts";

/** "off" needs no agent, so that it also works after a rollback. */
export async function differential(
  context: CommandContext,
  flags: RepositoryFlags,
  state: "on" | "off",
): Promise<Outcome> {
  const settings = settingsFor(flags, await optionalConfig(context, flags));
  const repository = await Repository.open(settings, { catalogOnly: true });
  if (state === "on") await assertMembersReady(context, repository);
  await repository.setDifferentials(state === "on");
  const effect = state === "on"
    ? "Turn them off before a rollback to xenon 0.6.0 or earlier.\n" +
      "Full backups are now weekly, so repository.keep-count keeps that many weeks"
    : "The existing ones stay until they expire";
  return success(`Differential backups are ${state} in ${repository.location}. ${effect}\n`);
}

/** An agent that cannot read the new format would stop archiving, in this cluster or in another. */
async function assertMembersReady(
  context: CommandContext,
  { id, location }: Repository,
): Promise<void> {
  const cluster = await openCluster(context);
  const deadlineMs = queryDeadlineMs(context);
  const { view: { members, witness, leader } } = await gather(cluster, deadlineMs);
  const servers = members.filter((member) => member !== witness);
  const answers = await callEach(cluster, servers, {
    method: "backup.status",
    params: {},
    deadlineMs,
  });
  const statuses = new Map(answers.map((answer) => [answer.id, "ok" in answer ? answer.ok : null]));
  const unready = servers.filter((member) =>
    (statuses.get(member)?.format ?? formats.first) < formats.differential
  ).join(", ");
  if (unready !== "") {
    throw new CommandError(
      `Cannot turn on differential backups: the agent is too old or not running on ${unready}`,
      {
        next: "upgrade and start xenon there, and repeat the command",
      },
    );
  }
  const { overview, error } = statuses.get(leader)?.repository ?? {};
  if (overview?.id === id && overview.shared === undefined && error === null) return;
  throw new CommandError(
    `Cannot turn on differential backups: this cluster must be archiving into ${location}, and be the only one`,
    {
      next: "see xenon status",
    },
  );
}
