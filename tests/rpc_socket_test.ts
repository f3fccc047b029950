/** Client and server of /rpc over real loopback sockets. */
import assert from "node:assert/strict";
import { type Listener, serveHttp } from "../agent/transport/http/server.ts";
import { createPeers, type PeerConnections } from "../agent/transport/rpc/peers.ts";
import { Secret } from "../agent/config/secret.ts";
import { createHandler } from "../agent/transport/rpc/handler.ts";
import { endpointsOf } from "../agent/features/monitoring/status/endpoints.ts";
import { stopwatch } from "../lib/real_clock.ts";
import { statusOf } from "./fakes/cluster.ts";
import { FrozenTime, until } from "./fakes/frozen_time.ts";

const secret = new Secret("the same on every node");

Deno.test("calls over one kept connection are not delayed by Nagle's algorithm", async () => {
  await withNode(async ({ at, peers }) => {
    async function timeCall(params: number): Promise<number> {
      const elapsedMs = stopwatch();
      const result = await peers.call(at, { method: "echo", params }, { deadlineMs: 20_000 });
      assert.deepEqual(result, { ok: params });
      return elapsedMs();
    }
    // The kernel does not delay the first acknowledgements of a connection.
    for (let n = 0; n < 100; n++) await timeCall(n);
    // With the algorithm, every later call takes 40 ms.
    await until(async () => await timeCall(0) < 35);
  });
});

Deno.test("calls at the same time do not mix their answers", async () => {
  await withNode(async ({ at, peers }) => {
    const calls = Array.from(
      { length: 60 },
      (_, n) =>
        peers.call(at, { method: "echo", params: "x".repeat(n * 1000) + n }, {
          deadlineMs: 20_000,
        }),
    );
    const results = await Promise.all(calls);
    results.forEach((result, n) => {
      assert.ok("ok" in result, JSON.stringify(result).slice(0, 200));
      assert.equal(result.ok, "x".repeat(n * 1000) + n);
    });
  });
});

Deno.test("a large body and a large answer pass, IPv6 works", async () => {
  await withNode(async ({ at, peers }) => {
    assert.match(at, /^\[::1\]:/);
    const params = "y".repeat(200_000);
    const options = { deadlineMs: 20_000 };
    assert.deepEqual(await peers.call(at, { method: "echo", params }, options), { ok: params });
    const large = await peers.call(at, { method: "large", params: null }, options);
    assert.ok("ok" in large);
    assert.equal(String(large.ok).length, 500_000);
    // A GTID set with 20,000 gaps, both ways.
    const huge = "y".repeat(900_000);
    const echoed = await peers.call(at, { method: "echo", params: huge }, options);
    assert.deepEqual(echoed, { ok: huge });
  }, "::1");
});

Deno.test("a process that is gone refuses, and is found again when it is back", async () => {
  await withNode(async ({ at, peers, server, restart }) => {
    const options = { deadlineMs: 20_000 };
    assert.ok("ok" in await peers.call(at, { method: "echo", params: 1 }, options));
    await server.close(1000);
    const gone = await peers.call(at, { method: "echo", params: 1 }, options);
    assert.ok("failed" in gone);
    assert.equal(gone.failed.kind, "refused", JSON.stringify(gone));
    const again = await restart();
    try {
      assert.deepEqual(await peers.call(at, { method: "echo", params: 2 }, options), { ok: 2 });
    } finally {
      await again.close(1000);
    }
  });
});

Deno.test("a dead keep-alive connection does not fail the next call", async () => {
  await withNode(async ({ at, peers, server, restart }) => {
    const options = { deadlineMs: 20_000 };
    for (let round = 0; round < 5; round++) {
      const calls = Array.from(
        { length: 5 },
        () => peers.call(at, { method: "echo", params: round }, options),
      );
      await Promise.all(calls);
    }
    await server.close(0);
    const again = await restart();
    try {
      const calls = Array.from(
        { length: 8 },
        () => peers.call(at, { method: "echo", params: 1 }, options),
      );
      for (const result of await Promise.all(calls)) assert.deepEqual(result, { ok: 1 });
    } finally {
      await again.close(1000);
    }
  });
});

Deno.test("a peer that accepts and never answers costs the deadline, no more", async () => {
  const listener = Deno.listen({ hostname: "127.0.0.1", port: 0 });
  const { port } = listener.addr as Deno.NetAddr;
  const peers = createPeers({ self: null, secret });
  const connections: Deno.Conn[] = [];
  const accepting = (async () => {
    for await (const connection of listener) connections.push(connection);
  })();
  using time = new FrozenTime();
  try {
    for (let n = 0; n < 3; n++) {
      const call = peers.call(`127.0.0.1:${port}`, { method: "echo", params: 1 }, {
        deadlineMs: 100,
      });
      await until(() => connections.length > n);
      await time.advance(100);
      const result = await call;
      assert.ok("failed" in result && result.failed.kind === "timeout", JSON.stringify(result));
    }
  } finally {
    peers.close();
    listener.close();
    await accepting;
    for (const connection of connections) connection.close();
  }
});

Deno.test("a peer that sends headers and no body, or nonsense, fails in time", async () => {
  const cases = [
    ["HTTP/1.1 200 OK\r\ncontent-length: 100\r\n\r\n{", "timeout"],
    ["SSH-2.0-OpenSSH_9.9\r\n", "unreachable"],
    ["HTTP/1.1 200 OK\r\ncontent-length: 99999999\r\n\r\n{", "decode"],
    ["HTTP/1.1 200 OK\r\ncontent-length: 2\r\n\r\n{}", "denied"],
  ] as const;
  for (const [text, kind] of cases) {
    const result = await callRaw(text, { expires: kind === "timeout" });
    assert.ok("failed" in result);
    assert.equal(result.failed.kind, kind, JSON.stringify(result));
  }
});

Deno.test("a port in use and a foreign address are reported", async () => {
  await withNode(async ({ at }) => {
    const port = Number(at.split(":").at(-1));
    await assert.rejects(
      serve({ host: "127.0.0.1", port }),
      /^Error: Cannot listen on 127\.0\.0\.1:\d+: another program listens there/,
    );
    await assert.rejects(
      serve({ host: "192.0.2.1", port: 0 }),
      /this host does not have the address/,
    );
  });
});

Deno.test("headers that are too large or too slow do not hold a connection", async () => {
  await withNode(async ({ at }) => {
    const port = Number(at.split(":").at(-1));
    const large = `GET /health HTTP/1.1\r\nhost: x\r\nx-a: ${"a".repeat(40_000)}\r\n\r\n`;
    assert.match(await talk(port, large), /^HTTP\/1\.1 431 |^reset$/);
    const slow = await talk(port, "GET /health HTTP/1.1\r\nhost: x\r\n");
    assert.match(slow, /^HTTP\/1\.1 408 /);
  });
});

Deno.test("aborted and malformed requests do not affect the server", async () => {
  await withNode(async ({ at, peers }) => {
    const port = Number(at.split(":").at(-1));
    const head = "POST /rpc HTTP/1.1\r\nhost: x\r\ncontent-type: application/json\r\n";
    const texts = [
      "",
      "\0\x16\x03\x01 hello",
      "GET / HTTP/9.9\r\n\r\n",
      `${head}content-length: 100\r\n\r\nonly a part`,
      `${head}transfer-encoding: chunked\r\n\r\nzz\r\n`,
      `${head}content-length: 5\r\n\r\n`,
      "TRACE /rpc HTTP/1.1\r\nhost: x\r\n\r\n",
      "GET http://[ HTTP/1.1\r\nhost: x\r\n\r\n",
      "GET /leader HTTP/1.1\r\nhost: x\r\n\r\n".repeat(50),
    ];
    for (const text of texts) {
      using connection = await Deno.connect({ hostname: "127.0.0.1", port });
      await connection.write(new TextEncoder().encode(text));
    }
    const result = await peers.call(at, { method: "echo", params: 1 }, { deadlineMs: 20_000 });
    assert.deepEqual(result, { ok: 1 });
  });
});

Deno.test("open endpoints are served, also after a refused body", async () => {
  await withNode(async ({ at }) => {
    const page = await fetch(`http://${at}/leader`);
    assert.deepEqual(await page.json(), { leader: at, mysql: "127.0.0.1:3306", term: 7 });
    const head = await fetch(`http://${at}/primary`, { method: "HEAD" });
    assert.equal(head.status, 503);
    const refused = await fetch(`http://${at}/rpc`, { method: "POST", body: "x".repeat(100_000) });
    assert.equal(refused.status, 401);
    await refused.body?.cancel();
    const again = await fetch(`http://${at}/health`);
    assert.equal(again.status, 200);
    await again.body?.cancel();
  });
});

interface TestNode {
  readonly at: string;
  readonly peers: PeerConnections;
  readonly server: Listener;
  readonly restart: () => Promise<Listener>;
}

async function withNode(
  test: (node: TestNode) => Promise<void>,
  host = "127.0.0.1",
): Promise<void> {
  const server = await serve({ host, port: 0 });
  const { port } = server.endpoint;
  const at = host.includes(":") ? `[${host}]:${port}` : `${host}:${port}`;
  const peers = createPeers({ self: "127.0.0.1:1", secret, version: "0.10.0" });
  try {
    await test({ at, peers, server, restart: () => serve({ host, port }) });
  } finally {
    peers.close();
    await server.close(1000);
  }
}

function serve({ host, port }: { readonly host: string; readonly port: number }) {
  const onFault = (error: unknown) => {
    throw error;
  };
  let self = `${host}:${port}`;
  const handler = createHandler({
    version: "0.10.0",
    self,
    bootId: crypto.randomUUID(),
    secret,
    nowMs: () => performance.now(),
    after(afterMs, then) {
      const timer = setTimeout(then, afterMs);
      return () => clearTimeout(timer);
    },
    clusterId: () => null,
    methods: {
      echo: (params) => Promise.resolve(params),
      large: () => Promise.resolve("z".repeat(500_000)),
    },
    onFault,
    pages: endpointsOf({
      status: () => statusOf(self, {}),
      leader: () => ({ leader: self, mysql: "127.0.0.1:3306", term: 7 }),
      isWritable: () => false,
    }, () => ""),
  });
  return serveHttp({ host, port, handler, onFault }).then((server) => {
    self = `${host}:${server.endpoint.port}`;
    return server;
  });
}

/** Sends raw text and returns what comes until the server closes, or "reset". */
async function talk(port: number, text: string): Promise<string> {
  using connection = await Deno.connect({ hostname: "127.0.0.1", port });
  try {
    await connection.write(new TextEncoder().encode(text));
    return await new Response(connection.readable).text();
  } catch (error) {
    // A reset may discard the reply.
    const { ConnectionReset, BrokenPipe } = Deno.errors;
    if (error instanceof ConnectionReset || error instanceof BrokenPipe) return "reset";
    throw error;
  }
}

/** Calls a server that sends `text` on every connection and nothing more. */
async function callRaw(text: string, { expires }: { readonly expires: boolean }) {
  using time = new FrozenTime();
  const deadlineMs = 300;
  const listener = Deno.listen({ hostname: "127.0.0.1", port: 0 });
  const connections: Deno.Conn[] = [];
  const accepting = (async () => {
    for await (const connection of listener) {
      connections.push(connection);
      await connection.read(new Uint8Array(65_536));
      await connection.write(new TextEncoder().encode(text));
      if (expires) await time.advance(deadlineMs);
    }
  })();
  const peers = createPeers({ self: null, secret });
  try {
    const { port } = listener.addr as Deno.NetAddr;
    const question = { method: "echo", params: 1 };
    return await peers.call(`127.0.0.1:${port}`, question, { deadlineMs });
  } finally {
    peers.close();
    listener.close();
    await accepting;
    for (const connection of connections) connection.close();
  }
}
