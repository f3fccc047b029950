/**
 * `xenon demo`: starts three MySQL servers with their agents on this machine, kills the primary
 * twice under write load, and checks that every acknowledged write is on every server. Then it drops
 * the table and restores it.
 */
import { killOrphans } from "../../backup/temporary/orphan_processes.ts";
import { type Cluster, loopbackCluster } from "../../sandbox/cluster.ts";
import type { ClusterNode } from "../../sandbox/cluster_node.ts";
import { type Failover, failOver, waitForRejoin } from "../../sandbox/failover.ts";
import { type Verdict, verifyWrites } from "../../sandbox/verdict.ts";
import { pause } from "../../lib/real_clock.ts";
import { has } from "../../mysql/capabilities.ts";
import { versionOf } from "../../mysql/server/server.ts";
import { exitCodes } from "../exit.ts";
import type { DemoOptions, Environment } from "../ports.ts";
import { findMysqld, programOf, templateDirectory } from "./find_mysqld.ts";
import { LiveView } from "./live_view.ts";
import { onSignals, stopSignals } from "../host/terminal.ts";
import { waitFor } from "../../sandbox/wait.ts";
import { tableName } from "../../sandbox/workload.ts";
import { describeResult, succeeded } from "../../lib/process.ts";
import type { Connection } from "../../mysql/client/client.ts";

/** Duration of undisturbed writing before and after each fault. */
const steadyMs = 3_000;
/** How long a killed node stays down, to show the cluster running without it. */
const nodeDownMs = 2_000;

/** Returns the exit code: 1 if a write was lost, a replica fell behind or a failover or the restore failed. */
export async function runDemo(options: DemoOptions, env: Environment): Promise<number> {
  const mysqld = await findMysqld(options.mysqld, env);
  const view = new LiveView();
  const program = programOf(env);
  // Older servers need XtraBackup and ssh for a backup.
  const recovers = has(await versionOf(mysqld), "the plugin clone");
  const cluster: Cluster = loopbackCluster({
    mysqld,
    cacheDirectory: templateDirectory(env),
    program,
    edit: (config) => recovers ? withRepository(config, `${cluster.directory}/repository`) : config,
    report: view.report,
  });
  // Later signals are ignored, so that the cleanup can finish.
  const interrupt = Promise.withResolvers<Deno.Signal>();
  using _listening = onSignals(stopSignals, interrupt.resolve);
  let kept = false;
  try {
    const scenario = runScenario(cluster, view, { writers: options.writers, recovers });
    // After a signal the scenario fails, because its servers are stopped below.
    scenario.catch(() => {});
    const ended = await Promise.race([scenario, interrupt.promise]);
    if (typeof ended === "string") {
      view.report(`Received ${ended}: stopping all servers and agents`);
      return exitCodes.failed;
    }
    kept = options.keep;
    return ended;
  } finally {
    await view[Symbol.asyncDispose]();
    if (kept) await printKeptCluster(cluster, { view, program });
    else await close(cluster);
  }
}

/** After a signal, the temporary server of a backup or restore may still be running. */
async function close(cluster: Cluster): Promise<void> {
  const are = (args: readonly string[]) =>
    args.some((arg) => arg.includes(`${cluster.directory}/`));
  await killOrphans({ are, doing: `use ${cluster.directory}`, endMs: 30_000 }).finally(() =>
    cluster.close()
  );
}

async function runScenario(
  cluster: Cluster,
  view: LiveView,
  { writers, recovers }: { readonly writers: number; readonly recovers: boolean },
): Promise<number> {
  const { report } = view;
  view.nameMembers(cluster);
  await cluster.start();
  await cluster.warmLogins();
  if (recovers) await takeFirstBackup(cluster, report);
  await view.table(cluster);
  const { ledger } = cluster;
  const failovers: Failover[] = [];
  {
    await using _workload = cluster.startWorkload({ writers });
    await using table = view;
    table.watch(cluster, ledger);
    view.report(`Started ${writers} writers; each inserts a unique integer every 5 ms`);
    await pause(steadyMs);
    failovers.push(await killServer(cluster, view));
    await pause(steadyMs);
    failovers.push(await killNode(cluster, view));
    await pause(steadyMs);
  }
  await view.table(cluster);
  view.report("Writers stopped; checking every acknowledged write on every server");
  const verdict = await verifyWrites(cluster, ledger);
  if (!recovers) {
    report("Skipping the restore of a dropped table, which needs MySQL 8.0.17 or later here");
  }
  const recovered = !recovers || await dropAndRecover(cluster, report);
  const code = reportResult(verdict, failovers, view);
  return recovered ? code : exitCodes.failed;
}

/** First fault: the primary's mysqld crashes while its agent keeps running. */
async function killServer(cluster: Cluster, { report }: LiveView): Promise<Failover> {
  const failover = await failOver({
    cluster,
    ledger: cluster.ledger,
    report,
    what: "kill -9 of mysqld",
    fault: (leader) => leader.signalServer("SIGKILL"),
  });
  await rejoin(cluster, failover.former, report);
  return failover;
}

/** Second fault: the primary's mysqld and agent die together, as in a host failure. */
async function killNode(cluster: Cluster, { report }: LiveView): Promise<Failover> {
  const failover = await failOver({
    cluster,
    ledger: cluster.ledger,
    report,
    what: "kill -9 of mysqld and agent",
    fault: async (leader) => {
      leader.signalAgent("SIGKILL");
      await leader.signalServer("SIGKILL");
    },
  });
  await pause(nodeDownMs);
  report(`Restarting the agent of ${failover.former.id}, which starts its MySQL server`);
  await failover.former.startAgent();
  await rejoin(cluster, failover.former, report);
  return failover;
}

/** Waits for the old primary to become a replica. Rebuilds it if it has diverged. */
async function rejoin(
  cluster: Cluster,
  former: ClusterNode,
  report: LiveView["report"],
): Promise<void> {
  if (await waitForRejoin(cluster, former, report) !== "invalid") return;
  report(
    `${former.id} has unacknowledged transactions; rebuilding it from an empty data directory`,
  );
  await former.resetDataDirectory();
  await waitForRejoin(cluster, former, report);
}

function reportResult(verdict: Verdict, failovers: readonly Failover[], view: LiveView): number {
  const completed = failovers.filter(({ leader }) => leader !== null).length;
  view.report(
    `${verdict.unknown} writes had an unknown outcome, ${verdict.failed} were rejected; ` +
      `verified on ${verdict.checked.join(", ")}`,
  );
  for (const server of verdict.behind) view.report(`${server} did not catch up with the primary`);
  const outages = failovers.map(({ outageMs }) => `${Math.round(outageMs)} ms`).join(" and ");
  view.report(
    `${completed} of ${failovers.length} failovers completed. Write downtime: ${outages}`,
  );
  const examples = verdict.lost === 0 ? "" : `: ${verdict.missing.join("; ")}`;
  view.report(`${verdict.acknowledged} acknowledged, ${verdict.lost} lost${examples}`);
  const complete = verdict.lost === 0 && verdict.behind.length === 0;
  const good = complete && verdict.acknowledged > 0 && completed === failovers.length;
  return good ? exitCodes.ok : exitCodes.failed;
}

async function printKeptCluster(
  cluster: Cluster,
  output: { view: LiveView; program: readonly string[] },
): Promise<void> {
  const { view, program } = output;
  const [node] = cluster.nodes;
  if (node === undefined) return;
  const xenon = program.join(" ");
  view.report(`The cluster is still running in ${cluster.directory}`);
  for (const { id, configPath, mysql, sandbox } of cluster.nodes) {
    view.report(`  ${id}: config ${configPath}, MySQL at ${mysql}, socket ${sandbox.socket}`);
  }
  view.report(`Status:  ${xenon} --config ${node.configPath} cluster status`);
  const link = (await node.xenon(["ui"])).stdoutTail.trim();
  view.report(
    `Dashboard:  ${link} (works once; ${xenon} --config ${node.configPath} ui prints another)`,
  );
  view.report(`The root password is in ${cluster.directory}/root.password`);
  view.report(`To stop it:  pkill -9 -f ${cluster.directory}; rm -r ${cluster.directory}`);
}

// The last act of the demo: drop the writers' table, and get it back with the commands that an operator would type.

type Reporter = (message: string) => void;

const limits = { deadlineMs: 180_000 };

/** Adds a repository to the configuration of a node. */
function withRepository(config: string, directory: string, intervalMs = 1_000): string {
  Deno.mkdirSync(directory, { recursive: true });
  const url = JSON.stringify(directory);
  return `${config}[repository]\nurl = ${url}\narchive-interval = ${intervalMs}\n` +
    'schedule = ""\ndrill-schedule = ""\n';
}

/** Without encryption, so that the demo does not need the program age. */
async function takeFirstBackup(cluster: Cluster, report: Reporter): Promise<void> {
  report(
    "A replica takes the first backup; the primary's agent archives the binary log from now on",
  );
  const primary = await cluster.waitForPrimary();
  const args = ["backup", "setup", `${cluster.directory}/repository`, "--no-encryption"];
  await runShown(primary, { args, report });
}

/** True if the table has the same rows afterwards. */
async function dropAndRecover(cluster: Cluster, report: Reporter): Promise<boolean> {
  const primary = await cluster.waitForPrimary();
  const xenon = (...args: string[]) => runShown(primary, { args, report });
  await using production = await primary.root();
  const before = await numbersOn(production);
  report(
    `Now a mistake: DROP TABLE ${tableName}, with ${before.length} rows. Every replica repeats it`,
  );
  await production.query(`DROP TABLE ${tableName}`, limits);
  const search = ["backup", "find", "--table", tableName, "--text", "drop"];
  // The archive trails by up to a second.
  const gtid = await waitFor(async () => {
    const found = await primary.xenon([...search, "-o", "json"]);
    if (!succeeded(found)) return undefined;
    const [match] = JSON.parse(found.stdoutTail).transactions;
    return match?.archived ? String(match.gtid) : undefined;
  }, "the DROP TABLE is not in the archive");
  await xenon(...search);
  await xenon("restore", "--before", gtid, "--copy", tableName);
  const after = await numbersOn(production);
  report(`Copied the table back to the primary: ${after.length} of ${before.length} rows`);
  return after.join() === before.join();
}

async function runShown(
  node: ClusterNode,
  { args, report }: { readonly args: readonly string[]; readonly report: Reporter },
): Promise<string> {
  report(`$ xenon ${args.join(" ")}`);
  const result = await node.xenon(args, limits);
  if (!succeeded(result)) throw new Error(describeResult(result));
  for (const line of result.stdoutTail.trimEnd().split("\n")) report(`  ${line}`);
  return result.stdoutTail;
}

async function numbersOn(connection: Connection): Promise<readonly number[]> {
  const rows = await connection.query(`SELECT number FROM ${tableName} ORDER BY number`, limits);
  return rows.map(({ number }) => Number(number));
}
