import assert from "node:assert/strict";
import { relative } from "node:path";
import { RelayLogFiles } from "./relay_log_files.ts";

function relayLog() {
  const directory = Deno.makeTempDirSync();
  for (const name of ["logs", "lists"]) Deno.mkdirSync(`${directory}/${name}`);
  const files = new RelayLogFiles(`${directory}/logs/relay`, `${directory}/lists/relay.index`);
  const pathOf = (number: number) => `${directory}/logs/relay.${String(number).padStart(6, "0")}`;
  return {
    [Symbol.dispose]: () => Deno.removeSync(directory, { recursive: true }),
    write: (...numbers: number[]) =>
      numbers.forEach((number) => Deno.writeTextFileSync(pathOf(number), "x", { append: true })),
    /** As MySQL does it, by a rename. */
    replaceIndex() {
      Deno.writeTextFileSync(`${directory}/lists/new`, "relay.000001\n");
      Deno.renameSync(`${directory}/lists/new`, `${directory}/lists/relay.index`);
    },
    remove: (...numbers: number[]) => numbers.forEach((number) => Deno.removeSync(pathOf(number))),
    sync: async () => (await files.sync()).map((path) => relative(directory, path)),
    async syncedNumbers() {
      return (await this.sync()).flatMap((path) => /\d+$/.exec(path) ?? []).map(Number);
    },
  };
}

Deno.test("a relay log is synced with its index and directories, and only after a change", async () => {
  using log = relayLog();
  assert.deepEqual(await log.sync(), []);
  for (let round = 0; round < 2; round++) {
    log.write(1);
    assert.deepEqual(await log.sync(), ["logs/relay.000001", "logs", "lists/relay.index", "lists"]);
    assert.deepEqual(await log.sync(), []);
  }
});

Deno.test("the index and the directories are synced again only after they have changed", async () => {
  using log = relayLog();
  const others = ["logs", "lists/relay.index", "lists"];
  log.replaceIndex();
  log.write(1);
  assert.deepEqual(await log.sync(), ["logs/relay.000001", ...others]);
  log.write(1);
  assert.deepEqual(await log.sync(), ["logs/relay.000001"]);
  log.write(2);
  assert.deepEqual(await log.sync(), ["logs/relay.000001", "logs/relay.000002", ...others]);
  // The new file was seen before the index listed it.
  log.replaceIndex();
  log.write(2);
  assert.deepEqual(await log.sync(), ["logs/relay.000002", ...others]);
});

Deno.test("the sync follows rotations, purges and resets", async () => {
  using log = relayLog();
  log.write(1, 2, 3, 4, 5);
  assert.deepEqual(await log.syncedNumbers(), [2, 3, 4, 5]);
  log.write(6, 7, 8, 9, 10);
  assert.deepEqual(await log.syncedNumbers(), [5, 6, 7, 8, 9, 10]);
  log.remove(1, 2, 3, 4, 5, 6, 7, 8, 9, 10);
  log.write(999_999);
  assert.deepEqual(await log.syncedNumbers(), [999_999]);
  log.write(1_000_000);
  assert.deepEqual(await log.syncedNumbers(), [999_999, 1_000_000]);
  log.remove(999_999, 1_000_000);
  log.write(1, 2);
  assert.deepEqual(await log.syncedNumbers(), [1, 2]);
  log.write(2);
  assert.deepEqual(await log.syncedNumbers(), [2]);
});
