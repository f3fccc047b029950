/** Restores in temporary directories, with real files and checksums and a fake host. */
import assert from "node:assert/strict";
import { RestoreFixture, task } from "../../tests/fakes/restore.ts";
import { restoreLocalBackup } from "./restore.ts";
import { DamagedPages } from "../physical/copy_method.ts";

Deno.test("a backup is restored onto an empty host and starts read-only", async () => {
  using fixture = await new RestoreFixture().describe();
  Deno.writeTextFileSync(`${fixture.data}/auto.cnf`, "left by a start without data");
  Deno.writeTextFileSync(`${fixture.data}/error.err`, "what the operator may want to read");
  const { job, controlReason } = task(fixture);
  assert.equal(await restoreLocalBackup(fixture.options, job), "completed OK!");
  assert.deepEqual(fixture.names(), [
    "a b.ibd",
    "error.err",
    "ibdata1",
    "mysql",
    "mysqld-auto.cnf",
  ]);
  const persisted = Deno.readTextFileSync(`${fixture.data}/mysqld-auto.cnf`);
  assert.match(persisted, /skip_replica_start.*super_read_only/s);
  assert.deepEqual(fixture.done, ["stop", "start", "forget"]);
  assert.equal(fixture.isShutDown, false);
  assert.ok(controlReason.some((why) => why !== null));
  assert.equal(controlReason.at(-1), null);
});

Deno.test("a damaged backup is found before anything is in place", async () => {
  using fixture = await new RestoreFixture().describe();
  Deno.writeTextFileSync(`${fixture.backup}/data/ibdata1`, "dada");
  const { job, controlReason } = task(fixture);
  await assert.rejects(
    restoreLocalBackup(fixture.options, job),
    /is damaged, at least 1 file differs: ibdata1/,
  );
  assert.deepEqual(fixture.names(), []);
  assert.ok(!fixture.done.includes("start"));
  assert.equal(controlReason.at(-1), null);
});

Deno.test("existing data is never replaced", async () => {
  using fixture = await new RestoreFixture().describe();
  Deno.writeTextFileSync(`${fixture.data}/ibdata1`, "mine");
  const { job } = task(fixture);
  await assert.rejects(
    restoreLocalBackup(fixture.options, job),
    /nothing was changed: .*is not empty/,
  );
  assert.equal(Deno.readTextFileSync(`${fixture.data}/ibdata1`), "mine");
  assert.deepEqual(fixture.done, []);
});

Deno.test("data that appears while the server stops is never removed", async () => {
  using fixture = await new RestoreFixture().describe();
  const options = fixture.options;
  const stopServer = () => Deno.writeTextFile(`${fixture.data}/ibdata1`, "mine");
  const late = { ...options, host: { ...options.host, stopServer } };
  const { job, controlReason } = task(fixture);
  await assert.rejects(restoreLocalBackup(late, job), /is not empty/);
  assert.equal(Deno.readTextFileSync(`${fixture.data}/ibdata1`), "mine");
  assert.equal(controlReason.at(-1), null);
});

Deno.test("a restore is refused in a cluster, with a running server, and for another version", async () => {
  const cases: readonly (readonly [RegExp, (fixture: RestoreFixture) => void])[] = [
    [/use xenon mysql rebuildme/, (fixture) => {
      fixture.cluster = { member: true, leader: { id: "a:1", executed: "" } };
    }],
    [/only a host outside any cluster/, (fixture) => void (fixture.cluster = { member: true })],
    [/MySQL is running on this host/, (fixture) => void (fixture.local = { alive: true })],
  ];
  for (const [wanted, prepare] of cases) {
    using fixture = await new RestoreFixture().describe();
    prepare(fixture);
    await assert.rejects(restoreLocalBackup(fixture.options, task(fixture).job), wanted);
    assert.deepEqual(fixture.done, []);
  }
  using fixture = await new RestoreFixture().describe({ serverVersion: "8.4.1" });
  await assert.rejects(
    restoreLocalBackup(fixture.options, task(fixture).job),
    /install the same version/,
  );
  using other = await new RestoreFixture().describe({ settings: { lower_case_table_names: "1" } });
  await assert.rejects(
    restoreLocalBackup(other.options, task(other).job),
    /nothing was changed: lower_case_table_names is 1 at the backup and 0 here/,
  );
});

Deno.test("a server that does not start leaves the host as empty as it was", async () => {
  using fixture = await new RestoreFixture().describe();
  fixture.startServer = () => Promise.reject(new Error("no memory"));
  await assert.rejects(restoreLocalBackup(fixture.options, task(fixture).job), /no memory/);
  assert.deepEqual(fixture.names(), []);
});

Deno.test("a restarted agent resumes after a complete copy and rolls back a partial one", async () => {
  using fixture = await new RestoreFixture().describe();
  fixture.startServer = () => Promise.reject(new Error("the agent ends"));
  const { job, checkpoints } = task(fixture, { agentIsStopping: () => true });
  await assert.rejects(restoreLocalBackup(fixture.options, job), /the agent ends/);
  fixture.startServer = () => Promise.resolve();
  const next = task(fixture, { resumed: true, checkpoint: checkpoints.at(-1) }).job;
  assert.equal(await restoreLocalBackup(fixture.options, next), "completed OK!");
  assert.ok(fixture.names().includes("ibdata1"));

  using other = await new RestoreFixture().describe();
  const copying = {
    ...(checkpoints.at(-1) as object),
    phase: "copying",
    locations: [
      { role: "data", directory: other.data, names: null },
    ],
  };
  Deno.mkdirSync(`${other.data}/.xenon-job-7/copy`, { recursive: true });
  const half = task(other, { resumed: true, checkpoint: copying }).job;
  await assert.rejects(restoreLocalBackup(other.options, half), /which was rolled back/);
  assert.deepEqual(other.names(), []);
});

Deno.test("a directory without a manifest is not a backup", async () => {
  using fixture = new RestoreFixture();
  await assert.rejects(
    restoreLocalBackup(fixture.options, task(fixture).job),
    /contains no xenon backup/,
  );
});

Deno.test("a manifest with an altered GTID set is refused", async () => {
  using fixture = await new RestoreFixture().describe();
  fixture.rewriteManifest((text) => text.replace(":1-5", ":1-7"));
  await assert.rejects(
    restoreLocalBackup(fixture.options, task(fixture).job),
    /damaged: its checksum/,
  );
  assert.deepEqual(fixture.done, []);
});

Deno.test("an older backup without a manifest checksum is restored with a notice", async () => {
  using fixture = await new RestoreFixture().describe();
  fixture.rewriteManifest((text) => text.replace(/,\n {2}"checksum": "\w+"/, ""));
  const said: string[] = [];
  const { job } = task(fixture, { report: (line) => void said.push(line) });
  assert.equal(await restoreLocalBackup(fixture.options, job), "completed OK!");
  assert.ok(said.some((line) => /manifest is from an older xenon version/.test(line)));
});

Deno.test("resuming a finished restore does not touch the server", async () => {
  using fixture = await new RestoreFixture().describe();
  const first = task(fixture);
  await restoreLocalBackup(fixture.options, first.job);
  fixture.write("new.ibd", "acknowledged");
  fixture.done.length = 0;
  const abort = new AbortController();
  for (const canceled of [false, true]) {
    if (canceled) abort.abort(new Error("An operator canceled the job"));
    const next = task(fixture, {
      resumed: true,
      checkpoint: first.checkpoints.at(-1),
      signal: abort.signal,
    });
    assert.equal(await restoreLocalBackup(fixture.options, next.job), "completed OK!");
    assert.deepEqual(fixture.done, []);
    assert.ok(fixture.names().includes("new.ibd"));
  }
});

Deno.test("resuming a restore on a cluster member changes nothing", async () => {
  using fixture = await new RestoreFixture().describe();
  const first = task(fixture);
  await restoreLocalBackup(fixture.options, first.job);
  fixture.done.length = 0;
  // The journal of an agent that could not write the final checkpoint.
  const checkpoint = { ...(first.checkpoints.at(-1) as object), phase: "placing" };
  fixture.cluster = { member: true };
  const next = task(fixture, { resumed: true, checkpoint });
  assert.equal(await restoreLocalBackup(fixture.options, next.job), "completed OK!");
  assert.deepEqual(fixture.done, []);
  assert.equal(next.controlReason.at(-1), null);
});

Deno.test("after a kill during rollback, the restarted agent finishes the rollback", async () => {
  using fixture = await new RestoreFixture().describe();
  fixture.startServer = () => Promise.reject(new Error("no memory"));
  const first = task(fixture);
  const { options } = fixture;
  const killed = () => Promise.reject(new Error("the agent was killed"));
  const dying = { ...options, directories: { ...options.directories, removeTree: killed } };
  await assert.rejects(restoreLocalBackup(dying, first.job), /killed/);
  fixture.startServer = () => Promise.resolve();
  fixture.done.length = 0;
  const next = task(fixture, { resumed: true, checkpoint: first.checkpoints.at(-1) });
  await assert.rejects(restoreLocalBackup(options, next.job), /which was rolled back/);
  assert.deepEqual(fixture.names(), []);
  assert.ok(!fixture.done.includes("start"));
  assert.equal(next.controlReason.at(-1), null);
});

Deno.test("a backup with a damaged page is restored only with --force", async () => {
  using fixture = await new RestoreFixture().describe();
  fixture.checkPages = () => Promise.reject(new DamagedPages("a b.ibd"));
  const { job } = task(fixture);
  await assert.rejects(
    restoreLocalBackup(fixture.options, job),
    /damaged InnoDB page in a b.ibd.*--force/,
  );
  assert.deepEqual(fixture.names(), []);
  const request = { from: fixture.backup, force: true };
  assert.equal(await restoreLocalBackup(fixture.options, { ...job, request }), "completed OK!");
});

Deno.test("a manifest of several chunks is restored and verified to its last file", async () => {
  using fixture = new RestoreFixture();
  const names = Array.from({ length: 250 }, (_, at) => `${"é".repeat(100)}\n${at}`).sort();
  for (const name of names) Deno.writeTextFileSync(`${fixture.backup}/data/mysql/${name}`, "a");
  await fixture.describe();
  const last = `${fixture.backup}/data/mysql/${names.at(-1)}`;
  Deno.writeTextFileSync(last, "b");
  await assert.rejects(restoreLocalBackup(fixture.options, task(fixture).job), /1 file differs/);
  Deno.writeTextFileSync(last, "a");
  await restoreLocalBackup(fixture.options, task(fixture).job);
  assert.deepEqual(fixture.names(`${fixture.data}/mysql`), names);
});
