/** Steps that the tests of standby clusters share. */
import assert from "node:assert/strict";
import type { Cluster } from "../../../sandbox/cluster.ts";
import { waitForLeader } from "../../lab/sites.ts";
import { dirname } from "node:path";
import { type ClusterNode, outputOf } from "../../../sandbox/cluster_node.ts";
import { startSandbox } from "../../../sandbox/sandbox.ts";
import { run } from "../../../lib/process.ts";

/** A command may copy the data three times. */
const commandMs = 900_000;

/** Runs a command on a replica if there is one, and checks its exit code and output. */
export async function expectCommand(
  site: Cluster,
  args: readonly string[],
  { code = 0, output }: { readonly code?: number; readonly output: RegExp },
): Promise<string> {
  const leader = await waitForLeader(site);
  const { ended, stdoutTail, stderrTail } =
    await (site.nodes.find((node) => node !== leader) ?? leader).xenon(args, {
      deadlineMs: commandMs,
    });
  const text = stdoutTail + stderrTail;
  const matches = ended.how === "exit" && ended.code === code && output.test(text);
  const logs = site.nodes.map((node) => node.logTail()).join("\n");
  assert.ok(
    matches,
    `Expected ${output} and exit code ${code}:\n${text}\n${logs}`,
  );
  return text;
}

/** Waits until a server of `site` acknowledges a write of the writers of `writers`. */
export async function waitForWriteOn(site: Cluster, { ledger }: Cluster): Promise<void> {
  const before = ledger.acknowledged.length;
  const servers = site.nodes.map(({ mysql }) => mysql);
  await site.waitFor(
    () => ledger.acknowledged.slice(before).some(({ server }) => servers.includes(server)),
    "no write",
  );
}

/** Runs a client program of MySQL as root, in a shell. */
export async function runClient({ setup, socket }: ClusterNode, command: string): Promise<void> {
  const withOptions = command.replace(" ", ` --no-defaults -uroot -S ${socket} `);
  const line = `${dirname(setup.mysqld)}/${withOptions}`;
  outputOf(
    await run(["sh", "-c", line], { deadlineMs: 120_000, env: { MYSQL_PWD: setup.rootPassword } }),
  );
}

export const shopSql = ["CREATE DATABASE shop", "CREATE TABLE shop.item (id INT PRIMARY KEY)"];

/** One transaction for each row. */
export async function insertRows(node: ClusterNode, first: number, rows = 20): Promise<void> {
  await node.sql(
    ...Array.from({ length: rows }, (_, at) => `INSERT INTO shop.item VALUES (${first + at})`),
  );
}

/** Takes a snapshot of a server without a running agent. The result restores it, and starts it writable. */
export async function takeSnapshot(node: ClusterNode): Promise<() => Promise<void>> {
  const data = node.sandbox.dataDirectory;
  const limit = { deadlineMs: commandMs };
  const restart = async (script: string) => {
    await node.kill();
    outputOf(await run(["sh", "-c", script], limit));
    await startSandbox(node.sandbox, limit);
    await node.sql("SET GLOBAL read_only = OFF");
  };
  await restart(`cp -a ${data} ${data}.snapshot`);
  return () => restart(`rm -r ${data} && mv ${data}.snapshot ${data}`);
}

export async function waitForFailure(leader: ClusterNode, error: RegExp): Promise<void> {
  await leader.waitForStatus(({ upstream }) =>
    upstream?.channel?.state === "failed" && error.test(upstream.channel.error ?? "")
  );
}

/** Later steps build on earlier ones, so the first failure ends the test. */
export async function runSteps<T>(
  test: Deno.TestContext,
  given: T,
  steps: Record<string, (given: T) => Promise<void>>,
): Promise<void> {
  for (const [name, step] of Object.entries(steps)) {
    if (!await test.step(name, () => step(given))) return;
  }
}
