/** Replicas and readers outside the cluster: their binary logs stay, they are listed, and a rewind names them. */
import assert from "node:assert/strict";
import { type Lab, poll } from "../../../lab/lab.ts";
import type { LabNode } from "../../../lab/lab_node.ts";
import { tableName } from "../../../lab/workload.ts";
import { connectAsRoot } from "../../../lab/sandbox.ts";
import { openAgents, statusLines } from "../support/agents_lab.ts";
import { findMysqld, LabServer } from "../support/lab.ts";
import { assertSameData } from "../support/safety.ts";

const patienceMs = 90_000;
const quick = { deadlineMs: 30_000 } as const;

Deno.test("readers outside the cluster are served and shown", async (test) => {
  await using lab = await openAgents(patienceMs, {
    edit: (config) =>
      config.replace("purge-binlog-disabled = true", "purge-binlog-interval = 1000"),
  });
  const primary = await lab.waitForLeader(patienceMs);
  assert.ok(primary);
  await execute(
    primary,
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
    const listed = await poll(
      patienceMs,
      async () => (await primary.status())?.readers?.length === 2 || null,
    );
    assert.ok(listed, JSON.stringify((await primary.status())?.readers));
    const { stdoutTail } = await lab.xenon(primary, ["cluster", "status"]);
    assert.match(stdoutTail, /^Unmanaged replica of \S+ outside@\S+ \([0-9a-f-]{36}\)$/m);
    assert.match(stdoutTail, /^Binary log reader of \S+ outside@\S+$/m);
  });

  await test.step("a dry run refuses a prepared XA transaction, as a switchover does", async () => {
    await execute(
      primary,
      "XA START 'x'",
      `INSERT INTO ${tableName} VALUES (-1)`,
      "XA END 'x'",
      "XA PREPARE 'x'",
    );
    const { stderrTail } = await lab.xenon(primary, ["cluster", "switchover", "--dry-run"]);
    await execute(primary, "XA ROLLBACK 'x'");
    assert.match(stderrTail, /1 prepared XA transaction is pending/);
  });

  await test.step("only binary logs older than three days are purged", () => purges(primary));

  await test.step("a rewind names them, also after the agent has restarted", async () => {
    const received = async () =>
      (await replica.query("SHOW DATABASES LIKE 'rewound'", quick)).length > 0 || null;
    await crashWithReadersAhead(lab, primary, received);
    const named = /may hold the rewound transactions: outside@.*, outside@/;
    assert.match((await primary.status())?.sentence ?? "", named);
    assert.match((await lab.xenon(primary, ["mysql", "takenback"])).stdoutTail, named);
    await assertSameData(lab.nodes);
  });
});

async function purges(primary: LabNode): Promise<void> {
  await execute(primary, ...Array(4).fill("FLUSH BINARY LOGS"));
  const names = async () =>
    (await execute(primary, "SHOW BINARY LOGS")).map((row) => String(row["Log_name"]));
  const before = await names();
  for (const [index, days] of [3.1, 2.9].entries()) {
    const time = new Date(Date.now() - days * 86_400_000);
    Deno.utimeSync(`${primary.sandbox.dataDirectory}/${before[index]}`, time, time);
  }
  assert.ok(
    await poll(
      patienceMs,
      async () => /Removed \d+ binary/.test(await Deno.readTextFile(primary.logPath)) || null,
    ),
  );
  assert.deepEqual(await names(), before.slice(1));
}

/** The primary's server and agent die with a commit that only the readers have received. */
async function crashWithReadersAhead(
  lab: Lab,
  primary: LabNode,
  received: () => Promise<true | null>,
): Promise<void> {
  await using root = await primary.root(quick.deadlineMs);
  await root.query("SET sql_log_bin = 0", quick);
  for (
    const { user } of await root.query(
      "SELECT user AS user FROM mysql.user WHERE user LIKE 'repl%'",
      quick,
    )
  ) {
    await root.query(`ALTER USER '${user}'@'%' ACCOUNT LOCK`, quick);
  }
  primary.signalAgent("SIGKILL");
  const members = "SELECT ID AS id FROM information_schema.PROCESSLIST WHERE USER LIKE 'repl%'";
  for (const { id } of await root.query(members, quick)) {
    await root.query(`KILL ${id}`, quick).catch(() => {
      // Its replica has already left for the election.
    });
  }
  const waiting = assert.rejects(execute(primary, "CREATE DATABASE rewound"));
  assert.ok(await poll(quick.deadlineMs, received));
  await primary.end();
  await waiting;
  assert.ok(await lab.waitForLeader(patienceMs, [primary]), await statusLines(lab));
  await primary.startAgent();
  assert.ok(await lab.waitHealthy(patienceMs), await statusLines(lab));
}

async function startReader({ sandbox }: LabNode): Promise<Deno.ChildProcess> {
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

async function execute(node: LabNode, ...statements: readonly string[]) {
  await using root = await node.root(quick.deadlineMs);
  for (const sql of statements.slice(0, -1)) await root.query(sql, quick);
  return await root.query(statements.at(-1) ?? "", quick);
}
