/** Runs shell commands that use MySQL's client programs, such as those of the manual. */
import { dirname } from "node:path";
import type { ClusterNode } from "../../../sandbox/cluster_node.ts";

/**
 * `mysql` and `mysqldump` log in to this node as root. All nodes of a cluster share the working
 * directory. Rejects with the error output.
 */
export async function runWithClients(node: ClusterNode, script: string): Promise<void> {
  const { socket, rootPassword } = node.sandbox;
  const functions = ["mysql", "mysqldump"].map((name) =>
    `${name}() { command ${name} --no-defaults -u root -S "$SOCKET" "$@"; }`
  );
  const { success, stderr } = await new Deno.Command("bash", {
    args: ["-e", "-o", "pipefail", "-c", [...functions, script].join("\n")],
    cwd: node.setup.directory,
    env: {
      PATH: `${dirname(node.setup.mysqld)}:${Deno.env.get("PATH")}`,
      SOCKET: socket,
      MYSQL_PWD: rootPassword,
    },
  }).output();
  if (!success) throw new Error(new TextDecoder().decode(stderr));
}
