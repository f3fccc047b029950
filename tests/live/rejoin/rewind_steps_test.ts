/**
 * Interrupts a rewind before each step, by killing the agent or by a power loss that discards
 * unsynced data. Each time, the node replicates again and the rewound transactions are saved.
 */
import assert from "node:assert/strict";
import { poll } from "../../../lab/lab.ts";
import { listRewound, openOfflineBinlog } from "../../../agent/rewind/offline_binlog.ts";
import { contains, parse } from "../../../mysql/gtid.ts";
import { describeResult, succeeded } from "../../../lib/process.ts";
import { directoriesOf } from "../../../mysql/server/server_variables.ts";
import { testWithHosts } from "../support/hosts.ts";
import { whyNoBreaking } from "../support/hosts_disk.ts";
import { HostsLab } from "../support/hosts_lab.ts";
import type { HostNode } from "../support/hosts_lab_node.ts";
import { crashWhileCommitting } from "./rewind_waiting.ts";
import { stepsVariable } from "./stepwise.ts";

const patienceMs = 90_000;
const statementMs = 10_000;
const stepsMin = 10;

const ends = {
  async "its agent is killed"(node: HostNode) {
    node.signalAgent("SIGKILL");
    assert.ok(await node.agentGone());
    await node.startAgent();
  },
  async "its host loses its power"(node: HostNode) {
    await node.losePower();
    await node.returnPower();
  },
} as const;

await testWithHosts(
  "a former primary rejoins wherever its rewind was interrupted",
  async (test) => {
    await using lab = await HostsLab.open();
    for (const node of lab.nodes) await watchSteps(lab, node);
    let [step, stands] = [1, ""];
    do {
      for (const [end, interrupt] of Object.entries(ends)) {
        await test.step(`${end} before step ${step}`, async () => {
          const { former, gtid } = await endWhileCommitting(lab, step);
          stands = await standsAt(lab, former);
          if (stands !== "") await interrupt(former);
          await followsWithout(lab, former, gtid);
        });
      }
      step++;
    } while (stands !== "");
    assert.ok(step > stepsMin, `${step} steps`);

    await test.step("its mysqld is killed during the start that rolls back", async () => {
      const { former, gtid } = await endWhileCommitting(lab, 0);
      const begun = await poll(patienceMs, async () => {
        return (await listRewound(former.stateDirectory)).some((one) => holds(one.gtids, gtid)) ||
          null;
      });
      assert.ok(begun, await lab.sentences());
      for (let kills = 0; kills < 2; kills++) {
        assert.ok(await poll(patienceMs, async () => await former.serverRuns() || null));
        await former.signalServer("SIGKILL");
        assert.ok(await former.serverGone());
      }
      await followsWithout(lab, former, gtid);
      const shown = await former.xenon(["mysql", "takenback"], statementMs);
      assert.ok(succeeded(shown) && shown.stdoutTail.includes(gtid), describeResult(shown));
    });
  },
  await whyNoBreaking(),
);

/** Replaces the node's agent with one that can pause between two steps. */
async function watchSteps(lab: HostsLab, node: HostNode): Promise<void> {
  Deno.mkdirSync(notesOf(lab, node));
  node.agentModule = new URL("./stepwise_agent.ts", import.meta.url).pathname;
  node.environment = { [stepsVariable]: notesOf(lab, node) };
  node.signalAgent("SIGKILL");
  assert.ok(await node.agentGone());
  await node.startAgent();
  assert.ok(await lab.whole(patienceMs), await lab.sentences());
}

function notesOf(lab: HostsLab, { host }: HostNode): string {
  return `${lab.directory}/${host.name}-steps`;
}

/**
 * Kills the primary's server with a commit that no replica received. Its agent will pause at
 * `step`.
 */
async function endWhileCommitting(
  lab: HostsLab,
  step: number,
): Promise<{ readonly former: HostNode; readonly gtid: string }> {
  assert.ok(await lab.whole(patienceMs), await lab.sentences());
  const former = await lab.leader(patienceMs);
  Deno.writeTextFileSync(`${notesOf(lab, former)}/stop`, String(step));
  return { former, gtid: await crashWhileCommitting(lab, former) };
}

/** The step before which the agent is paused; empty if there is no such step. */
async function standsAt(lab: HostsLab, former: HostNode): Promise<string> {
  const path = `${notesOf(lab, former)}/stands`;
  const stands = await poll(patienceMs, async () => {
    const text = await Deno.readTextFile(path).catch(() => "");
    return text !== "" ? text : await lab.whole(0) ? "" : null;
  });
  assert.notEqual(stands, undefined, await lab.sentences());
  if (stands !== "") Deno.removeSync(path);
  return stands ?? "";
}

/** Asserts that the node is a replica without this transaction, and has saved it. */
async function followsWithout(lab: HostsLab, former: HostNode, gtid: string): Promise<void> {
  assert.ok(await lab.whole(patienceMs), await lab.sentences());
  const leader = await lab.leader(patienceMs);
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
  const index = `${lab.directory}/kept.index`;
  Deno.writeTextFileSync(index, `${kept.file}\n`);
  const directories = directoriesOf(
    new Map([["datadir", directory], ["log_bin", "binlog"], ["log_bin_index", index]]),
  );
  assert.ok(directories !== null);
  const refusal = () => Promise.resolve(null);
  const log = await openOfflineBinlog({ directories, keepIn: directory, date: String, refusal });
  assert.ok(contains(log.held, parse(gtid)), `${kept.file} has ${gtid}`);
}

function holds(gtids: string, gtid: string): boolean {
  return contains(parse(gtids), parse(gtid));
}
