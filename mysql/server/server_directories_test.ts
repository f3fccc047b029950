import assert from "node:assert/strict";
import { holdsNoData, isFull, isLittle, makeDirectories } from "./server_directories.ts";

Deno.test("directories missing after a boot are created for the data directory's owner", () => {
  const host = Deno.makeTempDirSync();
  const owner = Deno.uid() === 0 ? 12_345 : Deno.uid();
  const dataDirectory = `${host}/data`;
  Deno.mkdirSync(dataDirectory);
  if (Deno.uid() === 0) Deno.chownSync(dataDirectory, owner, owner);
  const paths = {
    dataDirectory,
    pidFile: `${host}/run/mysqld/mysqld.pid`,
    socket: `${host}/run/mysqld/mysqld.sock`,
    errorLog: `${host}/log/error.log`,
  };
  makeDirectories(paths);
  Deno.writeTextFileSync(paths.errorLog, "kept");
  // Like a log rotation that recreates the log for root.
  if (Deno.uid() === 0) Deno.chownSync(paths.errorLog, 0, 0);
  makeDirectories(paths);
  assert.equal(Deno.readTextFileSync(paths.errorLog), "kept");
  for (const path of [`${host}/run/mysqld`, `${host}/log`, paths.errorLog]) {
    assert.equal(Deno.statSync(path).uid, owner, path);
  }
  assert.throws(
    () => makeDirectories({ ...paths, pidFile: "/proc/mysqld/pid" }),
    /^Error: Cannot create the directory "\/proc\/mysqld", which mysqld needs$/,
  );
  Deno.removeSync(host, { recursive: true });
});

Deno.test("holdsNoData() ignores files left by a failed start", async () => {
  const directory = Deno.makeTempDirSync({ prefix: "xenon-data-" });
  try {
    assert.equal(await holdsNoData(`${directory}/absent`), true);
    for (const name of ["auto.cnf", "binlog.index"]) {
      Deno.writeTextFileSync(`${directory}/${name}`, "");
    }
    assert.equal(await holdsNoData(directory), true);
    Deno.writeTextFileSync(`${directory}/mysql.ibd`, "x");
    assert.equal(await holdsNoData(directory), false);
  } finally {
    Deno.removeSync(directory, { recursive: true });
  }
});

Deno.test("holdsNoData() recognizes the mysql directory of servers before 8.0", async () => {
  const directory = Deno.makeTempDirSync({ prefix: "xenon-data-" });
  try {
    Deno.mkdirSync(`${directory}/mysql`);
    assert.equal(await holdsNoData(directory), false);
  } finally {
    Deno.removeSync(directory, { recursive: true });
  }
});

Deno.test("isFull() checks the directory's file system", async () => {
  assert.equal(await isFull("/proc"), true, "a file system without any space of its own");
  const directory = Deno.makeTempDirSync({ prefix: "xenon-data-" });
  try {
    assert.equal(await isFull(directory), false);
  } finally {
    Deno.removeSync(directory, { recursive: true });
  }
});

Deno.test("a disk is nearly full with 5% free, or 1 GB if it is large", () => {
  const giga = 2 ** 30;
  assert.deepEqual([0.4, 0.6].map((left) => isLittle(left * giga, 10 * giga)), [true, false]);
  assert.deepEqual([0.9, 1.1].map((left) => isLittle(left * giga, 4_000 * giga)), [true, false]);
});
