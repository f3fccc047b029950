/** The server and account commands of the real program, on a real cluster. */
import assert from "node:assert/strict";
import type { Cluster } from "../../../sandbox/cluster.ts";
import type { ClusterNode } from "../../../sandbox/cluster_node.ts";
import { startCluster } from "../../lab/start_cluster.ts";
import { waitFor } from "../../../sandbox/wait.ts";
import { Connection } from "../../../mysql/client/client.ts";
import { dialectOf } from "../../../mysql/sql/dialect.ts";
import { describeResult, type ProcessResult } from "../../../lib/process.ts";
import { assertConfined, assertUsable } from "../support/application_account.ts";
import { naming, waitForReason, waitForWarning } from "../support/reports.ts";

const quick = { deadlineMs: 10_000 } as const;
const passwords = ["geheim 'eins'", "geheim \\zwei", "geheim drei", "geheim vier"] as const;

Deno.test("an operator manages the servers and accounts of a real cluster", async (test) => {
  await using cluster = await startPurgingCluster();
  await accounts(test, cluster);
  await settings(test, cluster);
  await reload(test, cluster);
  await monitor(test, cluster);
  await shutdowns(test, cluster);
  await binaryLogs(test, cluster);
  await semiSync(test, cluster);
  await emptyCopy(test, cluster);
  await application(test, cluster);
  await nobodyLeads(test, cluster);
});

function startPurgingCluster(): Promise<Cluster> {
  const purge = "purge-binlog-interval = 1000\npurge-binlog-retention = 0";
  const edit = (config: string) => config.replace(/purge-binlog-.*/, purge);
  return startCluster({ edit });
}

async function accounts(test: Deno.TestContext, cluster: Cluster): Promise<void> {
  const [first] = await followersOf(cluster);
  const [one, two, three, four] = passwords;

  await test.step("a follower forwards account changes to the leader", async () => {
    const file = `${cluster.directory}/app.password`;
    Deno.writeTextFileSync(file, `${one}\n`, { mode: 0o600 });
    const words = ["mysql", "createuser", "app'`\\", "127.0.0.1", "no", "--password-file", file];
    const made = await succeed(first, words);
    assert.match(made, /^The account "app'`\\"@"127\.0\.0\.1" was created on 127\.0\.0\.1:\d+ and/);
    await logIn(await cluster.waitForPrimary(), "app'`\\", one);
    const again = await xenon(first, words);
    assert.match(failureOf(again), /already exists; next: /);
  });

  await test.step("passwords come from standard input or from arguments", async () => {
    await succeed(first, ["mysql", "createsuperuser", "boss", "%", "-", "YES"], `${two}\nmore\n`);
    await succeed(first, ["mysql", "changepassword", "app'`\\", "127.0.0.1", "-"], two);
    await logIn(await cluster.waitForPrimary(), "app'`\\", two);
    await succeed(first, ["mysql", "changepassword", "app'`\\", "127.0.0.1", three]);
    await logIn(await cluster.waitForPrimary(), "app'`\\", three);
    const grants = ["--database", "shop", "--privs", "select, Insert,", "--passwd", four];
    await succeed(first, ["mysql", "createuserwithgrants", "--user", "clerk", ...grants]);
    const refused = await xenon(first, ["mysql", "createuser", "x", "%", "NO"]);
    assert.match(failureOf(refused), /terminal; next: .*--\S+ FILE/);
  });

  await test.step("getuser prints the original's JSON", async () => {
    const users = JSON.parse(await succeed(first, ["mysql", "getuser"]));
    const find = (name: string) => users.find(({ User }: { User: string }) => User === name);
    assert.deepEqual(find("boss"), { User: "boss", Host: "%", SuperPriv: "Y" });
    assert.deepEqual(find("clerk"), { User: "clerk", Host: "%", SuperPriv: "N" });
  });

  await test.step("accounts are dropped; the cluster's own are not touched", async () => {
    await succeed(first, ["mysql", "dropuser", "clerk", "%"]);
    assert.match(failureOf(await xenon(first, ["mysql", "dropuser", "clerk", "%"])), /there is no/);
    assert.match(
      failureOf(await xenon(first, ["mysql", "dropuser", "repl", "%"])),
      /cluster itself/,
    );
    const root = ["mysql", "createuser", "root", "10.%", "-", "NO"];
    assert.match(failureOf(await xenon(first, root, "x")), /cluster itself.*"root"/);
  });

  await test.step("no password is in any log", async () => {
    for (const { logPath, name } of cluster.nodes) {
      const log = await Deno.readTextFile(logPath);
      assert.doesNotMatch(log, /geheim/, name);
    }
  });

  await test.step("invalid arguments are refused before any agent is called", async () => {
    for (
      const words of [
        ["createuser", "app", "%", "geheim drei", "maybe"],
        ["createuserwithgrants", "--user", "x", "--privs", "SUPER"],
      ]
    ) {
      const result = await xenon(first, ["mysql", ...words]);
      assert.deepEqual(result.ended, { how: "exit", code: 2 }, words.join(" "));
      assert.doesNotMatch(result.stderrTail, /geheim/);
    }
  });
}

async function settings(test: Deno.TestContext, cluster: Cluster): Promise<void> {
  await test.step("sysvar sets variables that the agent does not manage", async () => {
    const [, second] = await followersOf(cluster);
    const said = await succeed(second, ["mysql", "sysvar", "set global Long_Query_Time=0.75;"]);
    assert.match(said, /^long_query_time /);
    await using connection = await second.root();
    const [row] = await connection.query("SELECT @@GLOBAL.long_query_time AS t", quick);
    assert.equal(Number(row?.t), 0.75);
    for (
      const [statement, reason] of [
        ["SET GLOBAL read_only=0", /read_only .*fencing/],
        ["SET GLOBAL a=1; DROP TABLE t", /setting "a": expected/],
        ["DROP TABLE t", /expected "SET GLOBAL name=value"/],
        ["SET GLOBAL no_such_variable=1", /Unknown system variable/],
      ] as const
    ) {
      const refused = await xenon(second, ["mysql", "sysvar", statement]);
      assert.match(failureOf(refused), reason, statement);
    }
    const leader = await cluster.waitForPrimary();
    const loose = await xenon(leader, ["mysql", "sysvar", "SET GLOBAL sync_binlog=0"]);
    assert.match(failureOf(loose), /sync_binlog must be 1 on the primary/);
  });
}

async function reload(test: Deno.TestContext, cluster: Cluster): Promise<void> {
  await test.step("a changed config is reloaded without a leader change", async () => {
    const leader = await cluster.waitForPrimary();
    const [node] = await followersOf(cluster);
    const files = new Map(
      await Promise.all(
        [leader, node].map(async (one) =>
          [one.configPath, await Deno.readTextFile(one.configPath)] as const
        ),
      ),
    );
    const edit = async (more: string, level = "") => {
      for (const [path, text] of files) {
        const edited = text.replace("[mysql]\n", `[mysql]\n${more}`) + level;
        await Deno.writeTextFile(path, edited);
      }
    };
    await edit('slave-sysvars = "long_query_time=0.25"\nno-such-key = 1\n');
    node.signalAgent("SIGHUP");
    const refused = /no-such-key: Unknown key/;
    await waitFor(() => refused.test(node.log()));
    assert.match(failureOf(await xenon(leader, ["config", "reload"])), /no-such-key: Unknown key/);

    await edit('slave-sysvars = "long_query_time=0.25"\n', 'level = "DEBUG"\n');
    const said = await succeed(leader, ["config", "reload", `${leader.id},${node.id}`]);
    for (const { id } of [leader, node]) {
      assert.ok(said.includes(`${id} log.level: "INFO" -> "DEBUG", effective immediately\n`), said);
    }
    const shown = await succeed(leader, "config show --all -o tsv --timeout 30".split(" "));
    assert.match(shown, /^log\.level\t(?=.*INFO).*DEBUG/m);
    await using connection = await node.root();
    await waitFor(async () => {
      const [row] = await connection.query("SELECT @@GLOBAL.long_query_time AS t", quick);
      return Number(row?.t) === 0.25;
    }, "the follower's variable is set");
    await leader.waitForLog(/"level":"DEBUG"/);
    for (const [path, text] of files) await Deno.writeTextFile(path, text);
    leader.signalAgent("SIGHUP");
    node.signalAgent("SIGHUP");
    assert.equal((await cluster.waitForPrimary()).id, leader.id);
  });
}

async function monitor(test: Deno.TestContext, cluster: Cluster): Promise<void> {
  const [node] = await followersOf(cluster);

  await test.step("kill ends the server, and the monitor starts it again", async () => {
    const before = await node.serverProcess();
    const said = await succeed(node, ["mysql", "kill"]);
    assert.match(said, naming(`mysqld ${before?.pid} `));
    assert.doesNotMatch(said, /xenon mysql start/);
    // A status from before the kill would still show a healthy cluster.
    await waitFor(async () => {
      const now = await node.serverProcess();
      return now !== null && now.pid !== before?.pid;
    }, "the monitor starts another server");
    await cluster.waitHealthy();
  });

  await test.step("without the monitor a killed server stays dead, also for the next agent", async () => {
    await succeed(node, ["mysql", "stopmonitor"]);
    assert.match(await succeed(node, ["mysql", "kill"]), /start it with "xenon mysql start"/);
    await restartAgent(node);
    await node.waitForStatus((status) => /MySQL is down: /.test(status.sentence));
    const status = JSON.parse(await succeed(node, ["mysql", "status"]));
    assert.deepEqual([status.monitor, status.mysqld_running], ["OFF", false]);
    assert.equal(await node.serverProcess(), null);
  });

  await test.step("start waits until the server responds, or reports why it failed", async () => {
    assert.match(
      await succeed(node, ["mysql", "start"]),
      /^mysqld is running \(pid \d+\) and responds/,
    );
    const running = await node.serverProcess();
    assert.match(await succeed(node, ["mysql", "start"]), naming(`(pid ${running?.pid})`));
    await succeed(node, ["mysql", "kill"]);
    const { myCnfPath } = node.sandbox;
    const good = await Deno.readTextFile(myCnfPath);
    await Deno.writeTextFile(myCnfPath, `${good}\nno_such_option=1\n`);
    const failed = await xenon(node, ["mysql", "start"]);
    assert.match(failureOf(failed), /no_such_option[^]*^xenon: .*mysqld exited/m);
    await Deno.writeTextFile(myCnfPath, good);
    await succeed(node, ["mysql", "start"]);
    await succeed(node, ["mysql", "startmonitor"]);
    assert.equal((await node.status())?.mysqld.monitor, "ON");
    await cluster.waitHealthy();
  });
}

async function shutdowns(test: Deno.TestContext, cluster: Cluster): Promise<void> {
  await test.step("a primary switches over before its server stops, and stays down", async () => {
    const leader = await cluster.waitForPrimary();
    const result = await xenon(leader, ["mysql", "shutdown"]);
    assert.match(result.stdoutTail, /"xenon mysql start"/);
    assert.match(
      result.stderrTail,
      /^Switching over to 127[^]*Stopping mysqld \d+\n/,
    );
    await cluster.waitForPrimary({ except: leader });
    const log = await Deno.readTextFile(leader.sandbox.errorLog);
    assert.doesNotMatch(log, /Forced shutdown/, "no client saw a commit that the replicas lack");
    await restartAgent(leader);
    await waitForReason(leader, "server_stopped");
    assert.equal(await leader.serverProcess(), null);
    const held = await cluster.nodes.find((node) => node !== leader)?.status();
    assert.equal(held?.mysqld.monitor, "ON");
    await succeed(leader, ["mysql", "start"]);
    await cluster.waitHealthy();
  });

  await test.step("without a successor a leader's server is stopped only by force", async () => {
    const leader = await cluster.waitForPrimary();
    const followers = await followersOf(cluster);
    await Promise.all(followers.map((node) => succeed(node, ["mysql", "shutdown", "--force"])));
    const refused = await xenon(leader, ["mysql", "shutdown"]);
    assert.match(failureOf(refused), /"xenon mysql stop --force"/);
    assert.ok(await leader.isWritable(), "the primary is still writable");
    const forced = await succeed(leader, ["mysql", "shutdown", "--force"]);
    assert.match(forced, /^mysqld is stopped/);
    await Promise.all(cluster.nodes.map((node) => succeed(node, ["mysql", "start"])));
    await cluster.waitHealthy();
  });
}

async function binaryLogs(test: Deno.TestContext, cluster: Cluster): Promise<void> {
  await test.step("binary logs that all members executed are purged on every node, except the last two", async () => {
    const leader = await cluster.waitForPrimary();
    await rotate(leader, 4);
    for (const node of await followersOf(cluster)) await rotate(node, 3);
    for (const node of cluster.nodes) await untilLogs(node, (count) => count === 2);
  });

  await test.step("a member that is down blocks the purge, and the status reports it", async () => {
    const [away, other] = await followersOf(cluster);
    await succeed(away, ["mysql", "shutdown"]);
    const leader = await cluster.waitForPrimary();
    await rotate(leader, 4);
    const reason = naming("binary logs", away.id, "unknown");
    await leader.waitForStatus(({ sentence }) => reason.test(sentence));
    const before = await countLogs(leader);
    assert.ok(before >= 6, `there are ${before} binary logs`);
    await succeed(leader, ["raft", "disablepurgebinlog"]);
    await succeed(away, ["mysql", "start"]);
    await cluster.waitHealthy();
    await rotate(other, 3);
    await untilLogs(other, (count) => count === 2);
    assert.ok(await countLogs(leader) >= before, "a node with purging disabled keeps its logs");
    await succeed(leader, ["raft", "enablepurgebinlog"]);
    await untilLogs(leader, (count) => count === 2);
  });
}

async function semiSync(test: Deno.TestContext, cluster: Cluster): Promise<void> {
  await test.step("unchecked semi-sync causes a warning, and is repaired once the check is enabled", async () => {
    const leader = await cluster.waitForPrimary();
    await succeed(leader, ["raft", "disablechecksemisync"]);
    await leader.waitForStatus(({ sentence }) => /disabled the semi-sync check/.test(sentence));
    await using connection = await leader.root();
    const { semiSyncSource } = dialectOf(leader.sandbox.version);
    await connection.query(`SET GLOBAL ${semiSyncSource.enabled} = OFF`, quick);
    await leader.waitForStatus(({ sentence, margin }) =>
      /WRITES ARE NOT SAFE: semi-sync is OFF/.test(sentence) && /NOT SAFE/.test(margin.sentence)
    );
    await succeed(leader, ["raft", "enablechecksemisync"]);
    await leader.waitForStatus(({ sentence, mysql }) =>
      mysql.semiSync.source && !/semi-sync/.test(sentence)
    );
  });
}

async function emptyCopy(test: Deno.TestContext, cluster: Cluster): Promise<void> {
  await test.step("a replica that needs purged binary logs is told to rebuild", async () => {
    const [node] = await followersOf(cluster);
    await node.resetDataDirectory();
    await waitForWarning(node, "transactions_out_of_reach", /\(13114: .*rebuildme/);
  });
}

async function application(test: Deno.TestContext, cluster: Cluster): Promise<void> {
  await test.step("createuser's account keeps its limits after a switchover, restarts and a rebuild", async () => {
    const [rebuilt] = await followersOf(cluster);
    await succeed(rebuilt, ["mysql", "rebuildme", "--yes"]);
    await cluster.waitHealthy();
    const on = (node: ClusterNode) => {
      const [host = "", port = ""] = node.mysql.split(":");
      return { user: "app'`\\", password: passwords[2], host, port: Number(port) };
    };
    await assertUsable(on(await cluster.waitForPrimary()), "created_later");
    for (const node of cluster.nodes) await assertConfined(on(node));
  });
}

async function nobodyLeads(test: Deno.TestContext, cluster: Cluster): Promise<void> {
  await test.step("without a leader or an agent, the commands fail with the reason", async () => {
    const leader = await cluster.waitForPrimary();
    const [one, two] = await followersOf(cluster);
    leader.signalAgent("SIGKILL");
    two.signalAgent("SIGKILL");
    await one.waitForStatus(({ leader }) => leader === "");
    const refused = await xenon(one, ["mysql", "getuser"]);
    assert.match(failureOf(refused), /no leader.*xenon cluster status/);
    const silent = await xenon(two, ["mysql", "createuser", "x", "%", "-", "NO"], "geheim");
    assert.match(failureOf(silent), naming(`"${two.id}"`, "next: start"));
    assert.doesNotMatch(describeResult(silent), /geheim/);
  });
}

async function followersOf(cluster: Cluster): Promise<readonly [ClusterNode, ClusterNode]> {
  const leader = await cluster.waitForPrimary();
  const [one, two] = cluster.nodes.filter((node) => node !== leader);
  assert.ok(one !== undefined && two !== undefined);
  return [one, two];
}

async function restartAgent(node: ClusterNode): Promise<void> {
  await node.stopAgent("SIGKILL");
  await node.startAgent();
  await node.waitForAgent();
}

function xenon(
  node: ClusterNode,
  words: readonly string[],
  stdin?: string,
): Promise<ProcessResult> {
  return node.xenon(words, stdin === undefined ? {} : { stdin });
}

async function succeed(
  node: ClusterNode,
  words: readonly string[],
  stdin?: string,
): Promise<string> {
  const result = await xenon(node, words, stdin);
  const shown = `${words.slice(0, 2).join(" ")}: ${result.stderrTail}`;
  assert.deepEqual(result.ended, { how: "exit", code: 0 }, shown);
  return result.stdoutTail;
}

function failureOf(result: ProcessResult): string {
  assert.deepEqual(result.ended, { how: "exit", code: 1 }, result.stdoutTail);
  assert.equal(result.stdoutTail, "");
  return result.stderrTail;
}

async function logIn(node: ClusterNode, user: string, password: string): Promise<void> {
  const [host = "", port = ""] = node.mysql.split(":");
  const options = { user, password, host, port: Number(port), connectMs: 10_000 };
  await using _connection = await Connection.connect(options);
}

async function rotate(node: ClusterNode, times: number): Promise<void> {
  await using connection = await node.root();
  for (let count = 0; count < times; count++) await connection.query("FLUSH BINARY LOGS", quick);
}

async function countLogs(node: ClusterNode): Promise<number> {
  await using connection = await node.root();
  return (await connection.query("SHOW BINARY LOGS", quick)).length;
}

async function untilLogs(node: ClusterNode, holds: (count: number) => boolean): Promise<void> {
  let count = 0;
  await waitFor(async () => {
    count = await countLogs(node);
    return holds(count);
  }, async () => `${node.name} has ${count} binary logs: ${(await node.status())?.sentence}`);
}
