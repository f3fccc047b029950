/** The operator's check commands on real servers: when they run, and the effect of a veto. */
import assert from "node:assert/strict";
import type { ClusterNode } from "../../../sandbox/cluster_node.ts";
import { startCluster } from "../../lab/start_cluster.ts";
import { waitFor } from "../../../sandbox/wait.ts";
import { describeResult, type ProcessResult, succeeded } from "../../../lib/process.ts";

Deno.test("a veto keeps the leader or lets another node lead, and is always reported", async (t) => {
  await using cluster = await startCluster({ edit: withCheckCommands });
  const { nodes } = cluster;
  const first = await cluster.waitForPrimary();
  await couldHandOver(first, nodes);
  const term = (await first.waitForStatus(() => true)).term;
  const [second, third] = nodes.filter((node) => node !== first) as [ClusterNode, ClusterNode];
  const report = (name: string, node: ClusterNode, text: string | null) => {
    const path = `${cluster.directory}/${name} ${node.id}`;
    if (text === null) Deno.removeSync(path);
    else Deno.writeTextFileSync(path, `${text}\n`);
  };

  await t.step("the leader's command vetoes a switchover", async () => {
    report("keep", first, "month end runs");
    const words = ["cluster", "switchover", "--yes", "--to", second.id];
    await refused(third.xenon(words), /check-command.*month end/);
    await refused(first.xenon(["raft", "disable"]), /: month end runs \(exit code 1\)/);
    // A scheduled switchover is vetoed too.
    await done(third.xenon(["cluster", "switchover", "--at", "2s"]));
    await first.waitForStatus(({ switchover }) => /month end runs/.test(switchover?.refused ?? ""));
    report("keep", first, null);
  });

  await t.step("the successor's command runs before writes stop", async () => {
    report("never", second, "no backup space");
    await refused(second.xenon(["raft", "trytoleader"]), /no backup space/);
    report("never", third, "no backup space");
    await refused(
      first.xenon(["raft", "disable"]),
      /leader-check-command/,
    );
    report("never", third, null);
    assert.equal((await first.status())?.term, term);
    assert.equal((await first.status())?.mysql.option, "READWRITE");
  });

  await t.step("after a crash, another node is elected", async () => {
    await kill(first);
    assert.equal((await leading([second, third])).id, third.id);
  });

  await t.step("if all nodes veto, the status shows it, and one approval is enough", async () => {
    for (const node of [first, third]) report("never", node, "no backup space");
    await first.startAgent();
    await first.waitForAgent();
    await first.waitForStatus((status) =>
      status.leader === third.id && status.mysql.receiverRunning
    );
    await kill(third);
    const vetoed = /leader-check-command.*: no backup space/;
    await waitFor(async () => vetoed.test((await second.xenon(["cluster", "status"])).stdoutTail));
    report("never", second, null);
    report("never", first, null);
    await leading([first, second]);
  });

  await t.step("a scheduled switchover runs on time", () => ordered(first, second));
});

async function ordered(first: ClusterNode, second: ClusterNode): Promise<void> {
  const leader = await leading([first, second]);
  const next = leader === first ? second : first;
  // A command that vetoed is not run again for some seconds.
  await next.waitForStatus((status) =>
    status.leader === leader.id && status.mysql.receiverRunning && status.unfit === null
  );
  await done(next.xenon(["cluster", "switchover", "--to", next.id, "--at", "3s"]));
  await leader.waitForStatus(({ switchover }) => switchover?.to === next.id);
  await next.waitForStatus((status) =>
    status.role === "LEADER" && status.mysql.option === "READWRITE"
  );
}

/** Simulates the loss of the host. */
async function kill(node: ClusterNode): Promise<void> {
  const pid = Number(Deno.readTextFileSync(node.sandbox.pidFile));
  await node.stopAgent("SIGKILL");
  Deno.kill(pid, "SIGKILL");
}

async function leading(nodes: readonly ClusterNode[]): Promise<ClusterNode> {
  let leader: ClusterNode | undefined;
  await waitFor(async () => {
    const all = await Promise.all(nodes.map((node) => node.status()));
    leader = nodes[all.findIndex((status) => status?.mysql.option === "READWRITE")];
    return leader !== undefined;
  });
  return leader as ClusterNode;
}

async function done(command: Promise<ProcessResult>): Promise<void> {
  const result = await command;
  assert.ok(succeeded(result), describeResult(result));
}

async function refused(command: Promise<ProcessResult>, reason: RegExp): Promise<void> {
  const result = await command;
  assert.ok(!succeeded(result), result.stdoutTail);
  assert.match(result.stderrTail, reason);
}

/** The failure tolerance alone would also count a replica that is still connecting. */
async function couldHandOver(leader: ClusterNode, nodes: readonly ClusterNode[]): Promise<void> {
  await leader.waitForStatus((status) => status.margin.losses === 1);
  for (const { id } of nodes.filter((node) => node !== leader)) {
    const words = ["cluster", "switchover", "--dry-run", "--to", id];
    await waitFor(async () => (await leader.xenon(words)).stdoutTail.includes("would replace"));
  }
}

function withCheckCommands(config: string, { setup }: ClusterNode): string {
  /** A command that fails while a file of this name exists, and prints the file. */
  const asks = (name: string) =>
    `! cat '${setup.directory}/${name}'"$XENON_NODE" 2>/dev/null || exit 1`;
  return config.replace(
    "[raft]",
    `[raft]\nhandover-check-command = '''${asks("keep ")}'''\n` +
      `leader-check-command = '''${asks("never ")}'''`,
  );
}
