/** The status tells beforehand what a rebuild would be refused for. */
import assert from "node:assert/strict";
import { outputOf } from "../../../sandbox/cluster_node.ts";
import { succeeded } from "../../../lib/process.ts";
import { startCluster } from "../../lab/start_cluster.ts";
import { canClone } from "../support/ssh_setup.ts";

Deno.test("the status names what prevents a rebuild, and changes nothing", async () => {
  await using cluster = await startCluster();
  const { primary, replica } = await cluster.roles();
  /** Waits until each member reports these problems and no others. */
  const untilProblems = (...expected: readonly RegExp[]) =>
    Promise.all(
      cluster.nodes.map((node) =>
        node.waitForStatus(({ backup: { rebuildProblems: found = [] } }) =>
          found.length === expected.length && expected.every((one, at) => one.test(found[at]!))
        )
      ),
    );
  const assertRefusedAlike = async () => {
    const { rebuildProblems = [] } = (await replica.status())!.backup;
    const refused = await replica.xenon(["mysql", "rebuildme", "--dry-run"]);
    assert.ok(!succeeded(refused));
    const printed = (refused.stdoutTail + refused.stderrTail).replace(/\s+/g, " ");
    assert.equal(printed.match(/problem:/g)?.length, rebuildProblems.length, printed);
    for (const problem of rebuildProblems) {
      assert.ok(printed.includes(problem.slice(0, 30)), printed);
    }
  };

  if (!canClone) {
    await untilProblems(/^clone: .*8\.0\.17/, /^xtrabackup: .*xtrabackup-bindir/);
    assert.match(await primary.xenonOk("status", "--wait"), /Warning:.*xtrabackup-bindir/s);
    return;
  }

  const setPacket = (bytes: string) =>
    Promise.all(
      cluster.nodes.map((node) => node.sql(`SET GLOBAL max_allowed_packet = ${bytes}`)),
    );
  await primary.sql(
    "CREATE DATABASE shop",
    "CREATE TABLE shop.cache (id INT KEY) ENGINE=MEMORY",
  );
  await setPacket("1048576");
  const executed = await primary.executed();
  await untilProblems(/shop\.cache \(MEMORY\)/, /max_allowed_packet/);
  assert.equal(await primary.executed(), executed);
  for (const node of cluster.nodes) {
    const plugin = "SELECT 1 FROM information_schema.PLUGINS WHERE PLUGIN_NAME = 'clone'";
    assert.deepEqual(await node.sql(plugin), []);
  }
  const printed = await primary.xenonOk("status", "--wait");
  assert.match(printed, /Warning:.*shop\.cache.*ENGINE=InnoDB/s);
  await assertRefusedAlike();
  await primary.sql("ALTER TABLE shop.cache ENGINE=InnoDB");
  await setPacket("DEFAULT");
  await untilProblems();
  outputOf(await replica.xenon(["mysql", "rebuildme", "--dry-run"]));
});
