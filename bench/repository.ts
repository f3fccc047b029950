/** The encrypted backup repository of a benchmark's cluster. */
import { dirname } from "node:path";
import * as v from "valibot";
import { backupStatusSchema } from "../agent/schemas/backup.ts";
import { run } from "../lib/process.ts";
import { type ClusterNode, outputOf } from "../sandbox/cluster_node.ts";

const deadlineMs = 24 * 3_600_000;

export async function shell(script: string, ...args: readonly string[]): Promise<void> {
  outputOf(await run(["bash", "-o", "pipefail", "-ec", script, ...args], { deadlineMs }));
}

/** Creates the key, and the repository next to it. The first backup then starts by itself. */
export async function addRepository(nodes: readonly ClusterNode[], keyFile: string): Promise<void> {
  await shell('age-keygen -o "$0"', keyFile);
  const url = await Deno.makeTempDir({ dir: dirname(keyFile) });
  const section =
    `[repository]\nurl = "${url}"\nkey-file = "${keyFile}"\nschedule = ""\ndrill-schedule = ""\n`;
  for (const { configPath } of nodes) Deno.writeTextFileSync(configPath, section, { append: true });
  await nodes[0]!.xenonOk("config", "reload", "--all");
}

export async function repositoryStatus(primary: ClusterNode) {
  return v.parse(backupStatusSchema, await primary.call("backup.status")).repository;
}
