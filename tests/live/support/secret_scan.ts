/** Searches the logs and command output of a host cluster for its secrets. */
import assert from "node:assert/strict";
import type { NamespaceCluster } from "../../lab/hosts/namespace_cluster.ts";
import { cloneAccount } from "../../../agent/features/data/copies/copy_calls.ts";
import { Secret } from "../../../agent/config/secret.ts";

/** Commands that an operator runs after a rebuild or backup. */
const questions = [
  ["cluster", "log"],
  ["cluster", "status", "-o", "json"],
  ["jobs", "list", "-o", "json"],
  ["mysql", "status"],
];

/** Asserts that no secret is in these texts, or in any log or response of the agents. */
export async function assertNothingTold(
  cluster: NamespaceCluster,
  seen: readonly string[],
): Promise<void> {
  const told = [...seen, ...await tellingOf(cluster)];
  for (const secret of secretsOf(cluster)) {
    assert.deepEqual(told.filter((text) => text.includes(secret)), []);
  }
}

/** The root, replication, copy and writer passwords, and the cluster secret. */
function secretsOf({ secrets, account }: NamespaceCluster): readonly string[] {
  const clone = cloneAccount(new Secret(secrets.secret));
  return [...Object.values(secrets), clone.password, account.password];
}

/** The agents' logs, which include all job output and errors, and the commands' output. */
async function tellingOf({ nodes }: NamespaceCluster): Promise<readonly string[]> {
  const logs = nodes.flatMap(({ logPath }) => Deno.readTextFileSync(logPath).split("\n"));
  const results = await Promise.all(
    nodes.flatMap((node) => questions.map((words) => node.xenon(words))),
  );
  return [...logs, ...results.flatMap(({ stdoutTail, stderrTail }) => [stdoutTail, stderrTail])];
}
