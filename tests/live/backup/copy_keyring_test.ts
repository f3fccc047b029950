/** Encrypted tables with component_keyring_file: rebuilds keep them readable, and backups refuse them. */
import assert from "node:assert/strict";
import type { Lab } from "../../../lab/lab.ts";
import { connectAsRoot } from "../../../lab/sandbox.ts";
import { argumentsOf } from "../../../mysql/server/server_process.ts";
import { openAgents } from "../support/agents_lab.ts";
import { beforeFirstStart, jobLimit, namesIn, ok, refusal, sql } from "./copy_data_lab.ts";
import { holdCopyBelow } from "../rebuild/held_copy.ts";
import { LabServer, TemporaryDirectory } from "../support/lab.ts";
import { patienceMs } from "../rebuild/rebuild_lab.ts";
import { assertSameData } from "../support/safety.ts";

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
  await using lab = await openAgents(patienceMs, { timing: "guide", mysqld, edit });
  const primary = await lab.waitForLeader(patienceMs);
  const [replica, other] = lab.nodes.filter((node) => node !== primary);
  assert.ok(primary !== null && replica !== undefined && other !== undefined);
  const keys = () => Deno.readTextFileSync(`${replica.sandbox.directory}/keyring`);
  const backups = `${lab.directory}/backups`;
  const backup = ["mysql", "backup", "--to", backups];

  await test.step("a table that is encrypted during a backup fails it", async () => {
    const running = lab.xenon(replica, [...backup, "--from", other.id], jobLimit);
    const resume = await holdCopyBelow(backups, patienceMs);
    await sql(
      primary,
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
    const said = refusal(await lab.xenon(replica, backup, jobLimit));
    assert.match(said, /nothing was changed: clone: encrypted data \(xenon_demo\.secret\)/);
  });
  await test.step("a rebuilt replica reads them, also after a key rotation and a restart", async () => {
    ok(await lab.xenon(replica, ["mysql", "rebuildme"], jobLimit));
    await sql(primary, "ALTER INSTANCE ROTATE INNODB MASTER KEY");
    await assertSameData([primary, replica, other]);
    await restart(lab, replica);
    await assertSameData([primary, replica, other]);
  });
  await test.step("without encryption the backup works", async () => {
    await sql(primary, "ALTER TABLE xenon_demo.secret ENCRYPTION='N'");
    await assertSameData([primary, replica, other]);
    const before = keys();
    ok(await lab.xenon(replica, backup, jobLimit));
    assert.equal(keys(), before);
  });
});

async function restart(lab: Lab, node: Lab["nodes"][number]): Promise<void> {
  await node.end();
  await node.startAgent();
  assert.ok(await lab.waitHealthy(patienceMs));
}

/** A manifest must be beside the server program, so the test needs its own copy of that program. */
async function installOwnProgram(directory: string) {
  await using server = await LabServer.start();
  const [row = {}] = await sql(
    { root: (ms) => connectAsRoot(server.sandbox, ms) },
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
