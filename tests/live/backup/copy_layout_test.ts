/** Rebuilds, backups and restores with logs and tablespaces outside the data directory, and with symbolic links. */
import assert from "node:assert/strict";
import type { Lab } from "../../../lab/lab.ts";
import type { LabNode } from "../../../lab/lab_node.ts";
import { openAgents } from "../support/agents_lab.ts";
import {
  beforeFirstStart,
  emptyHost,
  jobLimit,
  namesIn,
  ok,
  refusal,
  sql,
} from "./copy_data_lab.ts";
import { holdCopyBelow } from "../rebuild/held_copy.ts";
import { testWithHosts } from "../support/hosts.ts";
import { TemporaryDirectory } from "../support/lab.ts";
import { patienceMs } from "../rebuild/rebuild_lab.ts";
import { assertSameData } from "../support/safety.ts";

/** The data directory is a link, and every kind of log is elsewhere: the binary log behind a link in it. */
function spreadOut(directory: string, disk = directory): readonly string[] {
  const moves = { redo: /^(#innodb_redo|ib_logfile\d+)$/, undo: /^undo_/, system: /^ibdata1$/ };
  for (const [place, pattern] of Object.entries(moves)) {
    Deno.mkdirSync(`${disk}/${place}`);
    for (const name of namesIn(`${directory}/data`).filter((one) => pattern.test(one))) {
      Deno.renameSync(`${directory}/data/${name}`, `${disk}/${place}/${name}`);
    }
  }
  for (const place of ["logs", "temp"]) Deno.mkdirSync(`${disk}/${place}`);
  Deno.renameSync(`${directory}/data`, `${directory}/volume`);
  Deno.symlinkSync("volume", `${directory}/data`);
  Deno.symlinkSync(`${disk}/logs`, `${directory}/volume/logs`);
  return [
    `innodb_log_group_home_dir=${disk}/redo`,
    `innodb_undo_directory=${disk}/undo`,
    `innodb_data_home_dir=${disk}/system`,
    `innodb_temp_tablespaces_dir=${disk}/temp`,
    `log_bin=${directory}/data/logs/mysql-bin`,
    `relay_log=${disk}/logs/relay`,
  ];
}

const rebuild = ["mysql", "rebuildme"];

await testWithHosts("copies are right in every directory layout", async (test) => {
  using shared = new TemporaryDirectory();
  const edit = beforeFirstStart((directory) => [
    ...spreadOut(directory),
    `innodb_directories=${shared.path}`,
  ]);
  await using lab = await openAgents(patienceMs, { timing: "guide", edit });
  const primary = await lab.waitForLeader(patienceMs);
  const [replica, other] = lab.nodes.filter((node) => node !== primary);
  assert.ok(primary !== null && replica !== undefined && other !== undefined);
  await sql(primary, "INSERT INTO xenon_demo.probes VALUES (1), (2), (3)");
  const backups = `${lab.directory}/backups`;

  await test.step("a rebuild keeps the links and fills every directory", async () => {
    ok(await lab.xenon(replica, rebuild, jobLimit));
    const { directory } = replica.sandbox;
    assert.equal(Deno.readLinkSync(`${directory}/data/logs`), `${directory}/logs`);
    assert.deepEqual(namesIn(`${directory}/undo`), ["undo_001", "undo_002"]);
    await assertSameData([primary, replica]);
  });

  await test.step("a backup leaves the server's files alone, and is restored to two file systems", async () => {
    const temporary = () =>
      namesIn(`${replica.sandbox.directory}/temp`).map((name) =>
        Deno.statSync(`${replica.sandbox.directory}/temp/${name}`).ino
      );
    const before = temporary();
    ok(await lab.xenon(replica, ["mysql", "backup", "--to", backups], jobLimit));
    assert.deepEqual(temporary(), before);
    const disk = Deno.makeTempDirSync({
      dir: otherFileSystem(lab.directory),
      prefix: "xenon-lab-",
    });
    using _disk = { [Symbol.dispose]: () => Deno.removeSync(disk, { recursive: true }) };
    await using fresh = await emptyHost(lab, { prepare: (one) => spreadOut(one, disk) });
    ok(await lab.xenon(fresh.node, ["mysql", "restore", "--from", backups], jobLimit));
    await assertSameData([primary, fresh.node], { catchUpSeconds: 0 });
    ok(await lab.xenon(fresh.node, [...rebuild, "--from", other.id], jobLimit));
    await assertSameData([primary, fresh.node], { catchUpSeconds: 0 });
    assert.deepEqual(namesIn(`${disk}/undo`), ["undo_001", "undo_002"]);
  });

  await test.step("external tablespaces are rebuilt, and a backup refuses them", () =>
    externalTablespaces(lab, { primary, replica, shared: shared.path }));
});

async function externalTablespaces(
  lab: Lab,
  { primary, replica, shared }: {
    readonly primary: LabNode;
    readonly replica: LabNode;
    readonly shared: string;
  },
): Promise<void> {
  const backups = `${lab.directory}/backups`;
  // Only one server of this machine can have that path, so the table is not replicated.
  const unlogged = (...statements: string[]) => sql(primary, "SET sql_log_bin = 0", ...statements);
  const create = (name: string) =>
    unlogged(
      `CREATE TABLE xenon_demo.${name} (n INT PRIMARY KEY) DATA DIRECTORY = '${shared}'`,
      `INSERT INTO xenon_demo.${name} VALUES (1), (2)`,
    );
  await create("far");
  const from = ["--from", primary.id];
  using own = new TemporaryDirectory();
  const bind = ["sh", "-c", 'mount --bind "$1" "$2" && shift 2 && exec "$@"', "sh"];
  await using fresh = await emptyHost(lab, {
    prepare: () => [`innodb_directories=${shared}`],
    wrapper: ["unshare", "--mount", ...bind, own.path, shared],
  });
  const files = () => namesIn(`${own.path}/xenon_demo`);
  ok(await lab.xenon(fresh.node, [...rebuild, ...from], jobLimit));
  await assertSameData([primary, fresh.node], { catchUpSeconds: 0 });
  await create("farther");
  await failAfterCopy(
    fresh.node,
    primary,
    () => lab.xenon(fresh.node, [...rebuild, ...from], jobLimit),
  );
  assert.deepEqual(files(), ["far.ibd"]);

  const backup = ["mysql", "backup", "--to", backups, ...from];
  const said = refusal(await lab.xenon(replica, backup, jobLimit));
  assert.match(said, /nothing was changed: clone: tablespaces outside .*\/xenon_demo\/far/);
  const moveIn = (name: string) =>
    unlogged(
      ...[...said.matchAll(/"(ALTER TABLE .*?)"/g)].slice(0, 2).map(([, one = ""]) =>
        one.replace("`db`.`t`", `xenon_demo.${name}`)
      ),
    );
  await moveIn("far");
  ok(await lab.xenon(fresh.node, [...rebuild, ...from, "--force"], jobLimit));
  assert.deepEqual(files().filter((name) => name.endsWith(".ibd")), ["farther.ibd"]);
  await assertSameData([primary, fresh.node], { catchUpSeconds: 0 });
  await moveIn("farther");
  ok(await lab.xenon(replica, backup, jobLimit));
}

/** A MyISAM table that appears after the checks makes the rebuild roll back a complete copy. */
async function failAfterCopy(
  node: LabNode,
  donor: LabNode,
  begin: () => Promise<Parameters<typeof refusal>[0]>,
): Promise<void> {
  const running = begin();
  const resume = await holdCopyBelow(node.sandbox.dataDirectory, patienceMs);
  await sql(donor, "CREATE TABLE xenon_demo.late (n INT) ENGINE=MyISAM").finally(resume);
  assert.match(refusal(await running), /incomplete: .*rolled back to the old data/);
  await sql(donor, "DROP TABLE xenon_demo.late");
}

function otherFileSystem(directory: string): string {
  const { dev } = Deno.statSync(directory);
  return Deno.statSync("/dev/shm").dev === dev ? "/var/tmp" : "/dev/shm";
}
