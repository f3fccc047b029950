/**
 * Upgrades a cluster of each released version host by host, under writes: the followers, a failover
 * between old and new agents, and the leader last.
 */
import assert from "node:assert/strict";
import { type Lab, poll } from "../../../lab/lab.ts";
import type { LabNode } from "../../../lab/lab_node.ts";
import { Ledger } from "../../../lab/ledger.ts";
import { Locator } from "../../../lab/locator.ts";
import { Workload } from "../../../lab/workload.ts";
import { describeResult, run, succeeded } from "../../../lib/process.ts";
import { skippable } from "../../programs.ts";
import { assertNothingLost, openAgents, statusLines } from "../support/agents_lab.ts";
import { program, TemporaryDirectory } from "../support/lab.ts";
import { createApiClient } from "../../../agent/api/client.ts";

/** Installations of these releases must keep working with every later version. */
const releases = {
  "0.1.0": "4012f69513f9454259482b0fd72c1c1e83eef3fe",
  "0.2.0": "16c213c7f018a028438e5de5b503e042b3e9a4fc",
};
const root = new URL("../../../", import.meta.url).pathname;
const gitMs = 30_000;
/** Generous for a busy machine; switchover speed is measured in bench/. */
const patienceMs = 60_000;

for (const [version, commit] of Object.entries(releases)) {
  const lookup = ["git", "-C", root, "cat-file", "-e", `${commit}^{commit}`];
  const known = succeeded(await run(lookup, { deadlineMs: gitMs }));
  Deno.test({
    ...skippable(
      `a cluster of ${version} is upgraded host by host without an outage`,
      known ? null : `this checkout lacks the commit of ${version}; run: git fetch --unshallow`,
    ),
    fn: (test) => upgrade(test, commit),
  });
}

async function upgrade(test: Deno.TestContext, commit: string): Promise<void> {
  using directory = new TemporaryDirectory();
  const old = await releasedProgram(directory.path, commit);
  // Version 0.1.0 does not raise its CPU priority, so beside other tests it misses short timeouts.
  await using lab = await openAgents(patienceMs, { program: old, timing: "guide" });
  const ledger = new Ledger();
  await using locator = new Locator(lab.nodes.map(({ id }) => id));
  locator.start();
  await using workload = new Workload({
    locator,
    ledger,
    account: lab.account,
    writers: 4,
    everyMs: 50,
  });
  workload.start();
  const before = await listOf(lab);
  const leader = await openLeader(lab);
  const [first, second] = lab.nodes.filter((node) => node !== leader);
  assert.ok(first !== undefined && second !== undefined);

  await test.step("a follower is upgraded without disruption", async () => {
    await replaceAgent(lab, first, program);
    await assertStillLeads(lab, leader);
    await writesGoOn(ledger);
  });

  await test.step("a rollback and a second upgrade", async () => {
    for (const one of [old, program]) await replaceAgent(lab, first, one);
    await assertStillLeads(lab, leader);
    await writesGoOn(ledger);
  });

  await test.step("a failover between old agents and a new one", async () => {
    await leader.signalServer("SIGKILL");
    assert.ok(await lab.waitForLeader(patienceMs, [leader]), await statusLines(lab));
    await writesGoOn(ledger);
    await corrected(lab, leader);
  });

  await test.step("the other nodes, with the leader last", async () => {
    const leading = await openLeader(lab);
    const rest = [second, leader].filter((node) => node !== leading);
    for (const node of rest) await replaceAgent(lab, node, program);
    await apiCoversAllMembers(lab, first);
    if (leading !== first) await replaceAgent(lab, leading, program);
    await writesGoOn(ledger);
  });

  await test.step("all agents are upgraded, the members are unchanged, and nothing is lost", async () => {
    await workload.stop();
    assert.deepEqual(await listOf(lab), before);
    await assertNothingLost(lab, ledger);
  });
}

/** Two new agents are a quorum for tokens, and they answer for an old leader too. */
async function apiCoversAllMembers(lab: Lab, node: LabNode): Promise<void> {
  const words = ["--config", node.configPath, "token", "create", "tool"];
  const created = await run([...program, ...words], { deadlineMs: patienceMs });
  assert.ok(succeeded(created), created.stderrTail);
  using api = createApiClient({ agent: `http://${node.id}`, token: created.stdoutTail });
  // The API leaves out a member that takes more than a second to answer.
  const complete = await poll(patienceMs, async () => {
    const cluster = await api.cluster();
    return cluster.members.filter(({ answered }) => answered).length === 3 ? cluster : null;
  });
  assert.equal(complete?.verdict.name, "writes_open");
  for (const { id } of lab.nodes) {
    const extra = await poll(
      patienceMs,
      async () => (await api.node({ node: id })).gtids?.extra ?? null,
    );
    assert.equal(extra, "");
  }
}

/** The sources of the release, run by the same runtime. */
async function releasedProgram(directory: string, commit: string): Promise<readonly string[]> {
  const archive = `${directory}/released.tar`;
  const commands = [
    ["git", "-C", root, "archive", "--format=tar", `--output=${archive}`, commit],
    ["tar", "-xf", archive, "-C", directory],
  ];
  for (const command of commands) {
    const result = await run(command, { deadlineMs: gitMs });
    assert.ok(succeeded(result), describeResult(result));
  }
  return [Deno.execPath(), "run", "--quiet", "-A", `${directory}/main.ts`];
}

/** As the manual says: SIGTERM, the new program, and a healthy status before the next host. */
async function replaceAgent(
  lab: Lab,
  node: LabNode,
  next: readonly string[],
): Promise<void> {
  const server = await node.serverProcess();
  node.signalAgent("SIGTERM");
  await node.agentGone();
  await node.startAgent(next);
  assert.ok(await lab.waitHealthy(patienceMs), await statusLines(lab));
  assert.equal((await node.serverProcess())?.incarnation, server?.incarnation);
}

/** A former primary may have unacknowledged commits, and is then rebuilt. */
async function corrected(lab: Lab, former: LabNode): Promise<void> {
  const role = await poll(patienceMs, async () => {
    const status = await former.status();
    if (status?.role === "INVALID") return "INVALID";
    return status?.role === "FOLLOWER" && status.mysql.receiverRunning ? "FOLLOWER" : null;
  });
  if (role === "INVALID") await former.resetDataDirectory();
  assert.ok(await lab.waitHealthy(patienceMs), await statusLines(lab));
}

async function openLeader(lab: Lab): Promise<LabNode> {
  const leader = await lab.waitForLeader(patienceMs);
  assert.ok(leader !== null, await statusLines(lab));
  return leader;
}

async function assertStillLeads(lab: Lab, leader: LabNode): Promise<void> {
  const current = await openLeader(lab);
  const log = Deno.readTextFileSync(leader.logPath).split("\n").slice(-25).join("\n");
  assert.ok(
    current === leader,
    `${current.id} replaced ${leader.id}, whose log ends with:\n${log}`,
  );
}

async function writesGoOn(ledger: Ledger): Promise<void> {
  const since = ledger.acknowledged.length;
  const grown = await poll(patienceMs, () => {
    return Promise.resolve(ledger.acknowledged.length > since + 10 ? true : null);
  });
  assert.ok(grown, "writes are acknowledged again");
}

/** Each node's view of the cluster: its UUID, the member list version and the voters. */
async function listOf(lab: Lab) {
  return await Promise.all(lab.nodes.map(async (node) => {
    // On a busy machine one answer may be late.
    const status = await poll(patienceMs, () => node.status());
    return [status?.cluster, status?.epoch, status?.voters];
  }));
}
