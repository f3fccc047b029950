/** A dump with mysqldump's defaults, and what the members report about its rows. */
import assert from "node:assert/strict";
import type { Advice } from "../../../agent/diagnosis/cluster/advice.ts";
import { fromReleased, type Released } from "../../../agent/schemas/released_keys.ts";
import { succeeded } from "../../../lib/process.ts";
import type { Cluster } from "../../../sandbox/cluster.ts";
import type { ClusterNode } from "../../../sandbox/cluster_node.ts";
import { startCluster } from "../../lab/start_cluster.ts";
import { runWithClients } from "./client_programs.ts";

export const limit = { deadlineMs: 120_000 };
export const dumpedRows = 500;

/** More tables than a finding names. */
const tables = ["item", "a", "b", "c", "d", "e"];

/** A cluster without the database `shop`, whose dump is in dump.sql. */
export async function startWithDump(): Promise<Cluster> {
  const cluster = await startCluster({ serverLines: ["performance_schema_digests_size=-1"] });
  try {
    const { primary } = await cluster.roles();
    const values = Array.from({ length: dumpedRows }, (_, at) => `(${at}, 1)`);
    await primary.sql(
      "CREATE DATABASE shop",
      ...tables.flatMap((name) => [
        `CREATE TABLE shop.${name} (id INT PRIMARY KEY, stock INT)`,
        `INSERT INTO shop.${name} VALUES ${values}`,
      ]),
    );
    await runWithClients(primary, "mysqldump --databases shop > dump.sql");
    await primary.sql("DROP DATABASE shop");
    await cluster.waitApplied();
    return cluster;
  } catch (error) {
    await cluster.close();
    throw error;
  }
}

/** Omits only the statement that fails on a server with GTIDs. */
export function loadDump(node: ClusterNode): Promise<void> {
  return runWithClients(
    node,
    "sed '/^SET @@GLOBAL.GTID_PURGED/{:a;/;$/!{N;ba};d}' dump.sql | mysql",
  );
}

export async function assertHasDump(node: ClusterNode): Promise<void> {
  assert.equal((await node.sql("SELECT id FROM shop.item")).length, dumpedRows);
}

export async function hasUnlogged(node: ClusterNode): Promise<boolean> {
  return (await node.status())?.troubles.some(({ name }) => name === "unlogged_writes") ?? false;
}

/** Waits until `xenon why` on `observer` prints this advice. */
export function advised(cluster: Cluster, observer: ClusterNode, name: string, node?: ClusterNode) {
  return cluster.waitFor(async () => {
    const { stdoutTail } = await observer.xenon(["why", "-o", "json"], limit);
    const advice: Released<Advice>[] = JSON.parse(stdoutTail).advice;
    return fromReleased(advice).find((one) => one.name === name && (!node || one.node === node.id));
  });
}

/** The output of a command that must fail. */
export async function refusal(node: ClusterNode, ...args: readonly string[]): Promise<string> {
  const result = await node.xenon(args, limit);
  const { stdoutTail, stderrTail } = result;
  assert.ok(!succeeded(result), stdoutTail);
  return (stdoutTail + stderrTail).replaceAll(/\s+/g, " ");
}

/** Kills the primary's server, and returns the next primary. */
export async function crash(cluster: Cluster, primary: ClusterNode): Promise<ClusterNode> {
  const { term = 0 } = await primary.status() ?? {};
  await primary.signalServer("SIGKILL");
  await primary.waitForStatus((status) => status.term > term);
  return await cluster.waitForPrimary();
}
