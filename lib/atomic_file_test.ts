import assert from "node:assert/strict";
import { readdirSync } from "node:fs";
import { replaceInPlace, writeAtomically } from "./atomic_file.ts";

Deno.test("a write sets or keeps the mode, and leaves no temporary file", async () => {
  const directory = Deno.makeTempDirSync();
  const [path, link] = [`${directory}/file`, `${directory}/link`];
  const stored = () => [Deno.readTextFileSync(path), (Deno.statSync(path).mode ?? 0) & 0o777];
  try {
    await writeAtomically(path, "a", { replace: false });
    await assert.rejects(writeAtomically(path, "b", { replace: false }), Deno.errors.AlreadyExists);
    assert.deepEqual(stored(), ["a", 0o600]);
    await writeAtomically(path, "c", { mode: 0o666 });
    Deno.symlinkSync(path, link);
    await replaceInPlace(link, "d");
    assert.deepEqual(stored(), ["d", 0o666]);
    assert.deepEqual(readdirSync(directory).sort(), ["file", "link"]);
  } finally {
    Deno.removeSync(directory, { recursive: true });
  }
});
