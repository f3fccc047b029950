import assert from "node:assert/strict";
import { stateFileOf } from "../../tests/fakes/state_file.ts";
import { readFoundConfig } from "../config/config.ts";
import { createDefaultSecret } from "./default_secret.ts";

function openHost() {
  const root = Deno.makeTempDirSync();
  const path = `${root}/etc/secret`;
  const read = readFoundConfig({
    path: `${root}/etc/xenon.toml`,
    text: `[raft]\nmeta-datadir = "${root}"\n`,
    paths: { replaced: [{ key: "rpc.secret-file", written: "", used: path }] },
  });
  assert.ok(read.kind === "config");
  return {
    path,
    start: () => createDefaultSecret(read.config),
    join(id: string) {
      const members = [{ id, member: "one", kind: "voter" }] as const;
      Deno.writeTextFileSync(`${root}/state.json`, stateFileOf(members, { member: "one" }));
    },
    [Symbol.dispose]: () => Deno.removeSync(root, { recursive: true }),
  };
}

Deno.test("agents that start together create one private secret, and keep it", async () => {
  using host = openHost();
  const messages = await Promise.all([host.start(), host.start()]);
  assert.equal(messages.filter((message) => message?.includes(host.path)).length, 1);
  const secret = Deno.readTextFileSync(host.path);
  assert.match(secret, /^[0-9a-f]{64}\n$/);
  assert.equal(Deno.statSync(host.path).mode! & 0o777, 0o600);
  assert.equal(await host.start(), null);
  assert.equal(Deno.readTextFileSync(host.path), secret);
});

Deno.test("a member creates a secret only if its whole cluster is on this host", async () => {
  using host = openHost();
  host.join("192.0.2.7:8801");
  await assert.rejects(host.start(), /copy it from 192.0.2.7:8801/);
  host.join("127.0.0.1:8801");
  assert.notEqual(await host.start(), null);
});
