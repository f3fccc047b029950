/** Runs `xenon ui`. If the local agent is down, the link leads to another member. */
import { statusesOf } from "../../agent/features/cluster/gather.ts";
import { requestLocal } from "../calls/ask.ts";
import { gatherAnywhere } from "../calls/gather.ts";
import { factsDeadlineMs, openCluster } from "../calls/open.ts";
import { type Outcome, success } from "../exit.ts";
import type { CommandContext } from "../ports.ts";
import type { UiCommand } from "./command.ts";

const linkDeadlineMs = 5_000;

export async function runUi(
  { viewer, common }: UiCommand,
  around: CommandContext,
): Promise<Outcome> {
  const cluster = await openCluster(common, around);
  const { nodes } = await gatherAnywhere(cluster, factsDeadlineMs(common));
  const reachable = statusesOf(nodes).map(({ id }) => id);
  const local = reachable.includes(cluster.local) ? cluster.local : reachable[0] ?? cluster.local;
  const user = around.world.env("SUDO_USER") || around.world.env("USER") || "admin";
  const { url, role, minutes } = await requestLocal({ ...cluster, local }, {
    method: "dashboard.link",
    params: { user, viewer },
    deadlineMs: common.timeoutMs ?? linkDeadlineMs,
    what: "create a login link",
    next: "upgrade the agent if it is older than this command",
  });
  return {
    ...success(`${url}\n`),
    stderr: `The link logs in with the ${role} role. It works once, within ${minutes} minutes.\n`,
  };
}
