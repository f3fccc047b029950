/**
 * The profile `aged`: replication that an operator set up long before xenon, with the objects of
 * `past.ts`. The second server was seeded by mysqldump, and the third is a clone behind NAT. A fourth
 * replicates from the first, and has no agent.
 */
import { dirname } from "node:path";
import { catchUp } from "../../../sandbox/safety.ts";
import { killSandbox, startSandbox } from "../../../sandbox/sandbox.ts";
import { waitFor } from "../../../sandbox/wait.ts";
import { workloadSchema } from "../../../sandbox/workload.ts";
import { describeResult, run, succeeded } from "../../../lib/process.ts";
import { changeSource, dialectOf } from "../../../mysql/sql/dialect.ts";
import { findMysqld } from "../checkout.ts";
import type { NamespaceCluster } from "../hosts/namespace_cluster.ts";
import { agentPort, mysqlPort, type NamespaceNode } from "../hosts/namespace_node.ts";
import { putBehind } from "../hosts/nat.ts";
import { startCluster, type StartOptions } from "../start_cluster.ts";
import { expectedRuns, pastStatements, pendingEvent, runsQuery, toolkitJobs } from "./past.ts";

export interface AgedCluster extends AsyncDisposable {
  /** Its agents run, but are in no cluster yet. */
  readonly cluster: NamespaceCluster;
  readonly external: NamespaceNode;
}

const replication = { user: "oldrepl", password: "set-by-hand" } as const;
const limit = { deadlineMs: 120_000 } as const;

export async function startAgedCluster(options: StartOptions = {}): Promise<AgedCluster> {
  await using onFailure = new AsyncDisposableStack();
  const cluster = onFailure.use(
    await startCluster({
      ...options,
      hosts: "namespace",
      spareHosts: 2,
      vip: false,
      bootstrap: false,
      serverLines: ["partial_revokes=ON", ...options.serverLines ?? []],
      edit: (config, node) =>
        (options.edit?.(config, node) ?? config).replace("[rpc]\n", '$&bind = "0.0.0.0"\n'),
    }),
  );
  const [primary, dumped, cloned] = cluster.nodes as [NamespaceNode, NamespaceNode, NamespaceNode];
  const external = await cluster.addNode();
  await external.startServer();
  await putBehind(cluster.network.host(5), cloned.host, agentPort);
  await primary.sql(
    "SET GLOBAL read_only = OFF",
    `CREATE USER ${replication.user} IDENTIFIED BY '${replication.password}'`,
    `GRANT REPLICATION SLAVE ON *.* TO ${replication.user}`,
    ...workloadSchema(cluster.account),
    ...pastStatements(primary.sandbox.version),
  );
  await seedByDump(primary, dumped, options.mysqld ?? await findMysqld());
  await seedByClone(primary, cloned);
  const replicas = [dumped, cloned, external];
  for (const replica of replicas) await replicate(replica, primary);
  await waitFor(async () => (await primary.sql(runsQuery)).length === expectedRuns.length);
  await primary.sql(...toolkitJobs);
  await catchUp(primary, replicas, 90);
  await cluster.startAgents();
  const resources = onFailure.move();
  return { cluster, external, [Symbol.asyncDispose]: () => resources.disposeAsync() };
}

/** Up to MySQL 8.0, the client removes comments by default. */
async function seedByDump(from: NamespaceNode, to: NamespaceNode, mysqld: string): Promise<void> {
  const client = (name: string, { socket }: NamespaceNode) =>
    `${dirname(mysqld)}/${name} --no-defaults -uroot -S ${socket}`;
  const dump = "--all-databases --routines --events --single-transaction --flush-privileges";
  const load = `${client("mysqldump", from)} ${dump} | ${client("mysql", to)} --skip-comments`;
  await to.sql("SET GLOBAL event_scheduler = OFF, read_only = OFF");
  const env = { MYSQL_PWD: from.sandbox.rootPassword };
  const result = await run(["bash", "-o", "pipefail", "-c", load], { ...limit, env });
  if (!succeeded(result)) throw new Error(describeResult(result));
  await to.sql("SET GLOBAL super_read_only = ON", "SET GLOBAL event_scheduler = ON");
}

async function seedByClone(from: NamespaceNode, { sandbox }: NamespaceNode): Promise<void> {
  await killSandbox(sandbox);
  Deno.removeSync(sandbox.dataDirectory, { recursive: true });
  await from.sql(
    "INSTALL PLUGIN clone SONAME 'mysql_clone.so'",
    pendingEvent(8),
    `CLONE LOCAL DATA DIRECTORY = '${sandbox.dataDirectory}'`,
  );
  await startSandbox(sandbox, limit);
}

function replicate(replica: NamespaceNode, { address: { host } }: NamespaceNode) {
  const dialect = dialectOf(replica.sandbox.version);
  const source = { host, port: mysqlPort, ...replication, autoPosition: true };
  return replica.sql(changeSource(dialect, source), dialect.startReplica);
}
