/** Idle, disabled and removed nodes on real servers: which nodes vote, acknowledge and lead. */
import assert from "node:assert/strict";
import type { Inspection } from "../../../agent/schemas/release.ts";
import { waitFor } from "../../../sandbox/wait.ts";
import type { Cluster } from "../../../sandbox/cluster.ts";
import type { ClusterNode } from "../../../sandbox/cluster_node.ts";
import { startCluster } from "../../lab/start_cluster.ts";
import { describeResult, type ProcessResult, succeeded } from "../../../lib/process.ts";
import { naming } from "../support/reports.ts";
import { isRefused } from "./removed_member.ts";

const statementMs = 20_000;

Deno.test("only enabled voters vote and acknowledge", async (test) => {
  await using cluster = await startCluster({ size: 0 });
  const nodes = await Promise.all([cluster.startNode(), cluster.startNode(), cluster.startNode()]);
  const steps = {
    "an idle node replicates and never acknowledges until it is made a voter": () =>
      idleNode(cluster, nodes),
    "a disabled node neither votes nor acknowledges, and a leader switches over first": () =>
      disabledNode(nodes),
    "a voter of four that is removed while partitioned acknowledges nothing on its return": () =>
      removedVoter(cluster, nodes),
    "the command and the agent refuse a release without two of three voters": () =>
      releaseWithoutQuorum(cluster, nodes),
  };
  for (const [name, step] of Object.entries(steps)) {
    if (!await test.step(name, step)) return;
  }
});

type Voters = readonly [ClusterNode, ClusterNode, ClusterNode];

/** Bootstraps the cluster, and leaves it with these three voters. */
async function idleNode(cluster: Cluster, [one, two, spare]: Voters): Promise<void> {
  const superIdle = (config: string) => config.replace("[raft]", "[raft]\nsuper-idle = true");
  await using stayer = await cluster.startNode({ edit: superIdle });
  await refused(one.xenon(["cluster", "addidle", spare.id]), /bootstrap.*"xenon cluster add"/);
  await allSeen([one, two, spare, stayer]);
  await refused(one.xenon(["cluster", "add", `${two.id},${stayer.id}`]), /cannot vote/);
  await done(one.xenon(["cluster", "add", two.id]));
  const leader = await leading([one, two]);

  const added = await done(leader.xenon(["cluster", "addidle", `${spare.id},${stayer.id}`]));
  assert.match(added, naming(spare.id, "idle"));
  for (const node of [spare, stayer]) await node.waitForStatus((status) => status.role === "IDLE");
  await write(leader, "CREATE DATABASE of_two");
  await spare.waitForStatus((status) =>
    status.mysql.receiverRunning === true && !status.mysql.semiSync.replica
  );
  await leader.waitForStatus((status) => status.quorum.n === 2 && status.idle.length === 2);
  await refused(leader.xenon(["cluster", "add", stayer.id]), /super-idle = true/);
  await refused(
    leader.xenon(["cluster", "removeidle", two.id === leader.id ? one.id : two.id]),
    /vo/,
  );

  await done(leader.xenon(["cluster", "add", spare.id]));
  await leader.waitForStatus((status) => status.quorum.n === 3 && status.quorum.k === 1);
  await spare.waitForStatus((status) =>
    status.role === "FOLLOWER" && status.mysql.semiSync.replica
  );
  await write(leader, "CREATE DATABASE of_three");
  await done(leader.xenon(["cluster", "removeidle", stayer.id]));
  await leader.waitForStatus((status) => status.members.length === 3);
}

async function disabledNode(nodes: Voters): Promise<void> {
  const first = await leading(nodes);
  // A new primary has no switchover candidate until the others replicate from it.
  for (const node of nodes.filter((node) => node !== first)) {
    await node.waitForStatus((status) =>
      status.role === "FOLLOWER" && status.mysql.receiverRunning
    );
  }
  await first.waitForStatus((status) => status.margin.losses === 1);

  const said = await done(first.xenon(["raft", "disable"]));
  assert.match(said, /^Disabled until "xenon raft enable"/);
  assert.match(said, / 3 voters: .* 2 /);
  const second = await leading(nodes.filter((node) => node !== first));
  await first.waitForStatus((status) => status.role === "IDLE" && !status.mysql.semiSync.replica);
  await second.waitForStatus((status) => status.margin.losses === 0 && status.quorum.n === 3);
  await write(second, "CREATE DATABASE without_the_first");

  // The node stays disabled across an agent restart and a leader change.
  await first.stopAgent("SIGKILL");
  await first.startAgent();
  await first.waitForAgent();
  await first.waitForStatus((status) => status.role === "IDLE" && status.leader === second.id);
  await done(first.xenon(["raft", "enable"]));
  await first.waitForStatus((status) =>
    status.role === "FOLLOWER" && status.mysql.semiSync.replica
  );
  await second.waitForStatus((status) => status.margin.losses === 1);
  await lead(first);
  await write(first, "CREATE DATABASE of_all");

  // A harmless errant transaction does not keep a replica from becoming the primary.
  await second.waitForStatus((status) => status.role === "FOLLOWER" && status.leader === first.id);
  await done(second.xenon(["config", "set", "--yes", "raft.reconcile-errant", "false"]));
  await write(second, "FLUSH TABLES");
  await second.waitForStatus(() =>
    JSON.parse(second.state()).payload.memory.errantRecord.harmless !== ""
  );
  await lead(second);
  await errantOf(second, (errant) => errant === "");
  await lead(first);
  await done(second.xenon(["config", "set", "--yes", "raft.reconcile-errant", "true"]));
}

/** Leaves the cluster with a fourth voter. */
async function removedVoter(cluster: Cluster, nodes: Voters): Promise<void> {
  const away = await cluster.startNode();
  await away.waitUntilReady();
  const leader = await leading(nodes);
  await leader.waitForStatus((status) => status.margin.losses === 1);
  await leader.xenonOk("cluster", "add", away.id, "--wait");
  await leader.waitForStatus((status) => status.voters.length === 4);
  await away.waitForStatus((status) => status.mysql.semiSync.replica === true);
  // Transactions in its relay log would be applied later even without a reconnect.
  await waitFor(async () => {
    return await away.executed() === await leader.executed();
  }, "the replica has caught up");

  await away.stopAgent("SIGKILL");
  const pid = Number(Deno.readTextFileSync(away.sandbox.pidFile));
  Deno.kill(pid, "SIGSTOP");
  const removed = await leader.xenon(["cluster", "remove", away.id]);
  assert.match(removed.stdoutTail, new RegExp(`^${away.id} leaves`), describeResult(removed));
  await leader.waitForStatus((status) => status.members.length === 3);
  Deno.kill(pid, "SIGCONT");
  await isRefused(away);
  assert.equal(await clientsOf(leader), 2);
  const had = await away.executed();
  await leader.waitForStatus((status) => status.mysql.option === "READWRITE");
  await write(leader, "CREATE DATABASE without_the_fourth");
  assert.equal(await away.executed(), had);

  await away.startAgent();
  await away.waitForAgent();
  await leader.xenonOk("cluster", "add", away.id);
  await leader.waitForStatus((status) => status.voters.length === 4);
  await away.waitForStatus((status) => status.role === "FOLLOWER" && status.mysql.semiSync.replica);
  await write(leader, "CREATE DATABASE of_four");
}

/** A forced release must not leave a quorum of voters behind, however many idle members take part. */
async function releaseWithoutQuorum(cluster: Cluster, nodes: Voters): Promise<void> {
  const primary = await leading(nodes);
  const [replica, other] = nodes.filter((node) => node !== primary);
  const { voters } = await primary.waitForStatus(({ margin }) => margin.losses >= 1);
  const fourth = voters.find((id) => nodes.every((node) => node.id !== id));
  assert.ok(replica && other && fourth);
  await primary.xenonOk("cluster", "remove", fourth, "--wait");
  await primary.waitForStatus(({ members, margin }) => members.length === 3 && margin.losses === 1);
  const idle = await cluster.startNode();
  await idle.waitUntilReady();
  await primary.xenonOk("cluster", "addidle", idle.id, "--wait");
  await cluster.waitFor(async () =>
    (await fetch(`http://${idle.id}/replica`, { method: "HEAD" })).ok
  );

  // The release is interrupted after the primary's agent has left.
  await primary.xenonOk("cluster", "pause");
  const { member, source } = await primary.call("release.inspect") as Inspection;
  const plan = {
    ...member,
    primary: primary.id,
    source,
    user: "plain",
    createsAccount: true,
    semiSync: false,
  };
  await primary.call("release.detach", { plan });
  await Promise.all([replica.stopAgent("SIGKILL"), other.stopAgent("SIGKILL")]);

  const force = ["cluster", "release", "--force", "--yes"];
  const refusal = naming(other.id, "votes");
  assert.match((await primary.xenon(force)).stderrTail, refusal);
  await idle.call("release.detach", { plan });
  await assert.rejects(
    primary.call("release.step", { plan, step: "primary", dryRun: false }),
    refusal,
  );
  await assert.rejects(idle.call("release.finish", { plan }), refusal);

  await cluster.startAgents([replica]);
  assert.match(await primary.xenonOk(...force), naming("Not released", other.id));
}

async function clientsOf(node: ClusterNode): Promise<number> {
  await using connection = await node.root();
  const sql = "SHOW GLOBAL STATUS LIKE 'Rpl_semi_sync_source_clients'";
  const [row] = await connection.query(sql, { deadlineMs: statementMs });
  return Number(row?.["Value"]);
}

/** Switches over to this node. The others may still be connecting to the current primary. */
async function lead(node: ClusterNode): Promise<void> {
  await waitFor(async () => {
    const result = await node.xenon(["raft", "trytoleader"]);
    if (succeeded(result)) return true;
    // deno-lint-ignore xenon/no-prose-pattern -- the command prints these reasons without their names
    assert.match(result.stderrTail, /is not replicating from|has not yet received|is not complete/);
    return false;
  }, `${node.id} does not take over`);
}

/** Waits until the node's state file has the expected errant transactions. */
async function errantOf(node: ClusterNode, wanted: (errant: string) => boolean): Promise<void> {
  await node.waitForStatus(() => wanted(JSON.parse(node.state()).payload.memory.errant));
}

async function done(command: Promise<ProcessResult>): Promise<string> {
  const result = await command;
  assert.ok(succeeded(result), describeResult(result));
  return result.stdoutTail;
}

async function refused(command: Promise<ProcessResult>, reason: RegExp): Promise<void> {
  const result = await command;
  assert.deepEqual(result.ended, { how: "exit", code: 1 }, describeResult(result));
  assert.match(result.stderrTail, reason);
}

/** Waits until every agent has polled its server. */
async function allSeen(nodes: readonly ClusterNode[]): Promise<void> {
  for (const node of nodes) {
    await node.waitForStatus((status) => !status.sentence.includes("; MySQL is "));
  }
}

/** The writable primary, once all these nodes agree on it. */
async function leading(nodes: readonly ClusterNode[]): Promise<ClusterNode> {
  const [any] = nodes;
  assert.ok(any !== undefined);
  const ids = nodes.map((node) => node.id);
  const status = await any.waitForStatus((seen) => ids.includes(seen.leader ?? ""));
  const leader = nodes.find((node) => node.id === status?.leader);
  assert.ok(leader !== undefined);
  await leader.waitForStatus((seen) => seen.mysql.option === "READWRITE");
  return leader;
}

async function write(node: ClusterNode, sql: string): Promise<void> {
  await using connection = await node.root();
  await connection.query(sql, { deadlineMs: statementMs });
}
