/** Values that `cluster set` accepts, and that break logins, replication or the next start. */
import assert from "node:assert/strict";
import { findMysqld } from "../../lab/checkout.ts";
import type { Cluster } from "../../../sandbox/cluster.ts";
import type { ClusterNode } from "../../../sandbox/cluster_node.ts";
import { has } from "../../../mysql/capabilities.ts";
import { naming, waitForWarning } from "../support/reports.ts";

const limit = { deadlineMs: 60_000 };
export const set = (node: ClusterNode, ...words: string[]) =>
  node.xenonOk("cluster", "set", ...words);

/** No accepted static value is known to break logins, so this makes back_log=77 do that. */
const lockOut = "file=${1#--defaults-file=}; grep -qs '\"back_log\"' " +
  '"${file%/*}/data/mysqld-auto.cnf" && set -- "$@" --protocol-compression-algorithms=zstd';

/** MySQL 5.7 needs it to store a value. */
export function withDirectory(text: string, { sandbox }: ClusterNode): string {
  Deno.mkdirSync(`${sandbox.directory}/conf.d`);
  return `${text}!includedir ${sandbox.directory}/conf.d\n`;
}

/** Writes the program with which the servers of these steps must start, and returns its path. */
export async function writeLimitedMysqld(directory: string): Promise<string> {
  const mysqld = `${directory}/mysqld`;
  // A host with 4 GB of memory.
  const limited = `ulimit -v 4194304\nMALLOC_ARENA_MAX=2 exec ${await findMysqld()} "$@"`;
  Deno.writeTextFileSync(mysqld, `#!/bin/sh\n${lockOut}\n${limited}\n`, { mode: 0o755 });
  return mysqld;
}

/** The cluster has no variables before and after. */
export async function guardSteps(t: Deno.TestContext, cluster: Cluster): Promise<void> {
  const workload = cluster.startWorkload({ timeoutMs: 60_000, everyMs: 100 });
  await workload.waitForWrites();
  await t.step("a value that breaks logins is undone on the first replica", () => logins(cluster));
  await t.step("so is one that stops the applier", () => applier(cluster));
  if (has(cluster.nodes[0]!.sandbox.version, "SET PERSIST")) {
    await t.step("a restart that is unusable is repeated without it", () => restart(cluster));
    await t.step("so is one that refuses logins", () => lockedRestart(cluster));
    await t.step("a value that had started before is reset", () => resetUnusable(cluster));
  }
  await cluster.assertNothingLost();
  assert.deepEqual(workload.errors, []);
}

export function valuesOf(name: string, nodes: readonly ClusterNode[]): Promise<string[]> {
  return Promise.all(
    nodes.map(async (node) => String((await node.sql(`SELECT @@GLOBAL.${name} AS v`))[0]?.v)),
  );
}

/** More sessions than max_connections=32 allows. */
async function occupy({ account }: Cluster, nodes: readonly ClusterNode[]) {
  const sessions = new AsyncDisposableStack();
  for (const node of nodes) {
    for (let count = 0; count < 33; count++) sessions.use(await node.connect(account));
  }
  return sessions;
}

async function assertUnchanged({ nodes }: Cluster): Promise<void> {
  assert.deepEqual(await valuesOf("max_connections", nodes), nodes.map(() => "200"));
  assert.deepEqual(await valuesOf("net_retry_count", nodes), nodes.map(() => "10"));
  for (const node of nodes) {
    assert.deepEqual(JSON.parse(await set(node, "-o", "json")).variables, []);
    const { dataDirectory, directory } = node.sandbox;
    for (const path of [`${dataDirectory}/mysqld-auto.cnf`, `${directory}/conf.d/zz-xenon.cnf`]) {
      const stored = await Deno.readTextFile(path).catch(() => "");
      assert.doesNotMatch(stored, /max_connections|net_retry_count|compression|row_format/);
    }
  }
}

export async function logins(cluster: Cluster): Promise<void> {
  const primary = await cluster.waitHealthy();
  await assert.rejects(
    set(primary, "protocol_compression_algorithms=zstd,zlib"),
    /nothing was changed[^]*protocol_compression_algorithms/,
  );
  const replicas = cluster.nodes.filter((node) => node !== primary);
  if (replicas.length > 0) {
    await using _ = await occupy(cluster, [primary]);
    await assert.rejects(set(primary, "max_connections=32"), /below the primary's \d+ sessions/);
  }
  {
    await using _ = await occupy(cluster, replicas.length > 0 ? replicas : [primary]);
    await assert.rejects(
      set(primary, "max_connections=32", "net_retry_count=11"),
      /nothing was changed[^]*with max_connections=32, a new login[^]*undone/,
    );
  }
  await assertUnchanged(cluster);
  const tried = cluster.nodes.filter((node) => node.log().includes("with max_connections=32"));
  assert.equal(tried.length, 1);
  assert.equal(tried[0] === primary, cluster.nodes.length === 1);
  await cluster.waitHealthy();
}

async function applier(cluster: Cluster): Promise<void> {
  const { primary } = await cluster.roles();
  await using session = await primary.connect(cluster.account);
  await primary.sql("CREATE DATABASE wide");
  let creating = true;
  const creation = (async () => {
    while (creating) {
      // The key is too long for the older row formats.
      await primary.sql("CREATE TABLE wide.t (a VARBINARY(999) PRIMARY KEY)", "DROP TABLE wide.t");
      await session.query("DO SLEEP(0.1)", limit);
    }
  })();
  await assert.rejects(
    set(primary, "innodb_default_row_format=compact", "net_retry_count=11"),
    /nothing was changed[^]*applier.* error \d+/,
  ).finally(() => creating = false);
  await creation;
  await cluster.waitHealthy();
  await assertUnchanged(cluster);
}

async function restart(cluster: Cluster): Promise<void> {
  const { primary, replicas } = await cluster.roles();
  const name = "performance_schema_digests_size";
  await set(primary, `${name}=1000000`);
  await assert.rejects(
    primary.xenonOk("cluster", "restart", "--pending", "--yes"),
    new RegExp(`unusable with ${name}=1000000[^]*xenon cluster set --reset ${name}`),
  );
  await cluster.waitHealthy();
  const { variables } = JSON.parse(await set(primary, "-o", "json"));
  const states = new Map<string, string>(
    variables.map(({ node, state }: Record<string, string>) => [node, state]),
  );
  const [waiting, ...more] = replicas.filter(({ id }) => states.get(id) === "restart pending");
  assert.ok(waiting !== undefined && more.length === 0, Deno.inspect(states));
  // A crash applies the value too.
  await waiting.signalServer("SIGKILL");
  await waitForWarning(waiting, "variable_not_set", naming("unusable", name));
  await cluster.waitHealthy();
  await set(primary, "--reset", name);
  assert.match(await primary.xenonOk("cluster", "restart", "--pending", "--yes"), /No member/);
  assert.deepEqual(await valuesOf(name, cluster.nodes), ["1000", "1000", "1000"]);
  assert.deepEqual(await valuesOf("performance_schema", cluster.nodes), ["1", "1", "1"]);
  for (const node of cluster.nodes) await node.waitForStatus(({ troubles }) => !troubles.length);
}

async function lockedRestart(cluster: Cluster): Promise<void> {
  const { primary } = await cluster.roles();
  const before = await valuesOf("back_log", cluster.nodes);
  await set(primary, "back_log=77");
  await assert.rejects(
    primary.xenonOk("cluster", "restart", "--pending", "--yes"),
    /unusable with back_log=77 \(logins fail[^]*xenon cluster set --reset back_log/,
  );
  await set(primary, "--reset", "back_log");
  assert.equal(await cluster.waitHealthy(), primary);
  assert.deepEqual(await valuesOf("back_log", cluster.nodes), before);
}

async function resetUnusable(cluster: Cluster): Promise<void> {
  const { primary, replica } = await cluster.roles();
  const name = "performance_schema_digests_size";
  await set(primary, `${name}=200`, "net_retry_count=11");
  await replica.xenonOk("mysql", "restart");
  await set(primary);
  // As if the host had less memory at the next start.
  await replica.sql(`SET PERSIST_ONLY ${name} = 1000000`);
  await replica.xenonOk("mysql", "restart");
  await set(primary);
  const { troubles } = await replica.waitForStatus(({ troubles }) => troubles.length > 0);
  assert.deepEqual(troubles.map(({ name }) => name), ["server_unfit"]);
  const advice = (await replica.xenon(["doctor"])).stdoutTail.replaceAll(/\s+/g, " ");
  assert.ok(advice.includes(`xenon cluster set --reset ${name}`), advice);
  assert.doesNotMatch(advice, /semi-sync|already correct|XtraBackup/i);
  await set(primary, "--reset", name);
  await primary.xenonOk("cluster", "restart", "--pending", "--yes");
  await cluster.waitHealthy();
  assert.deepEqual(await valuesOf(name, cluster.nodes), ["1000", "1000", "1000"]);
  await set(primary, "--reset", "net_retry_count");
}
