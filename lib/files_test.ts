import assert from "node:assert/strict";
import { readdirSync } from "node:fs";
import { isExhaustion } from "./errno.ts";
import { makeOpenDirectory, replaceInPlace, unlessInaccessible, writeAtomically } from "./files.ts";

Deno.test("new directories can be entered by others despite a strict umask", () => {
  const root = Deno.makeTempDirSync();
  const umask = Deno.umask(0o077);
  try {
    makeOpenDirectory(`${root}/work/restore`);
    const modeOf = (path: string) => Deno.statSync(`${root}${path}`).mode! & 0o777;
    assert.deepEqual(["", "/work", "/work/restore"].map(modeOf), [0o700, 0o755, 0o755]);
  } finally {
    Deno.umask(umask);
    Deno.removeSync(root, { recursive: true });
  }
});

Deno.test("a write sets or keeps the mode, and leaves no temporary file", async () => {
  const directory = Deno.makeTempDirSync();
  const path = `${directory}/file`;
  const link = `${directory}/link`;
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

Deno.test("only an error about the path counts as an inaccessible path", () => {
  const failing = (message: string) => () => assert.fail(new Error(message));
  assert.equal(unlessInaccessible(failing("No such process (os error 3): readfile")), null);
  assert.equal(unlessInaccessible(() => Deno.readTextFileSync("/nonexistent/file")), null);
  assert.throws(
    () => unlessInaccessible(failing("Too many open files (os error 24)")),
    isExhaustion,
  );
});

Deno.test("replaceInPlace() keeps a byte order mark, and adds no second one", async () => {
  const path = await Deno.makeTempFile();
  try {
    await Deno.writeTextFile(path, "\ufeffa");
    for (const text of ["b", "\ufeffb"]) {
      await replaceInPlace(path, text);
      assert.deepEqual([...await Deno.readFile(path)], [0xef, 0xbb, 0xbf, 0x62]);
    }
  } finally {
    await Deno.remove(path);
  }
});
