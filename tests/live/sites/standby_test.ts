/** The daily operations on a standby, while its upstream takes writes and has changed root's password. */
import assert from "node:assert/strict";
import type { Cluster } from "../../../sandbox/cluster.ts";
import type { ClusterNode } from "../../../sandbox/cluster_node.ts";
import {
  assertSitesAgree,
  followArguments,
  standbyAccount,
  standbyAccountSql,
  startEmptySite,
  waitForLeader,
} from "../../lab/sites.ts";
import { startCluster } from "../../lab/start_cluster.ts";
import { requireTls } from "../../lab/tls.ts";
import { defaultDeadlineMs, waitFor } from "../../../sandbox/wait.ts";
import { contains, parse } from "../../../mysql/gtid.ts";
import { TemporaryDirectory } from "../support/lab.ts";
import { SecretSearch } from "../support/secret_search.ts";

interface Site {
  readonly standby: Cluster;
  readonly leader: ClusterNode;
  readonly replica: ClusterNode;
}

const steps: Readonly<Record<string, (site: Site) => Promise<unknown>>> = {
  "it takes no writers": async ({ leader }) => {
    assert.equal(await leader.isWritable(), false);
    await assert.rejects(leader.xenonOk("cluster", "read-write"), /cluster promote/);
  },
  "a switchover": ({ leader }) => leader.xenonOk("cluster", "switchover", "--yes"),
  "a crash of its primary": async ({ standby, leader }) => {
    await leader.signalServer("SIGKILL");
    await waitForLeader(standby, leader);
  },
  "a new cluster secret and a restart of the agent": async ({ leader }) => {
    const sealed = () => /"sealed":\s*"(.*?)"/.exec(leader.state())?.[1];
    const before = sealed();
    await leader.xenonOk("secret", "rotate");
    await waitFor(() => sealed() !== before);
    await leader.stopAgent("SIGKILL");
    await leader.startAgent();
  },
  "a rebuild from its primary": ({ leader, replica }) =>
    replica.xenonOk("mysql", "rebuildme", "--from", leader.id, "--force"),
  "a backup": async ({ leader }) => {
    using directory = new TemporaryDirectory();
    await leader.xenonOk("mysql", "backup", "--to", `${directory.path}/backup`);
  },
  "a comparison of its members": ({ leader }) => leader.xenonOk("cluster", "verify"),
  "a member that is added again and leads": async ({ standby, leader, replica }) => {
    await leader.xenonOk("cluster", "remove", replica.id, "--yes");
    await leader.xenonOk("cluster", "add", replica.id, "--yes");
    await waitTolerant(standby);
    await leader.xenonOk("cluster", "switchover", "--to", replica.id, "--yes");
  },
};

Deno.test("a standby keeps replicating", async (test) => {
  const purging = "purge-binlog-interval = 1000\npurge-binlog-retention = 0";
  const edit = (config: string) => config.replace(/purge-binlog-disabled.*/, `$&\n${purging}`);
  await using upstream = await startCluster({ size: 2, prepare: requireTls(), edit });
  await using standby = await startEmptySite();
  using search = new SecretSearch(standby);
  const source = await upstream.waitForPrimary();
  await source.sql(...standbyAccountSql);
  const first = await waitForLeader(standby);
  await waitFor(async () => (await first.sql("SHOW REPLICA STATUS")).length === 0);
  await test.step("a channel of the operator is kept and reported", () =>
    keepsChannel(first, source));
  await (await waitForLeader(standby)).xenonOk(...await followArguments(standby, upstream));
  await source.sql(`ALTER USER root@localhost IDENTIFIED BY '${source.setup.rootPassword}'`);
  const workload = upstream.startWorkload({ everyMs: 50 });
  for (const [name, step] of Object.entries(steps)) {
    const leader = await waitTolerant(standby);
    const replica = standby.nodes.find((node) => node !== leader) ?? leader;
    await test.step(name, async () => {
      await step({ standby, leader, replica });
      await workload.waitForWrites(10);
      await waitApplied(standby, source);
    });
  }
  assert.equal((await source.status())?.standbys?.length, 1);
  await source.waitForStatus(({ readers }) => !readers?.some(({ connected }) => connected));
  // From here on, the test logs in as root, with each site's own password.
  await source.sql(
    `ALTER USER root@localhost IDENTIFIED BY '${first.setup.rootPassword}' RETAIN CURRENT PASSWORD`,
  );
  await waitApplied(standby, source);
  await test.step("an upstream's clock that is ahead hides no lag", () =>
    showsLag(standby, source));
  await test.step("the upstream keeps binary logs until the standby has applied them", () =>
    keepsBinaryLogs(standby, source));
  await assertSitesAgree(upstream, upstream, [source, ...standby.nodes]);
  for (const node of standby.nodes) search.texts.add(JSON.stringify(await node.status()));
  search.assertAbsent({ "the upstream's password": standbyAccount.password }, /standby\.password$/);
});

/** This also gives the cluster the source's data, so that it needs no clone. */
async function keepsChannel(primary: ClusterNode, source: ClusterNode): Promise<void> {
  const { host, mysqlPort } = source.address;
  await primary.sql(
    `CHANGE REPLICATION SOURCE TO SOURCE_HOST = '${host}', SOURCE_PORT = ${mysqlPort}, ` +
      "SOURCE_AUTO_POSITION = 1, SOURCE_SSL = 1",
  );
  await primary.waitForStatus(({ troubles }) =>
    troubles.some(({ name, sentence }) =>
      name === "foreign_channel" && /cluster follow/.test(sentence)
    )
  );
  await primary.sql(
    `START REPLICA USER = '${standbyAccount.user}' PASSWORD = '${standbyAccount.password}'`,
  );
  assert.ok(await primary.catchUp(await source.executed()));
  await primary.sql("STOP REPLICA", "RESET REPLICA ALL");
}

async function showsLag(standby: Cluster, source: ClusterNode): Promise<void> {
  const ahead = "SET original_commit_timestamp = 1000000 * (UNIX_TIMESTAMP() + 3600)";
  await source.sql(ahead, "CREATE TABLE xenon_demo.clocks (id INT PRIMARY KEY)");
  await waitApplied(standby, source);
  const leader = await waitForLeader(standby);
  await using lock = await leader.root();
  await lock.query("LOCK TABLES xenon_demo.clocks READ", { deadlineMs: defaultDeadlineMs });
  await source.sql(ahead, "INSERT INTO xenon_demo.clocks VALUES (1)");
  await leader.waitForStatus(({ upstream }) => (upstream?.channel?.lagSeconds ?? 0) >= 2);
}

async function keepsBinaryLogs(standby: Cluster, source: ClusterNode): Promise<void> {
  const logs = async () => (await source.sql("SHOW BINARY LOGS")).map((row) => row["Log_name"]);
  const setAccount = (state: string) =>
    source.sql("SET sql_log_bin = 0", `ALTER USER ${standbyAccount.user} ACCOUNT ${state}`);
  await setAccount("LOCK");
  await (await waitForLeader(standby)).sql("STOP REPLICA IO_THREAD FOR CHANNEL 'xenon_upstream'");
  const needed = (await logs()).at(-1);
  for (const number of [1, 2, 3]) {
    await source.sql(
      `CREATE TABLE xenon_demo.kept_${number} (id INT PRIMARY KEY)`,
      "FLUSH BINARY LOGS",
    );
  }
  await source.xenonOk("raft", "enablepurgebinlog");
  await standby.waitFor(
    // deno-lint-ignore xenon/no-prose-pattern -- the reasons against a purge have no names
    () => source.log().includes("a standby cluster has not applied"),
    "the log does not name the standby as the reason for keeping binary logs",
  );
  assert.ok((await logs()).includes(needed));
  await setAccount("UNLOCK");
  await waitApplied(standby, source);
  await standby.waitFor(async () => !(await logs()).includes(needed), "the log is not purged");
}

async function waitApplied(standby: Cluster, source: ClusterNode): Promise<void> {
  const executed = parse(await source.executed());
  for (const node of standby.nodes) {
    await node.waitForStatus(({ mysql, errant }) =>
      contains(parse(mysql.executed), executed) && errant === ""
    );
  }
}

/** The leader, once it replicates and another member could take over. */
function waitTolerant(standby: Cluster): Promise<ClusterNode> {
  return standby.waitFor(async () => {
    const leader = await waitForLeader(standby);
    const status = await leader.status();
    return status?.margin.losses === 1 && status.upstream?.channel?.state === "replicating" &&
      leader;
  });
}
