import assert from "node:assert/strict";
import { printFacts } from "../output/facts.ts";
import { createFakeWorld } from "../../tests/fakes/world.ts";
import { changeUser, getUsers } from "./users.ts";
import type { Cluster } from "../ports.ts";
import { type CallResult, errorResult, type RpcRequest } from "../../agent/base/schemas/calls.ts";

const local = "192.168.0.109:8801";
const deadlineMs = 1_000;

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
  const change = { account, password: { kind: "prompt" } } as const;
  const world = createFakeWorld({ readSecret: () => Promise.resolve("typed word") });
  const { stdout } = await changeUser(cluster, world, { change, deadlineMs });
  assert.equal(stdout, "It is done\n");
  assert.equal(calls[0]?.confidential, true);
  assert.deepEqual(calls[0]?.params, { ...account, password: "typed word" });
});

Deno.test("a refusal is shown with the next step and without the password", async () => {
  const { cluster } = agent(errorResult("refused", "nobody leads just now"));
  const change = { account, password: { kind: "given", text: "secret word" } } as const;
  await assert.rejects(changeUser(cluster, createFakeWorld(), { change, deadlineMs }), (error) => {
    assert.match(String(error), /Cannot change the account: nobody leads just now/);
    assert.doesNotMatch(`${error instanceof Error ? error.stack : ""}`, /secret word/);
    return true;
  });
});

Deno.test("a rejection that already starts with Cannot is not prefixed again", async () => {
  const because = "Cannot change the account as it does not exist";
  const { cluster } = agent(errorResult("refused", because));
  const change = { account, password: { kind: "given", text: "secret word" } } as const;
  await assert.rejects(
    changeUser(cluster, createFakeWorld(), { change, deadlineMs }),
    (error) => error instanceof Error && error.message === because,
  );
});

Deno.test("getuser prints exactly radondb/xenon's keys", async () => {
  const accounts = [
    { user: "app", host: "%", superior: false },
    { user: "root", host: "localhost", superior: true },
  ];
  const { cluster } = agent({ ok: { accounts } });
  const facts = await getUsers(cluster, deadlineMs);
  const look = { world: createFakeWorld() } as const;
  assert.equal(
    printFacts(facts, { ...look, form: "exact" }).stdout,
    '[{"User":"app","Host":"%","SuperPriv":"N"},{"User":"root","Host":"localhost","SuperPriv":"Y"}]\n',
  );
  assert.match(
    printFacts(facts, { ...look, form: "table" }).stdout,
    /\| +root +\| +localhost +\| +Y/,
  );
});

Deno.test("a response without accounts is rejected", async () => {
  for (const result of [null, { accounts: [{ user: "x" }] }, { accounts: "x" }]) {
    const { cluster } = agent({ ok: result });
    await assert.rejects(getUsers(cluster, deadlineMs), /Cannot read the result of user\.list/);
  }
});
