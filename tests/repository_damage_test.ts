import assert from "node:assert/strict";
import { SyntheticPrimary } from "./lab/synthetic_primary.ts";
import { planRestore } from "../backup/restore/plan.ts";
import { findDamage, readCatalog, verifyObjects } from "../backup/repository/catalog_reader.ts";
import { Repository } from "../backup/repository/repository.ts";

/** A repository in which one object below the prefix has the right size and wrong content. */
async function corrupted(prefix: string) {
  const path = await Deno.makeTempDir();
  const repository = await Repository.open(
    { location: { kind: "directory", path }, keyFile: null, bytesPerSecond: 0 },
    { create: true },
  );
  const { store } = repository;
  using primary = new SyntheticPrimary(Date.now() - 3_600_000);
  await primary.addPieces(repository, 1);
  await primary.backUp(repository);
  await primary.addPieces(repository, 2);
  const key = (await Array.fromAsync(store.list(prefix), ({ key }) => key)).sort().at(-1)!;
  const original = (await store.get(key))!;
  await store.put(key, original.map((byte) => byte ^ 1));
  const catalog = await readCatalog(repository);
  return {
    store,
    key,
    original,
    verify: () => Array.fromAsync(verifyObjects(repository, catalog)),
    damaged: async () => (await findDamage(repository, catalog)).objects,
    plan: () =>
      planRestore(repository, { target: { kind: "latest" }, history: null, backup: null }),
    [Symbol.asyncDispose]: () => Deno.remove(path, { recursive: true }),
  };
}

for (const prefix of ["binlog/", "backups/"]) {
  Deno.test(`a corrupt object in ${prefix} counts as missing until it verifies again`, async () => {
    await using scene = await corrupted(prefix);
    await scene.verify();
    assert.deepEqual(await scene.damaged(), [scene.key]);
    await assert.rejects(scene.plan(), /Missing or damaged objects/);
    await scene.store.put(scene.key, scene.original);
    await scene.verify();
    assert.deepEqual(await scene.damaged(), []);
    await scene.plan();
  });
}

Deno.test("verifyObjects() reports damage that it cannot record", async () => {
  await using scene = await corrupted("binlog/");
  scene.store.put = () => Promise.reject(new Error("read-only"));
  const result = (await scene.verify()).find(({ problem }) => problem !== null);
  assert.match(result?.warning ?? "", /Cannot record .*read-only/);
});

Deno.test("verifyObjects() records neither a failed read nor a single wrong one", async () => {
  await using scene = await corrupted("binlog/");
  const get = scene.store.get.bind(scene.store);
  scene.store.get = (key) => key === scene.key ? Promise.reject(new Error("timeout")) : get(key);
  await assert.rejects(scene.verify(), /timeout/);
  let reads = 0;
  scene.store.get = (key) =>
    key === scene.key && reads++ > 0 ? Promise.resolve(scene.original) : get(key);
  await scene.verify();
  assert.deepEqual(await scene.damaged(), []);
});
