/** Leaves a former primary with a commit that no replica has received. */
import assert from "node:assert/strict";
import type { NamespaceCluster } from "../../lab/hosts/namespace_cluster.ts";
import { mysqlPort, type NamespaceNode } from "../../lab/hosts/namespace_node.ts";
import { waitFor } from "../../../sandbox/wait.ts";
import { tableName } from "../../../sandbox/workload.ts";
import { uuidOf } from "../support/waiting_commits.ts";

const patienceMs = 90_000;
const statementMs = 10_000;

/** Kills the primary's mysqld while the commit waits. Returns its GTID once another member is the primary. */
export async function crashWhileCommitting<Node extends NamespaceNode>(
  cluster: NamespaceCluster<Node>,
  former: Node,
): Promise<string> {
  const uuid = await uuidOf(former);
  // Drops all packets from its server, too briefly for the agents to notice.
  await cluster.network.fault([{ from: former.host.name, fromTcpPort: mysqlPort }]);
  await using root = await former.root();
  const client = await former.root();
  const waiting = client.query(
    `INSERT INTO ${tableName} (number) SELECT COALESCE(MAX(number), 0) + 1 FROM ${tableName}`,
    { deadlineMs: patienceMs },
  ).catch(() => {
    // The server exits before it responds.
  });
  const ask = (sql: string) => root.query(sql, { deadlineMs: statementMs });
  const gtid = await waitFor(async () => {
    const [row] = await ask("SELECT @@GLOBAL.gtid_owned AS owned");
    // The agent's no-op commits wait too, under another UUID.
    return new RegExp(`${uuid}:\\d+`).exec(String(row?.["owned"]))?.[0] ?? null;
  });
  // A commit gets its GTID before it is written. This statement waits for that write.
  await ask("SHOW BINARY LOGS");
  // The wait for an acknowledgement follows the sync, so the commit then survives a power loss.
  await waitFor(async () =>
    (await ask("SHOW PROCESSLIST")).some((row) => String(row["State"]).includes("semi-sync ACK"))
  );
  await former.signalServer("SIGKILL");
  await waiting;
  client.destroy();
  assert.ok(gtid, "a commit waits");
  await cluster.waitForPrimary({ except: former });
  await cluster.network.heal();
  return gtid;
}
