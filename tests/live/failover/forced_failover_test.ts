/** Two of three hosts are lost or damaged, and `xenon cluster failover` promotes the last one. */
import assert from "node:assert/strict";
import type { Cluster } from "../../../sandbox/cluster.ts";
import type { ClusterNode } from "../../../sandbox/cluster_node.ts";
import { startCluster } from "../../lab/start_cluster.ts";
import { waitFor } from "../../../sandbox/wait.ts";
import { tableName } from "../../../sandbox/workload.ts";
import { describeResult, succeeded } from "../../../lib/process.ts";
import { assertSafe, assertSameData } from "../../../sandbox/safety.ts";
import { naming } from "../support/reports.ts";
import { damagedPage } from "./takeover_steps.ts";

/** Written and acknowledged before the two are lost, and received by one of them only. */
const lostNumber = 7;

/** The former primary, the replica that loses all its data, and the survivor. */
interface Cast {
  readonly cluster: Cluster;
  readonly led: ClusterNode;
  readonly burned: ClusterNode;
  readonly last: ClusterNode;
}

Deno.test("forced failovers", async (test) => {
  await using cluster = await startCluster();
  const name = "the last of three nodes is promoted, and the others return as new members";
  if (!await test.step(name, (test) => lostMajority(test, cluster))) return;
  await test.step("a replica with a damaged page is reported, and does not keep writes down", () =>
    damagedPage(cluster));
});

/** Needs a cluster in its first term. */
async function lostMajority(t: Deno.TestContext, cluster: Cluster): Promise<void> {
  const led = await cluster.waitForPrimary();
  const [burned, last] = cluster.nodes.filter((node) => node !== led);
  assert.ok(led !== null && burned !== undefined && last !== undefined);
  const cast = { cluster, led, burned, last };
  await t.step(
    "without a majority, the command reports the possible loss and the next step",
    () => lose(cast),
  );
  await t.step("the survivor becomes writable after confirmation", () => goOn(cast));
  await t.step("the former primary stays read-only, and reports why", () => returned(cast));
  await t.step("both nodes are added again, and the cluster is healthy", () => takenBack(cast));
  await assertSameData(cluster.nodes);
}

async function lose({ led, burned, last }: Cast): Promise<void> {
  last.signalAgent("SIGSTOP");
  await last.sql("STOP REPLICA IO_THREAD");
  await led.sql(`INSERT INTO ${tableName} VALUES (${lostNumber})`);
  await Promise.all([led, burned].map((node) => node.kill()));
  Deno.removeSync(burned.sandbox.dataDirectory, { recursive: true });
  last.signalAgent("SIGCONT");
  await last.xenon(["mysql", "release"]);

  const refused = await last.xenon(["cluster", "failover", "--to", last.id]);
  assert.ok(!succeeded(refused), describeResult(refused));
  assert.match(refused.stderrTail, new RegExp(`${led.id}: .*\\(term 1\\b`));
  assert.match(refused.stderrTail, /next: .*--allow-data-loss$/m);
  const why = await last.xenon(["why"]);
  assert.match(
    why.stdoutTail,
    new RegExp(`last resort[^]*xenon cluster failover --to ${last.id}`),
  );
}

async function goOn({ burned, led, last }: Cast): Promise<void> {
  const uuid = (await last.status())?.cluster;
  assert.ok(uuid);
  const words = ["cluster", "failover", "--to", last.id, "--allow-data-loss"];
  const unnamed = await last.xenon(words);
  assert.match(unnamed.stderrTail, /without a terminal/);
  const done = await last.xenon([...words, "--cluster", uuid.slice(0, 8)]);
  assert.ok(succeeded(done), describeResult(done));
  assert.match(done.stdoutTail, naming(last.id));
  assert.match(done.stdoutTail, naming("1 voter;", "no replica"));
  await last.sql(`INSERT INTO ${tableName} VALUES (${lostNumber + 1})`);
  const status = await last.status();
  assert.deepEqual(status?.members, [last.id]);
  assert.match(status?.margin.sentence ?? "", /^ASYNC: one voter/);
  await waitFor(async () => {
    const rows = await last.sql(
      "SELECT COUNT(*) AS n FROM mysql.user WHERE user LIKE 'repl%' AND account_locked = 'Y'",
    );
    return Number(rows[0]?.n) >= [led, burned].length;
  }, "the accounts of the evicted nodes are not locked");
}

async function returned({ cluster, led, last }: Cast): Promise<void> {
  await led.startAgent();
  const status = await cluster.waitFor(async () => {
    const seen = await led.status();
    const [reason] = seen?.reasons ?? [];
    return reason?.name === "left_out" && reason.transactions !== null ? seen : null;
  });
  assert.match(status.sentence, naming(`xenon mysql rebuildme --from=${last.id}`));
  assert.equal(status.mysql.option, "READONLY");
  const rows = await led.sql(`SELECT number FROM ${tableName} WHERE number = ${lostNumber}`);
  assertSafe(rows.length === 1, "an acknowledged write was rewound");
  assert.equal((await cluster.primary())?.id, last.id);
}

async function takenBack({ cluster, led, burned, last }: Cast): Promise<void> {
  const refused = await last.xenon(["cluster", "add", led.id]);
  assert.match(refused.stderrTail, /[\da-f-]{36}:\d+.*"xenon mysql rebuildme"/);
  const long = { deadlineMs: 240_000 };
  const words = ["mysql", "rebuildme", `--from=${last.id}`, "--force"];
  const rebuilt = await led.xenon(words, long);
  assert.ok(succeeded(rebuilt), describeResult(rebuilt));
  await burned.resetDataDirectory();
  await burned.waitForAgent();
  const added = await last.xenon(["cluster", "add", `${led.id},${burned.id}`, "--wait"], long);
  assert.ok(succeeded(added), describeResult(added));
  await cluster.waitHealthy();
}
