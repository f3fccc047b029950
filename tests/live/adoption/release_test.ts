/** `xenon cluster release` on adopted servers under writes. */
import assert from "node:assert/strict";
import type { ClusterNode } from "../../../sandbox/cluster_node.ts";
import { waitFor } from "../../../sandbox/wait.ts";
import type { ReleasePlan } from "../../../agent/schemas/release.ts";
import { dialectOf } from "../../../mysql/sql/dialect.ts";
import { succeeded } from "../../../lib/process.ts";
import { has } from "../../../mysql/capabilities.ts";
import {
  ExistingTopology,
  replicationAccount,
  replicationOf,
} from "../support/existing_topology.ts";
import { assertSafe } from "../../../sandbox/safety.ts";
import { testWithSeries } from "../support/series.ts";
import { whyNotNow } from "../support/thorough.ts";
import { skippable } from "../../programs.ts";

const waitMs = 60_000;

async function adopt(existing: ExistingTopology): Promise<void> {
  await existing.startAgents();
  await existing.db(3).xenonOk("cluster", "add", `${existing.db(1).id},${existing.db(2).id}`);
  await existing.cluster.waitHealthy();
  assert.equal(await existing.cluster.primary(), existing.primary);
}

async function assertRoles(existing: ExistingTopology, user: string): Promise<void> {
  const primary = await replicationOf(existing.primary);
  assert.deepEqual([primary.readOnly, primary.channels], [false, []]);
  for (const node of existing.replicas) {
    const roleOf = async () => {
      const { readOnly, channels: [channel] } = await replicationOf(node);
      return [readOnly, channel?.user, channel?.receiver, channel?.applier];
    };
    await waitFor(async () => (await roleOf())[2] === "running");
    assert.deepEqual(await roleOf(), [true, user, "running", "running"], node.name);
  }
}

async function accounts(node: ClusterNode): Promise<readonly unknown[]> {
  const query = "SELECT User FROM mysql.user WHERE User REGEXP '^(repl|xenon)' ORDER BY User";
  return (await node.sql(query)).map(({ User }) => User);
}

/** Does what the output leaves to the operator. */
function editOptionFiles(output: string): void {
  for (const [, line, file = "", text = ""] of output.matchAll(/line (\d+) of (\S+) to "(.*)"/g)) {
    const lines = Deno.readTextFileSync(file).split("\n");
    Deno.writeTextFileSync(file, lines.with(Number(line) - 1, text).join("\n"));
  }
}

async function releaseAndRestart(mysqld?: string): Promise<void> {
  await using existing = await ExistingTopology.open(mysqld === undefined ? {} : { mysqld });
  const { primary, nodes } = existing;
  await adopt(existing);
  // The lines that the manual recommends for members.
  const lines = "\nskip-slave-start\nsuper_read_only = ON\n";
  for (const { sandbox } of [primary, existing.db(1)]) {
    Deno.writeTextFileSync(sandbox.myCnfPath, lines, { append: true });
  }
  await using writer = await existing.startWriter();
  const planned = await existing.db(1).xenonOk("cluster", "release", "--dry-run");
  assert.match(planned, /DROP USER.*\s+UNINSTALL PLUGIN/);
  assert.equal((await primary.status())?.role, "LEADER");
  assert.equal((await primary.status())?.pause, null);

  const output = await existing.db(1).xenonOk("cluster", "release");
  await assertRoles(existing, "repl_plain");
  assert.equal(await primary.isWritable(), true, "Load balancers lose the primary");
  for (const node of nodes) {
    const { semiSyncSource, semiSyncReplica } = await replicationOf(node);
    assert.deepEqual([semiSyncSource, semiSyncReplica], [null, null], output);
    assert.equal((await node.status())?.cluster, null);
  }
  const { stopReplica } = dialectOf(primary.sandbox.version);
  for (const node of existing.replicas) await node.sql(stopReplica);
  await writer.waitForWrites(6);
  await writer.stop();
  assert.deepEqual(writer.errors, []);

  assert.equal(/change line/.test(output), !has(primary.sandbox.version, "SET PERSIST"), output);
  editOptionFiles(output);
  await existing.restartServer(primary);
  await Promise.all(existing.replicas.map((node) => existing.restartServer(node)));
  await assertRoles(existing, "repl_plain");
  await primary.sql("DELETE FROM shop.items WHERE id = 1");
  await existing.assertSameData();
  for (const node of nodes) assert.deepEqual(await accounts(node), ["repl", "repl_plain"]);
  assert.match(await primary.xenonOk("cluster", "release"), /already released/);

  if (has(primary.sandbox.version, "SET PERSIST")) await assertRestartsReadOnly(existing);
  else await adopt(existing);
}

/** What the release persisted must not let a member start writable after another adoption. */
async function assertRestartsReadOnly(existing: ExistingTopology): Promise<void> {
  const { primary, nodes } = existing;
  // MySQL applies persisted variables in the order of their timestamps. This one is from a clock
  // that was set back afterwards.
  await primary.sql("SET timestamp = UNIX_TIMESTAMP() + 3600", "SET PERSIST_ONLY read_only = OFF");
  await adopt(existing);
  await existing.stopAgents(nodes, "SIGKILL");
  await existing.restartServer(primary);
  const persisted = Deno.readTextFileSync(`${primary.sandbox.dataDirectory}/mysqld-auto.cnf`);
  const { superReadOnly } = await replicationOf(primary);
  assertSafe(superReadOnly, `The server started writable with ${persisted}`);
}

Deno.test("a release leaves plain replication that survives restarts and can be adopted again", () =>
  releaseAndRestart());

for (const series of ["8.4", "8.0", "5.7"] as const) {
  await testWithSeries(
    `a release on MySQL ${series}`,
    { series: [series], later: whyNotNow },
    (_, [mysqld]) => releaseAndRestart(mysqld),
  );
}

Deno.test("a release disables the enabled events of a replica", async () => {
  await using existing = await ExistingTopology.open();
  const { primary } = existing;
  const replica = existing.db(1);
  await adopt(existing);
  await primary.sql(
    "CREATE TABLE shop.ticks (id SERIAL PRIMARY KEY)",
    "CREATE EVENT shop.tick ON SCHEDULE EVERY 1 SECOND DO INSERT INTO shop.ticks VALUES ()",
  );
  await waitFor(async () => (await replica.sql("SHOW EVENTS FROM shop")).length > 0);
  // A copy or a former primary has the event in this state.
  await existing.stopAgents([replica]);
  await replica.sql(
    "SET GLOBAL event_scheduler = OFF, super_read_only = OFF",
    "SET sql_log_bin = 0",
    "ALTER EVENT shop.tick ENABLE",
    "SET GLOBAL super_read_only = ON",
    "SET GLOBAL event_scheduler = ON",
  );
  await existing.startAgents([replica]);
  await existing.cluster.waitHealthy();

  const output = await primary.xenonOk("cluster", "release");
  const enabled = "SELECT 1 FROM information_schema.EVENTS WHERE STATUS = 'ENABLED'";
  assertSafe((await replica.sql(enabled)).length === 0, "Events can write on the replica");
  assert.doesNotMatch(output, /super_read_only stays on/);
  assert.deepEqual(await replica.sql("SELECT @@event_scheduler AS value"), [{ value: "ON" }]);
  await existing.stopAgents([replica]);
  await existing.restartServer(replica);
  const ticks = async (node: ClusterNode) => (await node.sql("SELECT id FROM shop.ticks")).length;
  const wanted = await ticks(primary) + 3;
  await waitFor(async () => await ticks(replica) >= wanted);
  const own = "SELECT 1 FROM DUAL WHERE INSTR(@@GLOBAL.gtid_executed, @@server_uuid)";
  assertSafe((await replica.sql(own)).length === 0, "The event has written on the replica");
  await assertRoles(existing, "repl_plain");
});

const interrupted =
  "an interrupted release is finished by a second run, and keeps the operator's semi-sync";

Deno.test(skippable(interrupted, whyNotNow), async () => {
  await using existing = await ExistingTopology.open({ semiSync: { waitPoint: "AFTER_COMMIT" } });
  const { primary, nodes, cluster } = existing;
  Deno.writeTextFileSync(`${cluster.directory}/replication.password`, replicationAccount.password);
  await adopt(existing);
  await using writer = await existing.startWriter();

  await existing.stopAgents([existing.db(1)], "SIGKILL");
  const blocked = await primary.xenon(["cluster", "release", "--force"]);
  assert.ok(!succeeded(blocked) && blocked.stderrTail.includes(existing.db(1).id));
  assert.equal((await primary.status())?.pause, null);
  await existing.startAgents();
  await cluster.waitHealthy();

  // The command's first two steps, after which every agent is killed.
  const { cluster: uuid, term } = await primary.status() ?? assert.fail("No status");
  const plan: ReleasePlan = {
    ...{ cluster: uuid ?? "", term, members: nodes.map(({ id }) => id), primary: primary.id },
    ...{ user: "repl", createsAccount: false, semiSync: true },
    source: { host: "127.0.0.1", port: primary.sandbox.port },
  };
  await primary.xenonOk("cluster", "pause");
  for (const node of [primary, existing.db(1)]) {
    await node.call("release.detach", { plan });
  }
  await existing.stopAgents(nodes, "SIGKILL");
  await existing.startAgents();
  const add = await primary.xenon(["cluster", "add", existing.db(1).id]);
  assert.match(add.stderrTail, /repeat "xenon cluster release"/);

  const resume = await existing.db(3).xenon(["cluster", "resume"]);
  assert.match(resume.stderrTail, /next: .*xenon cluster release/);

  await existing.db(3).xenonOk("cluster", "release");
  await assertRoles(existing, "repl");
  const { enabled, timeoutMs, waitPoint } = (await replicationOf(primary)).semiSyncSource ?? {};
  assert.deepEqual([enabled, timeoutMs, waitPoint], [true, 1_000, "AFTER_COMMIT"]);
  assert.deepEqual(await accounts(primary), ["repl"]);
  await writer.stop();
  assert.deepEqual(writer.errors, []);
  await existing.assertSameData();

  // After a reboot an agent may be the one that starts its server.
  await existing.stopAgents([primary]);
  await primary.sandbox.server.shutdown({ termMs: waitMs });
  await existing.startAgents([primary]);
  await assertRoles(existing, "repl");
});
