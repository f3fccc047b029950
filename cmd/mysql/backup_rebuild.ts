/** Runs `mysql backup`, `cancelbackup`, `restore` and `rebuildme` as jobs of the local agent. */
import { CommandError, type Outcome } from "../exit.ts";
import { askJobs, cancelJob, submitJob } from "../jobs/run.ts";
import { factsDeadlineMs, openCluster } from "../calls/open.ts";
import type { Cluster, CommandContext, Programs } from "../ports.ts";
import type { BackupCommand, RebuildCommand } from "./backup_rebuild_command.ts";
import { askLocal } from "../calls/gather.ts";

/** The job runs in the agent, so it survives a lost terminal. */
export async function mysqlBackup(
  cluster: Cluster,
  command: BackupCommand,
  around: CommandContext,
): Promise<Outcome> {
  const deadlineMs = factsDeadlineMs(command.common);
  const absolute = (path: string) => absolutePath(path, around.world.workingDirectory);
  switch (command.kind) {
    case "backup": {
      const { to, from, method } = command;
      const wish = { to: absolute(to), from, method };
      return await submitJob(cluster, { kind: "backup", wish }, { around, deadlineMs });
    }
    case "restore": {
      const wish = { from: absolute(command.from), force: command.force };
      return await submitJob(cluster, { kind: "restore", wish }, { around, deadlineMs });
    }
    case "cancelbackup": {
      const { jobs } = await askJobs(cluster, { method: "jobs.list", params: {}, deadlineMs });
      const running = jobs.find(({ state }) => state === "running");
      if (running?.kind === "backup") return await cancelJob(cluster, running.number, deadlineMs);
      const why = running === undefined ? "" : `: job ${running.number} is a ${running.kind}`;
      throw new CommandError(`No backup is running on this host${why}`, {
        next: "list this node's jobs with xenon jobs",
      });
    }
  }
}

/** The agent needs an absolute path, because it has a different working directory. */
function absolutePath(path: string, workingDirectory: string): string {
  const parts: string[] = [];
  for (const part of (path.startsWith("/") ? path : `${workingDirectory}/${path}`).split("/")) {
    if (part === "..") parts.pop();
    else if (part !== "" && part !== ".") parts.push(part);
  }
  return `/${parts.join("/")}`;
}

/** The job runs in the agent, so it survives a lost terminal. */
export async function mysqlRebuild(
  command: RebuildCommand,
  around: CommandContext,
): Promise<Outcome> {
  const { from, method, force, dryRun, yes, common } = command;
  const cluster = await openCluster(common, around);
  const wish = { from, method, force, dryRun };
  const deadlineMs = factsDeadlineMs(common);
  if (!force && !dryRun && !yes) await confirmHealthy(cluster, around.programs, deadlineMs);
  return await submitJob(cluster, { kind: "rebuild", wish }, { around, deadlineMs });
}

/** Guards against running the command on the wrong host. Scripts are not asked. */
async function confirmHealthy(
  cluster: Cluster,
  programs: Programs,
  deadlineMs: number,
): Promise<void> {
  const { interactive, ask } = await programs.openSetup();
  if (!interactive) return;
  const { id, role, leader, mysql, troubles } = await askLocal(cluster, deadlineMs);
  const replicates = mysql.state === "ALIVE" && mysql.receiverRunning && mysql.applierRunning;
  if (role !== "FOLLOWER" || !replicates || troubles.length > 0) return;
  const question =
    `${id} is healthy and replicates from ${leader}. Replace its data anyway? (yes/no)`;
  const answer = await ask(question).catch(() => "no");
  if (/^y(es)?$/i.test(answer)) return;
  throw new CommandError(`Nothing was changed: the rebuild of ${id} was not confirmed`, {
    next: "check which node needs a rebuild with xenon cluster status, or confirm with --yes",
  });
}
