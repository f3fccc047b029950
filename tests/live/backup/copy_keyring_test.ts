/** Encrypted tables with component_keyring_file: rebuilds keep them readable, and backups refuse them. */
import assert from "node:assert/strict";
import type { Cluster } from "../../../lab/cluster.ts";
import { outputOf } from "../../../lab/cluster_node.ts";
import { startCluster } from "../../../lab/start_cluster.ts";
import { connectAsRoot, runStatements } from "../../../lab/sandbox.ts";
import { argumentsOf } from "../../../mysql/server/server_process.ts";
import { beforeFirstStart, namesIn, refusal } from "./copy_steps.ts";
import { holdCopyBelow } from "../rebuild/held_copy.ts";
import { LabServer, TemporaryDirectory } from "../support/lab.ts";
import { patienceMs } from "../rebuild/rebuild_jobs.ts";
import { assertSameData } from "../../../lab/safety.ts";

Deno.test("temporary servers leave the keyring of the real server alone", async (test) => {
  using installation = new TemporaryDirectory();
  const { mysqld, basedir, plugins } = await installOwnProgram(installation.path);
  const manifest = '{"components": "file://component_keyring_file"}';
  // The templates of the test servers are initialised without a manifest.
  const edit = beforeFirstStart((directory) => {
    Deno.writeTextFileSync(`${installation.path}/mysqld.my`, manifest);
    Deno.mkdirSync(`${directory}/plugins`);
    for (const name of namesIn(plugins)) {
      Deno.symlinkSync(`${plugins}/${name}`, `${directory}/plugins/${name}`);
    }
    const config = JSON.stringify({ path: `${directory}/keyring`, read_only: false });
    Deno.writeTextFileSync(`${directory}/plugins/component_keyring_file.cnf`, config);
    return [`basedir=${basedir}`, `plugin_dir=${directory}/plugins`];
  });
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
    assert.match(said, /nothing was changed: clone: encrypted data \(xenon_demo\.secret\)/);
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

/** A manifest must be beside the server program, so the test needs its own copy of that program. */
async function installOwnProgram(directory: string) {
  await using server = await LabServer.start();
  const [row = {}] = await runStatements(
    connectAsRoot(server.sandbox),
    "SELECT @@basedir AS basedir, @@plugin_dir AS plugins",
  );
  const basedir = String(row["basedir"]);
  const words = argumentsOf((await server.sandbox.server.identify())?.pid ?? 0);
  // An unpacked server runs through its own loader, whose arguments come first.
  const at = words.findIndex((word) => word.endsWith("/mysqld"));
  Deno.copyFileSync(words[at] ?? "", `${directory}/mysqld`);
  const command = [...words.slice(0, at), `${directory}/mysqld`].map((word) => `'${word}'`);
  Deno.mkdirSync(`${directory}/bin`);
  const script = `#!/bin/sh\nexport LD_LIBRARY_PATH='${basedir}/lib'\nexec ${
    command.join(" ")
  } "$@"\n`;
  Deno.writeTextFileSync(`${directory}/bin/mysqld`, script, { mode: 0o755 });
  return { mysqld: `${directory}/bin/mysqld`, basedir, plugins: String(row["plugins"]) };
}
