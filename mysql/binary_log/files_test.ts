import assert from "node:assert/strict";
import { dirname } from "node:path";
import { DeletedLogFinder, newestLogFile, realIndex } from "./files.ts";

function baseIn(stack: DisposableStack): string {
  const remove = (path: string) => Deno.removeSync(path, { recursive: true });
  return `${stack.adopt(Deno.makeTempDirSync(), remove)}/log`;
}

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

Deno.test("newestLogFile() lists a directory once for calls that overlap, and again after a change", async () => {
  using stack = new DisposableStack();
  const base = baseIn(stack);
  const { readDir } = Deno;
  stack.defer(() => void (Deno.readDir = readDir));
  let listings = 0;
  Deno.readDir = (path) => (listings++, readDir(path));
  Deno.writeTextFileSync(`${base}.000001`, "");
  Deno.utimeSync(dirname(base), 1, 1);
  await Promise.all([newestLogFile(base), newestLogFile(base)]);
  Deno.writeTextFileSync(`${base}.000001`, "12");
  assert.deepEqual([await newestLogFile(base), listings], ["log.000001:2 of 1", 1]);
  Deno.writeTextFileSync(`${base}.000009`, "1");
  assert.deepEqual([await newestLogFile(base), listings], ["log.000009:1 of 2", 2]);
});

Deno.test("a deleted file among many is found within a few calls, and forgotten after a purge", async () => {
  using stack = new DisposableStack();
  const base = baseIn(stack);
  const paths = Array.from({ length: 500 }, (_, at) => `${base}.${100_001 + at}`);
  const writeIndex = (from: number) =>
    Deno.writeTextFileSync(`${base}.index`, `${paths.slice(from).join("\n")}\n`);
  for (const path of paths.toSpliced(9, 1)) Deno.writeTextFileSync(path, "?bin");
  writeIndex(0);
  const finder = new DeletedLogFinder();
  const find = async () => (await finder.find(`${base}.index`, base))?.path;
  assert.deepEqual([await find(), await find(), await find()], [undefined, undefined, paths[9]]);
  writeIndex(5);
  assert.equal(await find(), paths[9]);
  writeIndex(10);
  assert.equal(await find(), undefined);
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
