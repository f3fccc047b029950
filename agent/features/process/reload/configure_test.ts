import assert from "node:assert/strict";
import { configureMember } from "./configure.ts";

Deno.test("another host can place secrets, but no command, path or second backup key", async () => {
  const directory = Deno.makeTempDirSync({ prefix: "xenon-configure-" });
  using cleanup = new DisposableStack();
  cleanup.defer(() => Deno.removeSync(directory, { recursive: true }));
  const path = `${directory}/xenon.toml`;
  Deno.writeTextFileSync(path, '[mysql]\npasswd = "former"\n');
  const check = () => Promise.resolve({ problems: [], warnings: [] });
  const call = (request: object) =>
    configureMember({ path, check, reload: check, logger: { write() {} } }, {
      settings: {},
      files: {},
      write: true,
      ...request,
    });
  const files = { "mysql.passwd-file": "new\n", "repository.key-file": "key\n" };
  Deno.writeTextFileSync(`${directory}/backup.key`, "left over");
  await call({ files, write: false });
  assert.equal([...Deno.readDirSync(directory)].length, 2);
  await call({ files });
  const keys = [...Deno.readDirSync(directory)].map(({ name }) => name)
    .filter((name) => name.startsWith("backup.key")).sort();
  assert.deepEqual(keys.map((name) => Deno.readTextFileSync(`${directory}/${name}`)), [
    "key\n",
    "left over",
  ]);
  assert.doesNotMatch(Deno.readTextFileSync(path), /former/);
  assert.equal(Deno.statSync(`${directory}/mysql.passwd`).mode, 0o100600);
  assert.deepEqual((await call({ files })).changed, []);
  await assert.rejects(call({ files: { "repository.key-file": "other" } }), /another key/);
  for (const key of ["repository.s3-credentials-command", "log.file", "rpc.secret-file"]) {
    await assert.rejects(call({ settings: { [key]: "/x" } }), /from another host/);
    await assert.rejects(call({ files: { [key]: "x" } }), /from another host/);
  }
});
