import assert from "node:assert/strict";
import { makeDirectories } from "./server_directories.ts";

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
