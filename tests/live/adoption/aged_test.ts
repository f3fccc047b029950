/** Routine work on a cluster with a past, after which nothing may have changed for the application. */
import assert from "node:assert/strict";
import { type ClusterNode, outputOf } from "../../../sandbox/cluster_node.ts";
import { assertSafe, catchUp, tableChecksums } from "../../../sandbox/safety.ts";
import { runStatements } from "../../../sandbox/sandbox.ts";
import { verifyWrites } from "../../../sandbox/verdict.ts";
import { findMysqld } from "../../lab/checkout.ts";
import { type AgedCluster, startAgedCluster } from "../../lab/profile/aged.ts";
import {
  applicationQueries,
  expectedRuns,
  oldAccount,
  runsQuery,
  toolkitJobs,
} from "../../lab/profile/past.ts";
import { doctor } from "../remedies/steps.ts";
import { testWithHosts, whyNoHosts } from "../support/hosts.ts";
import { install, ownProgram } from "../support/own_program.ts";
import { testWithSeries } from "../support/series.ts";
import { switchOverTo } from "../support/switchover.ts";
import { whyNotNow } from "../support/thorough.ts";

const long = { deadlineMs: 900_000 };
/** The builds have different default collations, which status would report. */
const serverLines = ["character_set_server=utf8mb4", "collation_server=utf8mb4_0900_ai_ci"];
/** These differ while the event runs, and by design. */
const changing = /ticks|checksums|xenon_demo/;
const falseAlarms = /differ in|unlogged_writes|data_suspect|events_disabled|errant trans/;

function application(node: ClusterNode) {
  return runStatements(node.connect(oldAccount), ...applicationQueries);
}

async function assertUnharmed({ cluster, external }: AgedCluster, results: unknown): Promise<void> {
  const primary = await cluster.waitHealthy();
  await primary.sql(...toolkitJobs);
  const ticks = async () => (await primary.sql("SELECT n FROM past.ticks"))[0]?.n;
  const before = await ticks();
  await cluster.waitFor(async () => await ticks() !== before, "the events do not run");
  await catchUp(primary, [...cluster.nodes, external], 90);
  assert.deepEqual(await application(primary), results);
  await assert.rejects(
    runStatements(primary.connect(oldAccount), "TABLE mysql.user"),
    { errno: 1142 },
  );
  const checksums = async (node: ClusterNode) =>
    [...await tableChecksums(node)].filter(([table]) => !changing.test(table)).sort().join();
  for (const node of [...cluster.nodes, external]) {
    assert.deepEqual(await node.sql(runsQuery), expectedRuns);
    assertSafe(await checksums(node) === await checksums(primary), `${node.id} differs`);
  }
  const findings = await doctor(primary);
  assert.deepEqual(findings.filter(({ severity }) => /warning|error/.test(severity)), []);
  for (const node of cluster.nodes) {
    await node.waitForStatus(({ troubles, errant }) => troubles.length === 0 && errant === "");
    assert.doesNotMatch(node.log(), falseAlarms);
  }
}

/** To MySQL 8.4, the dry run and the job name the old account, and the advice is followed. */
async function upgrade({ cluster }: AgedCluster, from: string, to: string): Promise<void> {
  const primary = await cluster.waitHealthy();
  for (const node of cluster.nodes) install(`${node.sandbox.directory}/next`, to);
  const command = ["cluster", "restart", "--upgrade"];
  const { warnings } = JSON.parse(await primary.xenonOk(...command, "--dry-run", "-o", "json"));
  if (from === to) assert.deepEqual(warnings, []);
  else {
    const [, option = ""] = /'legacy'@'%'.* add (.*) to my\.cnf/.exec(warnings.join()) ??
      assert.fail(warnings.join());
    const stopped = await primary.xenon(command, long);
    assert.match(stopped.stderrTail, /plugin.*'legacy'/);
    assert.deepEqual(stopped.stdoutTail.match(/\d of 3/g), ["1 of 3"]);
    assert.equal(await cluster.primary(), primary);
    for (const node of cluster.nodes) node.configureServer(option);
  }
  outputOf(await primary.xenon(command, long));
}

async function run(test: Deno.TestContext, mysqld: string, next: string): Promise<void> {
  const edit = (config: string) => ownProgram(config, mysqld);
  await using aged = await startAgedCluster({ mysqld, serverLines, edit });
  const { cluster } = aged;
  const [first, dumped, cloned] = cluster.nodes;
  assert.ok(first && dumped && cloned);
  const results = await application(first);
  const moveTo = async (node: ClusterNode) => {
    if (await cluster.waitHealthy() !== node) await switchOverTo(cluster, node);
  };
  const steps: Readonly<Record<string, () => Promise<unknown>>> = {
    async "adoption"() {
      await first.xenonOk("cluster", "add", `${dumped.id},${cloned.id}`);
      await cluster.waitHealthy();
      await cluster.startWorkload({ everyMs: 200 }).waitForWrites();
    },
    async "doctor --fix"() {
      await first.sql("SET sql_log_bin = 0", "CREATE VIEW past.unlogged AS SELECT 1 AS one");
      await cloned.xenonOk("doctor", "--fix", "--yes");
      await cloned.sql("TABLE past.unlogged");
    },
    "cluster verify": () => first.xenonOk("cluster", "verify"),
    "a switchover to the clone": () => moveTo(cloned),
    "a restart": async () => outputOf(await first.xenon(["cluster", "restart"], long)),
    "an upgrade": () => upgrade(aged, mysqld, next),
    async "a rebuild"() {
      await moveTo(dumped);
      await cloned.xenonOk("mysql", "rebuildme", `--from=${dumped.id}`);
    },
    async "a crash"() {
      await dumped.signalServer("SIGKILL");
      await cluster.waitForPrimary({ except: dumped });
    },
  };
  for (const [name, step] of Object.entries(steps)) {
    if (!await test.step(name, () => step().then(() => assertUnharmed(aged, results)))) return;
  }
  await cluster.stopWorkloads();
  assert.equal((await verifyWrites(cluster, cluster.ledger)).lost, 0);
}

const name = "routine work changes nothing on a cluster with a past";

await testWithHosts(name, async (test) => {
  const mysqld = await findMysqld();
  await run(test, mysqld, mysqld);
}, whyNotNow);

await testWithSeries(
  `${name}, from MySQL 8.0`,
  { series: ["8.0", "8.4"], later: whyNotNow ?? await whyNoHosts() },
  (test, [mysqld = "", next = ""]) => run(test, mysqld, next),
);
