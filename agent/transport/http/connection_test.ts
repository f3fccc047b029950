/** HTTP features that other clients, such as curl and load balancers, use and agents do not. */
import assert from "node:assert/strict";
import { serveHttp } from "./server.ts";
import type { Handler } from "./route.ts";

/** Echoes the request, but does not read the body for /unread. */
const echo: Handler = async ({ method, url: { pathname }, headers, bytes }) => {
  if (pathname === "/unread") return { status: 403, headers: {}, body: "no" };
  const text = new TextDecoder().decode(await bytes().catch(() => undefined));
  const body = `${method} ${pathname} ${headers.get("x-word") ?? "-"} ${text}`;
  return { status: 200, headers: {}, body };
};

Deno.test("a body in chunks is read, with extensions and trailers, and the next request after it", async () => {
  const chunked = "POST /a HTTP/1.1\r\nhost: x\r\ntransfer-encoding: chunked\r\n\r\n" +
    "3\r\nabc\r\n0000a;x=1\r\n0123456789\r\n0\r\nx-late: 1\r\n\r\n";
  const [first, second] = await answersOf(`${chunked}GET /b HTTP/1.1\r\nconnection: close\r\n\r\n`);
  assert.deepEqual([first?.body, second?.body], ["POST /a - abc0123456789", "GET /b - "]);
});

Deno.test("a head and a body that come byte by byte are one request", async () => {
  const text =
    "POST /a HTTP/1.1\r\nx-word: slow\r\ncontent-length: 4\r\nconnection: close\r\n\r\nbody";
  const [answer] = await answersOf(...text);
  assert.equal(answer?.body, "POST /a slow body");
});

Deno.test("requests that are sent without waiting are answered in their order", async () => {
  const names = Array.from({ length: 20 }, (_, number) => `/page${number}`);
  const texts = names.map((name) => `GET ${name} HTTP/1.1\r\nhost: x\r\n\r\n`);
  const last = "HEAD /last HTTP/1.1\r\nhost: x\r\nconnection: close\r\n\r\n";
  const answers = await answersOf(texts.join("") + last);
  assert.deepEqual(
    answers.slice(0, -1).map(({ body }) => body),
    names.map((name) => `GET ${name} - `),
  );
  assert.equal(answers.at(-1)?.body, "");
});

Deno.test("Expect: 100-continue is answered", async () => {
  const head =
    "POST /a HTTP/1.1\r\nexpect: 100-continue\r\ncontent-length: 2\r\nconnection: close\r\n\r\n";
  await withConnection(async (connection) => {
    await send(connection, head);
    const bytes = new Uint8Array(100);
    const length = await connection.read(bytes) ?? 0;
    const told = new TextDecoder().decode(bytes.subarray(0, length));
    assert.equal(told, "HTTP/1.1 100 Continue\r\n\r\n");
    await send(connection, "ok");
    const said = await new Response(connection.readable).text();
    assert.match(said, /^HTTP\/1\.1 200 OK\r\n[^]*POST \/a - ok$/);
  });
});

Deno.test("an HTTP/1.0 request gets one reply, and the connection is closed", async () => {
  const said = await talk(["GET /health HTTP/1.0\r\n\r\n"]);
  assert.match(said, /^HTTP\/1\.1 200 OK\r\n[^]*\r\nconnection: close\r\n[^]*GET \/health - $/i);
});

Deno.test("the reply arrives although the request body is not read", async () => {
  const length = 3_000_000;
  const said = await talk([
    `POST /unread HTTP/1.1\r\ncontent-length: ${length}\r\n\r\n`,
    "x".repeat(length),
  ]);
  assert.match(said, /^HTTP\/1\.1 403 Forbidden\r\n[^]*connection: close\r\n[^]*\nno$/i);
});

Deno.test("malformed and ambiguous requests are refused", async () => {
  const heads = [
    "\x16\x03\x01\x02\x00",
    "GET / HTTP/9.9\r\n\r\n",
    "GET http://[ HTTP/1.1\r\nconnection: close\r\n\r\n",
    "GET / HTTP/1.1\r\nno colon\r\n\r\n",
    "POST / HTTP/1.1\r\ncontent-length: 1\r\ncontent-length: 2\r\n\r\nab",
    "POST / HTTP/1.1\r\ncontent-length: 1\r\ntransfer-encoding: chunked\r\n\r\n0\r\n\r\n",
    "POST / HTTP/1.1\r\ntransfer-encoding: gzip\r\n\r\n",
  ];
  for (const head of heads) {
    assert.match(await talk([head]), /^HTTP\/1\.1 400 Bad Request\r\n/, JSON.stringify(head));
  }
});

interface Said {
  readonly head: string;
  readonly body: string;
}

async function answersOf(...parts: readonly string[]): Promise<readonly Said[]> {
  const said = await talk(parts);
  return said.split(/(?=HTTP\/1\.1 \d)/).map((answer) => {
    const [head = "", body = ""] = answer.split("\r\n\r\n");
    return { head, body };
  });
}

/** Sends the parts and returns everything that the server sends until it closes. */
async function talk(parts: readonly string[]): Promise<string> {
  return await withConnection(async (connection) => {
    const reading = new Response(connection.readable).text();
    for (const part of parts) await send(connection, part);
    return await reading;
  });
}

async function send(connection: Deno.Conn, text: string): Promise<void> {
  const bytes = new TextEncoder().encode(text);
  for (let sent = 0; sent < bytes.length;) sent += await connection.write(bytes.subarray(sent));
}

async function withConnection<T>(work: (connection: Deno.Conn) => Promise<T>): Promise<T> {
  const onFault = (error: unknown) => {
    throw error;
  };
  const server = await serveHttp({ host: "127.0.0.1", port: 0, handler: echo, onFault });
  try {
    using connection = await Deno.connect({ hostname: "127.0.0.1", port: server.endpoint.port });
    connection.setNoDelay(true);
    return await work(connection);
  } finally {
    await server.close(0);
  }
}
