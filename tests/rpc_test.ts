/** Client and server of /rpc, connected in memory and with a clock that the test controls. */
import assert from "node:assert/strict";
import {
  createPeers,
  type PeerConnections,
  type PeersOptions,
} from "../agent/transport/rpc/peers.ts";
import type { Transport, TransportInit } from "../agent/transport/http/transport.ts";
import { Secret } from "../agent/config/secret.ts";
import { fakeRequest, responseOf } from "./fakes/http_request.ts";
import { createHandler, type HandlerOptions } from "../agent/transport/rpc/handler.ts";
import { HEADER_MAC } from "../agent/transport/rpc/signing.ts";
import { RPC_CALL_BYTES_MAX, RpcError, type RpcMethods } from "../agent/schemas/rpc.ts";
import { InvariantError } from "../raft/model/invariant.ts";
import { FakeClock } from "./fakes/clock.ts";

const endpoint = "10.0.0.2:8801";
const secret = new Secret("the same on every node");
const options = { deadlineMs: 60_000 };

Deno.test("a signed call reaches its method, after one challenge for the first call", async () => {
  const world = createWorld();
  const first = await world.peers.call(endpoint, { method: "echo", params: { a: 1 } }, options);
  assert.deepEqual(first, { ok: { params: { a: 1 }, from: "10.0.0.1:8801", cluster: "c" } });
  assert.deepEqual(world.statuses, [401, 200]);
  for (let n = 0; n < 3; n++) {
    await world.peers.call(endpoint, { method: "echo", params: n }, options);
  }
  assert.deepEqual(world.statuses, [401, 200, 200, 200, 200]);
});

Deno.test("between two releases, only the methods for an upgrade run", async () => {
  let runs = 0;
  const method = () => Promise.resolve(++runs);
  const world = createWorld({ methods: { "node.status": method, "cluster.add": method } });
  const agent = { self: "10.0.0.1:8801" };
  for (
    const [caller, mayAdd] of [
      [{ ...agent, version: "0.10.0-dev+1a2b3c4d" }, true],
      [{ ...agent, version: "0.11.0" }, false],
      [{ self: null, user: "root@db1", version: "0.10.1" }, false],
      // An agent and a command of 0.9.0, and a program that uses the library.
      [agent, false],
      [{ self: null, user: "root@db1" }, false],
      [{ self: null }, true],
    ] as const
  ) {
    runs = 0;
    const peers = world.peersWith(secret, caller);
    const call = (method: string) => peers.call(endpoint, { method, params: {} }, options);
    assert.deepEqual(await call("node.status"), { ok: 1 });
    const added = await call("cluster.add");
    assert.equal(runs, mayAdd ? 2 : 1, JSON.stringify(caller));
    if (!mayAdd) assert.match(failureOf(added, "rpc"), /10.0.0.2:8801 .* finish the upgrade$/);
  }
});

Deno.test("the previous release can read only the calls that it may serve", async () => {
  const world = createWorld();
  for (const [method, envelope] of [["raft.message", 1], ["cluster.add", 2]] as const) {
    await world.peers.call(endpoint, { method, params: {} }, options);
    const body = world.sent.at(-1)?.body as Uint8Array<ArrayBuffer>;
    assert.equal(JSON.parse(new TextDecoder().decode(body)).xenon, envelope);
  }
});

Deno.test("confidential params reach their method and are unreadable on the network", async () => {
  const world = createWorld();
  const question = { method: "echo", params: { password: "geheim" }, confidential: true };
  const result = await world.peers.call(endpoint, question, options);
  assert.deepEqual(result, {
    ok: { params: { password: "geheim" }, from: "10.0.0.1:8801", cluster: "c" },
  });
  for (const { body } of world.sent) {
    assert.doesNotMatch(new TextDecoder().decode(body as Uint8Array<ArrayBuffer>), /geheim/);
  }
});

Deno.test("the params, results and errors of ordinary calls are unreadable too", async () => {
  const world = createWorld();
  const seen: string[] = [];
  const transport: Transport = async (_url, init) => {
    const response = await world.deliver(init);
    seen.push(new TextDecoder().decode(init.body), await response.clone().text());
    return response;
  };
  const peers = createPeers({ self: null, secret, transport });
  const echoed = await peers.call(endpoint, { method: "echo", params: "a row" }, options);
  assert.match(JSON.stringify(echoed), /a row/);
  const refused = await peers.call(endpoint, { method: "refuse", params: {} }, options);
  assert.match(failureOf(refused, "rpc"), /Cannot remove/);
  assert.doesNotMatch(seen.join(), /a row|Cannot remove/);
});

Deno.test("a call costs one more challenge after the receiver restarted or our host slept", async () => {
  const world = createWorld();
  await world.peers.call(endpoint, { method: "echo", params: 1 }, options);
  world.restart("boot-2");
  assert.ok("ok" in await world.peers.call(endpoint, { method: "echo", params: 1 }, options));
  assert.deepEqual(world.statuses.slice(2), [401, 200]);
  world.receiverMs += 3_600_000;
  assert.ok("ok" in await world.peers.call(endpoint, { method: "echo", params: 1 }, options));
  assert.deepEqual(world.statuses.slice(4), [401, 200]);
});

Deno.test("a jump of the wall clock does not affect calls", async () => {
  const realNow = Date.now;
  try {
    const world = createWorld();
    for (const jumpMs of [0, 86_400_000, -86_400_000 * 365]) {
      Date.now = () => realNow() + jumpMs;
      assert.ok("ok" in await world.peers.call(endpoint, { method: "echo", params: 1 }, options));
    }
    assert.deepEqual(world.statuses, [401, 200, 200, 200]);
  } finally {
    Date.now = realNow;
  }
});

Deno.test("a recorded call is never served again", async () => {
  const world = createWorld();
  await world.peers.call(endpoint, { method: "count", params: null }, options);
  const recorded = world.sent.at(-1);
  assert.ok(recorded !== undefined);
  for (const laterMs of [0, 10_000, 20_000, 60_000]) {
    world.receiverMs += laterMs;
    const response = await world.deliver(recorded);
    assert.ok(response.status === 403 || response.status === 401);
  }
  world.restart("boot-2");
  assert.equal((await world.deliver(recorded)).status, 401);
  assert.equal(world.counted(), 1);
});

Deno.test("a call that was changed on its way is refused", async () => {
  const world = createWorld();
  await world.peers.call(endpoint, { method: "count", params: null }, options);
  world.tamper = (init) => ({ ...init, body: changed(init.body) });
  const result = await world.peers.call(
    endpoint,
    { method: "raft.message", params: "aaaa" },
    options,
  );
  assert.match(failureOf(result, "denied"), /wrong signature/);
  assert.equal(world.counted(), 1);
});

Deno.test("an answer that was modified in transit is rejected", async () => {
  const world = createWorld();
  world.forge = async (response) => {
    const text = (await response.text()).replace(/"sealed":"./, '"sealed":"-');
    return new Response(text, { status: response.status, headers: without(response.headers) });
  };
  const result = await world.peers.call(endpoint, { method: "echo", params: { a: 1 } }, options);
  assert.match(failureOf(result, "denied"), /did not prove that it knows the cluster secret/);
});

Deno.test("an old answer does not pass for the answer to a new call", async () => {
  const world = createWorld();
  await world.peers.call(endpoint, { method: "echo", params: 1 }, options);
  let kept: Response | null = null;
  world.forge = (response) => {
    kept ??= response.clone();
    return Promise.resolve(kept.clone());
  };
  assert.ok("ok" in await world.peers.call(endpoint, { method: "echo", params: 1 }, options));
  const second = await world.peers.call(endpoint, { method: "echo", params: 1 }, options);
  assert.match(failureOf(second, "denied"), /did not prove/);
});

Deno.test("a wrong secret and a missing secret each get their own message", async () => {
  const world = createWorld();
  const strangers: readonly (readonly [PeersOptions["secret"], RegExp])[] = [
    [
      new Secret("another one"),
      /did not prove that it knows the cluster secret: its rpc.secret-file differs/,
    ],
    [null, /serves signed calls only: .* set rpc.secret-file/],
  ];
  for (const [wrong, reason] of strangers) {
    const stranger = world.peersWith(wrong);
    const result = await stranger.call(endpoint, { method: "count", params: 1 }, options);
    assert.match(failureOf(result, "denied"), reason);
  }
  assert.equal(world.counted(), 0);
});

Deno.test("a client that knows the receiver's time still needs the secret", async () => {
  const world = createWorld();
  await world.peers.call(endpoint, { method: "count", params: 1 }, options);
  const last = world.sent.at(-1);
  assert.ok(last !== undefined);
  const headers = { ...last.headers, "xenon-nonce": "f".repeat(32) };
  const response = await world.deliver({ ...last, headers });
  assert.equal(response.status, 403);
  const unsigned = Object.fromEntries(
    Object.entries(headers).filter(([name]) => name !== HEADER_MAC),
  );
  assert.equal((await world.deliver({ ...last, headers: unsigned })).status, 401);
  assert.equal(world.counted(), 1);
});

Deno.test("only the agent's owner needs no signature, and never from a browser", async () => {
  const world = createWorld({ isOwner: ({ remote }) => Promise.resolve(remote === "127.0.0.1") });
  const peers = world.peersWith(null);
  const question = { method: "echo", params: 1 };
  world.remote = "10.0.0.2";
  assert.match(
    failureOf(await peers.call(endpoint, question, options), "denied"),
    /signed calls only/,
  );
  world.remote = "127.0.0.1";
  assert.ok("ok" in await peers.call(endpoint, question, options));
  const call = world.sent.at(-1);
  assert.ok(call !== undefined);
  for (const headers of [{ origin: "http://evil.example" }, { "content-type": "text/plain" }]) {
    const response = await world.deliver({ ...call, headers: { ...call.headers, ...headers } });
    assert.equal(response.status, 403);
  }
});

Deno.test("an unsigned answer counts only if it is from a process of the same user", async () => {
  const transport = () => Promise.resolve(new Response('{"jsonrpc":"2.0","id":1,"result":7}'));
  const call = (isOwn: boolean) =>
    createPeers({ self: null, secret, transport, isOwnProcess: () => Promise.resolve(isOwn) })
      .call(endpoint, { method: "raft.message", params: 1 }, options);
  assert.match(failureOf(await call(false), "denied"), /did not prove/);
  assert.deepEqual(await call(true), { ok: 7 });
});

Deno.test("a refusal, an unknown method and an internal error are distinguished", async () => {
  const faults: unknown[] = [];
  const world = createWorld({ onFault: (error) => faults.push(error) });
  const cases = [
    ["refuse", "refused", /Cannot remove node as it leads/],
    ["nothing", "methodNotFound", /knows no method "nothing"/],
    ["toString", "methodNotFound", /knows no method "toString"/],
    ["crash", "internal", /internal error, see its log/],
    ["lie", "internal", /internal error, see its log/],
    ["huge", "internal", /the limit is/],
  ] as const;
  for (const [method, name, reason] of cases) {
    const result = await world.peers.call(endpoint, { method, params: null }, options);
    assert.ok("failed" in result && result.failed.kind === "rpc", method);
    assert.equal(result.failed.name, name);
    assert.match(result.failed.message, reason);
  }
  assert.equal(faults.length, 2);
  assert.match(String(faults[0]), /Cannot serve crash: secret detail/);
  assert.ok(faults[1] instanceof InvariantError);
});

Deno.test("nodes of different clusters do not serve each other, fresh nodes are served", async () => {
  const world = createWorld({ clusterId: () => "d" });
  const result = await world.peers.call(endpoint, { method: "echo", params: 1 }, options);
  assert.ok("failed" in result && result.failed.kind === "rpc");
  assert.equal(result.failed.name, "wrongCluster");
  const fresh = createWorld({ clusterId: () => null });
  assert.ok("ok" in await fresh.peers.call(endpoint, { method: "echo", params: 1 }, options));
});

Deno.test("a body that is too large is refused at either end", async () => {
  const world = createWorld();
  const large = "x".repeat(RPC_CALL_BYTES_MAX);
  const result = await world.peers.call(endpoint, { method: "echo", params: large }, options);
  assert.match(failureOf(result, "decode"), /the limit is/);
  await world.peers.call(endpoint, { method: "echo", params: 1 }, options);
  const last = world.sent.at(-1);
  assert.ok(last !== undefined);
  const headers = { ...last.headers, "xenon-nonce": "e".repeat(32) };
  const body = new TextEncoder().encode(large + "x");
  assert.equal((await world.deliver({ ...last, headers, body })).status, 413);
});

Deno.test("a member's large call passes while anonymous callers occupy the slots for large bodies", async () => {
  const world = createWorld();
  await world.peers.call(endpoint, { method: "echo", params: 1 }, options);
  const headers = {
    ...world.sent.at(-1)?.headers,
    "xenon-nonce": "d".repeat(32),
    "content-length": "1000000",
  };
  const bodies: ReadableStreamDefaultController<Uint8Array>[] = [];
  const endless = () => {
    const body = new ReadableStream<Uint8Array>({ start: (one) => void bodies.push(one) });
    const request = { method: "POST", path: "/rpc", remote: world.remote, headers, body };
    return world.handler(fakeRequest(request));
  };
  const stuck = Array.from({ length: 4 }, endless);
  assert.equal((await endless()).status, 503);
  const large = { method: "echo", params: "x".repeat(500_000) };
  assert.ok("ok" in await world.peers.call(endpoint, large, options));
  bodies.splice(0).forEach((body) => body.error(new Error("reset")));
  for (const reply of await Promise.all(stuck)) assert.equal(reply.status, 408);
  const again = endless();
  bodies[0]?.close();
  assert.equal((await again).status, 403);
});

Deno.test("a signed call that is nested too deeply is refused before it is parsed", async () => {
  const limits: string[] = [];
  const world = createWorld({ onLimit: (_remote, limit) => limits.push(limit) });
  const nested = JSON.parse("[".repeat(70) + "]".repeat(70));
  for (const confidential of [false, true]) {
    const question = { method: "count", params: nested, confidential };
    const result = await world.peers.call(endpoint, question, options);
    assert.match(failureOf(result, "rpc"), /nested more than 64 levels deep/);
  }
  const quoted = { method: "count", params: '\\"' + "[".repeat(70) };
  assert.deepEqual(await world.peers.call(endpoint, quoted, options), { ok: 1 });
  assert.equal(limits.length, 2);
});

Deno.test("refused logins and finished calls are reported with their caller", async () => {
  const events: string[] = [];
  const world = createWorld({
    onRefusedLogin: ({ remote, reason }) => events.push(`${remote} ${reason}`),
    onCall: ({ remote, call, error }) => events.push(`${remote} ${call.method} ${error}`),
  });
  for (const method of ["echo", "refuse", "raft.message"]) {
    await world.peers.call(endpoint, { method, params: 1 }, options);
  }
  for (const wrong of [null, new Secret("another one")]) {
    await world.peersWith(wrong).call(endpoint, { method: "echo", params: 1 }, options);
  }
  assert.deepEqual(events, [
    "10.0.0.1 echo null",
    "10.0.0.1 refuse Cannot remove node as it leads",
    "10.0.0.1 no signature",
    "10.0.0.1 wrong signature",
  ]);
});

Deno.test("a method that never ends times out", async () => {
  const world = createWorld();
  await world.peers.call(endpoint, { method: "echo", params: 1 }, options);
  const call = world.peers.call(endpoint, { method: "hang", params: 1 }, options);
  await world.methodStarted;
  world.passTime();
  const result = await call;
  assert.ok("failed" in result && result.failed.kind === "rpc");
  assert.equal(result.failed.name, "timeout");
});

Deno.test("mysql.prestop may take over a minute", async () => {
  const clock = new FakeClock();
  const { peers } = createWorld({
    after: (ms, then) => clock.after(ms, then),
    methods: { "mysql.prestop": () => clock.advance(70_000).then(() => "done") },
  });
  const result = await peers.call(endpoint, { method: "mysql.prestop", params: {} }, options);
  assert.deepEqual(result, { ok: "done" });
});

Deno.test("a call ends by its deadline or its signal, whatever the transport does", async () => {
  const stuck: Transport = () => new Promise(() => {});
  const peers = createPeers({ self: null, secret: null, transport: stuck });
  const late = await peers.call(endpoint, { method: "echo", params: 1 }, { deadlineMs: 30 });
  assert.match(failureOf(late, "timeout"), /did not answer within 30 ms/);
  const abort = new AbortController();
  const call = peers.call(endpoint, { method: "echo", params: 1 }, {
    deadlineMs: 60_000,
    signal: abort.signal,
  });
  abort.abort();
  assert.match(failureOf(await call, "canceled"), /was canceled/);
});

Deno.test("answers of other programs are not taken for a node's", async () => {
  const answers = [
    new Response("<html>"),
    new Response("{}", { status: 404 }),
    new Response("null"),
  ];
  for (const answer of answers) {
    const peers = createPeers({
      self: null,
      secret: null,
      transport: () => Promise.resolve(answer),
    });
    const result = await peers.call(endpoint, { method: "echo", params: 1 }, options);
    assert.match(failureOf(result, "decode"), /Cannot read the answer of node/);
  }
});

Deno.test("a method may run as long as its caller waits, from 30 s to 10 minutes", async () => {
  const cases = [[5_000, 30_000, 1], [120_000, 120_000, 4], [86_400_000, 600_000, 20]] as const;
  for (const [deadlineMs, limitMs, scale] of cases) {
    const clock = new FakeClock();
    const methods: RpcMethods = {
      work: (ms, { timeScale }) => clock.advance(Number(ms)).then(() => timeScale),
    };
    const { peers } = createWorld({ after: clock.after, methods });
    const work = (params: number) =>
      peers.call(endpoint, { method: "work", params }, { deadlineMs });
    assert.deepEqual(await work(limitMs - 1), { ok: scale });
    assert.match(failureOf(await work(limitMs), "rpc"), new RegExp(`within ${limitMs} ms`));
  }
});

interface World {
  readonly peers: PeerConnections;
  readonly handler: ReturnType<typeof createHandler>;
  /** Status of every answer so far, and every request as it left the caller. */
  readonly statuses: number[];
  readonly sent: TransportInit[];
  readonly methodStarted: Promise<void>;
  receiverMs: number;
  remote: string;
  tamper: (init: TransportInit) => TransportInit;
  forge: (response: Response) => Promise<Response>;
  counted(): number;
  /** Fires every timer of the server. */
  passTime(): void;
  restart(bootId: string): void;
  deliver(init: TransportInit): Promise<Response>;
  peersWith(
    secret: Secret | null,
    caller?: Pick<PeersOptions, "self" | "user" | "version">,
  ): PeerConnections;
}

function createWorld(given: Partial<HandlerOptions> = {}): World {
  const timers = new Set<() => void>();
  const started = Promise.withResolvers<void>();
  let counted = 0;
  const methods: RpcMethods = {
    ...echoMethods,
    count: () => Promise.resolve(++counted),
    hang: () => {
      started.resolve();
      return new Promise(() => {});
    },
  };
  const handlerOf = (bootId: string) =>
    createHandler({
      self: endpoint,
      version: "0.10.0",
      bootId,
      secret,
      nowMs: () => world.receiverMs,
      after(_afterMs, then) {
        timers.add(then);
        return () => timers.delete(then);
      },
      clusterId: () => "c",
      methods,
      pages: new Map(),
      onFault: (error) => {
        throw error;
      },
      ...given,
    });
  let handler = handlerOf("boot-1");
  async function transport(_url: URL, init: TransportInit): Promise<Response> {
    world.sent.push(init);
    const response = await world.deliver(world.tamper(init));
    world.statuses.push(response.status);
    return await world.forge(response);
  }
  const agent = { self: "10.0.0.1:8801", version: "0.10.0" };
  const peersWith: World["peersWith"] = (own, caller = agent) =>
    createPeers({ ...caller, secret: own, clusterId: () => "c", transport });
  const world: World = {
    peers: peersWith(secret),
    handler: (request) => handler(request),
    statuses: [],
    sent: [],
    methodStarted: started.promise,
    receiverMs: 123_456,
    remote: "10.0.0.1",
    tamper: (init) => init,
    forge: (response) => Promise.resolve(response),
    counted: () => counted,
    passTime: () => [...timers].forEach((then) => then()),
    restart: (bootId) => handler = handlerOf(bootId),
    async deliver(init) {
      const { method, body } = init;
      const headers = { ...init.headers, "content-length": String(body.length) };
      const request = { method, path: "/rpc", headers, body, remote: world.remote };
      return responseOf(await handler(fakeRequest(request)));
    },
    peersWith,
  };
  return world;
}

const echoMethods: RpcMethods = {
  echo: (params, { from, cluster }) => Promise.resolve({ params, from, cluster }),
  refuse: () => Promise.reject(new RpcError("refused", "Cannot remove node as it leads")),
  crash: () => Promise.reject(new Error("secret detail")),
  lie: () => Promise.reject(new InvariantError("two leaders")),
  huge: () => Promise.resolve("x".repeat(5_000_000)),
};

function failureOf(result: unknown, kind: string): string {
  const { failed } = result as { readonly failed?: { kind: string; message: string } };
  assert.equal(failed?.kind, kind, JSON.stringify(result));
  return failed?.message ?? "";
}

function changed(body: Uint8Array): Uint8Array {
  return new TextEncoder().encode(new TextDecoder().decode(body).replace("aaaa", "bbbb"));
}

function without(headers: Headers): Headers {
  const rest = new Headers(headers);
  rest.delete("content-length");
  return rest;
}
