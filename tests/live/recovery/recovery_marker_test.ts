/** A repository whose repository.json is missing or damaged. */
import assert from "node:assert/strict";
import { planRestore } from "../../../backup/restore/plan.ts";
import { readCatalog, verifyObjects } from "../../../backup/repository/catalog_reader.ts";
import { backupSchema } from "../../../backup/repository/records.ts";
import { Repository } from "../../../backup/repository/repository.ts";
import { markerKey } from "../../../backup/repository/store.ts";
import { SyntheticPrimary } from "../../lab/synthetic_primary.ts";
import { TemporaryDirectory } from "../support/lab.ts";
import { skippable, whyMissing } from "../../programs.ts";
import { latest, requestFor } from "./recovery_lab.ts";
import { shell } from "./repository_steps.ts";

async function filled(path: string, key: string | null) {
  await shell(`age-keygen -o ${path}/key; age-keygen -o ${path}/other`, "/");
  const open = (name: string | null, options: Parameters<typeof Repository.open>[1] = {}) =>
    Repository.open({
      location: { kind: "directory", path },
      keyFile: name && `${path}/${name}`,
      bytesPerSecond: 0,
    }, options);
  const original = await open(key, { create: true });
  using primary = new SyntheticPrimary(Date.now() - 3_600_000);
  await primary.addPieces(original, 1);
  await primary.backUp(original);
  await primary.addPieces(original, 2);
  return { original, open };
}

for (const key of [null, "key"]) {
  for (const state of ["missing", "damaged"]) {
    Deno.test({
      ...skippable(
        `a ${state} marker is derived, ${key ? "with" : "without"} encryption`,
        whyMissing("age"),
      ),
      async fn() {
        using directory = new TemporaryDirectory();
        const { original, open } = await filled(directory.path, key);
        if (state === "missing") await original.store.remove(markerKey);
        else await original.store.put(markerKey, new Uint8Array());
        const derived = await open(key, { withoutMarker: true });
        const { warnings } = await planRestore(derived, requestFor(latest));
        assert.match(warnings[0]!, new RegExp(`is ${state} .*xenon backup verify`));
        await assert.rejects(open(key ? null : "key", { create: true }), /encrypted/);
        await assert.rejects(open(key), /xenon backup verify/);
        // Another key does not get into the marker.
        await open(key && "other", { create: true });
        const repaired = await open(key);
        assert.equal(repaired.id, derived.id);
        assert.deepEqual(repaired.firstRecipients, original.firstRecipients);
        for await (const { problem } of verifyObjects(repaired, await readCatalog(repaired))) {
          assert.equal(problem, null);
        }
        await assert.rejects(original.assertPresent(), /opened again/);
      },
    });
  }
}

Deno.test({
  ...skippable("if no record names the keys, only a working one is recorded", whyMissing("age")),
  async fn() {
    using directory = new TemporaryDirectory();
    const { original, open } = await filled(directory.path, "key");
    for await (const { key } of original.store.list("catalog/backups/")) {
      await original.write(key, {
        ...await original.require(backupSchema, key),
        recipients: undefined,
      });
    }
    await original.store.remove(markerKey);
    await assert.rejects(open(null, { withoutMarker: true }), /add --key-file/);
    await assert.rejects(open("other", { create: true }), /needs a key/);
    await open("key", { create: true });
    assert.deepEqual((await open("key")).firstRecipients, original.firstRecipients);
  },
});
