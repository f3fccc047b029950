import assert from "node:assert/strict";
import { verificationOf } from "../../../../mysql/client/server_certificate.ts";
import { certificate } from "../../../../tests/fakes/mysqld/certificate.ts";
import { renewFiles } from "./generated_files.ts";

const centuryMs = 36_500 * 86_400_000;

Deno.test("only generated certificate files are renewed", async (test) => {
  const directory = Deno.makeTempDirSync();
  using stack = new DisposableStack();
  stack.defer(() => Deno.removeSync(directory, { recursive: true }));
  const path = (name: string) => `${directory}/${name}.pem`;
  const read = (name: string) => Deno.readTextFileSync(path(name));
  const verifies = async (ca: string) => "ca" in await verificationOf(read("server-cert") + ca);

  await test.step("missing files are created, with private keys", async () => {
    assert.equal(await renewFiles(directory, 0), "renewed");
    assert.ok(await verifies(read("ca")));
    for (const name of ["ca-key", "server-key"]) {
      assert.equal(Deno.statSync(path(name)).mode! & 0o777, 0o600);
    }
    assert.equal(await renewFiles(directory, 0), "valid");
  });

  await test.step("a lost key is replaced under the same CA, and files keep their owner", async () => {
    const ca = read("ca");
    if (Deno.uid() === 0) Deno.chownSync(path("server-cert"), 12_345, 12_345);
    const { uid, gid } = Deno.statSync(path("server-cert"));
    Deno.removeSync(path("server-key"));
    assert.equal(await renewFiles(directory, 0), "renewed");
    assert.ok(await verifies(ca));
    const after = Deno.statSync(path("server-cert"));
    assert.deepEqual([after.uid, after.gid], [uid, gid]);
  });

  await test.step("a link is not followed", async () => {
    Deno.renameSync(path("ca-key"), path("elsewhere"));
    Deno.symlinkSync(path("elsewhere"), path("ca-key"));
    assert.equal(await renewFiles(directory, centuryMs), "left");
    Deno.removeSync(path("ca-key"));
  });

  await test.step("a valid CA stays if its key is gone", async () => {
    assert.equal(await renewFiles(directory, centuryMs), "left");
  });

  await test.step("an operator's certificate stays", async () => {
    Deno.writeTextFileSync(path("server-cert"), certificate);
    assert.equal(await renewFiles(directory, centuryMs), "left");
    assert.equal(read("server-cert"), certificate);
  });
});
