import assert from "node:assert/strict";
import { makeDirectories } from "./server_directories.ts";

Deno.test("what a boot has emptied is made again for whom the data belongs to", () => {
  const host = Deno.makeTempDirSync();
  const owner = Deno.uid() === 0 ? 12_345 : Deno.uid();
  const dataFolder = `${host}/data`;
  Deno.mkdirSync(dataFolder);
  if (Deno.uid() === 0) Deno.chownSync(dataFolder, owner, owner);
  const paths = {
    dataFolder,
    pidFile: `${host}/run/mysqld/mysqld.pid`,
    socket: `${host}/run/mysqld/mysqld.sock`,
    errorLog: `${host}/log/error.log`,
  };
  makeDirectories(paths);
  Deno.writeTextFileSync(paths.errorLog, "kept");
  // As a rotation does it that makes the new log for root.
  if (Deno.uid() === 0) Deno.chownSync(paths.errorLog, 0, 0);
  makeDirectories(paths);
  assert.equal(Deno.readTextFileSync(paths.errorLog), "kept");
  for (const path of [`${host}/run/mysqld`, `${host}/log`, paths.errorLog]) {
    assert.equal(Deno.statSync(path).uid, owner, path);
  }
  assert.throws(
    () => makeDirectories({ ...paths, pidFile: "/proc/mysqld/pid" }),
    /^Error: Cannot make the folder "\/proc\/mysqld", which mysqld needs$/,
  );
  Deno.removeSync(host, { recursive: true });
});
