/** Encrypted tables with component_keyring_file: rebuilds keep them readable, and local backups refuse them. */
import assert from "node:assert/strict";
import type { Cluster } from "../../../sandbox/cluster.ts";
import { outputOf } from "../../../sandbox/cluster_node.ts";
import { startCluster } from "../../lab/start_cluster.ts";
import { namesIn, refusal } from "./copy_steps.ts";
import { withKeyringComponent } from "./keyring_component.ts";
import { holdCopyBelow } from "../rebuild/held_copy.ts";
import { TemporaryDirectory } from "../support/lab.ts";
import { patienceMs } from "../rebuild/rebuild_jobs.ts";
import { assertSameData } from "../../../sandbox/safety.ts";

Deno.test("temporary servers leave the keyring of the real server alone", async (test) => {
  using installation = new TemporaryDirectory();
  const { mysqld, edit } = await withKeyringComponent(installation.path);
  await using cluster = await startCluster({ mysqld, edit });
  const primary = await cluster.waitForPrimary();
  const [replica, other] = cluster.nodes.filter((node) => node !== primary);
  assert.ok(primary !== null && replica !== undefined && other !== undefined);
  const keys = () => Deno.readTextFileSync(`${replica.sandbox.directory}/keyring`);
  const backups = `${cluster.directory}/backups`;
  const backup = ["mysql", "backup", "--to", backups];

  await test.step("a table that is encrypted during a backup fails it", async () => {
    const running = replica.xenon([...backup, "--from", other.id]);
    const resume = await holdCopyBelow(backups, patienceMs);
    await primary.sql(
      "CREATE TABLE xenon_demo.secret (n INT PRIMARY KEY) ENCRYPTION='Y'",
      "INSERT INTO xenon_demo.secret VALUES (1), (2), (3)",
    );
    await assertSameData([primary, replica, other]);
    const before = keys();
    resume();
    assert.match(refusal(await running), /incomplete: encrypted data \(xenon_demo\.secret\)/);
    assert.equal(keys(), before);
    assert.deepEqual(namesIn(backups), []);
  });
  await test.step("a backup of encrypted data is refused before it begins", async () => {
    const said = refusal(await replica.xenon(backup));
    assert.match(said, /clone: .*\(xenon_demo\.secret\).*keyring/);
  });
  await test.step("a rebuilt replica reads them, also after a key rotation and a restart", async () => {
    await replica.xenonOk("mysql", "rebuildme");
    await primary.sql("ALTER INSTANCE ROTATE INNODB MASTER KEY");
    await assertSameData([primary, replica, other]);
    await restart(cluster, replica);
    await assertSameData([primary, replica, other]);
  });
  await test.step("without encryption the backup works", async () => {
    await primary.sql("ALTER TABLE xenon_demo.secret ENCRYPTION='N'");
    await assertSameData([primary, replica, other]);
    const before = keys();
    outputOf(await replica.xenon(backup));
    assert.equal(keys(), before);
  });
});

async function restart(cluster: Cluster, node: Cluster["nodes"][number]): Promise<void> {
  await node.kill();
  await node.startAgent();
  await cluster.waitHealthy();
}
