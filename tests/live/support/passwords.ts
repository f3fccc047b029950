/** Password files for each node, which `mysql rotate` needs. A cluster's nodes otherwise share theirs. */
import type { ClusterNode } from "../../../sandbox/cluster_node.ts";

export function ownPasswordFiles(config: string, node: ClusterNode): string {
  return config.replaceAll(/(?<=passwd-file = ")[^"]+/g, (path) => {
    Deno.copyFileSync(path, `${path}${node.setup.number}`);
    return `${path}${node.setup.number}`;
  });
}

export function passwordsOf({ setup }: ClusterNode, account: string): string[] {
  const name = account === "admin" ? "root" : account;
  const path = `${setup.directory}/${name}.password${setup.number}`;
  return Deno.readTextFileSync(path).trimEnd().split("\nalso-accept: ");
}

/** For the test's own logins. */
export function useRotatedPassword(nodes: readonly ClusterNode[], of?: ClusterNode): void {
  for (const node of nodes) {
    Object.assign(node.sandbox, { rootPassword: passwordsOf(of ?? node, "admin")[0] });
  }
}
