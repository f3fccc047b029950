/** Replicas and readers outside the cluster: their binary logs stay, they are listed, and a rewind or rebuild names them. */
import assert from "node:assert/strict";
import { findMysqld } from "../../lab/checkout.ts";
import type { Cluster } from "../../../sandbox/cluster.ts";
import type { ClusterNode } from "../../../sandbox/cluster_node.ts";
import { startCluster } from "../../lab/start_cluster.ts";
import { waitFor } from "../../../sandbox/wait.ts";
import { tableName } from "../../../sandbox/workload.ts";
import { connectAsRoot } from "../../../sandbox/sandbox.ts";
import { LabServer } from "../support/lab.ts";
import { disconnectReplicas, replicationAccounts } from "../support/waiting_commits.ts";
import { naming, reportOf, waitForWarning } from "../support/reports.ts";
import { restartAgent } from "../remedies/steps.ts";
import { assertSameData } from "../../../sandbox/safety.ts";

const quick = { deadlineMs: 30_000 } as const;

Deno.test("readers outside the cluster are served and shown", async (test) => {
  await using cluster = await startCluster({
    edit: (config) =>
      config.replace("purge-binlog-disabled = true", "purge-binlog-interval = 1000"),
  });
  const primary = await cluster.waitForPrimary();
  await primary.sql(
    "CREATE USER outside IDENTIFIED BY 'outside'",
    "GRANT REPLICATION SLAVE ON *.* TO outside",
  );
  await using external = await LabServer.start(77);
  await replicate(external, primary);
  await using _reader = await startReader(primary);

  await test.step("status lists them, and no member", async () => {
    await waitFor(
      async () => (await primary.status())?.readers?.length === 2,
      async () => JSON.stringify((await primary.status())?.readers),
    );
    const { stdoutTail } = await primary.xenon(["cluster", "status"]);
    assert.match(stdoutTail, /^Unmanaged replica of \S+ outside@\S+ \([0-9a-f-]{36}\)$/m);
    assert.match(stdoutTail, /reader of \S+ outside@\S+$/m);
  });

  await test.step("a dry run refuses a prepared XA transaction, as a switchover does", async () => {
    await primary.sql(
      "XA START 'x'",
      `INSERT INTO ${tableName} VALUES (-1)`,
      "XA END 'x'",
      "XA PREPARE 'x'",
    );
    const { stderrTail } = await primary.xenon(["cluster", "switchover", "--dry-run"]);
    await primary.sql("XA ROLLBACK 'x'");
    assert.match(stderrTail, /1 prepared XA transaction is pending/);
  });

  await test.step("only binary logs older than three days are purged", () => purges(primary));

  await test.step("a rewind names them, also after the agent has restarted", async () => {
    const received = async () =>
      (await run(external, "SHOW DATABASES LIKE 'rewound'")).length > 0 || null;
    await crashWithReadersAhead(cluster, primary, received);
    const named = /rewound.*: outside@.*, outside@/;
    await waitForWarning(primary, "external_replica_ahead", /outside@.*, outside@/);
    assert.match((await primary.xenon(["mysql", "rewound"])).stdoutTail, named);
    await assertSameData(cluster.nodes);
  });

  await using replacement = await LabServer.start(79);
  const stage = { cluster, former: primary, external, replacement };
  await test.step("the warning stays until it is dismissed, and its advice repairs the replica", () =>
    repairs(stage));
  await test.step("a rebuild names a replica, and its advice repoints it", () => rebuilds(stage));
});

interface Stage {
  readonly cluster: Cluster;
  /** The primary that was rewound. */
  readonly former: ClusterNode;
  readonly external: LabServer;
  readonly replacement: LabServer;
}

async function repairs({ cluster, former, external, replacement }: Stage): Promise<void> {
  // As a virtual IP would, this leads the replica to the new primary.
  const next = await cluster.waitHealthy();
  await replicate(external, next);
  await waitForReader(next);
  await waitForReader(former, false);
  await restartAgent(former);
  await next.kill();
  await cluster.waitForPrimary({ except: next });
  await next.startAgent();
  const primary = await cluster.waitHealthy();
  const status = (await primary.xenon(["status"])).stdoutTail;
  assert.equal(status.match(/^Unmanaged replica/gm)?.length, 1, status);

  const check = async (server: LabServer) =>
    Object.values((await run(server, quoted(status, "SELECT")))[0] ?? {}).join();
  assert.notEqual(await check(external), "");
  await run(external, "STOP REPLICA");
  await waitForReader(next, false);
  // This member has purged no binary log, so replication alone makes a new copy.
  await replicate(replacement, next);
  await primary.sql("CREATE DATABASE rewound");
  await assertSameData([primary, replacement.sandbox]);
  assert.equal(await check(replacement), "");

  // Only mysqlbinlog remains, which has no UUID.
  await waitForWarning(former, "external_replica_ahead", /^outside@[^\s,]+ may/);
  await former.xenonOk(...quoted(status, "xenon mysql rewound").split(" ").slice(1));
  const { advice } = await reportOf(primary, "why");
  assert.deepEqual(advice.filter(({ name }) => name.startsWith("external_")), []);
}

async function rebuilds({ cluster, replacement: external }: Stage): Promise<void> {
  const { primary, replicas } = await cluster.roles();
  const [channel] = await run(external, "SHOW REPLICA STATUS");
  const replica = replicas.find(({ sandbox }) => sandbox.port === Number(channel?.["Source_Port"]));
  assert.ok(replica !== undefined);
  const uuid = String((await run(external, "SELECT @@server_uuid AS uuid"))[0]?.["uuid"]);
  const statements = quoted(await replica.xenonOk("mysql", "rebuildme", "--dry-run"), "STOP");

  // The replica misses a transaction, as it would while its source is down.
  await run(external, "STOP REPLICA");
  await primary.sql(`INSERT INTO ${tableName} VALUES (-2)`);
  assert.match(await replica.xenonOk("mysql", "rebuildme"), naming(uuid, statements));
  await run(external, "START REPLICA");
  await waitFor(async () =>
    String((await run(external, "SHOW REPLICA STATUS"))[0]?.["Last_IO_Error"]).includes("1236")
  );
  await waitForWarning(replica, "external_replica_disconnected", naming(uuid, statements));

  await run(external, ...statements.split("; "));
  await assertSameData([primary, external.sandbox]);
  await replica.waitForStatus(({ troubles }) => !JSON.stringify(troubles).includes(uuid));
}

/** The quoted advice that starts with these words. */
function quoted(output: string, words: string): string {
  const [, advice] = new RegExp(`"(${words}\\s[^"]+)"`).exec(output.replace(/\s+/g, " ")) ?? [];
  assert.ok(advice !== undefined, output);
  return advice;
}

/** Returns the rows of the last statement. */
async function run({ sandbox }: LabServer, ...statements: readonly string[]) {
  await using connection = await connectAsRoot(sandbox, quick.deadlineMs);
  const results = [];
  for (const sql of statements) results.push(await connection.query(sql, quick));
  return results.at(-1) ?? [];
}

async function replicate(external: LabServer, { sandbox }: ClusterNode): Promise<void> {
  await run(
    external,
    "STOP REPLICA",
    `CHANGE REPLICATION SOURCE TO SOURCE_HOST = '127.0.0.1', SOURCE_PORT = ${sandbox.port}, ` +
      "SOURCE_USER = 'outside', SOURCE_PASSWORD = 'outside', SOURCE_AUTO_POSITION = 1, SOURCE_SSL = 1",
    "START REPLICA",
  );
}

async function waitForReader(node: ClusterNode, isConnected = true): Promise<void> {
  await node.waitForStatus(({ readers = [] }) =>
    readers.some(({ connected }) => connected) === isConnected
  );
}

async function purges(primary: ClusterNode): Promise<void> {
  await primary.sql(...Array(4).fill("FLUSH BINARY LOGS"));
  const names = async () =>
    (await primary.sql("SHOW BINARY LOGS")).map((row) => String(row["Log_name"]));
  const before = await names();
  for (const [index, days] of [3.1, 2.9].entries()) {
    const time = new Date(Date.now() - days * 86_400_000);
    Deno.utimeSync(`${primary.sandbox.dataDirectory}/${before[index]}`, time, time);
  }
  await waitFor(async () => /Removed \d+ binary/.test(await Deno.readTextFile(primary.logPath)));
  assert.deepEqual(await names(), before.slice(1));
}

/** The primary's server and agent die with a commit that only the readers have received. */
async function crashWithReadersAhead(
  cluster: Cluster,
  primary: ClusterNode,
  received: () => Promise<true | null>,
): Promise<void> {
  primary.killWatcher();
  await primary.stopAgent("SIGKILL");
  await disconnectReplicas(primary);
  const waiting = assert.rejects(primary.sql("CREATE DATABASE rewound"), { kind: "lost" });
  await waitFor(received);
  await primary.kill();
  await waiting;
  const next = await cluster.waitForPrimary({ except: primary });
  // The cluster is not healthy while the accounts are locked on the former primary.
  await next.sql(`ALTER USER ${await replicationAccounts(next)} ACCOUNT UNLOCK`);
  await primary.startAgent();
  await cluster.waitHealthy();
}

async function startReader({ sandbox }: ClusterNode): Promise<Deno.ChildProcess> {
  return new Deno.Command((await findMysqld()).replace(/mysqld$/, "mysqlbinlog"), {
    args: [
      ...[
        "--no-defaults",
        "--read-from-remote-server",
        "--stop-never",
        "--connection-server-id=78",
      ],
      ...["--host=127.0.0.1", `--port=${sandbox.port}`, "--user=outside", "binlog.000001"],
    ],
    env: { MYSQL_PWD: "outside" },
    stdout: "null",
    stderr: "null",
  }).spawn();
}
