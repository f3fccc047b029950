/**
 * Interrupts a rewind before each step, by killing the agent or by a power loss that discards
 * unsynced data. Each time, the node replicates again and the rewound transactions are saved.
 */
import assert from "node:assert/strict";
import { fromSource } from "../../lab/checkout.ts";
import type { NamespaceCluster } from "../../lab/hosts/namespace_cluster.ts";
import type { NamespaceNode } from "../../lab/hosts/namespace_node.ts";
import { startCluster } from "../../lab/start_cluster.ts";
import { waitFor } from "../../../sandbox/wait.ts";
import { testWithHosts, whyNoBreaking } from "../support/hosts.ts";
import {
  listRewound,
  openOfflineBinlog,
} from "../../../agent/features/data/rewind/offline_binlog.ts";
import { contains, parse } from "../../../mysql/gtid.ts";
import { describeResult, succeeded } from "../../../lib/process.ts";
import { directoriesOf } from "../../../mysql/server/server_variables.ts";
import { crashWhileCommitting } from "./rewind_waiting.ts";
import { stepsVariable } from "./stepwise.ts";

const statementMs = 10_000;
const stepsMin = 10;

const ends = {
  async "its agent is killed"(node: NamespaceNode) {
    node.signalAgent("SIGKILL");
    assert.ok(await node.agentGone());
    await node.startAgent();
  },
  async "its host loses its power"(node: NamespaceNode) {
    await node.losePower();
    await node.returnPower();
  },
} as const;

await testWithHosts(
  "a former primary rejoins wherever its rewind was interrupted",
  async (test) => {
    await using cluster = await startCluster({ hosts: "namespace", ownDisks: true });
    for (const node of cluster.nodes) await watchSteps(cluster, node);
    let step = 1;
    let stands = "";
    do {
      for (const [end, interrupt] of Object.entries(ends)) {
        const passed = await test.step(`${end} before step ${step}`, async () => {
          const { former, gtid } = await endWhileCommitting(cluster, step);
          stands = await standsAt(cluster, former);
          if (stands !== "") await interrupt(former);
          await followsWithout(cluster, former, gtid);
        });
        if (!passed) return;
      }
      step++;
    } while (stands !== "");
    assert.ok(step > stepsMin, `${step} steps`);

    await test.step("its mysqld is killed during the start that rolls back", async () => {
      const { former, gtid } = await endWhileCommitting(cluster, 0);
      await cluster.waitFor(async () => {
        return (await listRewound(former.stateDirectory)).some((one) => holds(one.gtids, gtid));
      });
      for (let kills = 0; kills < 2; kills++) {
        await waitFor(() => former.serverProcess());
        await former.signalServer("SIGKILL");
        assert.ok(await former.serverGone());
      }
      await followsWithout(cluster, former, gtid);
      const shown = await former.xenon(["mysql", "rewound"], { deadlineMs: statementMs });
      assert.ok(succeeded(shown) && shown.stdoutTail.includes(gtid), describeResult(shown));
    });
  },
  await whyNoBreaking(),
);

/** Replaces the node's agent with one that can pause between two steps. */
async function watchSteps(cluster: NamespaceCluster, node: NamespaceNode): Promise<void> {
  Deno.mkdirSync(notesOf(cluster, node));
  const module = new URL("./stepwise_agent.ts", import.meta.url).pathname;
  node.agentProgram = ["env", `${stepsVariable}=${notesOf(cluster, node)}`, ...fromSource(module)];
  node.signalAgent("SIGKILL");
  assert.ok(await node.agentGone());
  await node.startAgent();
  await cluster.waitHealthy();
}

function notesOf(cluster: NamespaceCluster, { host }: NamespaceNode): string {
  return `${cluster.directory}/${host.name}-steps`;
}

/**
 * Kills the primary's server with a commit that no replica received. Its agent will pause at
 * `step`.
 */
async function endWhileCommitting(
  cluster: NamespaceCluster,
  step: number,
): Promise<{ readonly former: NamespaceNode; readonly gtid: string }> {
  const former = await cluster.waitHealthy();
  Deno.writeTextFileSync(`${notesOf(cluster, former)}/stop`, String(step));
  return { former, gtid: await crashWhileCommitting(cluster, former) };
}

/** The step before which the agent is paused; empty if there is no such step. */
async function standsAt(cluster: NamespaceCluster, former: NamespaceNode): Promise<string> {
  const path = `${notesOf(cluster, former)}/stands`;
  const stands = await cluster.waitFor(async () => {
    const text = await Deno.readTextFile(path).catch(() => "");
    if (text !== "") return text;
    return await cluster.isHealthy() ? "" : null;
  });
  if (stands !== "") Deno.removeSync(path);
  return stands ?? "";
}

/** Asserts that the node is a replica without this transaction, and has saved it. */
async function followsWithout(
  cluster: NamespaceCluster,
  former: NamespaceNode,
  gtid: string,
): Promise<void> {
  const leader = await cluster.waitHealthy();
  assert.notEqual(leader, former);
  const held = parse(await former.executed());
  assert.ok(
    contains(parse(await leader.executed()), held),
    "the replica has no errant transactions",
  );
  assert.ok(!contains(held, parse(gtid)), `${gtid} is rewound`);
  const kept = (await listRewound(former.stateDirectory)).find((one) => holds(one.gtids, gtid));
  assert.ok(kept, `${gtid} is kept`);
  const directory = kept.file.replace(/\/[^/]*$/, "");
  const index = `${cluster.directory}/kept.index`;
  Deno.writeTextFileSync(index, `${kept.file}\n`);
  const directories = directoriesOf(
    new Map([["datadir", directory], ["log_bin", "binlog"], ["log_bin_index", index]]),
  );
  assert.ok(directories !== null);
  const refusal = () => Promise.resolve(null);
  const log = await openOfflineBinlog({ directories, keepIn: directory, date: String, refusal });
  assert.ok(contains(log.gtids, parse(gtid)), `${kept.file} has ${gtid}`);
}

function holds(gtids: string, gtid: string): boolean {
  return contains(parse(gtids), parse(gtid));
}
