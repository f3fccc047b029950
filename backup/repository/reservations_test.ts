import assert from "node:assert/strict";
import { backup, catalog } from "../../tests/fakes/catalog.ts";
import { FrozenTime } from "../../tests/fakes/frozen_time.ts";
import { keys } from "./records.ts";
import { reservedBackups, reserveForRestore } from "./reservations.ts";
import type { Store } from "./store.ts";

const hourMs = 3_600_000;
const restored = backup(10);

/** A repository with one backup, whose objects are empty and have the times of a fake clock. */
function setUp(time: FrozenTime) {
  const writtenAt = new Map([[keys.backupRecord(restored), time.now()]]);
  const store: Store = {
    get: (key) => Promise.resolve(writtenAt.has(key) ? new Uint8Array() : null),
    put: (key) => Promise.resolve(writtenAt.set(key, time.now()).has(key)),
    remove: (key) => Promise.resolve(void writtenAt.delete(key)),
    async *list(prefix) {
      for (const [key, modifiedAt] of writtenAt) {
        if (key.startsWith(prefix)) yield { key, modifiedAt, bytes: 0 };
      }
    },
  };
  const warnings: string[] = [];
  return {
    store,
    warnings,
    reserve: () => reserveForRestore({ store }, restored, (message) => warnings.push(message)),
    reserved: () =>
      reservedBackups({ store }, catalog({ backups: [restored] }), { now: time.now() }),
  };
}

Deno.test("a restore of many hours keeps its reservation until it ends", async () => {
  using time = new FrozenTime();
  const { reserve, reserved, warnings } = setUp(time);
  const reservation = await reserve();
  await time.advance(30 * hourMs);
  assert.deepEqual(await reserved(), [restored.name]);
  await reservation[Symbol.asyncDispose]();
  await time.advance(hourMs);
  assert.deepEqual(await reserved(), []);
  assert.deepEqual(warnings, []);
});

Deno.test("a reservation outlasts a short outage of the repository, and returns after a long one", async () => {
  using time = new FrozenTime();
  const { store, reserve, reserved, warnings } = setUp(time);
  await using _reservation = await reserve();
  const { put } = store;
  store.put = () => Promise.reject(new Error("Service Unavailable"));
  await time.advance(hourMs / 2);
  assert.deepEqual(await reserved(), [restored.name]);
  assert.match(warnings[0] ?? "", /^retention may delete the backup b10 .*Service Unavailable/);
  await time.advance(hourMs);
  assert.deepEqual(await reserved(), []);
  store.put = put;
  await time.advance(hourMs / 2);
  assert.deepEqual(await reserved(), [restored.name]);
});

Deno.test("a reservation follows the clock of the storage, and one from the future lapses", async () => {
  using time = new FrozenTime();
  const { store, reserve } = setUp(time);
  await using _reservation = await reserve();
  const reserved = (own: number, storage: number) =>
    reservedBackups(
      { store },
      catalog({ backups: [restored] }),
      { now: time.now() + own, storeNow: time.now() + storage },
    );
  for (const offsetMs of [9 * hourMs, -9 * hourMs]) {
    assert.deepEqual(await reserved(offsetMs, 0), [restored.name]);
    assert.deepEqual(await reserved(0, offsetMs), [restored.name]);
    assert.deepEqual(await reserved(offsetMs, offsetMs), []);
  }
});
