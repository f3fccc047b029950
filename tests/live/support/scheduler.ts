/** The event scheduler of a member. */
import { readIfPossible } from "../../../lib/files.ts";
import type { ClusterNode } from "../../../sandbox/cluster_node.ts";
import { waitFor } from "../../../sandbox/wait.ts";

export async function schedulerOf(node: ClusterNode): Promise<unknown> {
  return (await node.sql("SELECT @@event_scheduler AS value"))[0]?.value;
}

/** Gives the option file an !includedir, as packages do, and waits until the agent has used it. */
export async function includeDirectory(node: ClusterNode): Promise<string> {
  const directory = `${node.sandbox.directory}/conf.d`;
  const path = `${directory}/zz-xenon.cnf`;
  Deno.mkdirSync(directory, { recursive: true });
  node.configureServer(`!includedir ${directory}`);
  await waitFor(() => readIfPossible(path)?.includes("event_scheduler"));
  return path;
}
