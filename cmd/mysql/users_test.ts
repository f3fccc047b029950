import assert from "node:assert/strict";
import { type CallResult, errorResult, type RpcRequest } from "../../agent/transport/rpc/calls.ts";
import { contextOf, runLine } from "../../tests/fakes/commands.ts";
import { createFakeEnvironment } from "../../tests/fakes/environment.ts";
import { render } from "../output/output.ts";
import type { Cluster } from "../ports.ts";
import { getUsers } from "./users.ts";

const local = "192.168.0.109:8801";

function agent(answer: CallResult) {
  const calls: RpcRequest[] = [];
  const cluster: Cluster = {
    local,
    call(_endpoint, question) {
      calls.push(question);
      return Promise.resolve(answer);
    },
  };
  return { cluster, calls };
}

const account = { kind: "password", user: "app", host: "%" } as const;

Deno.test("a password is read when the command runs, and sent encrypted", async () => {
  const { cluster, calls } = agent({ ok: { sentences: ["It is done"] } });
  const context = contextOf(cluster, { readSecret: () => Promise.resolve("typed word") });
  const { stdout } = await runLine("mysql changepassword app %", context);
  assert.equal(stdout, "It is done\n");
  assert.equal(calls[0]?.confidential, true);
  assert.deepEqual(calls[0]?.params, { ...account, password: "typed word" });
});

Deno.test("a refusal is shown with the next step and without the password", async () => {
  const { cluster } = agent(errorResult("refused", "there is no leader"));
  const { stderr } = await runLine("mysql changepassword app % S3cret", contextOf(cluster));
  assert.match(stderr, /there is no leader; next: list the accounts/);
  assert.doesNotMatch(stderr, /S3cret/);
});

Deno.test("getuser prints exactly radondb/xenon's keys", async () => {
  const accounts = [
    { user: "app", host: "%", superior: false },
    { user: "root", host: "localhost", superior: true },
  ];
  const { cluster } = agent({ ok: { accounts } });
  const output = await getUsers(contextOf(cluster));
  const look = { env: createFakeEnvironment() } as const;
  assert.equal(
    render(output, { ...look, format: "compatible" }).stdout,
    '[{"User":"app","Host":"%","SuperPriv":"N"},{"User":"root","Host":"localhost","SuperPriv":"Y"}]\n',
  );
  assert.match(
    render(output, { ...look, format: "table" }).stdout,
    /\| +root +\| +localhost +\| +Y/,
  );
});

Deno.test("a response without accounts is rejected", async () => {
  for (const result of [null, { accounts: [{ user: "x" }] }, { accounts: "x" }]) {
    const { cluster } = agent({ ok: result });
    await assert.rejects(getUsers(contextOf(cluster)), /Cannot read the result of user\.list/);
  }
});
