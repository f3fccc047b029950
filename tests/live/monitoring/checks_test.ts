/** The operator's check commands on real servers: when they run, and the effect of a veto. */
import assert from "node:assert/strict";
import { describeResult, type ProcessResult, succeeded } from "../../../lib/process.ts";
import { Ward, type WardNode } from "../support/bad_input_lab.ts";

Deno.test("a veto keeps the leader or lets another node lead, and is always reported", async (t) => {
  await using ward = new Ward();
  /** A command that fails while a file of this name exists, and prints the file. */
  const asks = (name: string) =>
    `! cat '${ward.directory}/${name}'"$XENON_NODE" 2>/dev/null || exit 1`;
  const edit = (config: string) =>
    config.replace(
      "[raft]",
      `[raft]\nhandover-check-command = '''${asks("keep ")}'''\n` +
        `leader-check-command = '''${asks("never ")}'''`,
    );
  const nodes = await Promise.all([1, 2, 3].map(() => ward.start({ edit })));
  const [one, two, three] = nodes as [WardNode, WardNode, WardNode];
  await done(one.xenon("cluster", "add", `${two.id},${three.id}`));
  const first = await leading(nodes);
  await couldHandOver(first, nodes);
  const term = first.state().match(/"term":(\d+)/)?.[1];
  const [second, third] = nodes.filter((node) => node !== first) as [WardNode, WardNode];
  const report = (name: string, node: WardNode, text: string | null) => {
    const path = `${ward.directory}/${name} ${node.id}`;
    if (text === null) Deno.removeSync(path);
    else Deno.writeTextFileSync(path, `${text}\n`);
  };

  await t.step("the leader's command vetoes a switchover", async () => {
    report("keep", first, "month end runs");
    const words = ["cluster", "switchover", "--yes", "--to", second.id];
    await refused(third.xenon(...words), /check-command rejected the switchover: month end/);
    await refused(first.xenon("raft", "disable"), /: month end runs \(exit code 1\)/);
    // A scheduled switchover is vetoed too.
    await done(third.xenon("cluster", "switchover", "--at", "2s"));
    await until(async () => {
      const { stdoutTail } = await third.xenon("why");
      return /scheduled for .* did not happen: .*month end runs/.test(stdoutTail);
    });
    report("keep", first, null);
  });

  await t.step("the successor's command runs before writes stop", async () => {
    report("never", second, "no backup space");
    await refused(second.xenon("raft", "trytoleader"), /rejected the node: no backup/);
    report("never", third, "no backup space");
    await refused(
      first.xenon("raft", "disable"),
      /cannot take over: leader-check-command rejected the node/,
    );
    report("never", third, null);
    assert.equal(first.state().match(/"term":(\d+)/)?.[1], term);
    assert.equal((await first.status())?.mysql.option, "READWRITE");
  });

  await t.step("after a crash, another node is elected", async () => {
    await kill(first);
    assert.equal((await leading([second, third])).id, third.id);
  });

  await t.step("if all nodes veto, the status shows it, and one approval is enough", async () => {
    for (const node of [first, third]) report("never", node, "no backup space");
    await first.startAgent();
    await first.until((status) => status?.leader === third.id && status.mysql.receiverRunning);
    await kill(third);
    const vetoed = /leader-check-command rejected the node: no backup space/;
    await until(async () => vetoed.test((await second.xenon("cluster", "status")).stdoutTail));
    report("never", second, null);
    report("never", first, null);
    await leading([first, second]);
  });

  await t.step("a scheduled switchover runs on time", () => ordered(first, second));
});

async function ordered(first: WardNode, second: WardNode): Promise<void> {
  const leader = await leading([first, second]);
  const next = leader === first ? second : first;
  // A command that vetoed is not run again for some seconds.
  await next.until((status) =>
    status?.leader === leader.id && status.mysql.receiverRunning && status.unfit === null
  );
  await done(next.xenon("cluster", "switchover", "--to", next.id, "--at", "3s"));
  await leader.until((status) => /a switchover to .* is scheduled/.test(status?.sentence ?? ""));
  await next.until((status) => status?.role === "LEADER" && status.mysql.option === "READWRITE");
}

/** Simulates the loss of the host. */
async function kill(node: WardNode): Promise<void> {
  const pid = Number(Deno.readTextFileSync(node.sandbox.pidFile));
  await node.endAgent();
  Deno.kill(pid, "SIGKILL");
}

async function leading(nodes: readonly WardNode[]): Promise<WardNode> {
  let leader: WardNode | undefined;
  await until(async () => {
    const all = await Promise.all(nodes.map((node) => node.status()));
    leader = nodes[all.findIndex((status) => status?.mysql.option === "READWRITE")];
    return leader !== undefined;
  });
  return leader as WardNode;
}

const patienceMs = 60_000;

async function until(seen: () => Promise<boolean>): Promise<void> {
  const endsAt = performance.now() + patienceMs;
  while (!await seen()) {
    assert.ok(performance.now() < endsAt, "timed out waiting for the condition");
    await new Promise((resolve) => setTimeout(resolve, 100));
  }
}

async function done(command: Promise<ProcessResult>): Promise<void> {
  const result = await command;
  assert.ok(succeeded(result), describeResult(result));
}

async function refused(command: Promise<ProcessResult>, because: RegExp): Promise<void> {
  const result = await command;
  assert.ok(!succeeded(result), result.stdoutTail);
  assert.match(result.stderrTail, because);
}

/** The failure tolerance alone would also count a replica that is still connecting. */
async function couldHandOver(leader: WardNode, nodes: readonly WardNode[]): Promise<void> {
  await leader.until((status) => status?.margin.losses === 1);
  for (const { id } of nodes.filter((node) => node !== leader)) {
    const words = ["cluster", "switchover", "--dry-run", "--to", id];
    await until(async () => (await leader.xenon(...words)).stdoutTail.includes("would replace"));
  }
}
