/** The commands of `xenon mysql` that copy data. They run as jobs of the agent, and survive a lost terminal. */
import { resolve } from "node:path";
import { InvalidArgumentError, Option } from "@commander-js/extra-typings";
import { askJobs } from "../../procedures/calls.ts";
import { askLocal } from "../../procedures/gather.ts";
import { findExtraObjects } from "../../agent/operations/objects.ts";
import { copyChoices } from "../../backup/physical/copy_method.ts";
import { parseNode } from "../arguments.ts";
import { openCluster, queryDeadlineMs } from "../calls/connect.ts";
import { command } from "../command.ts";
import { requireConfirmation } from "../confirm.ts";
import { CommandError } from "../exit.ts";
import { cancelJob, submitJob } from "../jobs.ts";
import type { Cluster, CommandContext } from "../ports.ts";

export const copyCommands = [
  command({
    name: "backup",
    summary: "Back up a replica to a directory on this host",
    description:
      "Back up the best replica to a new subdirectory of DIR on this host, and verify the backup. " +
      "Nothing in DIR is overwritten. Runs in the agent: Ctrl-C detaches",
    examples: ["xenon mysql backup --to=/backup/mysql", "xenon jobs follow", "xenon jobs cancel"],
    options: (line) =>
      line.requiredOption(
        "--to <dir>",
        "Backup directory; must be new, empty, or contain only backups",
        parseDirectory,
      )
        .option("--from <node>", "Node to back up (default: the best replica)", parseNode)
        .addOption(methodOption()),
    async run(context, { to, from = null, method }) {
      const request = { to: resolve(context.env.workingDirectory, to), from, method };
      return await submitJob(await openCluster(context), { kind: "backup", request }, context);
    },
  }),
  command({
    name: "cancelbackup",
    description: "Cancel the running backup and delete its files",
    examples: ["xenon mysql cancelbackup"],
    async run(context) {
      const cluster = await openCluster(context);
      const deadlineMs = queryDeadlineMs(context);
      const { jobs } = await askJobs(cluster, { method: "jobs.list", params: {}, deadlineMs });
      const running = jobs.find(({ state }) => state === "running");
      if (running?.kind === "backup") return await cancelJob(cluster, running.number, deadlineMs);
      const why = running === undefined ? "" : `: job ${running.number} is a ${running.kind}`;
      throw new CommandError(`No backup is running on this host${why}`, {
        next: "list this node's jobs with xenon jobs",
      });
    },
  }),
  command({
    name: "restore",
    summary: "Restore a backup to this host",
    description:
      "Restore a backup to this host, which must have no data and must not be a cluster member. " +
      "All checksums are verified first",
    examples: [
      "xenon mysql restore --from=/backup/mysql",
      "xenon mysql restore --from=/backup/mysql/2026-11-25T02-00-00Z",
    ],
    options: (line) =>
      line.requiredOption(
        "--from <dir>",
        "A backup, or a directory of backups to restore the newest from",
        parseDirectory,
      )
        .option("--force", "Restore even if the backup lacks rows or has a damaged page"),
    async run(context, { from, force = false }) {
      const request = { from: resolve(context.env.workingDirectory, from), force };
      return await submitJob(await openCluster(context), { kind: "restore", request }, context);
    },
  }),
  command({
    name: "rebuildme",
    summary: "Rebuild this node from another member",
    description:
      "Rebuild this node from another member. The old data directory is kept until the rebuilt " +
      "replica has caught up. Runs in the agent: Ctrl-C detaches",
    examples: [
      "xenon mysql rebuildme --dry-run",
      "xenon mysql rebuildme --from=192.168.0.154:8801",
      "xenon jobs follow",
    ],
    options: (line) =>
      line.option("--from <node>", "Donor to copy from (default: the best replica)", parseNode)
        .addOption(methodOption())
        .option(
          "--force",
          "Discard transactions that only this node has; they are saved to files if possible",
        )
        .option("--discard-old", "Delete the old data first, if the disk cannot hold two copies")
        .option("--dry-run", "Run the checks and show the steps; change nothing")
        .option("--yes", "Do not ask for confirmation"),
    async run(context, { from = null, method, force = false, dryRun = false, yes, discardOld }) {
      const cluster = await openCluster(context);
      if (!dryRun && !yes) await confirmRebuild(cluster, context, force);
      const request = { from, method, force, dryRun, ...discardOld && { discardOld } };
      return await submitJob(cluster, { kind: "rebuild", request }, context);
    },
  }),
];

/** Guards against running the command on the wrong host, or on an only copy. Scripts are not asked. */
async function confirmRebuild(
  cluster: Cluster,
  context: CommandContext,
  force: boolean,
): Promise<void> {
  if (!(await context.services.openSetup()).interactive) return;
  const { id, role, leader, mysql, warnings } = await askLocal(cluster, queryDeadlineMs(context));
  const declined = `the rebuild of ${id} was not confirmed`;
  const objects = await findExtraObjects(cluster, { id, leader });
  if (objects.length > 0) {
    return await requireConfirmation(context, {
      question: `${id} may have the only copy of ${objects.join("; ")}. Replace its data anyway?`,
      withoutTerminal: "continue",
      declined,
      next: "copy what is needed to the primary as xenon doctor describes, or confirm with --yes",
    });
  }
  const replicates = mysql.state === "ALIVE" && mysql.receiverRunning && mysql.applierRunning;
  if (force || role !== "FOLLOWER" || !replicates || warnings.length > 0) return;
  await requireConfirmation(context, {
    question: `${id} is healthy and replicates from ${leader}. Replace its data anyway?`,
    withoutTerminal: "continue",
    declined,
    next: "check which node needs a rebuild with xenon cluster status, or confirm with --yes",
  });
}

function methodOption() {
  return new Option("--method <method>", "Copy method").choices(copyChoices).default(
    "auto" as const,
  );
}

function parseDirectory(text: string): string {
  if (text === "" || /\p{Cc}/u.test(text)) throw new InvalidArgumentError("Expected a directory.");
  return text;
}
