/** Elections among five voters, in which the member with the most transactions must not be promoted. */
import assert from "node:assert/strict";
import type { Cluster } from "../../../sandbox/cluster.ts";
import type { ClusterNode } from "../../../sandbox/cluster_node.ts";
import { startCluster } from "../../lab/start_cluster.ts";
import { waitFor } from "../../../sandbox/wait.ts";
import { assertSafe, assertSameData } from "../../../sandbox/safety.ts";
import { countRows, purge, write } from "../replication/replica_steps.ts";
import { disconnectReplicas } from "../support/waiting_commits.ts";

const patienceMs = 60_000;
const patient = { deadlineMs: patienceMs } as const;

Deno.test("elections among five voters", async (test) => {
  await using cluster = await startCluster({ size: 5 });
  const name = "a winner that too few can follow yields to a member with a longer binary log";
  if (!await test.step(name, () => purgedWinner(cluster))) return;
  await test.step("a rewound commit does not overwrite a later one", () => rewoundCommit(cluster));
});

async function purgedWinner(cluster: Cluster): Promise<void> {
  const a = await cluster.waitForPrimary();
  const [short, long, ...behind] = cluster.nodes.filter((node) => node !== a);
  assert.ok(short !== undefined && long !== undefined);
  for (const node of behind) await node.kill();
  await write(a, 20);
  const rows = await countRows(a);
  await assertSameData([a, short, long]);
  await purge(short);
  await long.kill();
  await a.kill();
  await Promise.all(behind.map((node) => node.startAgent()));
  await cluster.waitFor(async () => (await short.status())?.role === "LEADER", "it wins");
  await long.startAgent();
  // The winner first gives its replicas four election timeouts to connect.
  assert.equal(await cluster.waitForPrimary(), long);
  assertSafe(await countRows(long) === rows, "acknowledged rows were lost");
  await write(long, 5);
  await assertSameData([long, ...behind]);
  await a.startAgent();
  await cluster.waitHealthy();
  await assertSameData(cluster.nodes);
}

/**
 * A replica whose agent is down keeps a commit that the former primary rewinds, and then receives the
 * next primary's writes through it. It has the largest GTID set but must not be elected: see
 * raft/data/diverged.ts. Leaves it INVALID.
 */
async function rewoundCommit(cluster: Cluster): Promise<void> {
  const first = await cluster.waitForPrimary();
  const [stray, ...others] = cluster.nodes.filter((node) => node !== first);
  assert.ok(first && stray);
  await tell(first, [
    "CREATE DATABASE shop",
    "CREATE TABLE shop.price (id INT PRIMARY KEY, is_now TEXT)",
    "INSERT INTO shop.price VALUES (1, 'old')",
  ]);

  await cluster.waitApplied(patienceMs);

  // One acknowledgement is not enough among five.
  await stray.stopAgent("SIGKILL");
  await disconnectReplicas(first, others);
  const unanswered = assert.rejects(tell(first, ["UPDATE shop.price SET is_now = 'rewound'"]), {
    kind: "lost",
  });
  await shows(stray, "rewound");
  await first.signalServer("SIGKILL");
  await unanswered;

  const second = await cluster.waitForPrimary({ except: first });
  await tell(second, ["UPDATE shop.price SET is_now = 'acknowledged'"]);
  await shows(stray, "acknowledged");

  // The remaining three need the vote of the diverged replica, whose agent never heard from the
  // second leader.
  for (const node of [first, second]) node.signalAgent("SIGKILL");
  for (const node of [first, second]) await node.signalServer("SIGKILL");
  await stray.startAgent();
  const sound = others.filter((node) => node !== second);
  const elected = await waitFor(async () => {
    const leader = (await stray.status())?.leader;
    return cluster.nodes.find(({ id }) => id === leader) ?? null;
  });
  assert.ok(elected && sound.includes(elected), await cluster.describe());

  // Commits need two replicas.
  await second.startAgent();
  await cluster.waitForPrimary();
  for (const node of sound) {
    assertSafe(await priceOn(node) === "acknowledged", `${node.id} lost an acknowledged write`);
  }
  assert.equal((await stray.status())?.role, "INVALID");
}

async function tell(node: ClusterNode, statements: readonly string[]): Promise<void> {
  await using root = await node.root();
  for (const sql of statements) await root.query(sql, patient);
}

async function priceOn(node: ClusterNode): Promise<unknown> {
  await using root = await node.root();
  const [row] = await root.query("SELECT is_now FROM shop.price", patient);
  return row?.["is_now"];
}

async function shows(node: ClusterNode, price: string): Promise<void> {
  await waitFor(
    async () => await priceOn(node) === price,
    () => `${node.id} never showed ${price}`,
  );
}
