/**
 * A former primary's unacknowledged transactions are rewound before its server restarts. Covers all
 * kinds of statements, a killed server, a fenced server, and changes that cannot be undone.
 */
import assert from "node:assert/strict";
import { findMysqld } from "../../lab/checkout.ts";
import type { Cluster } from "../../../sandbox/cluster.ts";
import type { ClusterNode } from "../../../sandbox/cluster_node.ts";
import { delayStarts } from "../../lab/profile/slow_start.ts";
import { startCluster } from "../../lab/start_cluster.ts";
import { waitFor } from "../../../sandbox/wait.ts";
import { openOfflineBinlog } from "../../../agent/features/data/rewind/offline_binlog.ts";
import type { Connection } from "../../../mysql/client/client.ts";
import { formatLine, parse } from "../../../mysql/gtid.ts";
import { run, succeeded } from "../../../lib/process.ts";
import { connectAsRoot, type Sandbox } from "../../../sandbox/sandbox.ts";
import { directoriesOf } from "../../../mysql/server/server_variables.ts";
import { restartServer } from "../remedies/steps.ts";
import { switchOverTo } from "../support/switchover.ts";
import { LabServer } from "../support/lab.ts";
import { replicationAccounts, uuidOf, waitingCommits } from "../support/waiting_commits.ts";
import { thoroughStep } from "../support/thorough.ts";
import { assertSameData } from "../../../sandbox/safety.ts";

const patienceMs = 60_000;
const statementMs = 10_000;
const quick = { deadlineMs: statementMs } as const;

const tables = [
  "CREATE DATABASE shop",
  "CREATE TABLE shop.plain (a INT PRIMARY KEY, b LONGTEXT)",
  "CREATE TABLE shop.wide (a INT PRIMARY KEY AUTO_INCREMENT, b INT)",
  "INSERT INTO shop.wide (b) VALUES (1), (2), (3), (4), (5)",
  "CREATE TABLE shop.altered (a INT PRIMARY KEY)",
  "CREATE TABLE shop.dropped (a INT PRIMARY KEY)",
  "CREATE TABLE shop.emptied (a INT PRIMARY KEY)",
  "INSERT INTO shop.emptied VALUES (1), (2)",
];

/** One statement per session, because each waits for an acknowledgement that never arrives. */
const unacknowledged = [
  "INSERT INTO shop.plain VALUES (1, REPEAT('x', 3000000))",
  "UPDATE shop.wide SET b = b + 100",
  "CREATE TABLE shop.made (a INT PRIMARY KEY)",
  "ALTER TABLE shop.altered ADD COLUMN b INT",
  "DROP TABLE shop.dropped",
  "TRUNCATE TABLE shop.emptied",
  "CREATE DATABASE office",
];

Deno.test("unacknowledged transactions are rewound, and the former primary rejoins", async (test) => {
  await using cluster = await startCluster();
  const first = await cluster.waitHealthy();
  {
    await using root = await first.root();
    for (const sql of tables) await root.query(sql, quick);
  }

  await test.step("starts of MySQL between the crash and the rewind", (test) =>
    startsBeforeRewind(test, cluster));

  await test.step("after kill -9 of its mysqld", async () => {
    const former = await cluster.waitHealthy();
    const before = await uuidOf(former);
    const earlier = keptOf(cluster, former);
    await using sessions = await waitingCommits(former, unacknowledged);
    void sessions;
    await former.signalServer("SIGKILL");
    await followsAgain(cluster, former);
    assert.notEqual(await uuidOf(former), before, "its GTIDs are never reused");
    const kept = keptOf(cluster, former).find((path) => !earlier.includes(path));
    assert.match(await readBinaryLog(kept ?? ""), /CREATE TABLE shop\.made/);
    await sameEverywhere(cluster);
  });

  await test.step("after a fence while commits were waiting", async () => {
    const former = await cluster.waitHealthy();
    const directories = keptOf(cluster, former).length;
    await using sessions = await waitingCommits(former, ["INSERT INTO shop.plain VALUES (2, 'y')"]);
    void sessions;
    {
      await using root = await former.root();
      await root.query("SET GLOBAL offline_mode = ON", quick);
    }
    await followsAgain(cluster, former);
    assert.equal(keptOf(cluster, former).length, directories + 1);
    await sameEverywhere(cluster);
  });

  await test.step("on both nodes, if the next primary dies too", () => twoInARow(cluster));

  await test.step("commits confirmed by a shutdown are not rewound, even if my.cnf suppresses warnings", () =>
    quietShutdown(cluster));

  await test.step("a MyISAM table keeps a rewound row or TRUNCATE, and is repaired", async () => {
    const former = await cluster.waitHealthy();
    for (const table of ["shop.old", "shop.older"]) {
      await former.sql(
        `CREATE TABLE ${table} (a INT) ENGINE = MyISAM`,
        `INSERT ${table} VALUES (7)`,
      );
    }
    {
      await using _sessions = await waitingCommits(former, [
        "INSERT INTO shop.old VALUES (1)",
        "TRUNCATE shop.older",
      ]);
      await former.signalServer("SIGKILL");
      await former.waitForLog(/Repaired shop\.old, shop\.older/);
    }
    await followsAgain(cluster, former);
    await sameEverywhere(cluster);
    await (await cluster.waitHealthy()).sql("DROP TABLE shop.old, shop.older");
  });

  await test.step("nothing is changed if an engine cannot undo the transaction", async () => {
    const former = await cluster.waitHealthy();
    const directories = keptOf(cluster, former).length;
    const create = "CREATE TABLE shop.old (a INT) ENGINE = MyISAM";
    await using sessions = await waitingCommits(former, [create]);
    void sessions;
    await former.signalServer("SIGKILL");
    await cluster.waitFor(async () => {
      const status = await former.status();
      return status?.role === "INVALID" ? status : null;
    });
    await former.waitForLog(/WARNING.*rewind.*non-transactional/);
    assert.equal(keptOf(cluster, former).length, directories);
  });
});

/** Needs nodes without an earlier rewind. */
async function startsBeforeRewind(test: Deno.TestContext, cluster: Cluster): Promise<void> {
  await test.step("nothing is rewound after a manual start that aborts on a bad option", () =>
    staysDiverged(cluster, abortedStart));
  await thoroughStep(
    test,
    "nothing is rewound after a manual start that is killed during recovery",
    () => staysDiverged(cluster, killedStart),
  );
  await thoroughStep(
    test,
    "nothing is rewound after a manual start that has no binary log, and so leaves its in-use flag",
    () => staysDiverged(cluster, startWithoutLog),
  );
  await test.step("the rewind waits for the slow start of a replica that crashed too", () =>
    slowStarts(cluster));
}

async function slowStarts(cluster: Cluster): Promise<void> {
  const { primary, replica } = await cluster.roles();
  await assertSameData(cluster.nodes);
  delayStarts(replica.sandbox, 45);
  delayStarts(primary.sandbox, 25);
  await replica.signalServer("SIGKILL");
  await replica.waitForStatus(({ mysqld }) => mysqld.restarting);
  await using _sessions = await waitingCommits(primary, ["INSERT INTO shop.plain VALUES (1, 'a')"]);
  await primary.signalServer("SIGKILL");
  await cluster.waitForPrimary({ except: primary });
  await primary.waitForServer();
  assert.equal(keptOf(cluster, primary).length, 1, primary.logTail());
  await followsAgain(cluster, primary);
  await sameEverywhere(cluster);
  for (const { sandbox } of [replica, primary]) delayStarts(sandbox, 0);
}

/** Kills the primary during a commit, runs `start`, and asserts that the agent rewinds nothing. */
async function staysDiverged(
  cluster: Cluster,
  start: (sandbox: Sandbox) => Promise<void>,
): Promise<void> {
  const former = await cluster.waitHealthy();
  await using sessions = await waitingCommits(former, ["UPDATE shop.wide SET b = b + 1"]);
  void sessions;
  former.signalAgent("SIGKILL");
  const server = await former.serverProcess();
  assert.ok(server !== null);
  former.sandbox.server.kill(server);
  assert.ok(await former.sandbox.server.waitGone(server, patienceMs));
  await former.agentGone();
  await start(former.sandbox);
  await cluster.waitForPrimary({ except: former });
  await former.startAgent();
  const status = await waitFor(async () => {
    const status = await former.status();
    return status?.role === "INVALID" || keptOf(cluster, former).length > 0 ? status : null;
  });
  assert.deepEqual(keptOf(cluster, former), []);
  // deno-lint-ignore xenon/no-prose-pattern -- the reasons against a rewind have no names
  assert.match(status?.sentence ?? "", /recovered its binary log|a start after the crash/);
  await former.resetDataDirectory();
  await sameEverywhere(cluster);
}

/** Its errors go to another file, so the usual error log does not show this start. */
function manualStart({ myCnfPath, directory }: Sandbox): string[] {
  return [`--defaults-file=${myCnfPath}`, `--log-error=${directory}/manual.log`];
}

/** MySQL rejects an unknown option only after crash recovery. */
async function abortedStart(sandbox: Sandbox): Promise<void> {
  const command = [sandbox.mysqld, ...manualStart(sandbox), "--no-such-option=1"];
  assert.ok(!succeeded(await run(command, { deadlineMs: patienceMs })));
}

async function startWithoutLog(sandbox: Sandbox): Promise<void> {
  const script = `${sandbox.directory}/stop.sql`;
  Deno.writeTextFileSync(script, "SHUTDOWN;\n");
  const command = [sandbox.mysqld, ...manualStart(sandbox), "--skip-log-bin", "--skip-networking"];
  const result = await run([...command, `--init-file=${script}`], { deadlineMs: patienceMs });
  assert.ok(succeeded(result), Deno.readTextFileSync(`${sandbox.directory}/manual.log`));
}

async function killedStart(sandbox: Sandbox): Promise<void> {
  const child = new Deno.Command(sandbox.mysqld, { args: manualStart(sandbox) }).spawn();
  const recovers = await waitFor(async () => {
    const text = await Deno.readTextFile(`${sandbox.directory}/manual.log`).catch(() => "");
    return text.includes("InnoDB initialization has ended");
  });
  child.kill("SIGKILL");
  await child.status;
  assert.ok(recovers);
}

/** The agent learns from the error log that a shutdown has confirmed waiting commits. */
async function quietShutdown(cluster: Cluster): Promise<void> {
  const { replica: former } = await cluster.roles();
  const undo = former.configureServer("log_error_verbosity = 1");
  await restartServer(former);
  await cluster.waitHealthy();
  await switchOverTo(cluster, former);
  assert.equal(await cluster.waitHealthy(), former);
  const [row] = await former.sql("SELECT @@log_error_verbosity AS verbosity");
  assert.equal(Number(row?.["verbosity"]), 2, "the promotion raised the verbosity");
  const directories = keptOf(cluster, former).length;
  const rewound = () => keptOf(cluster, former).length > directories;
  await using sessions = await waitingCommits(former, ["INSERT INTO shop.plain VALUES (5, 'z')"]);
  await former.signalServer("SIGTERM");
  await cluster.waitForPrimary({ except: former });
  const outcome = await cluster.waitFor(async () => {
    const status = await former.status();
    return status?.role === "INVALID" || rewound() ? status : null;
  });
  assert.equal(rewound(), sessions.told() === 0, outcome.sentence);

  if (!rewound()) {
    await former.waitForStatus(({ mysql }) => mysql.state === "ALIVE");
    await former.xenonOk("mysql", "rebuildme", "--force");
  }
  await followsAgain(cluster, former);
  undo();
}

/** The second primary dies before the first one's server is back. */
async function twoInARow(cluster: Cluster): Promise<void> {
  const former = await cluster.waitHealthy();
  const directories = cluster.nodes.map((node) => keptOf(cluster, node).length);
  await using sessions = await waitingCommits(former, ["INSERT INTO shop.plain VALUES (3, 'a')"]);
  await former.signalServer("SIGKILL");
  const next = await cluster.waitForPrimary({ except: former });
  await using more = await waitingCommits(next, ["INSERT INTO shop.plain VALUES (4, 'b')"]);
  // A rewind needs a heartbeat of a later leader; double_crash_test.ts has the case without one.
  await former.waitForStatus(({ leader }) => leader === next.id);
  await next.signalServer("SIGKILL");
  await followsAgain(cluster, next);
  assert.equal(sessions.told() + more.told(), 0);
  assert.deepEqual(
    cluster.nodes.map((node, index) => keptOf(cluster, node).length - (directories[index] ?? 0)),
    cluster.nodes.map((node) => node === former || node === next ? 1 : 0),
  );
  await sameEverywhere(cluster);
}

async function followsAgain(cluster: Cluster, former: ClusterNode): Promise<void> {
  const primary = await cluster.waitForPrimary({ except: former });
  // The cluster is not healthy while the accounts are locked on the former primary.
  await primary.sql(`ALTER USER ${await replicationAccounts(primary)} ACCOUNT UNLOCK`);
  await cluster.waitHealthy();
  assert.equal((await former.status())?.role, "FOLLOWER");
}

/** The binary logs with this node's rewound transactions. */
function keptOf(cluster: Cluster, node: ClusterNode): readonly string[] {
  const meta = `${cluster.directory}/meta${cluster.nodes.indexOf(node) + 1}`;
  const directories = [...Deno.readDirSync(meta)].filter(({ name }) =>
    name.startsWith("taken-back")
  );
  return directories.flatMap(({ name }) =>
    [...Deno.readDirSync(`${meta}/${name}`)].filter((file) => file.name.startsWith("binlog"))
      .map((file) => `${meta}/${name}/${file.name}`)
  );
}

async function readBinaryLog(path: string): Promise<string> {
  const tool = (await findMysqld()).replace(/mysqld$/, "mysqlbinlog");
  const result = await run([tool, "--base64-output=decode-rows", path], {
    deadlineMs: statementMs,
  });
  assert.ok(succeeded(result), result.stderrTail);
  return result.stdoutTail;
}

/** Every server has the same rows, in intact tables. */
async function sameEverywhere(cluster: Cluster): Promise<void> {
  await cluster.waitHealthy();
  await assertSameData(cluster.nodes);
  const names = ["plain", "wide", "altered", "dropped", "emptied"].map((name) => `shop.${name}`);
  for (const node of cluster.nodes) {
    const checks = await node.sql(`CHECK TABLE ${names.join(", ")}`);
    assert.deepEqual(new Set(checks.map((check) => check["Msg_text"])), new Set(["OK"]));
  }
}

Deno.test("the end of a binary log is parsed as its server reports it", async () => {
  await using server = await LabServer.start();
  await using root = await connectAsRoot(server.sandbox, statementMs);
  const all = async (statements: readonly string[]) => {
    for (const sql of statements) await root.query(sql, quick);
  };
  await all(["SET GLOBAL super_read_only = OFF", "SET GLOBAL read_only = OFF", ...tables]);
  const { version } = await settingsOf(root);
  const tagged = /^8\.[0-2]\./.test(version) ? [] : ["SET gtid_next = 'AUTOMATIC:evening'"];
  await all([
    ...unacknowledged,
    "CREATE TABLE shop.old (a INT) ENGINE = MyISAM",
    "INSERT INTO shop.old VALUES (1)",
    "SET binlog_transaction_compression = ON",
    "INSERT INTO shop.plain VALUES (2, REPEAT('y', 9000))",
    "SET binlog_transaction_compression = OFF",
    "FLUSH BINARY LOGS",
    ...tagged,
    "INSERT INTO shop.plain VALUES (3, 'z')",
    "SET gtid_next = 'AUTOMATIC'",
    "CREATE USER 'reader'@'%' IDENTIFIED BY 'x'",
    "XA START 'one'",
    "INSERT INTO shop.plain VALUES (4, 'z')",
    "XA END 'one'",
    "XA PREPARE 'one'",
    "XA COMMIT 'one'",
    "DROP TABLE shop.old",
    "DROP DATABASE office",
  ]);
  const { data, executed } = await settingsOf(root);
  const directories = directoriesOf(new Map([["datadir", data], ["log_bin", "binlog"]]));
  assert.ok(directories !== null);
  const refusal = () => Promise.resolve(null);
  const log = await openOfflineBinlog({ directories, keepIn: data, date: String, refusal });
  assert.equal(formatLine(log.gtids), formatLine(parse(executed)));
  const { last } = await log.end(100);
  const [{ name = "" } = {}] = (await root.query("SHOW BINARY LOGS", quick)).slice(-1)
    .map((row) => ({ name: String(row["Log_name"]) }));
  const events = await root.query(`SHOW BINLOG EVENTS IN '${name}'`, quick);
  const begins = events.filter((event) => String(event["Info"]).includes("GTID_NEXT"));
  assert.deepEqual(last.map(({ at }) => at), begins.map((event) => Number(event["Pos"])));
  const outcomes = last.map(({ blocker }) => blocker === null ? "undone" : "kept");
  assert.deepEqual(outcomes, ["undone", "undone", "undone", "kept", "kept", "undone"]);
});

async function settingsOf(root: Connection) {
  const sql = "SELECT @@version AS version, @@datadir AS data, @@GLOBAL.gtid_executed AS executed";
  const [row] = await root.query(sql, quick);
  return {
    version: String(row?.["version"]),
    data: String(row?.["data"]).replace(/\/$/, ""),
    executed: String(row?.["executed"]),
  };
}
