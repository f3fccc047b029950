/** Leaves a former primary with a commit that no replica has received. */
import assert from "node:assert/strict";
import { poll } from "../../../lab/lab.ts";
import { tableName } from "../../../lab/workload.ts";
import type { Cluster } from "../support/hosts_cluster.ts";
import { type Member, mysqlPort } from "../support/hosts_member.ts";

const patienceMs = 90_000;
const statementMs = 10_000;

/** Kills the primary's mysqld while the commit waits. Returns its GTID once another member is the primary. */
export async function crashWhileCommitting<Node extends Member>(
  lab: Cluster<Node>,
  former: Node,
): Promise<string> {
  // Drops all packets from its server, too briefly for the agents to notice.
  await lab.network.fault([{ from: former.host.name, fromTcpPort: mysqlPort }]);
  await using root = await former.root(statementMs);
  const client = await former.root(statementMs);
  const waiting = client.query(
    `INSERT INTO ${tableName} (number) SELECT COALESCE(MAX(number), 0) + 1 FROM ${tableName}`,
    { deadlineMs: patienceMs },
  ).catch(() => {
    // The server exits before it responds.
  });
  const gtid = await poll(statementMs, async () => {
    const [row] = await root.query("SELECT @@GLOBAL.gtid_owned AS owned", {
      deadlineMs: statementMs,
    });
    return /([0-9a-f-]{36}:\d+)#/.exec(String(row?.["owned"]))?.[1] ?? null;
  });
  await former.signalServer("SIGKILL");
  await waiting;
  client.destroy();
  assert.ok(gtid, "a commit waits");
  await lab.leader(patienceMs, former);
  await lab.network.heal();
  return gtid;
}
