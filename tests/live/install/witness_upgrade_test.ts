/** Upgrades two servers and a witness of the previous release host by host, under writes. */
import { previousRelease } from "../../../agent/schemas/previous_release.ts";
import { succeeded } from "../../../lib/process.ts";
import { assertSafe } from "../../../sandbox/safety.ts";
import { startCluster } from "../../lab/start_cluster.ts";
import { skippable } from "../../programs.ts";
import { releasedProgram, whyReleaseMissing } from "../support/releases.ts";
import { crashPrimary, install, stepsOf, switchOver, upgrade, xenonOn } from "./upgrade_steps.ts";

const missing = await whyReleaseMissing(previousRelease);

async function startPair() {
  const cluster = await startCluster({ size: 2, program: await releasedProgram(previousRelease) });
  await using onFailure = new AsyncDisposableStack();
  onFailure.use(cluster);
  const primary = await cluster.waitForPrimary();
  const replica = cluster.nodes.find((node) => node !== primary)!;
  const witness = await cluster.startNode({ witness: true });
  await primary.xenonOk("cluster", "add", witness.id, "--wait");
  const workload = cluster.startWorkload({ everyMs: 20 });
  const resources = onFailure.move();
  return {
    cluster,
    primary,
    replica,
    witness,
    workload,
    [Symbol.asyncDispose]: () => resources.disposeAsync(),
  };
}

Deno.test(
  skippable("a pair with a witness is upgraded without an outage", missing),
  async (test) => {
    const step = stepsOf(test);
    await using pair = await startPair();
    const { cluster, primary, replica, witness, workload } = pair;

    await step("the replica is upgraded, and each server crashes as the primary", async () => {
      await upgrade(cluster, replica);
      for (const node of [primary, replica]) {
        await switchOver(cluster, node);
        await crashPrimary(cluster);
        await workload.waitForWrites(10);
      }
    });

    await step("the witness is upgraded, and switchovers work in both directions", async () => {
      await upgrade(cluster, witness);
      for (const node of [primary, replica, primary]) {
        await switchOver(cluster, node);
        await workload.waitForWrites(10);
      }
    });

    await upgrade(cluster, primary);
    await workload.waitForWrites(10);
    await cluster.assertNothingLost();
  },
);

Deno.test(
  skippable("a pair is upgraded while the wait count is lowered", missing),
  async (test) => {
    const step = stepsOf(test);
    await using pair = await startPair();
    const { cluster, primary, replica, witness, workload } = pair;
    await primary.xenonOk("config", "set", "raft.min-acknowledgements", "0", "--cluster", "--yes");
    await primary.waitForStatus(({ lowestCount, margin }) =>
      lowestCount === 0 && margin.losses > 0
    );
    await replica.kill();
    await witness.waitForStatus(({ reduced }) => reduced);

    await step("the witness and the primary keep the record, and writes continue", async () => {
      for (const node of [witness, primary]) {
        await install(node);
        await node.waitForStatus(({ reduced }) => reduced);
        await workload.waitForWrites(10);
      }
    });

    await step("the outdated replica has the previous release, and cannot be elected", async () => {
      await primary.kill();
      await replica.startAgent();
      await replica.waitForStatus(({ mysql }) => mysql.executed !== "");
      const refused = await xenonOn(replica, "raft", "trytoleader");
      assertSafe(!succeeded(refused), "a server without the newest writes was elected");
    });

    await step("it catches up, and as the primary it continues alone", async () => {
      await primary.startAgent();
      await primary.waitForStatus(({ reduced, margin }) => !reduced && margin.losses > 0);
      await switchOver(cluster, replica);
      await primary.kill();
      await witness.waitForStatus(({ reduced }) => reduced);
      await workload.waitForWrites(10);
      await primary.startAgent();
      await cluster.waitHealthy();
    });

    await upgrade(cluster, replica);
    await cluster.assertNothingLost();
  },
);
