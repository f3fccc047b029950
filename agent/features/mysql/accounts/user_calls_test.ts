import assert from "node:assert/strict";
import type { AccountRequest } from "../../../../mysql/accounts/users.ts";
import type { Administration } from "../../../ports.ts";
import type { CallResult, Peers } from "../../../transport/rpc/calls.ts";
import { userMethods } from "./user_calls.ts";
import { RpcError } from "../../../schemas/rpc.ts";

const signal = new AbortController().signal;
const operator = { from: null, cluster: null, remote: "", signal };
const colleague = { ...operator, from: "b" };
const request = {
  kind: "create",
  user: "app",
  host: "%",
  password: "secret word",
  requireX509: false,
  grants: { kind: "everything" },
};

interface Scene {
  readonly leader: string;
  readonly open?: boolean;
  readonly member?: boolean;
  readonly answer?: CallResult;
  readonly server?: (request: AccountRequest) => Promise<void>;
}

function node(
  {
    leader,
    open = true,
    member = true,
    answer = { ok: { sentences: ["passed on"], accounts: [] } },
    server,
  }: Scene,
) {
  const asked: (Parameters<Peers["call"]>[1] & { readonly endpoint: string })[] = [];
  const changed: AccountRequest[] = [];
  const logged: string[] = [];
  const methods = userMethods({
    self: "a",
    leader: () => leader,
    isWritable: () => open,
    member: () => member,
    peers: {
      call(endpoint, question) {
        asked.push({ endpoint, ...question });
        return Promise.resolve(answer);
      },
    },
    administration: {
      accounts: () => Promise.resolve([{ user: "app", host: "%", superior: false }]),
      changeAccount: server ?? ((one) => Promise.resolve(void changed.push(one))),
    } as Partial<Administration> as Administration,
    log: { write: (_level, message) => logged.push(message) },
  });
  return { methods, asked, changed, logged };
}

Deno.test("the leader changes the account, and neither reply nor log contains the password", async () => {
  const { methods, changed, logged } = node({ leader: "a" });
  const answer = await methods["user.change"]?.(request, operator);
  assert.deepEqual(changed, [request]);
  assert.deepEqual(answer, {
    sentences: ['The account "app"@"%" was created on a and replicated from there'],
  });
  assert.deepEqual(logged, ['The account "app"@"%" was created']);
});

Deno.test("a follower forwards the request to the leader confidentially", async () => {
  const { methods, asked, changed } = node({ leader: "c" });
  assert.deepEqual(await methods["user.change"]?.(request, operator), { sentences: ["passed on"] });
  assert.deepEqual(changed, []);
  assert.deepEqual(asked, [
    { endpoint: "c", method: "user.change", params: request, confidential: true },
  ]);
});

Deno.test("a forwarded request is not forwarded again", async () => {
  const { methods, asked } = node({ leader: "c" });
  const refused = methods["user.change"]?.(request, colleague);
  await assert.rejects(refused ?? Promise.resolve(), /a is no longer the leader; try again/);
  assert.deepEqual(asked, []);
});

const refusals: readonly (readonly [string, Scene, RegExp])[] = [
  ["there is no leader", { leader: "" }, /there is no leader/],
  ["the leader is not open yet", { leader: "a", open: false }, /not writable yet/],
  [
    "the leader is silent",
    { leader: "c", answer: { failed: { kind: "timeout", message: "no answer" } } },
    /the leader c: no answer/,
  ],
  [
    "the leader refuses",
    {
      leader: "c",
      answer: { failed: { kind: "rpc", name: "refused", message: "it exists already" } },
    },
    /^RpcError: it exists already/,
  ],
  [
    "the server refuses",
    { leader: "a", server: () => Promise.reject(new Error("Cannot create the account")) },
    /Cannot create the account/,
  ],
];

for (const [name, scene, reason] of refusals) {
  Deno.test(`a change is refused if ${name}`, async () => {
    const refused = node(scene).methods["user.change"]?.(request, operator) ?? Promise.resolve();
    await assert.rejects(refused, (error) => {
      assert.ok(error instanceof RpcError && error.kind === "refused");
      assert.match(String(error), reason);
      return true;
    });
  });
}

Deno.test("a malformed request is refused without echoing it", async () => {
  const { methods } = node({ leader: "a" });
  for (const wrong of [null, {}, { ...request, user: 7 }, { ...request, kind: "secret word" }]) {
    await assert.rejects(async () => await methods["user.change"]?.(wrong, operator), (error) => {
      assert.ok(error instanceof RpcError && error.kind === "invalidParams");
      assert.doesNotMatch(error.message, /secret word/);
      return true;
    });
  }
});

Deno.test("the list comes from the leader too", async () => {
  const { methods } = node({ leader: "a" });
  assert.deepEqual(await methods["user.list"]?.({}, operator), {
    accounts: [{ user: "app", host: "%", superior: false }],
  });
});

Deno.test("a node outside a cluster reports that, not a missing leader", async () => {
  const { methods } = node({ leader: "", member: false });
  await assert.rejects(
    Promise.resolve(methods["user.list"]?.({}, operator)),
    /this node is not in a cluster.*cluster add/,
  );
});
