/** The agent's connections to a slow server. */
import assert from "node:assert/strict";
import { Sessions } from "./sessions.ts";
import { FrozenTime, until } from "../../tests/fakes/frozen_time.ts";

const connectMs = 25;

Deno.test("a slow login continues in the background, and no second one starts", async () => {
  using listener = Deno.listen({ hostname: "127.0.0.1", port: 0 });
  const held: Deno.Conn[] = [];
  const accepting = (async () => {
    // Accepts without a greeting, like a server that is waiting for DNS.
    for await (const connection of listener) held.push(connection);
  })();
  const { port } = listener.addr;
  const endpoint = { user: "root", password: "", host: "127.0.0.1", port };
  {
    using time = new FrozenTime();
    await using sessions = new Sessions({ endpoint, connectMs });
    for (let tries = 0; tries < 5; tries++) {
      const login = tries < 4 ? sessions.get("poll") : sessions.fresh();
      const rejected = assert.rejects(login, { kind: "timeout", message: /within 25 ms/ });
      await until(() => held.length > 0);
      await time.advance(connectMs);
      await rejected;
    }
    assert.equal(held.length, 1, "the others wait for the first one");
  }
  listener.close();
  await accepting;
  for (const connection of held) connection.close();
});

/** A server that has shut down, with another address that an operator has advertised. */
async function assertShutdownIsSeen(advertised: Deno.NetAddr) {
  const closed = Deno.listen({ hostname: "127.0.0.1", port: 0 });
  closed.close();
  const elsewhere = [closed.addr, advertised].map(({ hostname, port }) => ({
    host: hostname,
    port,
  }));
  const endpoint = { user: "root", password: "", socketPath: "/nonexistent/mysql.sock", elsewhere };
  await using sessions = new Sessions({ endpoint, connectMs: 30_000 });
  await assert.rejects(sessions.get("poll"), { kind: "refused", message: /ECONNREFUSED.*; / });
}

Deno.test("a shutdown is seen through a proxy that accepts and then closes", async () => {
  using proxy = Deno.listen({ hostname: "127.0.0.1", port: 0 });
  const closing = proxy.accept().then((connection) => connection.close());
  await assertShutdownIsSeen(proxy.addr);
  await closing;
});

Deno.test("a shutdown is seen although the advertised address does not answer", async () => {
  // With a full queue, the kernel drops further connection requests.
  using full = Deno.listen({ hostname: "127.0.0.1", port: 0, tcpBacklog: 0 });
  using _queued = await Deno.connect({ hostname: "127.0.0.1", port: full.addr.port });
  await assertShutdownIsSeen(full.addr);
});

Deno.test("an agent that is suspended while it connects does not report a shutdown", async () => {
  const closed = Deno.listen({ hostname: "127.0.0.1", port: 0 });
  closed.close();
  using server = Deno.listen({ hostname: "127.0.0.1", port: 0 });
  const tooManyConnections = new Uint8Array([5, 0, 0, 0, 0xff, 0x10, 0x04, 0x6e, 0x6f]);
  const answering = server.accept().then(async (connection) => {
    await connection.write(tooManyConnections);
    return connection;
  });
  let isSuspensionDue = true;
  const advertised = {
    host: "127.0.0.1",
    /** The first read starts the connection; the suspension follows before any I/O. */
    get port() {
      if (isSuspensionDue) queueMicrotask(() => suspend(2_100));
      isSuspensionDue = false;
      return server.addr.port;
    },
  };
  const elsewhere = [{ host: "127.0.0.1", port: closed.addr.port }, advertised];
  const endpoint = { user: "root", password: "", socketPath: "/nonexistent/mysql.sock", elsewhere };
  await using sessions = new Sessions({ endpoint, connectMs: 30_000 });
  await assert.rejects(sessions.get("poll"), { kind: "unreachable", errno: 1040 });
  (await answering).close();
});

function suspend(ms: number): void {
  Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, ms);
}
