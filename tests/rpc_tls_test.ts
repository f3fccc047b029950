/** Mutual TLS between a client and the agent's port, over loopback sockets. */
import assert from "node:assert/strict";
import { Secret } from "../agent/config/secret.ts";
import type { Handler } from "../agent/transport/http/route.ts";
import { serveHttp } from "../agent/transport/http/server.ts";
import type { ServerCredentials } from "../agent/transport/http/handshake.ts";
import { type ClientCredentials, createHttpTransport } from "../agent/transport/http/transport.ts";
import { createHandler } from "../agent/transport/rpc/handler.ts";
import { createPeers } from "../agent/transport/rpc/peers.ts";
import {
  createAuthority,
  issueCertificate,
  type KeyPair,
} from "../agent/transport/tls/authority.ts";
import { checkTls } from "../agent/transport/tls/files.ts";
import { describeResult, run, succeeded } from "../lib/process.ts";
import { after } from "../lib/real_clock.ts";
import { FrozenTime } from "./fakes/frozen_time.ts";
import { TemporaryDirectory } from "./live/support/lab.ts";

const secret = new Secret("the same on every node");
const ca = await createAuthority(10);
const foreignCa = await createAuthority(10);
const issue = async (authority: KeyPair, name: string, issuedAt = Date.now()) => ({
  ...await issueCertificate(authority, { names: [name], days: 1, issuedAt }),
  ca: ca.cert,
  required: true,
});
const own = await issue(ca, "127.0.0.1");
const client = await issue(ca, "admin");

Deno.test("only a valid certificate of the CA may call, and health checks need none", async () => {
  await using node = await serve(own);
  assert.equal(await node.call(client), "admin");
  const refused = [
    await issue(foreignCa, "admin"),
    await issue(ca, "admin", Date.now() - 1e9),
    { ca: ca.cert, required: true },
  ];
  for (const one of refused) {
    assert.match(await node.call(one), /^denied.*valid client certificate/);
  }
  assert.match(await node.call(null), /^denied.*requires TLS/);
  for (const tls of [null, { ca: ca.cert, required: true }]) {
    const transport = createHttpTransport({ tls: () => tls });
    const init = { method: "HEAD", headers: {}, body: new Uint8Array() };
    const url = new URL(`http://${node.id}/health`);
    const answer = await transport.send(url, { ...init, signal: AbortSignal.timeout(20_000) });
    assert.equal(answer.status, 200);
    transport.close();
  }
});

Deno.test("the client refuses a foreign, expired, misnamed or plain server", async () => {
  const servers = [
    await issue(foreignCa, "127.0.0.1"),
    await issue(ca, "127.0.0.1", Date.now() - 1e9),
    await issue(ca, "127.0.0.2"),
    null,
  ];
  for (const credentials of servers) {
    await using node = await serve(credentials);
    const expected = credentials === null ? /^denied.*not use TLS/ : /^denied: The TLS handshake/;
    assert.match(await node.call(client), expected);
  }
});

Deno.test("a call that bypasses a port forward verifies the advertised name", async () => {
  for (const [name, accepted] of [["127.0.0.2", true], ["127.0.0.1", false]] as const) {
    await using node = await serve(await issue(ca, name));
    const via = new Map([["127.0.0.2:1", {
      host: "127.0.0.1",
      port: node.listener.endpoint.port,
    }]]);
    const peers = createPeers({ self: null, secret, tls: () => client, via });
    const question = { method: "name", params: {} };
    const result = await peers.call("127.0.0.2:1", question, { deadlineMs: 20_000 });
    peers.close();
    assert.equal("ok" in result, accepted, JSON.stringify(result));
  }
});

Deno.test("in prefer mode, no call fails while the server changes its mode", async () => {
  await using node = await serve(null);
  const prefer = { ...client, required: false };
  for (const credentials of [null, own, null, own]) {
    node.credentials = credentials;
    await node.call(prefer).then((name) => assert.match(name, /^(null|admin)$/));
    assert.equal(await node.call(prefer), credentials === null ? "null" : "admin");
  }
});

Deno.test("a stopped agent is detected as refused with TLS too", async () => {
  const node = await serve(own);
  assert.equal(await node.call(client), "admin");
  await node.listener.close(0);
  assert.match(await node.call(client), /^refused/);
  await node[Symbol.asyncDispose]();
});

Deno.test("a client waits while the handler does not read its body", async () => {
  using _time = new FrozenTime();
  // It exceeds the kernel's buffers.
  const totalBytes = 48 * 2 ** 20;
  const mayRead = Promise.withResolvers<void>();
  const handler: Handler = async ({ url, bytes }) => {
    if (url.pathname === "/slow") await mayRead.promise;
    return { status: 200, headers: {}, body: `${(await bytes(totalBytes)).length}` };
  };
  const onFault = (error: unknown) => assert.fail(error as Error);
  const listener = await serveHttp({
    host: "127.0.0.1",
    port: 0,
    handler,
    onFault,
    tls: () => own,
  });
  await using _closed = { [Symbol.asyncDispose]: () => listener.close(0) };
  const upload = async (path: string, bytes = { sent: 0 }) => {
    const { port } = listener.endpoint;
    using socket = await Deno.connectTls({ hostname: "127.0.0.1", port, caCerts: [ca.cert] });
    const head =
      `POST ${path} HTTP/1.1\r\nconnection: close\r\ncontent-length: ${totalBytes}\r\n\r\n`;
    await socket.write(new TextEncoder().encode(head));
    const block = new Uint8Array(2 ** 16);
    while (bytes.sent < totalBytes) {
      bytes.sent += await socket.write(block.subarray(0, totalBytes - bytes.sent));
    }
    assert.ok((await new Response(socket.readable).text()).endsWith(`\n${totalBytes}`));
  };
  const bytes = { sent: 0 };
  const slow = upload("/slow", bytes);
  // Without the wait, the first upload would be as fast as this one.
  await upload("/fast");
  const { sent } = bytes;
  mayRead.resolve();
  await slow;
  assert.ok(sent < totalBytes / 2, `${sent} bytes were sent`);
});

Deno.test("an RSA certificate from OpenSSL works, with an intermediate CA", async () => {
  using directory = new TemporaryDirectory();
  const script =
    `set -e; new="openssl req -x509 -nodes -days 2 -newkey"; ec="ec -pkeyopt ec_paramgen_curve:P-384"
    $new $ec -subj /O=Example/CN=root -keyout root.key -out root.pem
    $new $ec -subj /O=Example/CN=middle -keyout middle.key -out middle.pem -CA root.pem -CAkey root.key
    $new rsa:2048 -subj /O=Example/CN=db1 -keyout pkcs8.key -out node.pem -CA middle.pem -CAkey middle.key \\
      -addext basicConstraints=CA:FALSE -addext subjectAltName=IP:127.0.0.1 -addext extendedKeyUsage=$1
    openssl rsa -in pkcs8.key -traditional -out node.key; cat middle.pem >>node.pem`;
  async function create(usage: string) {
    const limits = { deadlineMs: 60_000, directory: directory.path };
    const result = await run(["sh", "-c", script, "sh", usage], limits);
    assert.ok(succeeded(result), describeResult(result));
    const read = (name: string) => Deno.readTextFileSync(`${directory.path}/${name}`);
    const texts = { ca: read("root.pem"), cert: read("node.pem"), key: read("node.key") };
    return checkTls(texts, { mode: "require", caFile: "", certFile: "", keyFile: "" }, "127.0.0.1");
  }
  await assert.rejects(create("serverAuth"), /extended key usage lacks clientAuth/);
  const files = await create("serverAuth,clientAuth");
  await using node = await serve(files);
  assert.equal(await node.call(files), "db1");
});

/** A server that requires TLS whenever it has credentials. `call` returns the name that it saw. */
async function serve(credentials: ServerCredentials | null) {
  const onFault = (error: unknown) => assert.fail(error as Error);
  const handler = createHandler({
    version: "0.10.0",
    self: "127.0.0.1:1",
    bootId: "boot",
    secret,
    requiresTls: () => node.credentials !== null,
    nowMs: () => performance.now(),
    after,
    clusterId: () => null,
    methods: { name: (_params, { peerName }) => Promise.resolve(peerName) },
    pages: new Map([["/health", () => ({ status: 200, contentType: "text/plain", text: "" })]]),
    onFault,
  });
  const tls = (): ServerCredentials | null => node.credentials;
  const listener = await serveHttp({ host: "127.0.0.1", port: 0, handler, onFault, tls });
  const id = `127.0.0.1:${listener.endpoint.port}`;
  let used: ClientCredentials | null = null;
  const peers = createPeers({ self: null, secret, tls: () => used });
  async function call(as: ClientCredentials | null): Promise<string> {
    used = as;
    const result = await peers.call(id, { method: "name", params: {} }, { deadlineMs: 20_000 });
    return "ok" in result ? String(result.ok) : `${result.failed.kind}: ${result.failed.message}`;
  }
  const close = () => listener.close(0).then(peers.close);
  const node: { credentials: ServerCredentials | null } = { credentials };
  return Object.assign(node, { id, listener, call, [Symbol.asyncDispose]: close });
}
