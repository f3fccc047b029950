/** Restores in temporary directories, with real files and checksums and a fake host. */
import assert from "node:assert/strict";
import { Place, task } from "../../tests/fakes/restore.ts";
import { restore } from "./restore.ts";

Deno.test("a backup is restored onto an empty host and starts read-only", async () => {
  using place = await new Place().describe();
  Deno.writeTextFileSync(`${place.data}/auto.cnf`, "left by a start without data");
  Deno.writeTextFileSync(`${place.data}/error.err`, "what the operator may want to read");
  const { job, apart } = task(place);
  assert.equal(await restore(place.options, job), "completed OK!");
  assert.deepEqual(place.names(), [
    "a b.ibd",
    "error.err",
    "ibdata1",
    "mysql",
    "mysqld-auto.cnf",
  ]);
  const persisted = Deno.readTextFileSync(`${place.data}/mysqld-auto.cnf`);
  assert.match(persisted, /skip_replica_start.*super_read_only/s);
  assert.deepEqual(place.done, ["stop", "start", "forget"]);
  assert.ok(apart.some((why) => why !== null));
  assert.equal(apart.at(-1), null);
});

Deno.test("a damaged backup is found before anything is in place", async () => {
  using place = await new Place().describe();
  Deno.writeTextFileSync(`${place.backup}/data/ibdata1`, "dada");
  const { job, apart } = task(place);
  await assert.rejects(restore(place.options, job), /is damaged, 1 file differs: ibdata1/);
  assert.deepEqual(place.names(), []);
  assert.ok(!place.done.includes("start"));
  assert.equal(apart.at(-1), null);
});

Deno.test("existing data is never replaced", async () => {
  using place = await new Place().describe();
  Deno.writeTextFileSync(`${place.data}/ibdata1`, "mine");
  const { job } = task(place);
  await assert.rejects(restore(place.options, job), /nothing was changed: .*is not empty/);
  assert.equal(Deno.readTextFileSync(`${place.data}/ibdata1`), "mine");
  assert.deepEqual(place.done, []);
});

Deno.test("data that appears while the server stops is never removed", async () => {
  using place = await new Place().describe();
  const options = place.options;
  const stopServer = () => Deno.writeTextFile(`${place.data}/ibdata1`, "mine");
  const late = { ...options, host: { ...options.host, stopServer } };
  const { job, apart } = task(place);
  await assert.rejects(restore(late, job), /is not empty/);
  assert.equal(Deno.readTextFileSync(`${place.data}/ibdata1`), "mine");
  assert.equal(apart.at(-1), null);
});

Deno.test("a restore is refused in a cluster, with a running server, and for another version", async () => {
  const cases: readonly (readonly [RegExp, (place: Place) => void])[] = [
    [/use xenon mysql rebuildme/, (place) => {
      place.survey = { member: true, leader: { id: "a:1", executed: "" } };
    }],
    [/only a host outside any cluster/, (place) => void (place.survey = { member: true })],
    [/MySQL is running on this host/, (place) => void (place.local = { alive: true })],
  ];
  for (const [wanted, prepare] of cases) {
    using place = await new Place().describe();
    prepare(place);
    await assert.rejects(restore(place.options, task(place).job), wanted);
    assert.deepEqual(place.done, []);
  }
  using place = await new Place().describe({ serverVersion: "8.4.1" });
  await assert.rejects(restore(place.options, task(place).job), /install the same version/);
  using other = await new Place().describe({ settings: { lower_case_table_names: "1" } });
  await assert.rejects(
    restore(other.options, task(other).job),
    /nothing was changed: lower_case_table_names is 1 at the backup and 0 here/,
  );
});

Deno.test("a server that does not start leaves the host as empty as it was", async () => {
  using place = await new Place().describe();
  place.startServer = () => Promise.reject(new Error("no memory"));
  await assert.rejects(restore(place.options, task(place).job), /no memory/);
  assert.deepEqual(place.names(), []);
});

Deno.test("a restarted agent resumes after a complete copy and rolls back a partial one", async () => {
  using place = await new Place().describe();
  place.startServer = () => Promise.reject(new Error("the agent ends"));
  const { job, memos } = task(place, { agentEnds: () => true });
  await assert.rejects(restore(place.options, job), /the agent ends/);
  place.startServer = () => Promise.resolve();
  const next = task(place, { resumed: true, memo: memos.at(-1) }).job;
  assert.equal(await restore(place.options, next), "completed OK!");
  assert.ok(place.names().includes("ibdata1"));

  using other = await new Place().describe();
  const copying = {
    ...(memos.at(-1) as object),
    phase: "copying",
    places: [
      { role: "data", folder: other.data, names: null },
    ],
  };
  Deno.mkdirSync(`${other.data}/.xenon-job-7/copy`, { recursive: true });
  const half = task(other, { resumed: true, memo: copying }).job;
  await assert.rejects(restore(other.options, half), /which was rolled back/);
  assert.deepEqual(other.names(), []);
});

Deno.test("a directory without a manifest is not a backup", async () => {
  using place = new Place();
  await assert.rejects(restore(place.options, task(place).job), /contains no xenon backup/);
});

Deno.test("a manifest with an altered GTID set is refused", async () => {
  using place = await new Place().describe();
  place.rewriteManifest((text) => text.replace(":1-5", ":1-7"));
  await assert.rejects(restore(place.options, task(place).job), /damaged: its checksum/);
  assert.deepEqual(place.done, []);
});

Deno.test("an older backup without a manifest checksum is restored with a notice", async () => {
  using place = await new Place().describe();
  place.rewriteManifest((text) => text.replace(/,\n {2}"checksum": "\w+"/, ""));
  const said: string[] = [];
  const { job } = task(place, { report: (line) => void said.push(line) });
  assert.equal(await restore(place.options, job), "completed OK!");
  assert.ok(said.some((line) => /manifest is from an older xenon version/.test(line)));
});

Deno.test("resuming a finished restore does not touch the server", async () => {
  using place = await new Place().describe();
  const first = task(place);
  await restore(place.options, first.job);
  place.write("new.ibd", "acknowledged");
  place.done.length = 0;
  const abort = new AbortController();
  for (const canceled of [false, true]) {
    if (canceled) abort.abort(new Error("An operator canceled the job"));
    const next = task(place, { resumed: true, memo: first.memos.at(-1), signal: abort.signal });
    assert.equal(await restore(place.options, next.job), "completed OK!");
    assert.deepEqual(place.done, []);
    assert.ok(place.names().includes("new.ibd"));
  }
});

Deno.test("resuming a restore on a cluster member changes nothing", async () => {
  using place = await new Place().describe();
  const first = task(place);
  await restore(place.options, first.job);
  place.done.length = 0;
  // The journal of an older agent, or of one that could not write the final checkpoint.
  const memo = { ...(first.memos.at(-1) as object), phase: "placing" };
  place.survey = { member: true };
  const next = task(place, { resumed: true, memo });
  assert.equal(await restore(place.options, next.job), "completed OK!");
  assert.deepEqual(place.done, []);
  assert.equal(next.apart.at(-1), null);
});

Deno.test("after a kill during rollback, the restarted agent finishes the rollback", async () => {
  using place = await new Place().describe();
  place.startServer = () => Promise.reject(new Error("no memory"));
  const first = task(place);
  const { options } = place;
  const killed = () => Promise.reject(new Error("the agent was killed"));
  const dying = { ...options, directories: { ...options.directories, removeTree: killed } };
  await assert.rejects(restore(dying, first.job), /killed/);
  place.startServer = () => Promise.resolve();
  place.done.length = 0;
  const next = task(place, { resumed: true, memo: first.memos.at(-1) });
  await assert.rejects(restore(options, next.job), /which was rolled back/);
  assert.deepEqual(place.names(), []);
  assert.ok(!place.done.includes("start"));
  assert.equal(next.apart.at(-1), null);
});
