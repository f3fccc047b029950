import assert from "node:assert/strict";
import { DeletedLogFinder, newestLogFile, realIndex } from "./files.ts";

Deno.test("newestLogFile() returns the size of the file with the highest number", async () => {
  const directory = Deno.makeTempDirSync({ prefix: "xenon-log-" });
  const write = (name: string, text: string) =>
    Deno.writeTextFileSync(`${directory}/${name}`, text);
  try {
    const base = `${directory}/db.log`;
    await assert.rejects(newestLogFile(base), /^Error: Cannot find the files of the binary log/);
    await assert.rejects(newestLogFile(`${directory}/absent/binlog`), Deno.errors.NotFound);
    for (const name of ["db.log.index", "db.log.999998", "db-log.9999999", "db.log.1.bak"]) {
      write(name, "other");
    }
    write("db.log.999999", "12345678");
    assert.equal(await newestLogFile(base), "db.log.999999:8 of 2");
    write("db.log.1000000", "123");
    assert.equal(await newestLogFile(base), "db.log.1000000:3 of 3");
    write("db.log.1000000", "1234");
    assert.equal(await newestLogFile(base), "db.log.1000000:4 of 3");
  } finally {
    Deno.removeSync(directory, { recursive: true });
  }
});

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
