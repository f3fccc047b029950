import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { gzipSync } from "node:zlib";
import { linesOf } from "./lines.ts";

function isOpen(path: string): boolean {
  return [...Deno.readDirSync("/proc/self/fd")].some(({ name }) => {
    try {
      return Deno.readLinkSync(`/proc/self/fd/${name}`) === path;
    } catch {
      // The descriptor of the listing itself is closed by now.
      return false;
    }
  });
}

for (const suffix of [".log", ".log.gz"]) {
  Deno.test(`a ${suffix} file is closed when the loop over its lines ends early`, async () => {
    const path = Deno.realPathSync(Deno.makeTempFileSync({ suffix }));
    using cleanup = new DisposableStack();
    cleanup.defer(() => Deno.removeSync(path));
    const bytes = new TextEncoder().encode(`first\n${randomBytes(1024 ** 2).toString("hex")}`);
    Deno.writeFileSync(path, suffix.endsWith(".gz") ? gzipSync(bytes) : bytes);
    for await (const line of linesOf(path)) {
      assert.deepEqual([line, isOpen(path)], ["first", true]);
      break;
    }
    assert.equal(isOpen(path), false);
  });

  Deno.test(`a missing ${suffix} file is an error`, async () => {
    await assert.rejects(Array.fromAsync(linesOf(`/nonexistent/error${suffix}`)), /ENOENT/);
  });
}
