/** How `join --witness` sets min-acknowledgements. */
import assert from "node:assert/strict";
import { newPrivateKey, parseToken, redeemToken } from "../../../agent/operations/join/exchange.ts";
import { Progress } from "../../../cmd/join/progress.ts";
import { run, succeeded } from "../../../lib/process.ts";
import type { ClusterNode } from "../../../sandbox/cluster_node.ts";
import { startCluster } from "../../lab/start_cluster.ts";
import { skippable, whyMissing } from "../../programs.ts";

const missing = whyMissing("script", "bsdutils");
const limit = { deadlineMs: 60_000 };
const settingLine = /^min-acknowledgements = (\d)\n/m;

Deno.test(skippable("a witness joins with or without a lower minimum", missing), async (test) => {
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

  await workload.waitForWrites();
  await cluster.waitHealthy();
  await cluster.assertNothingLost();
});

/** The state of a join that has configured the host and started its agent. */
async function beginJoin(node: ClusterNode, issuer: ClusterNode): Promise<void> {
  await (await Progress.open(node.configPath)).update({ contacts: [issuer.id], prepared: true });
}

function writtenMinimum({ configPath }: ClusterNode): string | null {
  return settingLine.exec(Deno.readTextFileSync(configPath))?.[1] ?? null;
}
