/**
 * With the defaults of each way to configure a cluster, no row, password or token is readable on the
 * network, or by another user of a host.
 */
import assert from "node:assert/strict";
import { createApiClient } from "../../../agent/api/client.ts";
import type { NamespaceCluster } from "../../lab/hosts/namespace_cluster.ts";
import { whyNoPackagedHosts } from "../../lab/hosts/packaged_host.ts";
import type { PackagedNode } from "../../lab/hosts/packaged_node.ts";
import { startCluster } from "../../lab/start_cluster.ts";
import { skippable, whyMissing } from "../../programs.ts";
import { stepsOf } from "../install/upgrade_steps.ts";
import { whyNoHosts } from "../support/hosts.ts";

const missing = await whyNoHosts() ?? await whyNoPackagedHosts() ?? whyMissing("tcpdump") ??
  whyMissing("curl");
const socket = "/var/run/mysqld/mysqld.sock";
const secretPath = "/etc/xenon/secret";
const asNobody = ["setpriv", "--reuid=65534", "--regid=65534", "--clear-groups"];

/** The configuration that replaces the one of `init`. */
const routes: Record<string, ((node: PackagedNode) => string) | null> = {
  "init": null,
  "TOML": ({ id }) => `[server]\nendpoint = "${id}"\n[mysql]\nsocket = "${socket}"\n`,
  "JSON": ({ id }) =>
    JSON.stringify({
      server: { endpoint: id },
      raft: { "meta-datadir": "/var/lib/xenon" },
      mysql: { socket, basedir: "/usr", "defaults-file": "/etc/mysql/my.cnf" },
      backup: { backupdir: "/var/lib/mysql" },
    }),
};

for (const route of Object.keys(routes)) {
  Deno.test(skippable(`a cluster is private: ${route}`, missing), async (test) => {
    const step = stepsOf(test);
    await using cluster = await startCluster({ hosts: "packaged", vip: false, bootstrap: false });
    const [first, ...others] = cluster.nodes as [PackagedNode, ...PackagedNode[]];
    const endCapture = await cluster.network.capture(`${cluster.directory}/packets`);
    const mark = () => `Mark-1${crypto.randomUUID().slice(0, 18)}`;
    const marks: Record<string, string> = { row: mark(), errant: mark(), password: mark() };

    await step("bootstrap", () => bootstrap(cluster, route, marks));

    await step("another user of the host cannot command the agent", async () => {
      const call = JSON.stringify({
        jsonrpc: "2.0",
        xenon: 1,
        id: 1,
        method: "user.list",
        params: {},
        from: null,
        cluster: null,
      });
      const curl = ["curl", "-s", "-o", "/dev/null", "-w", "%{http_code}", "--noproxy", "*"];
      const post = [
        ...curl,
        "-H",
        "content-type: application/json",
        "-d",
        call,
        `http://${first.id}/rpc`,
      ];
      assert.equal(await first.system.must([...asNobody, ...post]), "401");
      assert.equal(await others[0]!.system.must(post), "401");
      assert.equal(await first.system.must(post), route === "TOML" ? "200" : "401");
    });

    await step("a token is neither accepted nor sent over plain HTTP", async () => {
      const create = ["token", "create", "tool", "--role", "operator", "-o", "json"];
      const { token } = JSON.parse(await first.xenonOk(...create));
      marks.token = token;
      using client = createApiClient({ agent: `http://${first.id}`, token });
      await assert.rejects(client.whoami(), { status: 403, message: /xenon tls enable/ });
      const page = await fetch(`http://${first.id}/ui/`);
      assert.deepEqual([page.status, /xenon tls enable/.test(await page.text())], [403, true]);
    });

    await step(
      "rebuild, failover, verification, backup, undo and report",
      () => runJobs(cluster, marks),
    );

    await step("no mark is in a packet or a readable file", async () => {
      const packets = await endCapture();
      assert.ok(
        packets.includes("POST /rpc") && packets.length > 1e6,
        "the capture has the traffic",
      );
      assert.deepEqual(Object.keys(marks).filter((name) => packets.includes(marks[name]!)), []);
      assert.ok(!packets.includes("customers") && !packets.includes('"lines":'));
      const patterns = Object.values(marks).flatMap((one) => ["-e", one]);
      for (const { system } of cluster.nodes) {
        system.write("/var/cache/planted", marks.row!);
        const grep = ["grep", "-rlsF", "-D", "skip", ...patterns, "/etc", "/var", "/run"];
        const { stdoutTail } = await system.run([...asNobody, ...grep], { deadlineMs: 120_000 });
        assert.equal(stdoutTail, "/var/cache/planted\n");
      }
    });
  });
}

type Marks = Record<string, string>;

/** Adds the secret and the replication password to the marks. */
async function bootstrap(cluster: NamespaceCluster<PackagedNode>, route: string, marks: Marks) {
  const [first, ...others] = cluster.nodes as [PackagedNode, ...PackagedNode[]];
  const configOf = routes[route];
  for (const node of configOf === null ? [] : cluster.nodes) {
    Deno.writeTextFileSync(node.configPath, configOf!(node));
    Deno.removeSync(node.system.path("/etc/xenon/replication.passwd"));
    if (route === "TOML") Deno.removeSync(node.system.path(secretPath));
  }
  await cluster.startAgents([first]);
  assert.equal(Deno.statSync(first.system.path(secretPath)).mode! & 0o777, 0o600);
  const secret = Deno.readTextFileSync(first.system.path(secretPath));
  marks.secret = secret.trim();
  cluster.writeSecret("secret", marks.secret);
  for (const { system } of others) system.write(secretPath, secret, 0o600);
  await cluster.startAgents(others);
  await first.xenonOk("cluster", "add", others.map(({ id }) => id).join());
  const { primary, replica } = await cluster.roles();
  await primary.sql(
    "CREATE DATABASE shop",
    "CREATE TABLE shop.customers (name VARCHAR(50) PRIMARY KEY, credit INT)",
    `INSERT INTO shop.customers VALUES ('${marks.row}', 1)`,
  );
  const created = await replica.xenon(["mysql", "createuser", "app", "%", "-", "NO"], {
    stdin: `${marks.password}\n`,
  });
  assert.deepEqual(created.ended, { how: "exit", code: 0 }, created.stderrTail);
  const [row] = await replica.sql(
    "SELECT User_password AS password FROM mysql.slave_master_info",
  );
  marks.replication = String(row?.password);
  assert.ok(marks.replication.length >= 20);
}

async function runJobs(cluster: NamespaceCluster<PackagedNode>, marks: Marks) {
  const { primary: former, replica: rebuilt } = await cluster.roles();
  await rebuilt.sql(
    "SET GLOBAL super_read_only = OFF",
    `INSERT INTO shop.customers VALUES ('${marks.errant}', 1)`,
    "SET GLOBAL super_read_only = ON",
  );
  await rebuilt.waitForLog(/errant/);
  await former.xenon(["errant", "show", rebuilt.id]);
  await former.xenon(["cluster", "verify"]);
  await rebuilt.xenonOk("mysql", "rebuildme", "--force", "--yes");
  await cluster.waitHealthy();
  await former.signalServer("SIGKILL");
  await cluster.waitForPrimary({ except: former });
  await cluster.waitHealthy();
  const { primary, replica } = await cluster.roles();
  await primary.xenonOk("cluster", "verify");
  await replica.xenonOk("mysql", "backup", "--to", "/var/backups/mysql");
  const before = await primary.executed();
  await primary.sql("DELETE FROM shop.customers");
  const [{ gtid } = {}] = await primary.sql(
    `SELECT GTID_SUBTRACT(@@gtid_executed, '${before}') AS gtid`,
  );
  await replica.xenonOk("undo", String(gtid), "--yes");
  assert.deepEqual(await primary.sql("SELECT name FROM shop.customers"), [{ name: marks.row }]);
  await replica.system.must(["sh", "-c", "cd /var/cache && xenon report && xenon cluster log"]);
}
