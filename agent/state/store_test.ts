/** The state survives a restart, whatever its size. */
import assert from "node:assert/strict";
import { encodeState } from "./codec.ts";
import type { Json } from "../../lib/json.ts";
import { STATE_CHARACTERS_MAX } from "../schemas/envelope.ts";
import { freshDurable, type NodeId, type Position } from "../../raft/model/types.ts";
import type { Files } from "../ports.ts";
import { encodeStateFile, freshMemory, Store } from "./store.ts";

const path = "/meta/state.json";

function memoryFiles(): Files {
  const kept = new Map<string, string>();
  return {
    read: (_call, path) => Promise.resolve(kept.get(path) ?? null),
    writeDurably: (_call, path, text) => {
      kept.set(path, text);
      return Promise.resolve();
    },
  };
}

Deno.test("a promised set of 20,000 intervals is read back after a restart", async () => {
  const files = memoryFiles();
  const gaps = Array.from({ length: 20_000 }, (_, n) => `${4e9 + 3 * n}-${4e9 + 3 * n + 1}`);
  const promised = `11111111-2222-3333-4444-555555555555:${gaps.join(":")}` as Position;
  const store = await Store.open(files, path, { member: "m" });
  await store.saveDurable({ ...freshDurable("m"), term: 7, promised });
  await store.remember({ errant: promised });
  const again = await Store.open(files, path, { member: "other" });
  assert.deepEqual(again.current, store.current);
  assert.equal(again.current.durable.promised, promised);
});

Deno.test("a state that could not be read back is not written", async () => {
  const files = memoryFiles();
  const store = await Store.open(files, path, { member: "m" });
  const promised = "x".repeat(STATE_CHARACTERS_MAX) as Position;
  const saved = store.saveDurable({ ...freshDurable("m"), promised });
  await assert.rejects(saved, /Cannot write a state of \d+ characters; the limit is 4194304/);
  const again = await Store.open(files, path, { member: "other" });
  assert.equal(again.current.durable.promised, "");
});

Deno.test("the error for a damaged state says to join again, not to restore the file", async () => {
  const files: Files = { ...memoryFiles(), read: () => Promise.resolve("{") };
  await assert.rejects(
    Store.open(files, path, { member: "m" }),
    /^Error: Cannot use state file "\/meta\/state\.json": .* Do not restore an older copy.*"xenon join --replace"/,
  );
});

Deno.test("a state file of the first release has no restart risks and no relay log position", async () => {
  const { forgets: _, relayLog: __, bootstrap: founding, ...first } = freshDurable("m");
  const payload: unknown = {
    durable: { ...first, founding },
    memory: { errant: "", monitor: null },
  };
  const text = encodeState(payload as Json);
  const files = memoryFiles();
  await files.writeDurably("test", path, text);
  const store = await Store.open(files, path, { member: "other" });
  assert.deepEqual(store.current.durable, freshDurable("m"));
  const forgets = { process: null, host: "sync_relay_log=10000 loses received transactions" };
  const relayLog = { name: "/var/lib/mysql/relay", file: 3 };
  const bootstrap = { cluster: "c", coordinator: "a:1" as NodeId, members: [] };
  const written = memoryFiles();
  await (await Store.open(written, path, { member: "m" })).saveDurable({
    ...freshDurable("m"),
    forgets,
    relayLog,
    bootstrap,
  });
  const again = await Store.open(written, path, { member: "other" });
  assert.deepEqual(again.current.durable.forgets, forgets);
  assert.deepEqual(again.current.durable.relayLog, relayLog);
  assert.deepEqual(again.current.durable.bootstrap, bootstrap);
});

Deno.test("a file of any version is read with its record, and written as version 3", async () => {
  const id = "a:1" as NodeId;
  const reduced = { leader: id, term: 1, k: 0, servers: [id], since: 0 };
  const members = [{ id, member: "m", kind: "voter" }] as const;
  const durable = {
    ...freshDurable("m"),
    membership: { cluster: "c", epoch: 1, members, reduced },
  };
  const { payload } = JSON.parse(encodeStateFile({ durable, memory: freshMemory }));
  for (const version of [1, 2, 3]) {
    const files = memoryFiles();
    await files.writeDurably("test", path, encodeState(payload, version));
    const store = await Store.open(files, path, { member: "other" });
    assert.deepEqual(store.current.durable, durable);
    await store.remember({ stopped: true });
    assert.equal(JSON.parse(await files.read("test", path) ?? "").version, 3);
  }
});

const uuidOf = (n: number) => `${String(n).padStart(8, "0")}-2222-3333-4444-555555555555`;
const manyUuids = Array.from({ length: 1_000 }, (_, n) => `${uuidOf(n)}:1`).join(",");
const recordUpTo = (last: number) => `${manyUuids},${uuidOf(1_000)}:1-${last}` as Position;

async function storeWithRecord() {
  const files = memoryFiles();
  const lengths: number[] = [];
  const writeDurably: Files["writeDurably"] = (call, path, text) => {
    lengths.push(text.length);
    return files.writeDurably(call, path, text);
  };
  const store = await Store.open({ ...files, writeDurably }, path, { member: "m" });
  await store.saveRecord("committed", recordUpTo(2));
  lengths.length = 0;
  const reopened = async () => (await Store.open(files, path, { member: "other" })).current.durable;
  return { files, store, lengths, reopened };
}

Deno.test("a growing record takes a small write, and is read back whole", async () => {
  const { store, lengths, reopened } = await storeWithRecord();
  for (const last of [5, 900]) {
    await store.saveRecord("committed", recordUpTo(last));
    assert.equal((await reopened()).committed, recordUpTo(last));
  }
  assert.ok(Math.max(...lengths) < 400, `${lengths}`);
});

Deno.test("a record that shrinks or is removed does not return after a restart", async () => {
  const { store, reopened } = await storeWithRecord();
  await store.saveRecord("committed", recordUpTo(9));
  await store.saveRecord("committed", manyUuids as Position);
  assert.equal((await reopened()).committed, manyUuids);
  await store.saveRecord("committed", recordUpTo(9));
  await store.saveDurable(freshDurable("m"));
  assert.equal((await reopened()).committed, undefined);
});

Deno.test("a record that returns to the state file's value does not grow again at a restart", async () => {
  const { store, reopened } = await storeWithRecord();
  const { durable } = store.current;
  await store.saveRecord("committed", recordUpTo(9));
  await store.saveDurable(durable);
  assert.equal((await reopened()).committed, recordUpTo(2));
});

Deno.test("a record survives later writes of the state file, also one that is in progress", async () => {
  const { store, reopened } = await storeWithRecord();
  await store.saveRecord("committed", recordUpTo(5));
  await store.remember({ stopped: true });
  assert.equal((await reopened()).committed, recordUpTo(5));
  await Promise.all([
    store.remember({ stopped: false }),
    store.saveRecord("committed", recordUpTo(6)),
  ]);
  assert.equal((await reopened()).committed, recordUpTo(6));
});

Deno.test("the state file is never more than 600 records behind", async () => {
  const { store, lengths } = await storeWithRecord();
  for (let last = 3; last < 604; last++) await store.saveRecord("committed", recordUpTo(last));
  assert.equal(lengths.findIndex((length) => length > manyUuids.length), 600);
});

Deno.test("a damaged file of records stops the agent, and its removal keeps the state file", async () => {
  const { files, store, reopened } = await storeWithRecord();
  await store.saveRecord("committed", recordUpTo(5));
  await files.writeDurably("test", `${path}.records`, "{");
  await assert.rejects(
    reopened(),
    /"\/meta\/state\.json\.records": it is damaged.*Delete this file/,
  );
  const read: Files["read"] = (call, name) =>
    name === path ? files.read(call, name) : Promise.resolve(null);
  const { durable } = (await Store.open({ ...files, read }, path, { member: "other" })).current;
  assert.deepEqual([durable.member, durable.committed], ["m", recordUpTo(2)]);
});

/** The store of 0.10.0 wrote these two files. Never edit them: if they no longer open, fix the reader. */
const storedState = `{
  "version": 3,
  "checksum": "55908e583535e36e0ed89112343a4186d8798b6028cd0030d44497ead3199f9a",
  "payload": {
    "durable": {
      "term": 7,
      "votedFor": null,
      "membership": null,
      "member": "m",
      "promised": "",
      "lastLeader": null,
      "checked": [],
      "resigned": 0,
      "disabled": false,
      "pause": null,
      "uncertain": null,
      "incarnation": null,
      "forgets": {
        "process": null,
        "host": null
      },
      "relayLog": null,
      "origin": "",
      "founding": null,
      "committed": "11111111-2222-3333-4444-555555555555:1-2",
      "heard": "11111111-2222-3333-4444-555555555555:1-3"
    },
    "memory": {
      "errant": "",
      "errantRecord": {
        "uuid": "",
        "baseline": null,
        "accepted": "",
        "harmless": "",
        "memory": "",
        "data": "",
        "unreadable": "",
        "skipped": "",
        "cleared": "",
        "removed": "",
        "tables": [],
        "scope": "tables",
        "details": []
      },
      "monitor": null,
      "stopped": false,
      "disabledUntil": null,
      "switchover": null,
      "purge": null,
      "semiSyncCheck": true,
      "adoption": null,
      "threads": null,
      "hold": null
    }
  }
}
`;
const storedRecords = `{
  "version": 1,
  "checksum": "34d083d4c3edc102df67b0968c11426f87049e4a5c31c11d0ded25c55609f347",
  "payload": {
    "state": "4e8240614a4e681b3a69f5b7f139fd7ec224ecb696cbb984631fc1328f82d8ec",
    "added": {
      "committed": "11111111-2222-3333-4444-555555555555:3-8",
      "heard": "11111111-2222-3333-4444-555555555555:4-9"
    }
  }
}
`;

Deno.test("the file of records of 0.10.0 extends both records of its state file", async () => {
  const files = memoryFiles();
  await files.writeDurably("test", "/meta/state.json", storedState);
  await files.writeDurably("test", "/meta/state.json.records", storedRecords);
  const { durable } = (await Store.open(files, path, { member: "other" })).current;
  const uuid = "11111111-2222-3333-4444-555555555555";
  assert.deepEqual([durable.member, durable.term], ["m", 7]);
  assert.deepEqual([durable.committed, durable.heard], [`${uuid}:1-8`, `${uuid}:1-9`]);
});
