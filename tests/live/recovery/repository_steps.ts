/** Shared by the tests of point-in-time recovery that run a cluster with agents. */
import assert from "node:assert/strict";
import * as v from "valibot";
import type { Cluster } from "../../../sandbox/cluster.ts";
import type { ClusterNode } from "../../../sandbox/cluster_node.ts";
import { waitFor } from "../../../sandbox/wait.ts";
import { backupStatusSchema, type RepositoryStatus } from "../../../agent/schemas/backup.ts";
import { removeRestore } from "../../../backup/restore/restore_state.ts";
import { tableChecksums } from "../../../sandbox/safety.ts";
import { run, succeeded } from "../../../lib/process.ts";
import { contains, parse } from "../../../mysql/gtid.ts";
import { restoredAt } from "./recovery_lab.ts";

export const patienceMs = 120_000;

/** Runs a script with the MySQL client programs on the PATH. */
export async function shell(
  script: string,
  mysqld: string,
  env: Readonly<Record<string, string>> = {},
) {
  const PATH = `${mysqld.replace(/\/[^/]*$/, "")}:${Deno.env.get("PATH")}`;
  const result = await run(["bash", "-e", "-o", "pipefail", "-c", script], {
    deadlineMs: patienceMs,
    env: { PATH, ...env },
  });
  assert.ok(succeeded(result), `${script}\n${result.stdoutTail}${result.stderrTail}`);
  return result.stdoutTail;
}

/** Waits until the repository status of the node meets a condition. */
export async function untilRepository(
  node: ClusterNode,
  isMet: (status: RepositoryStatus) => unknown,
): Promise<RepositoryStatus> {
  let last: unknown;
  return await waitFor(
    async () => {
      last = await node.call("backup.status").catch(String);
      const { repository = null } = v.safeParse(backupStatusSchema, last).output as {
        repository?: RepositoryStatus;
      };
      return repository !== null && isMet(repository) ? repository : null;
    },
    () => `${isMet} is not met by ${JSON.stringify(last)}\n${node.log().slice(-2_000)}`,
  );
}

export function untilBackups(primary: ClusterNode, count: number): Promise<RepositoryStatus> {
  return untilRepository(
    primary,
    ({ overview, running }) => overview?.backups.length === count && !running,
  );
}

/** Bootstraps a cluster of one node whose server is running, and waits for its first backup. */
export async function bootstrapAlone(cluster: Cluster): Promise<ClusterNode> {
  const node = cluster.nodes[0]!;
  await cluster.startAgents();
  await node.xenonOk("cluster", "add", node.id, "--alone", "--wait");
  await untilBackups(node, 1);
  return node;
}

export async function writeArchived(
  primary: ClusterNode,
  ...statements: readonly string[]
): Promise<void> {
  await primary.sql(...statements);
  await untilArchived(primary);
}

export async function untilArchived(primary: ClusterNode): Promise<RepositoryStatus> {
  const executed = parse(await primary.executed());
  return await untilRepository(
    primary,
    ({ overview }) => contains(parse(overview?.covered ?? ""), executed),
  );
}

/** Lines for [repository], so that a test does not depend on the time of day. */
export const noSchedules = 'schedule = ""\ndrill-schedule = ""\n';

export function repositorySection(directory: string): string {
  return `[repository]\nurl = "${directory}"\narchive-interval = 500\n${noSchedules}`;
}

/** Runs `xenon restore`, reads the table checksums, and removes the temporary server. */
export function restoreOn(node: ClusterNode, ...options: readonly string[]) {
  return restoreWith("xenonOk", node, options);
}

/** Like `restoreOn`, for a restore that must exit with 3. */
export function restorePartlyOn(node: ClusterNode, ...options: readonly string[]) {
  return restoreWith("xenonIncomplete", node, options);
}

async function restoreWith(
  method: "xenonOk" | "xenonIncomplete",
  node: ClusterNode,
  options: readonly string[],
) {
  const directory = `${node.setup.directory}/restore`;
  try {
    const printed = await node[method]("restore", "--dir", directory, ...options);
    return { printed, checksums: await tableChecksums(restoredAt(clientFileIn(printed))) };
  } finally {
    await removeRestore(directory);
  }
}

/** Runs the command that `xenon restore` printed for copying a table back. */
export async function copyBack(node: ClusterNode, printed: string): Promise<void> {
  const command = /^Copy a table: +xenon (.*)$/m.exec(printed)?.[1] ?? "";
  await node.xenonOk(...command.replace("SCHEMA.TABLE", "xenon_demo.numbers").split(" "));
}

export function clientFileIn(printed: string): string {
  return /^Connect: +mysql --defaults-file=(\S+)$/m.exec(printed)?.[1] ?? "";
}
