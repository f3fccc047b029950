/** The periodic work on a real repository in a directory. */
import assert from "node:assert/strict";
import { setFlagsFromString } from "node:v8";
import { runInNewContext } from "node:vm";
import { maintain } from "../backup/archive/maintenance.ts";
import { piecesOf } from "../backup/archive/pieces.ts";
import { readIndex } from "../backup/repository/catalog_index.ts";
import { CatalogReader, readCatalog } from "../backup/repository/catalog_reader.ts";
import { keys } from "../backup/repository/records.ts";
import { Repository } from "../backup/repository/repository.ts";
import { SyntheticPrimary } from "./lab/synthetic_primary.ts";

const hourMs = 3_600_000;
const dayMs = 24 * hourMs;

/** Two backups, with several segments between them. */
async function filled(primary: SyntheticPrimary): Promise<Repository> {
  const location = { kind: "directory", path: `${primary.directory}/repository` } as const;
  await Deno.mkdir(location.path);
  const settings = { location, keyFile: null, bytesPerSecond: 0 };
  const repository = await Repository.open(settings, { create: true });
  await primary.addPieces(repository, 1);
  await primary.backUp(repository);
  await primary.addPieces(repository, 50);
  await primary.backUp(repository);
  return repository;
}

function beforeEachRead(action: (earlier: readonly WeakRef<object>[]) => unknown): Disposable {
  const { read } = CatalogReader.prototype;
  const earlier: WeakRef<object>[] = [];
  CatalogReader.prototype.read = async function (options) {
    await action(earlier);
    const catalog = await read.call(this, options);
    earlier.push(new WeakRef(catalog.histories));
    return catalog;
  };
  return { [Symbol.dispose]: () => void (CatalogReader.prototype.read = read) };
}

Deno.test("what is written during a long inspection is not taken for the future", async () => {
  using primary = new SyntheticPrimary(Date.now() - 3 * dayMs);
  const repository = await filled(primary);
  const [oldest] = (await readCatalog(repository)).backups;
  const upload = "backups/2026-01-01T00-00-00Z.00000000/data.000000";
  for (const key of [keys.restoreReservation(oldest!, "restore"), upload]) {
    await repository.store.put(key, new Uint8Array());
  }
  using restore = new DisposableStack();
  restore.defer(() => Reflect.deleteProperty(performance, "now"));
  using _reads = beforeEachRead((earlier) => {
    const endedAt = performance.now() + 2 * dayMs;
    if (earlier.length === 0) performance.now = () => endedAt;
  });
  const now = Date.now() - 2 * dayMs;
  const policy = { keepCount: 1, keepDays: 0 };
  const { expired, error } = await maintain(repository, { history: 1, policy, now, storeNow: now });
  assert.deepEqual([expired, error], [[], null]);
  assert.notEqual(await repository.store.get(upload), null);
});

Deno.test("no catalog is held while the next one is read", async () => {
  setFlagsFromString("--expose-gc");
  const collectGarbage = runInNewContext("gc");
  using primary = new SyntheticPrimary(Date.now() - 3 * dayMs);
  const repository = await filled(primary);
  const pieces = piecesOf(repository, (await readCatalog(repository)).segments);
  const key = repository.partKey((await Array.fromAsync(pieces))[0]!.key, 0);
  await repository.store.put(key, (await repository.store.get(key))!.map((byte) => ~byte));
  const held: number[] = [];
  using _reads = beforeEachRead(async (earlier) => {
    // A weak reference keeps its target until the current task ends.
    await new Promise((resolve) => setTimeout(resolve));
    collectGarbage();
    held.push(earlier.filter((catalog) => catalog.deref() !== undefined).length);
  });
  const policy = { keepCount: 0, keepDays: 0 };
  const { damage } = await maintain(repository, { history: 1, policy, now: Date.now() });
  assert.deepEqual(damage.objects, [key]);
  assert.deepEqual(new Set(held), new Set([0]));
});

Deno.test("a repository without an index gets one before its objects are listed", async () => {
  using primary = new SyntheticPrimary(Date.now() - 3 * dayMs);
  const repository = await filled(primary);
  const { store } = repository;
  assert.deepEqual(await readIndex(store), []);
  const list = store.list.bind(store);
  const indexFiles: number[] = [];
  store.list = async function* (prefix, isKnown) {
    if (prefix.startsWith("binlog/")) indexFiles.push((await readIndex(store)).length);
    yield* list(prefix, isKnown);
  };
  const policy = { keepCount: 0, keepDays: 0 };
  assert.equal((await maintain(repository, { history: 1, policy, now: Date.now() })).error, null);
  assert.equal(indexFiles[0], 1);
});
