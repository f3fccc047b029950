import assert from "node:assert/strict";
import { writePrivate } from "./private_file.ts";

async function inFolder(test: (folder: string) => Promise<void>): Promise<void> {
  const folder = await Deno.makeTempDir({ prefix: "xenon-private-" });
  try {
    await test(folder);
  } finally {
    await Deno.remove(folder, { recursive: true });
  }
}

function namesIn(folder: string): readonly string[] {
  return [...Deno.readDirSync(folder)].map(({ name }) => name);
}

Deno.test("writePrivate() creates a private file and its directory", async () => {
  await inFolder(async (folder) => {
    const path = `${folder}/etc/xenon.toml`;
    await writePrivate(path, "text", { replace: false });
    assert.equal(await Deno.readTextFile(path), "text");
    assert.equal((await Deno.stat(path)).mode! & 0o777, 0o600);
    assert.deepEqual(namesIn(`${folder}/etc`), ["xenon.toml"]);
  });
});

Deno.test("writePrivate() overwrites only with replace, and leaves no temporary file", async () => {
  await inFolder(async (folder) => {
    const path = `${folder}/xenon.toml`;
    await Deno.writeTextFile(path, "old", { mode: 0o644 });
    await assert.rejects(writePrivate(path, "new", { replace: false }), /already exists/);
    assert.equal(await Deno.readTextFile(path), "old");
    assert.deepEqual(namesIn(folder), ["xenon.toml"]);
    await writePrivate(path, "new", { replace: true });
    assert.equal(await Deno.readTextFile(path), "new");
    assert.equal((await Deno.stat(path)).mode! & 0o777, 0o600, "the old mode is gone too");
  });
});

Deno.test("writePrivate() names the file that it could not write", async () => {
  await assert.rejects(
    writePrivate("/proc/nothing/xenon.toml", "text", { replace: false }),
    /Cannot write "\/proc\/nothing\/xenon\.toml"/,
  );
});
