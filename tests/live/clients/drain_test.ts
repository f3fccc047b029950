/** A drain delays no request of an open session, and leaves no nftables table. */
import assert from "node:assert/strict";
import { type Connection, createConnection } from "mysql2/promise";
import { ambiguousCommits, periodicLoad } from "../../../bench/clients/loads.ts";
import { pause } from "../../../lib/real_clock.ts";
import { assertSafe } from "../../../sandbox/safety.ts";
import { waitFor } from "../../../sandbox/wait.ts";
import { tableName } from "../../../sandbox/workload.ts";
import {
  connectorPython,
  RecipeClient,
  whyNoConnectorPython,
} from "../../lab/clients/recipe_clients.ts";
import { must } from "../../lab/hosts/cleanup.ts";
import type { NamespaceCluster } from "../../lab/hosts/namespace_cluster.ts";
import { mysqlPort, type NamespaceNode } from "../../lab/hosts/namespace_node.ts";
import { startCluster } from "../../lab/start_cluster.ts";
import { skippable } from "../../programs.ts";
import { testWithHosts } from "../support/hosts.ts";
import { holdsConnections, limit, switchOver, written } from "./client_steps.ts";

await testWithHosts("the drain of a switchover harms no client", async (test) => {
  await using cluster = await startCluster({
    hosts: "namespace",
    edit: (config) => `${config}[clients]\ndrain-timeout = 2000\n`,
  });
  const primary = await cluster.waitHealthy();
  await primary.sql(
    "CREATE TABLE xenon_demo.locked (id SERIAL)",
    `GRANT BACKUP_ADMIN, LOCK TABLES ON *.* TO ${cluster.account.user}`,
  );
  await test.step({
    ...skippable("Connector/Python gets no error for a committed write", whyNoConnectorPython()),
    fn: () => returnsConnections(cluster),
  });
  await test.step("a session that pings under LOCK TABLES does not prevent a switchover", () =>
    passesTableLocks(cluster));
  await test.step("monitoring, a backup and a named lock get their pings answered", () =>
    answersPings(cluster));
  await test.step("no table stays after a switchover", async () => {
    for (const node of cluster.nodes) await hasNoTables(node);
  });
  await test.step("no table stays after the agent is killed in the drain", () => dies(cluster));
});

function targetOf(cluster: NamespaceCluster) {
  return { ...cluster.account, host: cluster.vip, port: mysqlPort };
}

async function open(cluster: NamespaceCluster, ...statements: readonly string[]) {
  const options = { ssl: { rejectUnauthorized: false }, connectTimeout: limit.deadlineMs };
  const client = await createConnection({ ...targetOf(cluster), ...options });
  // The pending request reports a closed connection.
  client.on("error", () => {});
  for (const sql of statements) await client.query(sql);
  return Object.assign(client, { [Symbol.dispose]: () => client.destroy() });
}

/** It makes a drain last for its whole timeout. */
function openTransaction(cluster: NamespaceCluster) {
  return open(cluster, "BEGIN", `SELECT COUNT(*) FROM ${tableName}`);
}

/** Repeats the request until it fails, and returns the time of its last success. */
async function lastSuccess(request: () => Promise<unknown>): Promise<number> {
  let at = -Infinity;
  while (await request().then(() => true, () => false)) {
    at = performance.now();
    await pause(10);
  }
  return at;
}

async function hasNoTables({ host }: NamespaceNode): Promise<void> {
  let tables = "";
  const isEmpty = async () => (tables = await must(host.command(["nft", "list", "tables"]))) === "";
  await waitFor(isEmpty, () => `these stay: ${tables}`, 10_000);
}

/** Each second switchover goes straight back. */
async function returnsConnections(cluster: NamespaceCluster): Promise<void> {
  await using running = new AsyncDisposableStack();
  const loads = [0, 0.1].map((workSeconds) => {
    const client = running.use(new RecipeClient(connectorPython(workSeconds), targetOf(cluster)));
    return running.use(periodicLoad(30, (number) => client.insert(number), 5));
  });
  const allWrite = () => Promise.all(loads.map((load) => written(load)));
  for (let round = 0; round < 2; round++) {
    await allWrite();
    const first = await cluster.waitHealthy();
    await switchOver(first);
    await cluster.waitHealthy();
    await first.xenonOk("switchover", "--yes", "--to", first.id);
  }
  await allWrite();
  await running.disposeAsync();
  const primary = await cluster.waitHealthy();
  for (const { results } of loads) {
    const ambiguous = await ambiguousCommits(primary, results);
    assertSafe(ambiguous.length === 0, `Committed writes got errors: ${JSON.stringify(ambiguous)}`);
  }
}

async function passesTableLocks(cluster: NamespaceCluster): Promise<void> {
  const old = await cluster.waitHealthy();
  using client = await open(cluster);
  const ended = lastSuccess(async () => {
    await client.query("LOCK TABLES xenon_demo.locked WRITE");
    await client.ping();
    await client.query("UNLOCK TABLES");
  });
  await switchOver(old);
  assert.ok(await ended > 0);
}

async function answersPings(cluster: NamespaceCluster): Promise<void> {
  const old = await cluster.waitHealthy();
  using _blocker = await openTransaction(cluster);
  using querying = await open(cluster);
  using monitoring = await open(cluster);
  using backup = await open(cluster, "LOCK INSTANCE FOR BACKUP");
  using job = await open(cluster, "DO GET_LOCK('job', 0)");
  const pinging = (client: Connection) => lastSuccess(() => client.ping());
  const [queriedAt, pingedAt] = await Promise.all([
    lastSuccess(() => querying.query("DO 1")),
    Promise.all([monitoring, backup, job].map(pinging)),
    switchOver(old),
  ]);
  // The last phase of the drain takes 500 ms.
  const earlierMs = pingedAt.map((at) => Math.round(queriedAt - at));
  assert.ok(Math.max(...earlierMs) < 300, `pings ended ${earlierMs} ms before statements`);
}

async function dies(cluster: NamespaceCluster): Promise<void> {
  const old = await cluster.waitHealthy();
  using _blocker = await openTransaction(cluster);
  const switched = old.xenon(["switchover", "--yes"]);
  await holdsConnections(old);
  await old.stopAgent("SIGKILL");
  await hasNoTables(old);
  // What release 0.9.0 leaves, also for an address that is no longer configured.
  const tables = ["xenon_drain_3306", `xenon_moved_${cluster.vip}`, "xenon_moved_192.0.2.1"];
  for (const name of tables) await must(old.host.command(["nft", "add", "table", "inet", name]));
  await old.startAgent();
  await hasNoTables(old);
  await switched;
  await cluster.waitHealthy();
}
