/** Steps for the tests of members that clients cannot reach. */
import assert from "node:assert/strict";
import { waitFor } from "../../../sandbox/wait.ts";
import type { NamespaceCluster } from "../../lab/hosts/namespace_cluster.ts";
import { mysqlPort, type NamespaceNode } from "../../lab/hosts/namespace_node.ts";
import { reportOf, waitForReport } from "../support/reports.ts";

/** Waits until the command prints this, whatever its line breaks and exit code. */
export async function says(node: NamespaceNode, command: readonly string[], expected: RegExp) {
  let output = "";
  return await waitFor(async () => {
    output = (await node.xenon(command)).stdoutTail;
    return expected.exec(output.replace(/\s+/g, " "));
  }, () => `${expected} is not in ${output}`);
}

/**
 * Kills the primary's server while only `ahead` has the last write. That member must be elected, and
 * pass the role on without becoming writable. `prepare` runs once the cluster is healthy.
 */
export async function crashWithOneAhead(
  cluster: NamespaceCluster,
  ahead: NamespaceNode,
  prepare = () => Promise.resolve(),
): Promise<void> {
  const primary = await cluster.waitHealthy();
  const other = cluster.nodes.find((node) => node !== primary && node !== ahead);
  assert.ok(other);
  await prepare();
  await cluster.network.fault([{
    from: primary.host.name,
    to: other.host.name,
    fromTcpPort: mysqlPort,
  }]);
  await primary.sql("CREATE DATABASE last_write", "DROP DATABASE last_write");
  await primary.signalServer("SIGKILL");
  assert.equal(await cluster.waitForPrimary({ except: primary }), other);
  await cluster.network.heal();
  await waitForReport(
    other,
    "history",
    ({ changes: [last] }) =>
      last?.before === ahead.id && last.leader === other.id && last.cause.automatic,
  );
  const [, interim] = (await reportOf(other, "history")).changes;
  assert.deepEqual([interim?.leader, interim?.opened], [ahead.id, false]);
}
