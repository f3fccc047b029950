import assert from "node:assert/strict";
import { ANONYMOUS_CONNECTIONS_MAX, ANONYMOUS_CONNECTIONS_PER_ADDRESS_MAX } from "./limits.ts";
import { AnonymousConnections } from "./eviction.ts";
import { type Handler, type HttpError, jsonReply } from "./route.ts";
import { serveHttp } from "./server.ts";

Deno.test("a streamed reply arrives part by part and ends when the client disconnects", async () => {
  const ended = Promise.withResolvers<void>();
  async function* events(signal: AbortSignal) {
    yield "first\n";
    await new Promise((resolve) => signal.addEventListener("abort", resolve));
    ended.resolve();
  }
  await using server = await serve(({ signal }) => ({
    status: 200,
    headers: {},
    body: events(signal),
  }));
  const connection = await server.send("GET /events HTTP/1.1\r\n\r\n");
  await readUntil(connection, "first\n");
  connection.close();
  await ended.promise;
});

Deno.test("bodies that are too large, too deep or invalid are refused", async () => {
  await using server = await serve((request) =>
    request.json().then(
      (value) => jsonReply(200, value),
      (error: HttpError) => jsonReply(error.status, error.message),
    )
  );
  const bodies = [
    ['{"a":[1]}', 200],
    [`"${"x".repeat(70_000)}"`, 413],
    ["[".repeat(65) + "]".repeat(65), 400],
    ["{password", 400],
  ] as const;
  for (const [body, status] of bodies) {
    const head = `POST / HTTP/1.1\r\ncontent-length: ${body.length}\r\nconnection: close\r\n\r\n`;
    using connection = await server.send(head + body);
    const reply = await new Response(connection.readable).text();
    assert.ok(reply.startsWith(`HTTP/1.1 ${status} `) && !reply.includes("password"), reply);
  }
  assert.equal(server.limits.length, 2);
});

Deno.test("pipelined requests run one at a time, and another connection gets its turn", async () => {
  const served: string[] = [];
  await using server = await serve(({ url }) => {
    served.push(url.pathname);
    return jsonReply(200, url.pathname);
  });
  using flood = await server.send("GET /flood HTTP/1.1\r\n\r\n".repeat(1_000));
  await readUntil(flood, "/flood");
  using check = await server.send("GET /check HTTP/1.1\r\n\r\n");
  await readUntil(check, "/check");
  assert.ok(served.indexOf("/check") < 500, `served as number ${served.indexOf("/check")}`);
});

Deno.test("eviction closes the least recently used connections of the busiest address", () => {
  const table = new AnonymousConnections();
  const open = (remote: string, openedAt: number) => ({ remote, openedAt });
  const balancer = open("b", 0);
  const active = open("a", 0);
  const idle = open("a", 0);
  for (const one of [balancer, active, idle]) table.add(one);
  for (let n = 2; n < ANONYMOUS_CONNECTIONS_PER_ADDRESS_MAX; n++) table.add(open("a", 0));
  table.markUsed(active);
  const [evicted, ...more] = table.add(open("a", 2_000));
  assert.ok(evicted === idle && more.length === 0);
  const burst = Array.from({ length: 2_000 }, () => table.add(open("c", 3_000))).flat();
  const kept = ANONYMOUS_CONNECTIONS_MAX - ANONYMOUS_CONNECTIONS_PER_ADDRESS_MAX - 1;
  assert.equal(burst.length, 2_000 - kept);
  assert.ok(burst.every(({ remote }) => remote === "c"));
});

Deno.test("many addresses with one connection each do not displace a load balancer's checks", () => {
  const table = new AnonymousConnections();
  for (let n = 0; n < ANONYMOUS_CONNECTIONS_MAX; n++) table.add({ remote: `a${n}`, openedAt: n });
  const evicted = [0, 1, 2].flatMap(() => table.add({ remote: "balancer", openedAt: 2_000 }));
  assert.deepEqual(evicted.map(({ remote }) => remote), ["a0", "a1", "a2"]);
});

async function serve(handler: Handler) {
  const limits: string[] = [];
  const listener = await serveHttp({
    host: "127.0.0.1",
    port: 0,
    handler,
    onFault: (error) => assert.fail(error as Error),
    onLimit: (_remote, limit) => limits.push(limit),
  });
  return {
    limits,
    async send(text: string): Promise<Deno.TcpConn> {
      const connection = await Deno.connect({
        hostname: "127.0.0.1",
        port: listener.endpoint.port,
      });
      const bytes = new TextEncoder().encode(text);
      for (let sent = 0; sent < bytes.length;) sent += await connection.write(bytes.subarray(sent));
      return connection;
    },
    [Symbol.asyncDispose]: () => listener.close(0),
  };
}

async function readUntil(connection: Deno.Conn, wanted: string): Promise<void> {
  const buffer = new Uint8Array(4096);
  for (let text = ""; !text.includes(wanted);) {
    const length = await connection.read(buffer);
    assert.ok(length !== null, `closed after ${text}`);
    text += new TextDecoder().decode(buffer.subarray(0, length));
  }
}
