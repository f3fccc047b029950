import assert from "node:assert/strict";
import type { ServerFacts } from "../../../../mysql/facts/facts.ts";
import { skipSettingsOf } from "../../../../mysql/replication/skip_settings.ts";
import { settle } from "../../../../tests/fakes/clock.ts";
import { noJobs } from "../../../../tests/fakes/context.ts";
import { followerWith } from "../../../../tests/fakes/mysql_server.ts";
import { Store } from "../../../state/store.ts";
import type { NodeId } from "../../../../raft/model/types.ts";
import { SuspicionTracker } from "./suspicion.ts";

const strict = followerWith({});
const skipSettings = skipSettingsOf(strict.version, { exec_mode: "IDEMPOTENT" });
const skipping = { ...strict, skipSettings };

let innodbStatus = "";

function openStore(disk: Map<string, string>): Promise<Store> {
  const files = {
    read: (_: string, path: string) => Promise.resolve(disk.get(path) ?? null),
    writeDurably: (_: string, path: string, text: string) =>
      Promise.resolve(void disk.set(path, text)),
  };
  return Store.open(files, "state", { member: "m" });
}

/** Starts an agent on `disk` and gives it these polls. */
async function trackerAfter(polls: readonly ServerFacts[], disk = new Map<string, string>()) {
  const store = await openStore(disk);
  const tracker = new SuspicionTracker({
    self: "a:8801" as NodeId,
    store,
    log: { write() {} },
    date: () => 0,
    reportFindings() {},
    node: () => null,
    jobs: () => noJobs,
    query: () => Promise.resolve([{ Status: innodbStatus }]),
  });
  for (const facts of polls) tracker.observe(facts);
  return tracker;
}

/** Returns the function that ends the run without a difference. */
function startVerification(tracker: SuspicionTracker) {
  const start = { serverUuid: strict.serverUuid, suspectSince: tracker.current?.changedAt ?? null };
  return () => tracker.record({ ...start, verdict: "verified", summary: null });
}

Deno.test("only values that skip changes are named", () => {
  const names = (row: Record<string, string>) =>
    skipSettingsOf(strict.version, row, row).map(({ name }) => name);
  assert.deepEqual(
    names({ skip_errors: "OFF", exec_mode: "STRICT", type_conversions: "ALL_NON_LOSSY" }),
    [],
  );
  assert.deepEqual(
    names({ skip_errors: "1062", type_conversions: "ALL_LOSSY", Replicate_Ignore_Server_Ids: "3" }),
    ["replica_skip_errors", "replica_type_conversions", "IGNORE_SERVER_IDS"],
  );
});

Deno.test("suspicion outlasts the setting, an agent restart and a failed rebuild", async () => {
  const disk = new Map<string, string>();
  await trackerAfter([skipping, { ...strict, filters: ["Replicate_Do_DB"] }, strict], disk);
  const tracker = await trackerAfter([strict], disk);
  assert.deepEqual(tracker.current?.settings, ["replica_exec_mode", "Replicate_Do_DB"]);
  tracker.observe({ ...strict, serverUuid: "rebuilt" });
  assert.equal(tracker.current, null);
  tracker.observe(strict);
  assert.notEqual(tracker.current, null);
});

Deno.test("a restart before a checkpoint has passed redo log without checksums is suspect", async () => {
  const poll = (innodb_log_checksums: string, startedAt: number) =>
    followerWith({ variables: { innodb_log_checksums }, startedAt });
  for (const [checkpoint, settings] of [[100, ["innodb_log_checksums=OFF"]], [900, undefined]]) {
    innodbStatus = `Log sequence number  900\nLast checkpoint at  ${checkpoint}\n`;
    const tracker = await trackerAfter([poll("0", 1), poll("1", 1)]);
    for (let turn = 0; turn < 10; turn++) await Promise.resolve();
    tracker.observe(poll("1", 2));
    assert.deepEqual(tracker.current?.settings, settings);
  }
});

Deno.test("a server that does not replicate skips nothing", async () => {
  assert.equal((await trackerAfter([{ ...skipping, replication: null }])).current, null);
});

Deno.test("a verification clears a server only if no such setting was on during it", async () => {
  const tracker = await trackerAfter([skipping]);
  for (const polls of [[skipping], [strict], [skipping, strict]]) {
    const finish = startVerification(tracker);
    for (const facts of polls) tracker.observe(facts);
    await finish();
    assert.notEqual(tracker.current, null);
  }
  await startVerification(tracker)();
  assert.equal(tracker.current, null);
});

Deno.test("a damaged page is cleared by a sound copy, but not by a verification", async () => {
  const disk = new Map<string, string>();
  await (await trackerAfter([strict], disk)).recordPages("a.ibd");
  const tracker = await trackerAfter([strict], disk);
  await startVerification(tracker)();
  assert.equal(tracker.current?.damaged, "a.ibd");
  await tracker.recordPages(null);
  assert.equal(tracker.current, null);
});

const renamed = { ...strict, serverUuid: "99999999-9999-9999-9999-999999999999" };

Deno.test("a rewind ends neither a suspicion nor the wait for a comparison, unlike a rebuild", async () => {
  const disk = new Map<string, string>();
  await (await trackerAfter([strict], disk)).expectComparison(strict.serverUuid, true);
  assert.equal((await trackerAfter([renamed], disk)).current, null);
  await (await openStore(disk)).remember({ rewoundUuid: strict.serverUuid });
  assert.equal((await trackerAfter([renamed], disk)).current?.startedEmpty, true);
  await settle();
  assert.equal((await openStore(disk)).current.memory.awaitsComparison, renamed.serverUuid);
});

Deno.test("a member whose data directory was initialized again counts as joined empty", async () => {
  const isEmptyAfter = async (facts: ServerFacts, ids = ["a:1", "b:1"]) => {
    const disk = new Map<string, string>();
    const store = await openStore(disk);
    const members = ids.map((id) => ({ id: id as NodeId, member: id, kind: "voter" as const }));
    const membership = { cluster: "c", term: 1, epoch: 1, members };
    await store.saveDurable({ ...store.current.durable, origin: strict.serverUuid, membership });
    return (await trackerAfter([facts], disk)).current?.startedEmpty ?? false;
  };
  assert.equal(await isEmptyAfter({ ...renamed, executed: "" }), true);
  assert.equal(await isEmptyAfter({ ...renamed, executed: `${strict.serverUuid}:1` }), false);
  assert.equal(await isEmptyAfter({ ...strict, executed: "" }), false);
  assert.equal(await isEmptyAfter({ ...renamed, executed: "" }, ["a:1"]), false);
});
