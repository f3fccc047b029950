/** Replicas and readers outside the cluster: their binary logs stay, they are listed, and a rewind names them. */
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
  await using replica = await connectAsRoot(external.sandbox, quick.deadlineMs);
  await replica.query(
    `CHANGE REPLICATION SOURCE TO SOURCE_HOST = '127.0.0.1', SOURCE_PORT = ${primary.sandbox.port}, ` +
      "SOURCE_USER = 'outside', SOURCE_PASSWORD = 'outside', SOURCE_AUTO_POSITION = 1, SOURCE_SSL = 1",
    quick,
  );
  await replica.query("START REPLICA", quick);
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
      (await replica.query("SHOW DATABASES LIKE 'rewound'", quick)).length > 0 || null;
    await crashWithReadersAhead(cluster, primary, received);
    const named = /rewound.*: outside@.*, outside@/;
    assert.match((await primary.status())?.sentence ?? "", named);
    assert.match((await primary.xenon(["mysql", "takenback"])).stdoutTail, named);
    await assertSameData(cluster.nodes);
  });
});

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
