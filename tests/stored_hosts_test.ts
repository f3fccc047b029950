/** Today's readers open what earlier releases stored. assembled/stored_cases.ts starts agents on it. */
import assert from "node:assert/strict";
import { globSync } from "node:fs";
import * as v from "valibot";
import { parseConfig } from "../agent/config/config.ts";
import { Secret } from "../agent/config/secret.ts";
import { readSecretRing } from "../agent/credentials/secrets.ts";
import { UpstreamCredentials } from "../agent/features/cluster/sites/credentials.ts";
import { JobJournal } from "../agent/features/process/jobs/job_journal.ts";
import * as files from "../agent/host/files.ts";
import { releaseRecordSchema } from "../agent/schemas/release.ts";
import { checkpointSchema } from "../agent/schemas/verify.ts";
import { Store } from "../agent/state/store.ts";
import { afterRestart, decodeCheckpoint } from "../backup/rebuild/checkpoint.ts";
import { readRestored } from "../cmd/init/restored.ts";
import { configOfStopHook, isUnedited } from "../cmd/install/system_files.ts";
import { Progress } from "../cmd/join/progress.ts";
import { inheritedScheduler, newestNote } from "../mysql/plans/events.ts";
import { pruneSavedRelayLogs } from "../mysql/replication/relay_log_guard.ts";
import { createFakeEnvironment } from "./fakes/environment.ts";
import { copyStored, storedPath, storedText } from "./fixtures/stored_hosts.ts";
import { TemporaryDirectory } from "./live/support/lab.ts";

const db = (number: number) => `192.0.2.${number}:8801`;

function find(pattern: string, count: number): readonly string[] {
  const paths = globSync(pattern, { cwd: storedPath("") });
  assert.equal(paths.length, count, pattern);
  return paths;
}

/** Also checks that the state survives being written by this version. */
async function openState(directory: string) {
  using copy = new TemporaryDirectory();
  copyStored(directory, copy.path);
  const open = () => Store.open(files, `${copy.path}/state.json`, { member: "new" });
  const store = await open();
  await store.remember({});
  assert.deepEqual((await open()).current, store.current);
  return store.current;
}

async function openJob(directory: string) {
  const [job] = await new JobJournal(files, storedPath(directory)).read();
  return job ?? assert.fail(`${directory} has no job`);
}

function configOf(text: string) {
  const read = parseConfig(text);
  return read.kind === "config" ? read.config : assert.fail(JSON.stringify(read.problems));
}

Deno.test("every state file keeps its identity, term, vote and members", async () => {
  for (const path of find("*/*/state.json", 18)) {
    const written = JSON.parse(storedText(path)).payload.durable;
    const { durable } = await openState(path.replace("/state.json", ""));
    for (const key of ["member", "term", "votedFor", "promised", "origin"] as const) {
      assert.equal(durable[key], written[key], `${path}: ${key}`);
    }
    for (const key of ["cluster", "epoch", "members"] as const) {
      assert.deepEqual(durable.membership?.[key], written.membership[key], `${path}: ${key}`);
    }
  }
});

Deno.test("a state file of version 1 gets the initial values of later fields", async () => {
  const { durable, memory } = await openState("0.1.0/db1");
  assert.deepEqual([durable.term, durable.votedFor, durable.pause], [2, db(3), null]);
  assert.deepEqual([memory.adoption, memory.hold, memory.stopped], [null, null, false]);
});

Deno.test("state files of versions 2 and 3 keep the lower wait count and the vacancy", async () => {
  const lowered = (await openState("0.8.0/db3")).durable.membership;
  assert.deepEqual([lowered?.reduced?.k, lowered?.reduced?.leader], [0, db(1)]);
  assert.deepEqual(lowered?.reduced?.servers, [db(1), db(2)]);
  const replacing = (await openState("0.9.0/db1")).durable.membership;
  assert.deepEqual([replacing?.reduced?.k, replacing?.vacancy], [1, true]);
});

Deno.test("a standby keeps its upstream and credentials, and the upstream its standby", async () => {
  const { membership } = (await openState("0.4.0/standby")).durable;
  const upstream = membership?.access?.upstream ?? assert.fail("It is no standby");
  assert.deepEqual(upstream.addresses, [db(1), db(2)]);
  const secret = new Secret(storedText("0.4.0/standby/secret").trim());
  const secrets = { rpcSecret: secret, replicationPassword: secret, mysqlPassword: secret };
  assert.equal(new UpstreamCredentials(secrets).open(upstream).password, "Standby-password-1");
  const { standbys } = (await openState("0.4.0/db1")).memory;
  assert.deepEqual(standbys?.map(({ cluster }) => cluster), [membership?.cluster]);
});

Deno.test("the result and the checkpoint of a verification are kept", async () => {
  const { verification } = (await openState("0.4.0/db1")).memory;
  assert.deepEqual([verification?.result, verification?.tables], ["equal", 3]);
  const { report } = v.parse(checkpointSchema, (await openJob("0.4.0/db1")).checkpoint);
  assert.deepEqual(report.members.map(({ id }) => id), [db(1), db(2)]);
});

Deno.test("a cluster variable keeps its value and the one before", async () => {
  const applied = (await openState("0.5.0/db1")).memory.variables?.["max_connections"];
  assert.deepEqual([applied?.value, applied?.before.running], ["321", "200"]);
});

Deno.test("an interrupted copy still names the data that it moved aside", async () => {
  const expected = [["0.1.0/db2", "rebuild", "resume"], ["0.4.0/standby", "follow", "rollBack"]];
  for (const [directory = "", kind, next] of expected) {
    const job = await openJob(directory);
    const checkpoint = decodeCheckpoint(job.checkpoint) ?? assert.fail(directory);
    assert.deepEqual([job.kind, job.state], [kind, "running"]);
    assert.equal(afterRestart(checkpoint.phase), next);
    assert.equal(checkpoint.holding, ".xenon-old-1");
    assert.match(checkpoint.locations[0]?.directory ?? "", /\/mysql\d\/data$/);
  }
});

Deno.test("a finished backup job keeps its result and its lines", async () => {
  const { kind, state, message, lines } = await openJob("0.6.0/db1");
  assert.deepEqual([kind, state, lines.at(-1)], ["repository-backup", "done", message]);
});

Deno.test("every configuration that init wrote keeps its settings", () => {
  for (const path of find("*/init.toml", 6)) {
    const { raft, replication, rpc, vip } = configOf(storedText(path));
    assert.equal(raft.electionMs, path < "0.4" ? 1_200 : 3_000, path);
    assert.deepEqual([replication.user, vip?.address], ["repl", "192.0.2.100"], path);
    assert.equal(rpc.secretFile, "/etc/xenon/secret", path);
  }
});

Deno.test("every example configuration is valid, and each of its keys is known", () => {
  for (const path of find("*/example.toml", 9)) {
    const text = storedText(path);
    assert.equal(configOf(text).raft.stateDirectory, "/var/lib/xenon", path);
    // Some of the keys that it has in comments exclude each other.
    const read = parseConfig(text.replace(/^#(?=[\w-]+ = |\[)/gm, ""));
    const messages = read.kind === "config" ? read.warnings : read.problems;
    assert.doesNotMatch(JSON.stringify(messages), /unknown/i, path);
  }
});

Deno.test("a secret file of an unfinished rotation has both secrets", async () => {
  using directory = new TemporaryDirectory();
  const path = `${directory.path}/secret`;
  Deno.writeTextFileSync(path, storedText("0.3.0/secret"), { mode: 0o600 });
  const { current, others } = await readSecretRing(path, "rpc.secret-file");
  assert.deepEqual(
    [current, ...others].map((secret) => secret.reveal()),
    ["example-secret-after-the-rotation", "example-secret-before-the-rotation"],
  );
});

Deno.test("the records of a release, a join and a restore are read", async () => {
  const release = v.parse(releaseRecordSchema, JSON.parse(storedText("0.3.0/release.json")));
  assert.deepEqual([release.finished, release.plan.primary], [true, db(1)]);
  const { state } = await Progress.open(storedPath("0.4.0/init.toml"));
  assert.deepEqual([state.prepared, state.contacts?.at(-1)], [true, db(2)]);
  const env = createFakeEnvironment({ readText: (path) => Deno.readTextFile(path) });
  const restored = await readRestored(env, storedPath("0.6.0/init.toml"));
  assert.equal(restored?.settings["repository.url"], "/var/lib/backup");
});

Deno.test("a saved relay log is listed until its server has executed it", async () => {
  using directory = new TemporaryDirectory();
  copyStored("0.5.0/relay", directory.path);
  const name = ".xenon-relay-1799181541844";
  const gtids = "06f679ca-0948-11f2-acb1-68d1e1f118a0:11";
  const serverUuid = storedText(`0.5.0/relay/${name}/server_uuid`);
  const server = { relayLogBase: `${directory.path}/relay`, serverUuid };
  assert.deepEqual(
    await pruneSavedRelayLogs({ ...server, executed: "" }),
    [{ gtids, directory: `${directory.path}/${name}` }],
  );
  await pruneSavedRelayLogs({ ...server, executed: gtids });
  assert.deepEqual([...Deno.readDirSync(directory.path)], []);
});

Deno.test("a note of scheduled events has their states and that of the scheduler", () => {
  const [{ ATTRIBUTE }] = JSON.parse(storedText("0.7.0/user_attributes.json"));
  const note = newestNote([{ note: JSON.stringify(JSON.parse(ATTRIBUTE).xenon_events) }]);
  assert.deepEqual([note?.on[0]?.[1], note?.off[0]?.[1]], ["nightly", "unused"]);
  const next = { value: "OFF", run: "another server", startedAt: 0 };
  assert.equal(inheritedScheduler(note?.scheduler, next), "ON");
});

Deno.test("units and stop hooks without a checksum are recognized, unless they were edited", () => {
  const hook = "0.7.0/xenon-switchover.conf";
  for (const path of [...find("*/xenon.service", 3), hook]) {
    assert.ok(isUnedited(storedText(path)), path);
    assert.ok(!isUnedited(`${storedText(path)}Nice=1\n`), path);
  }
  assert.equal(configOfStopHook(storedText(hook)), "/etc/xenon/xenon.toml");
});
