/** Two servers and a witness that may continue with one copy, beside agents of earlier releases. */
import assert from "node:assert/strict";
import { newPrivateKey, parseToken, redeemToken } from "../../../agent/operations/join/exchange.ts";
import { Progress } from "../../../cmd/join/progress.ts";
import { run, succeeded } from "../../../lib/process.ts";
import type { ClusterNode } from "../../../sandbox/cluster_node.ts";
import { assertSafe } from "../../../sandbox/safety.ts";
import { program } from "../../lab/checkout.ts";
import { startCluster } from "../../lab/start_cluster.ts";
import { skippable, whyMissing } from "../../programs.ts";
import { releasedProgram, whyReleaseMissing } from "../support/releases.ts";

const missing = await whyReleaseMissing("0.7.0") ?? whyMissing("script", "bsdutils");
const limit = { deadlineMs: 60_000 };
const settingLine = /^min-acknowledgements = (\d)\n/m;

Deno.test(skippable("min-acknowledgements from join to rollback", missing), async (test) => {
  const old = await releasedProgram("0.7.0");
  await using cluster = await startCluster({ size: 2 });
  const primary = await cluster.waitForPrimary();
  const replica = cluster.nodes.find((node) => node !== primary)!;
  const witness = await cluster.startNode({ witness: true });
  const written = () => [primary, replica, witness].map(writtenMinimum);
  const lowestIs = (count: number) => primary.waitForStatus((one) => one.lowestCount === count);
  const workload = cluster.startWorkload({ everyMs: 20 });
  const step = async (name: string, work: () => Promise<void>) =>
    assert.ok(await test.step(name, work));

  await step("without a terminal, join only prints the command", async () => {
    await beginJoin(witness, primary);
    const result = await witness.xenon(["join", "--witness"]);
    assert.ok(succeeded(result), result.stderrTail);
    assert.match(result.stderrTail, /raft\.min-acknowledgements 0 --cluster/);
    await witness.xenonOk("join", "--witness", "--min-acknowledgements", "1");
    assert.deepEqual(written(), [null, null, null]);
  });

  await step("the answer and the option reach every member, and later hosts", async () => {
    await beginJoin(witness, primary);
    const join = `${witness.setup.program.join(" ")} --config ${witness.configPath} join --witness`;
    const asked = await run(["script", "-qec", join, "/dev/null"], { ...limit, stdin: "yes\n" });
    assert.deepEqual(written(), ["0", "0", "0"], asked.stdoutTail);
    for (const minimum of [1, 0]) {
      await witness.xenonOk("join", "--witness", "--min-acknowledgements", `${minimum}`);
      await lowestIs(minimum);
    }
    const token = parseToken((await witness.xenonOk("invite", "127.0.0.1:1")).trim())!;
    const { settings } = await redeemToken(token, newPrivateKey());
    assert.equal(settings["raft.min-acknowledgements"], 0);
  });

  await step("0.7.0 does not start while the count is lowered", async () => {
    await replica.xenonOk("mysql", "stop");
    await witness.waitForStatus(({ reduced }) => reduced);
    await witness.stopAgent("SIGTERM");
    const downgrade = await witness.xenon(["config", "downgrade"]);
    assert.ok(!succeeded(downgrade));
    assert.match(downgrade.stderrTail, /0\.7\.0/);
    const script = ["env", `XENON_CONFIG=${witness.configPath}`, ...witness.setup.program];
    assert.match(
      (await run([...script, "__before-rollback"], limit)).stderrTail,
      /WARNING.*0\.7\.0/,
    );
    const text = Deno.readTextFileSync(witness.configPath);
    Deno.writeTextFileSync(witness.configPath, text.replace(settingLine, ""));
    const state = witness.state();
    const refused = await run([...old, "agent", "--config", witness.configPath], limit);
    assert.match(refused.stderrTail, /version 2.*newer xenon/);
    assert.equal(witness.state(), state);
    await witness.startAgent();
    await witness.waitForStatus(({ reduced }) => reduced);
    await workload.waitForWrites();
    await replica.xenonOk("mysql", "start");
    await witness.waitForStatus(({ reduced }) => !reduced);
  });

  await step("afterwards it starts, and keeps the count from being lowered", async () => {
    await witness.stopAgent("SIGTERM");
    await witness.xenonOk("config", "downgrade");
    await witness.startAgent(old);
    await lowestIs(1);
    assert.match((await replica.xenon(["mysql", "stop"])).stderrTail, /writes stop/);
    const { reduced } = await primary.waitForStatus(({ mysqld }) => mysqld.commitsBlocked);
    assert.equal(reduced, null);
    await witness.stopAgent("SIGTERM");
    await witness.startAgent();
    await workload.waitForWrites();
    await replica.xenonOk("mysql", "start");
  });
  await cluster.waitHealthy();
  await cluster.assertNothingLost();
});

Deno.test({
  ...skippable("0.8.0 is upgraded while the count is lowered", await whyReleaseMissing("0.8.0")),
  async fn(test) {
    await using cluster = await startCluster({ size: 2, program: await releasedProgram("0.8.0") });
    const primary = await cluster.waitForPrimary();
    const replica = cluster.nodes.find((node) => node !== primary)!;
    const witness = await cluster.startNode({ witness: true });
    await primary.xenonOk("cluster", "add", witness.id, "--wait");
    await primary.xenonOk("config", "set", "raft.min-acknowledgements", "0", "--cluster", "--yes");
    await primary.waitForStatus(({ lowestCount, margin }) =>
      lowestCount === 0 && margin.losses > 0
    );
    const workload = cluster.startWorkload({ everyMs: 20 });
    await replica.kill();
    await witness.waitForStatus(({ reduced }) => reduced);
    const step = async (name: string, work: () => Promise<void>) =>
      assert.ok(await test.step(name, work));
    const upgrade = async (node: ClusterNode) => {
      await node.stopAgent("SIGTERM");
      await node.startAgent(program);
    };

    await step("the witness and the primary keep the record, and writes continue", async () => {
      const server = await primary.serverProcess();
      for (const node of [witness, primary]) {
        await upgrade(node);
        await node.waitForStatus(({ reduced }) => reduced);
        await workload.waitForWrites(10);
      }
      assert.equal((await primary.serverProcess())?.incarnation, server?.incarnation);
    });

    await step("the outdated replica still runs 0.8.0, and cannot be elected", async () => {
      await primary.kill();
      await replica.startAgent();
      await replica.waitForStatus(({ mysql }) => mysql.executed !== "");
      const refused = await replica.xenon(["raft", "trytoleader"]);
      assertSafe(!succeeded(refused), "a server without the newest writes was elected");
    });

    await step(
      "it catches up with the upgraded primary, and takes over once upgraded",
      async () => {
        await primary.startAgent(program);
        await workload.waitForWrites(10);
        await primary.waitForStatus(({ reduced, margin }) => !reduced && margin.losses > 0);
        await upgrade(replica);
        await cluster.waitHealthy();
        await primary.xenonOk("switchover", "--to", replica.id, "--yes");
        await workload.waitForWrites(10);
      },
    );
    await cluster.waitHealthy();
    await cluster.assertNothingLost();
  },
});

/** The state of a join that has configured the host and started its agent. */
async function beginJoin(node: ClusterNode, issuer: ClusterNode): Promise<void> {
  await (await Progress.open(node.configPath)).update({ contacts: [issuer.id], prepared: true });
}

function writtenMinimum({ configPath }: ClusterNode): string | null {
  return settingLine.exec(Deno.readTextFileSync(configPath))?.[1] ?? null;
}
