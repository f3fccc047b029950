import assert from "node:assert/strict";
import { makeOpenDirectory } from "./directories.ts";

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
