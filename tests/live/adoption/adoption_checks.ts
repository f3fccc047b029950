/** What the live tests of an adoption share: the command under load, and what must hold afterwards. */
import assert from "node:assert/strict";
import { poll } from "../../../lab/lab.ts";
import type { LabNode } from "../../../lab/lab_node.ts";
import { describeResult, type ProcessResult, succeeded } from "../../../lib/process.ts";
import {
  type ExistingTopology,
  replicationOf,
  sql,
  type Writer,
} from "../support/existing_topology.ts";
import { assertSafe, assertSameData } from "../support/safety.ts";

export const waitMs = 90_000;

/** `cluster add` of all nodes, typed on the last one. */
export function add(topology: ExistingTopology, ...flags: string[]): Promise<ProcessResult> {
  const { nodes } = topology;
  const others = nodes.slice(0, -1).map(({ id }) => id).join(",");
  return topology.xenon(topology.db(nodes.length), "cluster", "add", others, ...flags);
}

export function outputOf(result: ProcessResult): string {
  assert.ok(succeeded(result), `${describeResult(result)}\n${result.stderrTail}`);
  return result.stdoutTail;
}

export function refusalOf(result: ProcessResult): string {
  assert.ok(!succeeded(result), result.stdoutTail);
  return result.stderrTail;
}

export async function until(what: string, holds: () => Promise<boolean>): Promise<void> {
  assert.ok(await poll(waitMs, async () => await holds() || null), `Timed out: ${what}`);
}

/** Everything that an agent could have set, persisted or installed. */
export async function settingsOf(node: LabNode): Promise<unknown> {
  const { channels, gtidExecuted: _, ...state } = await replicationOf(node);
  const persisted = `${node.sandbox.dataDirectory}/mysqld-auto.cnf`;
  return {
    readOnly: [state.readOnly, state.superReadOnly],
    channels: channels.map(({ user, receiver, applier }) => [user, receiver, applier]),
    variables: await sql(
      node,
      "SHOW GLOBAL VARIABLES WHERE Variable_name REGEXP 'semi_sync|net_timeout|sync_binlog'",
    ),
    accounts: await sql(node, "SELECT User, authentication_string FROM mysql.user ORDER BY 1"),
    persisted: await Deno.readTextFile(persisted).catch(() => null),
  };
}

/** The primary leads the first term with semi-sync, and the client saw no error. Stops the writer. */
export async function assertAdopted(topology: ExistingTopology, writer: Writer): Promise<void> {
  const { primary, nodes } = topology;
  await until("all nodes know the leader", async () => {
    const statuses = await Promise.all(nodes.map((node) => node.status()));
    return statuses.every((status) => status?.leader === primary.id);
  });
  const { semiSyncSource: source } = await replicationOf(primary);
  assert.deepEqual(
    [source?.active, source?.waitPoint, source?.timeoutMs, (await primary.status())?.term],
    [true, "AFTER_SYNC", 4_294_967_295, 1],
  );
  assert.deepEqual((await writer.stop()).errors, []);
}

/** Kills the primary's server, and compares all data once it is a replica. */
export async function assertFailover(topology: ExistingTopology): Promise<void> {
  const { primary, lab, nodes } = topology;
  assert.ok(await lab.waitHealthy(waitMs), "The cluster is not healthy");
  const count = async (node: LabNode) =>
    Number((await sql(node, "SELECT COUNT(*) AS n FROM shop.writes"))[0]?.["n"]);
  const before = await count(primary);
  await primary.signalServer("SIGKILL");
  const next = await lab.waitForLeader(waitMs, [primary]) ?? assert.fail("No failover");
  assertSafe(await count(next) === before, "The new primary lacks acknowledged writes");
  assert.ok(await lab.waitHealthy(waitMs), "The former primary did not rejoin");
  await assertSameData([next, ...nodes.filter((node) => node !== next)]);
}
