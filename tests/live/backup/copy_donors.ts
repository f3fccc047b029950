/** What happens on the donor during an xtrabackup copy: its options, queries, DDL, damage and crashes. */
import assert from "node:assert/strict";
import type { ClusterNode } from "../../../sandbox/cluster_node.ts";
import type { NamespaceNode } from "../../lab/hosts/namespace_node.ts";
import { waitFor } from "../../../sandbox/wait.ts";
import { type ProcessResult, succeeded } from "../../../lib/process.ts";
import type { Connection } from "../../../mysql/client/client.ts";
import { commandLineOf } from "../support/command_lines.ts";
import { canClone, type SshSetup } from "../support/ssh_setup.ts";
import { naming } from "../support/reports.ts";
import { assertRolledBack } from "../rebuild/rebuild_jobs.ts";
import { refusal } from "./copy_steps.ts";
import { createTables, damage } from "./damaged_page.ts";

type Steps = Readonly<Record<string, (copies: SshSetup) => Promise<void>>>;

const rebuildme = ["mysql", "rebuildme", "--method=xtrabackup"];
const limits = { deadlineMs: 600_000 };
/** The tool does not recognize a statement that begins with a comment. */
const report = "/* report */ SELECT SLEEP(600) FROM xenon_demo.numbers LIMIT 1";

/** XtraBackup 8 takes its global read lock only if a MyISAM table exists. */
function withGlobalLock(steps: Steps): Steps {
  const wrap = (step: Steps[string]) => async (copies: SshSetup) => {
    const { primary } = await rolesWithShop(copies.cluster);
    await primary.sql("CREATE TABLE shop.legacy (id INT PRIMARY KEY) ENGINE=MyISAM");
    try {
      await step(copies);
    } finally {
      await (await copies.cluster.waitForPrimary()).sql("DROP TABLE IF EXISTS shop.legacy");
      await rolesWithShop(copies.cluster);
    }
  };
  return Object.fromEntries(Object.entries(steps).map(([name, step]) => [name, wrap(step)]));
}

export const donorSteps = withGlobalLock({
  "the donor's option file cannot change the copy": async ({ cluster }) => {
    const { replica, other: donor } = await rolesWithShop(cluster);
    const undo = donor.configureServer(
      `[xtrabackup]\ndatabases="mysql sys"\ncompress\ntmpdir=${cluster.directory}`,
    );
    const rebuild = replica.xenon(rebuildme).finally(undo);
    assert.ok((await toolOptions(donor)).includes(`tmpdir="${cluster.directory}"`));
    const said = outputOf(await rebuild);
    // deno-lint-ignore xenon/no-prose-pattern -- a check that passes leaves only this line
    assert.match(said, /^Verified: the copy has every schema and table of /m);
    await assertSameShop(cluster);
  },
  "a partial copy does not replace the old data": async (copies) => {
    const { primary, replica } = await rolesWithShop(copies.cluster);
    await primary.sql("DROP TABLE shop.legacy");
    await rolesWithShop(copies.cluster);
    using _partial = copies.addOption("--databases=mysql sys performance_schema xenon_demo");
    assert.match(
      refusal(await replica.xenon(rebuildme)),
      /(partial|shop[./]plain).*\[backup\] xtrabackup-bindir/,
    );
    await assertRolledBack(replica);
    await assertSameShop(copies.cluster);
  },
  "the lock waits for a long query without blocking writes, and DDL repeats the copy": async (
    copies,
  ) => {
    const { cluster } = copies;
    using _ddl = canClone ? copies.addOption("--lock-ddl=OFF") : null;
    const { primary, replica } = await rolesWithShop(cluster);
    await primary.sql("CREATE TABLE shop.brief (id INT PRIMARY KEY)");
    await using query = await startQuery(primary, report);
    const rebuild = replica.xenon([...rebuildme, "--from", primary.id]);
    const waits = () => waitsFor(replica, query);
    await waitFor(() => waits() === 1, () => replica.logTail());
    await primary.sql("INSERT INTO xenon_demo.probes VALUES ()");
    await primary.sql("ALTER TABLE shop.plain ADD INDEX (body)");
    await waitFor(() => waits() === 2, () => replica.logTail());
    await primary.sql("DROP TABLE shop.brief", `KILL ${query.id}`);
    assert.match(outputOf(await rebuild), /ADD INDEX.*An optimized.*: repeating the copy$/m);
    await assertSameShop(cluster);
  },
  "a donor whose agent is killed during the lock replicates and sends again": async (
    copies,
  ) => {
    const { cluster } = copies;
    const { replica, other: donor } = await rolesWithShop(cluster);
    using slow = new DisposableStack();
    slow.use(copies.addOption("--debug-sleep-before-unlock=600000"));
    const stops = receiverStarts(donor);
    const { rebuild } = await startCopy(replica, rebuildme);
    // Only on 5.7 is the applier stopped. Otherwise it waits for the lock.
    const waits =
      "SELECT 1 FROM information_schema.PROCESSLIST WHERE STATE LIKE 'Waiting for % lock'";
    await waitFor(async () =>
      (await donor.status())?.mysql.applierRunning === false || (await donor.sql(waits)).length > 0
    );
    await (await cluster.waitForPrimary()).sql("INSERT INTO xenon_demo.probes VALUES ()");
    assert.equal(receiverStarts(donor), stops);
    slow.dispose();
    await donor.stopAgent("SIGKILL");
    // The tool ends with the agent, and so releases its lock.
    await waitFor(async () =>
      !(await donor.host.pids()).some((pid) => commandLineOf(pid).includes("--backup"))
    );
    await donor.startAgent();
    assert.match(outputOf(await rebuild), naming("restarted", `trying ${donor.id}`));
    await assertSameShop(cluster);
    assert.doesNotMatch(donor.log(), /An operator stopped/);
  },
  "the only acknowledging replica keeps its connection when an operator stops its applier": async (
    { cluster },
  ) => {
    const { primary, replica, other } = await cluster.roles();
    await replica.xenonOk("mysql", "shutdown");
    const starts = receiverStarts(other);
    await other.sql(`STOP ${await replicaWord(other)} SQL_THREAD`);
    await other.waitForStatus(({ unfit }) => unfit !== null);
    await primary.sql("INSERT INTO xenon_demo.probes VALUES ()");
    await other.xenonOk("mysql", "release");
    assert.equal(receiverStarts(other), starts);
    // A rebuild also ends the shutdown.
    await other.waitForStatus(({ mysql }) => mysql.applierRunning);
    await replica.xenonOk(...rebuildme, "--force");
    await cluster.waitHealthy();
    assert.equal((await replica.status())?.unfit, null);
    const { dataDirectory } = replica.sandbox;
    for (const { name } of [...Deno.readDirSync(dataDirectory)]) {
      if (name.startsWith(".xenon-old")) {
        Deno.removeSync(`${dataDirectory}/${name}`, { recursive: true });
      }
    }
  },
  "a damaged page names the file, and the next donor is used": async ({ cluster }) => {
    const { primary, replica, other: donor } = await rolesWithShop(cluster);
    await donor.xenonOk("mysql", "shutdown");
    await donor.xenonOk("mysql", "start");
    await cluster.waitHealthy();
    damage(`${donor.sandbox.dataDirectory}/shop/plain.ibd`);
    const said = outputOf(await replica.xenon(rebuildme));
    await donor.waitForStatus((status) => JSON.stringify(status).includes("shop/plain.ibd"));
    assert.match(said, naming(donor.id, "shop/plain.ibd", `trying ${primary.id}`));
    await donor.xenonOk(...rebuildme);
    await assertSameShop(cluster);
  },
});

export const rarerDonorSteps = withGlobalLock({
  "a table that is truncated during the copy is empty in it": async (copies) => {
    const { cluster } = copies;
    using _ddl = canClone ? copies.addOption("--lock-ddl=OFF") : null;
    const { primary, replica } = await rolesWithShop(cluster);
    await primary.sql(
      "CREATE TABLE shop.emptied LIKE shop.plain",
      "INSERT INTO shop.emptied SELECT * FROM shop.plain",
    );
    await using query = await startQuery(primary, report);
    const rebuild = replica.xenon([...rebuildme, "--from", primary.id]);
    await waitFor(() => waitsFor(replica, query) > 0);
    await primary.sql("TRUNCATE shop.emptied", `KILL ${query.id}`);
    const said = outputOf(await rebuild);
    if (!canClone) assert.match(said, /shop\/emptied was truncated .*: repeating the copy/);
    assert.deepEqual(await replica.sql("SELECT id FROM shop.emptied"), []);
  },
  "a table lock that outlasts the wait leads to the next donor": async ({ cluster }) => {
    const { primary, replica, other: donor } = await rolesWithShop(cluster);
    await using lock = await donor.root();
    await lock.query("LOCK TABLES shop.plain READ", limits);
    const said = outputOf(await replica.xenon(rebuildme));
    assert.match(said, naming("60 s", `session ${lock.id} `, `trying ${primary.id}`));
    await assertSameShop(cluster);
  },
  "a lock that blocks the primary's writes is given up": async (copies) => {
    const { primary, replica } = await rolesWithShop(copies.cluster);
    using _slow = copies.addOption("--debug-sleep-before-unlock=600000");
    const said = refusal(await replica.xenon([...rebuildme, "--from", primary.id]));
    assert.match(said, / 10 s .*"xenon cluster read-only"/);
    await assertRolledBack(replica);
    assert.equal(await copies.cluster.waitHealthy(), primary);
  },
  "a crash of the donor's server ends its transfer at once": async (copies) => {
    const { replica, other: donor } = await rolesWithShop(copies.cluster);
    using _slow = copies.addOption("--throttle=1");
    const { rebuild } = await startCopy(replica, [...rebuildme, "--from", donor.id]);
    await toolOptions(donor);
    await donor.signalServer("SIGKILL");
    assert.match(refusal(await rebuild), /failed: its MySQL server has stopped.*rolled back/);
    await copies.cluster.waitHealthy();
    await assertSameShop(copies.cluster);
  },
  "a killed ssh on the donor is named as the cause": async ({ cluster }) => {
    const { replica, other: donor } = await rolesWithShop(cluster);
    await using query = await startQuery(donor, report);
    const rebuild = replica.xenon(rebuildme);
    await waitFor(() => waitsFor(replica, query) > 0);
    const ssh = (await donor.host.pids()).find((pid) => /^ssh /.test(commandLineOf(pid)));
    assert.ok(ssh !== undefined);
    Deno.kill(ssh, "SIGKILL");
    assert.match(refusal(await rebuild), /failed: ssh .*donor.* SIGKILL/);
    await donor.sql(`KILL ${query.id}`);
    await assertSameShop(cluster);
  },
});

async function rolesWithShop(cluster: SshSetup["cluster"]) {
  const roles = await cluster.roles();
  const { primary, replicas } = roles;
  if ((await primary.sql("SHOW DATABASES LIKE 'shop'")).length === 0) {
    await primary.sql(...createTables({ plain: "" }));
  }
  const executed = await primary.executed();
  for (const node of replicas) assert.ok(await node.catchUp(executed));
  return roles;
}

/** The writers are still running, so only this table can be compared. */
async function assertSameShop(cluster: SshSetup["cluster"]): Promise<void> {
  const { primary, replicas } = await rolesWithShop(cluster);
  const checksum = (node: ClusterNode) => node.sql("CHECKSUM TABLE shop.plain");
  for (const node of replicas) assert.deepEqual(await checksum(node), await checksum(primary));
}

/** Returns after the job's last check of its donor, which the transfer may precede. */
async function startCopy(node: ClusterNode, words: readonly string[]) {
  const copies = () => timesLogged(node, /Copying data/);
  const before = copies();
  const rebuild = node.xenon(words);
  await waitFor(() => copies() > before, () => node.logTail());
  return { rebuild };
}

/** The option file of the tool that runs on this host. */
async function toolOptions({ host }: NamespaceNode): Promise<string> {
  const path = await waitFor(async () =>
    (await host.pids()).map(commandLineOf).join("\n").match(/--defaults-file=(\S+options\.cnf)/)
      ?.[1]
  );
  return Deno.readTextFileSync(path);
}

async function startQuery(node: ClusterNode, sql: string): Promise<Connection> {
  const connection = await node.root();
  // It ends with KILL.
  connection.query(sql, limits).catch(() => {});
  const old =
    `SELECT 1 FROM information_schema.PROCESSLIST WHERE ID = ${connection.id} AND TIME > 1`;
  await waitFor(async () => (await node.sql(old)).length > 0);
  return connection;
}

function outputOf(result: ProcessResult): string {
  assert.ok(succeeded(result), result.stdoutTail + result.stderrTail);
  return result.stdoutTail;
}

function timesLogged(node: ClusterNode, pattern: RegExp): number {
  return node.log().split(pattern).length - 1;
}

/** How often a rebuild has reported that it waits for this session. */
function waitsFor(node: ClusterNode, { id }: { readonly id: number }): number {
  return timesLogged(node, naming("Waiting", `session ${id} (root@`));
}

function receiverStarts(node: ClusterNode): number {
  return timesLogged(node, /Started .*\(IO thread\)/);
}

async function replicaWord(node: ClusterNode): Promise<string> {
  const [row] = await node.sql("SELECT VERSION() REGEXP '^(5|8[.]0)[.]' AS old");
  return Number(row?.["old"]) === 1 ? "SLAVE" : "REPLICA";
}
