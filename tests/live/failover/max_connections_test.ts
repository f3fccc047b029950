/** A failover to replicas whose connections are all taken by pools that keep retrying. */
import assert from "node:assert/strict";
import type { Cluster } from "../../../sandbox/cluster.ts";
import type { ClusterNode } from "../../../sandbox/cluster_node.ts";
import { startCluster } from "../../lab/start_cluster.ts";
import { pause } from "../../../lib/real_clock.ts";
import type { Connection } from "../../../mysql/client/client.ts";
import { runSteps, type Scene } from "../remedies/steps.ts";
import { logFromNow } from "../support/log_from_now.ts";

Deno.test("clients take all connections", async (test) => {
  const serverLines = ["max_user_connections=20", "max_prepared_stmt_count=0"];
  await using cluster = await startCluster({ serverLines });
  await runSteps(test, cluster, {
    "a primary is promoted without free account connections or prepared statements": accountLimit,
    "a replica reconnects to a primary whose connections a pool has taken": reconnects,
    "a primary is promoted while pools of size 100 fill all replicas": (scene) =>
      serverLimit(scene, 100),
    "a primary is promoted while unlimited pools fill all replicas": (scene) =>
      serverLimit(scene, Infinity),
  });
});

/** Needs the limits of the option file, which the other steps replace. */
async function accountLimit({ cluster, primary, replica, other }: Scene): Promise<void> {
  await cluster.warmLogins();
  await cluster.startWorkload().waitForWrites();
  {
    await using one = new Pool(cluster, replica, Infinity);
    await using two = new Pool(cluster, other, Infinity);
    await cluster.waitFor(() => one.refusals > 50 && two.refusals > 50);
    await primary.kill();
    const next = await cluster.waitForPrimary({ except: primary });
    assert.doesNotMatch(next.log(), /max_connections is|idle client session/);
  }
  await cluster.assertNothingLost();
  await primary.startAgent();
  await cluster.waitHealthy();
}

async function reconnects({ cluster, primary, replica }: Scene): Promise<void> {
  await limitConnections(cluster);
  const log = logFromNow(cluster.nodes);
  await cluster.warmLogins();
  await replica.sql("STOP REPLICA IO_THREAD");
  await primary.waitForStatus(({ mysql }) => mysql.semiSync.clients === 1);
  await using pool = new Pool(cluster, primary, 100);
  await cluster.waitFor(() => pool.refusals > 200);
  await replica.sql("START REPLICA IO_THREAD");
  assert.equal(await cluster.waitHealthy(), primary);
  assert.match(log(primary), /max_connections is \d+ instead of 40/);
}

async function serverLimit({ cluster, primary, replica, other }: Scene, size: number) {
  await limitConnections(cluster);
  const log = logFromNow(cluster.nodes);
  await cluster.warmLogins();
  await cluster.startWorkload().waitForWrites();
  {
    await using one = new Pool(cluster, replica, size);
    await using two = new Pool(cluster, other, size);
    await cluster.waitFor(() => one.refusals > 200 && two.refusals > 200);
    assert.doesNotMatch(log(replica) + log(other), /max_connections is/);
    primary.signalAgent("SIGKILL");
    await primary.signalServer("SIGKILL");
    const next = await cluster.waitForPrimary({ except: primary });
    assert.match(log(next), /max_connections is \d+ instead of 40/);
    if (size < Infinity) assert.doesNotMatch(log(next), /idle client session/);
  }
  await cluster.assertNothingLost();
  await primary.startAgent();
  await cluster.waitHealthy();
}

/** Leaves max_connections as the only limit, and undoes what an agent has added to it. */
async function limitConnections({ nodes }: Cluster): Promise<void> {
  const limits =
    "max_connections = 40, max_user_connections = 0, max_prepared_stmt_count = DEFAULT";
  for (const node of nodes) await node.sql(`SET GLOBAL ${limits}`);
}

/** Opens connections until it has `size` of them, and replaces those that are closed. */
class Pool implements AsyncDisposable {
  refusals = 0;
  #connections: Connection[] = [];
  #open = true;
  readonly #loops: Promise<void>[];

  constructor({ account }: Cluster, node: ClusterNode, size: number) {
    this.#loops = Array.from({ length: 4 }, async () => {
      while (this.#open) {
        await pause(10);
        this.#connections = this.#connections.filter(({ usable }) => usable);
        if (this.#connections.length >= size) continue;
        await node.connect(account).then(
          (one) => this.#connections.push(one),
          () => this.refusals++,
        );
      }
    });
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#open = false;
    await Promise.all(this.#loops);
    for (const connection of this.#connections) connection.destroy();
  }
}
