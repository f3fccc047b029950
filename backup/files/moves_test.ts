import assert from "node:assert/strict";
import type { Phase, RebuildCheckpoint } from "../rebuild/checkpoint.ts";
import { memoryDirectories } from "../../tests/fakes/directories.ts";
import { installCopy, moveOld, removeCopy, removeOld, restoreOld, targetOf } from "./moves.ts";

const checkpoint: RebuildCheckpoint = {
  phase: "movingAside",
  method: "clone",
  donor: { id: "b:1", mysql: { host: "b", port: 1 }, version: "8.0.36", dataBytes: 1 },
  wanted: "",
  locations: [
    { role: "data", directory: "/db/data", names: null },
    { role: "redo", directory: "/fast/redo", names: ["#innodb_redo"] },
    { role: "undo", directory: "/db/data/undo", names: ["undo_\\d+"] },
  ],
  owner: { uid: 0, gid: 0 },
  holding: ".xenon-old-1",
  work: ".xenon-job-1",
  ran: true,
  keepOld: false,
  member: true,
  binaryLog: null,
  gtids: null,
};

const before = {
  "/db/data/ibdata1": "old",
  "/db/data/shop/a.ibd": "old",
  "/db/data/undo/undo_001": "old",
  "/fast/redo/#innodb_redo/1": "old",
  "/fast/redo/notes.txt": "somebody else's",
};

const copied = {
  [`${targetOf(checkpoint)}/ibdata1`]: "new",
  [`${targetOf(checkpoint)}/undo_001`]: "new",
  [`${targetOf(checkpoint)}/#innodb_redo/1`]: "new",
};

Deno.test("the old data is moved, replaced by the copy, and deleted at the end", async () => {
  const disk = memoryDirectories({ ...before, ...copied });
  assert.deepEqual(await moveOld(disk, checkpoint), [
    "/db/data/.xenon-old-1",
    "/fast/redo/.xenon-old-1",
  ]);
  assert.equal(disk.files.get("/db/data/.xenon-old-1/undo/undo_001"), "old");
  assert.equal(disk.files.get("/fast/redo/notes.txt"), "somebody else's");
  await installCopy(disk, checkpoint);
  assert.equal(disk.files.get("/db/data/undo/undo_001"), "new");
  assert.equal(disk.files.get("/fast/redo/#innodb_redo/1"), "new");
  await removeOld(disk, checkpoint);
  assert.deepEqual([...new Set(disk.files.values())].sort(), ["new", "somebody else's"]);
});

Deno.test("a rollback restores every old file, wherever the rebuild was interrupted", async () => {
  for (let failMove = 1; failMove <= 6; failMove++) {
    const disk = memoryDirectories({ ...before, ...copied });
    let phase: Phase = "movingAside";
    disk.failMove = failMove;
    try {
      await moveOld(disk, checkpoint);
      phase = "placing";
      await installCopy(disk, checkpoint);
    } catch {
      // The journal holds the phase that had begun.
    }
    if (phase === "placing") await removeCopy(disk, checkpoint);
    await restoreOld(disk, checkpoint);
    assert.deepEqual(Object.fromEntries(disk.files), before, `move ${failMove} fails`);
  }
});

Deno.test("an interrupted rollback succeeds when retried", async () => {
  for (const failMove of [6, 7, 8, 9, 10]) {
    const disk = memoryDirectories({ ...before, ...copied });
    await moveOld(disk, checkpoint);
    await installCopy(disk, checkpoint);
    disk.failMove = failMove;
    let takenOut = false;
    for (let tries = 0; tries < 2; tries++) {
      try {
        if (!takenOut) await removeCopy(disk, checkpoint);
        takenOut = true;
        await restoreOld(disk, checkpoint);
      } catch {
        // The retry continues from the half that the journal records.
      }
    }
    assert.deepEqual(Object.fromEntries(disk.files), before, `move ${failMove} fails`);
  }
});

Deno.test("files that a server left in the emptied directories do not block a rollback", async () => {
  const disk = memoryDirectories({ ...before, ...copied });
  await moveOld(disk, checkpoint);
  disk.files.set("/db/data/ibdata1", "debris");
  disk.files.set("/fast/redo/#innodb_redo/1", "debris");
  await restoreOld(disk, checkpoint);
  assert.deepEqual(Object.fromEntries(disk.files), before);
});

Deno.test("each group of moves is synced before the next one starts", async () => {
  const disk = memoryDirectories({ ...before, ...copied });
  await moveOld(disk, checkpoint);
  assert.deepEqual([...disk.unsynced], []);
  await installCopy(disk, checkpoint);
  assert.deepEqual([...disk.unsynced], []);
  await removeCopy(disk, checkpoint);
  assert.deepEqual([...disk.unsynced], []);
  await restoreOld(disk, checkpoint);
  assert.deepEqual([...disk.unsynced], []);
});

Deno.test("the temporary file of a concurrent mysqld --help is not moved", async () => {
  const probe = "/db/data/mysqld_tmp_file_case_insensitive_test.lower-test";
  const disk = memoryDirectories({ [probe]: "" });
  assert.deepEqual(await moveOld(disk, checkpoint), []);
});
