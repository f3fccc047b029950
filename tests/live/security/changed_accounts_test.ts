/** xenon's accounts return after the load of an old server's dump, and after changes by hand. */
import assert from "node:assert/strict";
import { dirname } from "node:path";
import { run } from "../../../lib/process.ts";
import { AgentGuard } from "../../../mysql/accounts/agent_guard.ts";
import type { SavedAccount } from "../../../mysql/accounts/agent_repair.ts";
import { readTableCreation } from "../../../mysql/accounts/login_cache.ts";
import { Connection } from "../../../mysql/client/client.ts";
import { killSessions } from "../../../mysql/client/kill.ts";
import { has } from "../../../mysql/capabilities.ts";
import { emptySet } from "../../../mysql/gtid.ts";
import type { Cluster } from "../../../sandbox/cluster.ts";
import { type ClusterNode, outputOf } from "../../../sandbox/cluster_node.ts";
import { tableChecksums } from "../../../sandbox/safety.ts";
import { startCluster } from "../../lab/start_cluster.ts";
import { unencrypted } from "../../lab/unencrypted.ts";
import {
  repositorySection,
  restoreOn,
  untilArchived,
  untilRepository,
} from "../recovery/repository_steps.ts";
import { disconnectReplicas } from "../support/certificates.ts";
import { connectAsXenon, LabServer, TemporaryDirectory } from "../support/lab.ts";
import { ownPasswordFiles, useRotatedPassword } from "../support/passwords.ts";
import { replicationAccounts } from "../support/waiting_commits.ts";

const wiki = { user: "wiki", password: "Old-1" };
const limit = { deadlineMs: 120_000 };

Deno.test("xenon's accounts return by themselves", async (test) => {
  const step = async (name: string, work: () => Promise<void>) =>
    assert.ok(await test.step(name, work), name);
  using repository = new TemporaryDirectory();
  const clones = (node: ClusterNode) => has(node.sandbox.version, "the plugin clone");
  await using cluster = await startCluster({
    edit: (text, node) =>
      ownPasswordFiles(text, node) +
      (clones(node) ? repositorySection(unencrypted(repository.path)) : ""),
  });
  const dump = await dumpOldServer(cluster);
  const { primary, replica, other } = await cluster.roles();
  const accounts = await replicationAccounts(primary);
  if (clones(primary)) await untilRepository(primary, ({ overview }) => overview?.backups.length);
  for (const node of cluster.nodes) {
    await node.waitForStatus(({ backup }) => backup.state === "NONE");
  }

  await step("a dump without FLUSH PRIVILEGES", async () => {
    await load(primary, dump);
    // It stops before the agent's usual time for a repair.
    assert.ok(await other.catchUp(await primary.executed()));
    await other.xenonOk("mysql", "restart");
    await recovers(cluster, /repl_.*dump/);
    assert.match(await notes(replica), /'root'@'localhost'.*dump/);
    await assert.rejects(primary.connect(wiki), { errno: 1045 });
    // The clone account now exists only in memory.
    if (clones(other)) await other.xenonOk("mysql", "rebuildme", "--yes");
  });
  await step("the accounts survive a restart", async () => {
    await cluster.waitHealthy();
    await primary.signalServer("SIGKILL");
    await cluster.waitForPrimary({ except: primary });
    await cluster.waitHealthy();
    await using _ = await primary.connect(wiki);
  });
  const next = await cluster.waitHealthy();
  await step("a dump with FLUSH PRIVILEGES, and a lost connection", async () => {
    await using root = await next.root();
    await load(next, `${dump}\nFLUSH PRIVILEGES;`);
    const dumps =
      "SELECT ID AS id FROM information_schema.PROCESSLIST WHERE COMMAND LIKE 'Binlog%'";
    await killSessions(root, (await root.query(dumps, limit)).map(({ id }) => Number(id)), limit);
    await recovers(cluster, /repl_.*dump/);
  });
  await step("a restore replays both dumps", async () => {
    if (!clones(next)) return;
    await untilArchived(next);
    assert.deepEqual((await restoreOn(next, "--latest")).checksums, await tableChecksums(next));
  });
  await step("DROP USER, ALTER USER and REVOKE", async () => {
    const [first, second, third] = accounts.split(", ");
    await next.sql(
      `DROP USER ${first}`,
      `ALTER USER ${second} IDENTIFIED BY 'another'`,
      `REVOKE REPLICATION SLAVE ON *.* FROM ${third}`,
      "ALTER USER root@localhost ACCOUNT LOCK",
      "REVOKE ALL PRIVILEGES, GRANT OPTION FROM root@localhost",
    );
    await recovers(cluster, /lost REPLICATION SLAVE/);
    for (const cause of [/was dropped/, /another password/, /locked.*privileges/]) {
      assert.match(await notes(next), cause);
    }
    await next.sql("DROP USER root@localhost");
    await recovers(cluster, /'root'@'localhost' was dropped/);
  });
  await step("no repair has logged a password in place of its hash", async () => {
    const logged = [];
    for (const { Log_name: name } of await next.sql("SHOW BINARY LOGS")) {
      logged.push(...(await next.sql(`SHOW BINLOG EVENTS IN '${name}'`)).map(({ Info }) => Info));
    }
    const creations = logged.filter((sql) => /CREATE USER IF NOT EXISTS 'repl_/.test(String(sql)));
    assert.ok(creations.length > 0);
    for (const sql of creations) assert.doesNotMatch(String(sql), / AS '(?!\$A\$|\*)/);
  });
  await step("a rotation stays in effect", async () => {
    const before = await notes(next);
    for (const account of ["replication", "admin"]) await next.xenonOk("mysql", "rotate", account);
    useRotatedPassword(cluster.nodes);
    const [{ hash } = {}] = await next.sql(
      "SELECT RIGHT(authentication_string, 20) AS hash FROM mysql.user WHERE User = 'root'",
    );
    for (const { stateDirectory } of cluster.nodes) {
      const path = `${stateDirectory}/agent-account.json`;
      await cluster.waitFor(() => Deno.readTextFileSync(path).includes(String(hash)));
      assert.equal(Deno.statSync(path).mode! & 0o077, 0);
    }
    assert.equal(await notes(next), before);
  });
});

Deno.test("the agent's account on one server", async (test) => {
  await using lab = await LabServer.start(1);
  const { version, socket: socketPath } = lab.sandbox;
  const hasRoles = has(version, "dynamic privileges");
  await using root = await connectAsXenon(lab.sandbox);
  const query = (sql: string) => root.query(sql, limit);
  const account = { user: "dba", host: "localhost" };
  const worksWith = (password: string) =>
    Connection.connect({ user: "dba", password, socketPath, connectMs: limit.deadlineMs })
      .then((session) => session.close().then(() => true), () => false);
  let file = "first";
  let now = 0;
  let saved: SavedAccount | null = null;
  const guard = new AgentGuard({
    query,
    logIn: async () => await worksWith(file) ? account : null,
    user: () => account.user,
    write: async (statements) => {
      for (const sql of statements) await query(sql);
    },
    backlog: () => Promise.resolve(emptySet),
    now: () => now,
  });
  /** The outcomes at once, and after a minute. */
  const after = async (...statements: string[]) => {
    for (const sql of statements) await query(sql);
    const kinds = [];
    for (const ms of [0, 60_000]) {
      now += ms;
      const created = await readTableCreation(query);
      const outcome = await guard.check(saved, { version, created, size: "", settleMs: 1 });
      if ("saved" in outcome) saved = outcome.saved;
      kinds.push(outcome.kind);
    }
    return kinds.join();
  };
  await after(
    "SET GLOBAL read_only = OFF",
    "CREATE USER dba@localhost IDENTIFIED BY 'first'",
    ...hasRoles
      ? [
        "CREATE ROLE ha",
        "GRANT ALL ON *.* TO ha",
        "GRANT ha TO dba@localhost",
        "SET DEFAULT ROLE ha TO dba@localhost",
      ]
      : ["GRANT ALL ON *.* TO dba@localhost"],
  );

  await test.step("it returns with its privileges and roles", async () => {
    const grants = await query("SHOW GRANTS FOR dba@localhost");
    const changes = [
      "DROP USER dba@localhost",
      "ALTER USER dba@localhost PASSWORD EXPIRE",
      "ALTER USER dba@localhost REQUIRE X509",
    ];
    for (const sql of changes) {
      assert.equal(await after(sql), "pending,restored", sql);
      assert.ok(await worksWith(file), sql);
      assert.deepEqual(await query("SHOW GRANTS FOR dba@localhost"), grants);
    }
  });
  await test.step("after a REVOKE, it gets only the privileges that the agent uses", async () => {
    const holder = hasRoles ? "ha" : "dba@localhost";
    assert.equal(await after(`REVOKE FILE ON *.* FROM ${holder}`), "saved,unchanged");
    assert.equal(await after(`REVOKE PROCESS, SHUTDOWN ON *.* FROM ${holder}`), "pending,restored");
    assert.deepEqual(
      await query("SELECT User FROM mysql.user WHERE User IN ('dba', 'ha') AND Process_priv = 'Y'"),
      [{ User: "dba" }],
    );
    assert.doesNotMatch(JSON.stringify(await query(`SHOW GRANTS FOR ${holder}`)), /FILE,|SHUTDOWN/);
  });
  await test.step("a password that an operator has set stays valid", async () => {
    const holdsTwo = has(version, "RETAIN CURRENT PASSWORD");
    const outcomes = await after("ALTER USER dba@localhost IDENTIFIED BY 'second'");
    assert.equal(outcomes, holdsTwo ? "password,restored" : "password,password");
    assert.deepEqual([await worksWith("first"), await worksWith("second")], [holdsTwo, true]);
    file = "second";
    const discard = holdsTwo ? ["ALTER USER dba@localhost DISCARD OLD PASSWORD"] : [];
    assert.equal(await after(...discard), "saved,unchanged");
    assert.ok(!saved?.addedPassword && !await worksWith("first"));
  });
});

/** The primary names the cause, new logins work, and every member applies a commit. */
async function recovers(cluster: Cluster, cause: RegExp): Promise<void> {
  const primary = await cluster.waitForPrimary();
  await cluster.waitFor(async () => cause.test(await notes(primary)), `${cause} is not named`);
  for (const node of cluster.nodes) {
    await cluster.waitFor(async () => await notes(node, "account_changed") === "");
  }
  await disconnectReplicas(primary);
  await primary.sql("INSERT wiki.page VALUES (NULL)");
  for (const node of cluster.nodes) assert.ok(await node.catchUp(await primary.executed()));
  assert.equal(await cluster.waitHealthy(), primary);
}

/** The messages of one check, by default those about completed repairs. */
async function notes(node: ClusterNode, check = "account_restored"): Promise<string> {
  const { troubles = [] } = await node.status() ?? {};
  return troubles.filter(({ name }) => name === check).map(({ sentence }) => sentence)
    .join("\n");
}

/** Its root has no password. */
async function dumpOldServer({ directory }: Cluster): Promise<string> {
  await using old = await LabServer.start(99);
  await client(
    old.sandbox,
    "mysql",
    [],
    `SET GLOBAL read_only = OFF; CREATE DATABASE wiki;
    CREATE TABLE wiki.page (id SERIAL PRIMARY KEY); CREATE USER wiki IDENTIFIED BY 'Old-1'`,
  );
  const file = `${directory}/old.sql`;
  const options = ["--all-databases", "--set-gtid-purged=OFF", `--result-file=${file}`];
  await client(old.sandbox, "mysqldump", options);
  return Deno.readTextFileSync(file);
}

function load({ sandbox }: ClusterNode, dump: string): Promise<void> {
  return client(sandbox, "mysql", [], dump);
}

async function client(
  { mysqld, socket, rootPassword }: ClusterNode["sandbox"],
  name: string,
  options: readonly string[],
  stdin = "",
): Promise<void> {
  const command = [`${dirname(mysqld)}/${name}`, "--no-defaults", "-uroot", `--socket=${socket}`];
  outputOf(
    await run([...command, ...options], { ...limit, stdin, env: { MYSQL_PWD: rootPassword } }),
  );
}
