import assert from "node:assert/strict";
import { DeletedLogFinder, realIndex } from "../mysql/binary_log/files.ts";

Deno.test("only an index that was read before counts as deleted", async () => {
  const directory = await Deno.makeTempDir();
  const finder = new DeletedLogFinder();
  const base = `${directory}/log`;
  const find = async () => (await finder.find(`${base}.index`, base))?.kind;
  try {
    assert.equal(await find(), undefined);
    await Deno.writeTextFile(`${base}.index`, "./log.000001\n");
    assert.equal(await find(), "current");
    await Deno.writeTextFile(`${base}.000001`, "?bin");
    assert.equal(await find(), undefined);
    await Deno.remove(`${base}.index`);
    assert.equal(await find(), "index");
  } finally {
    await Deno.remove(directory, { recursive: true });
  }
});

Deno.test("a leftover file of the reported name is not taken for the index", async () => {
  const directory = await Deno.makeTempDir();
  const reported = `${directory}/log.index`;
  const real = `${directory}/log.idx`;
  try {
    await Deno.writeTextFile(real, "./log.000002\n");
    assert.equal(await realIndex(reported, real), real);
    for (const leftover of ["", "./log.000001\n"]) {
      await Deno.writeTextFile(reported, leftover);
      assert.equal(await realIndex(reported, "log.idx"), real);
    }
    for (const option of ["", "log", "log.index", "logs.d/log", "log.pending"]) {
      assert.equal(await realIndex(reported, option), reported, option);
    }
  } finally {
    await Deno.remove(directory, { recursive: true });
  }
});
