/** Follows the advice for an agent's password before and after it expires, and joins under that policy. */
import assert from "node:assert/strict";
import type { Cluster } from "../../../sandbox/cluster.ts";
import { type ClusterNode, outputOf } from "../../../sandbox/cluster_node.ts";
import { assertSameData } from "../../../sandbox/safety.ts";
import { startCluster } from "../../lab/start_cluster.ts";
import { advised, doctor, editConfig, why } from "./steps.ts";

const serverLines = [
  "default_password_lifetime=90",
  "loose_password_history=5",
  "loose_authentication_policy=*,*,*",
];

Deno.test("the agent's account under a password policy", async (test) => {
  await using cluster = await startCluster({
    serverLines,
    edit: (text) => text.replace(/^admin = .*\n/m, "").replace("[mysql]\n", '$&admin = "dba"\n'),
    // Up to 0.6.0, join created the account like this.
    prepare: (node) =>
      node.sql(
        "SET sql_log_bin = 0, GLOBAL super_read_only = OFF",
        "SET timestamp = UNIX_TIMESTAMP() - 70 * 86400",
        `CREATE USER dba@localhost IDENTIFIED BY '${node.setup.rootPassword}'`,
        "GRANT ALL ON *.* TO dba@localhost WITH GRANT OPTION",
        "SET GLOBAL super_read_only = ON",
      ),
    bootstrap: false,
  });
  await cluster.startAgents(cluster.nodes);
  await cluster.nodes[0]?.xenonOk("cluster", "add", cluster.nodes.map(({ id }) => id).join(","));
  const primary = await cluster.waitForPrimary();
  const [replica, other] = cluster.nodes.filter((node) => node !== primary);
  assert.ok(replica && other);
  const noWarnings = () =>
    Promise.all(
      cluster.nodes.map((node) => node.waitForStatus(({ troubles }) => troubles.length === 0)),
    );
  const expire = () => primary.sql("ALTER USER dba@localhost PASSWORD EXPIRE INTERVAL 1 DAY");

  await test.step("status and doctor warn ahead", async () => {
    const { message } = await advised(cluster, replica, "password_expiry");
    const subjects = (await doctor(replica, "--here")).map(({ about }) => about);
    assert.ok(
      subjects.includes("'dba'@'localhost'") && !subjects.includes("authentication_policy"),
    );
    await primary.sql(...statementsOf(message, "on the primary"));
    await noWarnings();
  });
  await test.step("after the expiry, the primary repairs its replicas", async () => {
    await expire();
    const { message } = await advised(cluster, replica, "agent_login_failed");
    await primary.sql(...statementsOf(message, "on the primary"));
    await noWarnings();
  });
  await test.step("without a primary, a replica takes over after the repair", async () => {
    await expire();
    await assertSameData(cluster.nodes);
    // One agent still has its sessions, and the other has none.
    await other.stopAgent("SIGTERM");
    await other.startAgent();
    await other.waitForStatus(({ sentence }) => sentence.includes("error 1862"));
    await advised(cluster, replica, "agent_login_failed");
    await primary.kill();
    for (const node of [replica, other]) {
      const advice: { node: string; sentence: string }[] = (await why(node)).advice;
      const own = advice.filter((entry) => entry.node === node.id).map(({ sentence }) => sentence);
      await node.stopAgent("SIGTERM");
      await node.sql(...statementsOf(own.join("\n"), "on it"));
      await node.startAgent();
    }
    await (await cluster.waitForPrimary({ except: primary })).sql("CREATE DATABASE shop");
    await assertSameData([replica, other]);
  });
  await test.step("a host with a used server_id and no !includedir joins", () =>
    joinHost(cluster, primary));
});

function statementsOf(advice: string, where: string): readonly string[] {
  const sql = new RegExp(`run "([^"]+)" ${where}`).exec(advice)?.[1];
  assert.ok(sql, advice);
  return sql.split("; ");
}

async function joinHost(cluster: Cluster, dead: ClusterNode): Promise<void> {
  const primary = await cluster.waitForPrimary();
  const usedId = `server-id = ${primary.sandbox.serverId}`;
  const node = await cluster.addNode({ serverLines: [...serverLines, usedId] });
  await node.startServer();
  const { socket, mysqld, myCnfPath, server } = node.sandbox;
  Deno.removeSync(node.configPath);
  const join = [
    ...["join", "--replace", dead.id, "--mysql-port", `${node.address.mysqlPort}`],
    ...["--mysql-socket", socket, "--mysqld", mysqld, "--defaults-file", myCnfPath],
    ...["--mysql-admin", "root", "--mysql-passwd-file", `${cluster.directory}/root.password`],
  ];
  const refused = await node.xenon(join, { stdin: await primary.xenonOk("invite", node.id) });
  assert.doesNotMatch(refused.stderrTail, /null|expires/);
  const line = /replace .*?"(server_id = \d+)"/.exec(refused.stderrTail)?.[1];
  assert.ok(line, refused.stderrTail);
  Deno.writeTextFileSync(myCnfPath, Deno.readTextFileSync(myCnfPath).replace(usedId, line));
  await server.shutdown({ termMs: 60_000 });
  await server.start();
  await node.waitForServer();

  editConfig(
    node,
    (text) => text.replace("[raft]\n", `$&meta-datadir = "${node.stateDirectory}"\n`),
  );
  // The lab has no unit for the agent, and this machine's systemd must not be asked for one.
  Deno.writeTextFileSync(`${cluster.directory}/systemctl`, "#!/bin/sh\nexit 1\n", { mode: 0o755 });
  const env = { PATH: `${cluster.directory}:${Deno.env.get("PATH")}` };
  const { stderrTail } = await node.xenon(join, { env });
  assert.match(stderrTail, /ignoring --mysql-admin.*Set up 'dba'@'localhost'.*instead of "root"/s);
  const [account] = await node.sql(
    "SELECT password_lifetime AS days FROM mysql.user WHERE User = 'dba'",
  );
  assert.equal(String(account?.days), "0");
  await cluster.startAgents([node]);
  assert.match(outputOf(await node.xenon(join, { env })), /is a member/);
  await assertSameData([primary, node]);
}
