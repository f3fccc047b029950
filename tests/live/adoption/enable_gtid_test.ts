/** `xenon cluster add --enable-gtid` on replication with file positions, under writes. */
import assert from "node:assert/strict";
import { succeeded } from "../../../lib/process.ts";
import { has } from "../../../mysql/capabilities.ts";
import { ExistingTopology, replicationOf } from "../support/existing_topology.ts";
import { testWithSeries } from "../support/series.ts";

/** Status, why, doctor and metrics of agents outside a cluster. */
async function assertObservingOutput(existing: ExistingTopology): Promise<void> {
  const { primary } = existing;
  const status = await primary.xenon(["cluster", "status"]);
  assert.match(status.stdoutTail, /primary, writable.*\n.*server_id [13], file position/);
  const why = await existing.db(1).xenon(["why"]);
  assert.match(why.stdoutTail, /only observes[^]*replicating[^]*--enable-gtid/);
  const { stdoutTail: doctor } = await primary.xenon(["doctor"]);
  assert.match(doctor, /Notes[^]*gtid_mode is OFF.*\n.*sets it online[^]*only observes/);
  const metrics = await (await fetch(`http://${primary.id}/metrics`)).text();
  assert.match(metrics, /^xenon_observing 1$/m);
  assert.doesNotMatch(metrics, /^xenon_replication_receiver_running 0$/m);
}

async function enableAndAdopt(mysqld?: string): Promise<void> {
  await using existing = await ExistingTopology.open({ gtid: false, ...mysqld && { mysqld } });
  const { primary, nodes, cluster } = existing;
  const first = existing.db(1);
  const last = existing.db(3);
  const modes = async () =>
    (await Promise.all(nodes.map(replicationOf)))
      .map((one) => `${one.enforceGtidConsistency} ${one.gtidMode}`);
  const add = (...options: readonly string[]) =>
    last.xenon(["cluster", "add", `${first.id},${primary.id}`, "--enable-gtid", ...options]);
  await existing.startAgents();
  await using writer = await existing.startWriter();

  await assertObservingOutput(existing);
  const blocked = await last.xenon(["cluster", "add", primary.id, "--enable-gtid"]);
  assert.match(blocked.stderrTail, /server_id 1\) does not use GTIDs/);
  assert.match((await add("--dry-run")).stdoutTail, /enforce_gtid_consistency = WARN/);
  assert.deepEqual(await modes(), Array(3).fill("OFF OFF"));

  assert.match((await add("--yes")).stderrTail, /Step 1 of 2/);
  await primary.sql(
    "CREATE TABLE shop.copy ENGINE = MyISAM SELECT 1 AS id",
    "DROP TABLE shop.copy",
  );
  const unconfirmed = await add();
  assert.match(unconfirmed.stderrTail, /1 violation .* CREATE TABLE \.\.\. SELECT[^]*--yes/);
  assert.deepEqual(await modes(), Array(3).fill("WARN OFF"));

  let result = await add("--yes");
  assert.match(result.stdoutTail + result.stderrTail, /earlier drift .* "xenon cluster verify"/);
  if (!has(primary.sandbox.version, "SET PERSIST")) {
    assert.match(result.stdoutTail, /change line \d+ of \S+my.cnf to "gtid_mode = ON"/);
    assert.equal((await primary.status())?.cluster, null);
    // With an included directory the agent writes its own option file.
    for (const { sandbox: { directory, myCnfPath } } of nodes) {
      Deno.mkdirSync(`${directory}/conf.d`);
      Deno.writeTextFileSync(myCnfPath, `!includedir ${directory}/conf.d\n`, { append: true });
    }
    result = await add();
  }
  assert.ok(succeeded(result), result.stderrTail);
  await cluster.waitHealthy();
  assert.equal(await cluster.primary(), primary);
  await writer.stop();
  assert.deepEqual(writer.errors, []);
  await existing.assertSameData();

  await existing.stopAgents([first]);
  await existing.restartServer(first);
  assert.deepEqual(await modes(), Array(3).fill("ON ON"));
}

Deno.test("GTIDs are enabled online in two runs, and survive a restart", () => enableAndAdopt());

await testWithSeries(
  "GTIDs are enabled on MySQL 5.7, which has no SET PERSIST",
  { series: ["5.7"] },
  (_, [mysqld]) => enableAndAdopt(mysqld),
);
