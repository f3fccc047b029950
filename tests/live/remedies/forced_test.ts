/** A forced failover either works, or prints the commands that end the outage. */
import assert from "node:assert/strict";
import { startCluster } from "../../lab/start_cluster.ts";
import type { ClusterNode } from "../../../sandbox/cluster_node.ts";
import { tableChecksums } from "../../../sandbox/safety.ts";
import { withKeyringComponent } from "../backup/keyring_component.ts";
import { shell } from "../recovery/repository_steps.ts";
import { TemporaryDirectory } from "../support/lab.ts";
import { testWithSeries } from "../support/series.ts";
import { naming, waitForEvent } from "../support/reports.ts";
import {
  breakApplier,
  doctor,
  repaired,
  restartServer,
  runCommand,
  runSteps,
  type Scene,
  type Steps,
} from "./steps.ts";

const forced = ({ id }: ClusterNode) => `xenon cluster failover --to ${id} --allow-data-loss`;

/** The part of the refusal's next step that matches. */
async function refusal(node: ClusterNode, pattern: RegExp): Promise<string> {
  const text = await runCommand(node, forced(node)).catch(String);
  return pattern.exec(text.split("next: ").at(-1) ?? "")?.[0] ?? assert.fail(text);
}

async function lose(lost: readonly ClusterNode[], survivor: ClusterNode): Promise<void> {
  await Promise.all(lost.map((node) => node.kill()));
  await survivor.waitForStatus(({ leader }) => leader === "");
}

/** Follows doctor on each evicted host. */
async function readmit({ cluster }: Scene, evicted: readonly ClusterNode[]): Promise<void> {
  const primary = await cluster.waitForPrimary();
  for (const node of evicted) {
    await node.startAgent();
    await node.waitForStatus(({ reasons: [first] }) =>
      first?.name === "left_out" && first.transactions !== null
    );
    assert.match(await node.xenonOk("status"), /not a member[^]*evicted/);
    const { sentence = "" } = (await doctor(node)).find(({ name }) => name === "left_out") ?? {};
    const command = /xenon [^"]*$/.exec(sentence)?.[0] ?? assert.fail(sentence);
    if (command.includes("rebuildme")) await runCommand(node, command);
    else assert.equal(command, `xenon cluster add ${node.id}`);
    await primary.xenonOk("cluster", "add", node.id, "--wait");
  }
}

/** Only `other` has the last write, and its applier has failed. */
async function strandLastWrite({ primary, replica, other }: Scene): Promise<void> {
  await replica.kill();
  await breakApplier(other, primary);
  await lose([primary], other);
  await runCommand(replica, "systemctl start xenon");
}

async function forceWithoutFetch(scene: Scene): Promise<void> {
  await strandLastWrite(scene);
  const { fix, message } = await scene.advised(scene.replica, "forced_failover");
  assert.match(message, /loses .* fetched/);
  assert.match(await runCommand(scene.replica, fix), /Given up: /);
  await scene.write();
}

const steps: Steps = {
  async "encrypted logs"(scene) {
    await scene.other.sql("SET GLOBAL binlog_encryption = ON");
    await forceWithoutFetch(scene);
    await readmit(scene, [scene.primary, scene.other]);
  },
  async "the last write is on a server without its state file"(scene) {
    const { primary, replica, other, write, follow } = scene;
    await replica.kill();
    await write();
    await Promise.all([primary.kill(), other.stopAgent("SIGKILL")]);
    Deno.removeSync(`${other.stateDirectory}/state.json`);
    await Promise.all([other, replica].map((node) => node.startAgent()));
    await other.waitForStatus(({ mysql }) => mysql.state === "ALIVE");
    await replica.waitForStatus(({ mysql }) => mysql.state === "ALIVE");
    await follow(replica, "forced_failover");
    await waitForEvent(replica, "transactions_fetched", naming(other.id));
    await replica.waitForStatus(({ runningEvicted }) => runningEvicted);
    await follow(other, "left_out");
    await readmit(scene, [primary]);
  },
  /** Only the servers of this cluster have their own plugin directory. */
  async semi_sync_missing({ cluster, replica }) {
    const move = (files: string) => shell(`cd ${replica.sandbox.directory}; mv ${files}`, "");
    await restartServer(replica, () => move("plugins/semisync* ."));
    await repaired(replica, { semi_sync_missing: /install the complete/ }, async () => {
      await move("semisync* plugins");
      await cluster.waitHealthy();
    });
  },
};

Deno.test("the advice ends an outage", async (test) => {
  using installation = new TemporaryDirectory();
  await using cluster = await startCluster(await withKeyringComponent(installation.path));
  await runSteps(test, cluster, steps);
  await test.step("a last member whose GTIDs were reset starts a new cluster", async () => {
    const { primary, replicas } = await cluster.roles();
    const expected = await tableChecksums(primary);
    await primary.xenonOk("cluster", "pause");
    await Promise.all(replicas.map((node) => node.kill()));
    await primary.sql("RESET BINARY LOGS AND GTIDS");
    await primary.waitForStatus(({ unfit }) => unfit?.reasons[0]?.name === "gtids_reset");
    const commands = await refusal(primary, /(systemctl stop|kill \$).*--alone/);
    for (const command of commands.split(/ && (?!flock|until)/)) {
      await runCommand(primary, command);
    }
    assert.deepEqual(await tableChecksums(await cluster.waitForPrimary()), expected);
  });
});

await testWithSeries(
  "with FILE repositories",
  { series: ["5.7"] },
  async (test, [mysqld = ""]) => {
    const serverLines = ["master_info_repository = FILE", "relay_log_info_repository = FILE"];
    await using cluster = await startCluster({ mysqld, serverLines });
    const replace = async ({ primary, replica, other }: Scene) => {
      for (const node of [primary, other]) {
        await node.erase();
        await node.resetDataDirectory();
        await node.waitUntilReady();
        await replica.xenonOk("cluster", "add", node.id, "--wait");
      }
    };
    await runSteps(test, cluster, {
      "FILE repositories": (scene) => forceWithoutFetch(scene).then(() => replace(scene)),
    });
  },
);
