/** Connections to a real server: with TLS, without it, and with a missing socket file. */
import assert from "node:assert/strict";
import { userInfo } from "node:os";
import { Connection, type ConnectOptions } from "../../../mysql/client/client.ts";
import { DatabaseError, type DatabaseErrorKind } from "../../../mysql/client/client_error.ts";
import {
  connectAsRoot,
  findFreePorts,
  openForWrites,
  type Sandbox,
} from "../../../sandbox/sandbox.ts";
import { Sessions } from "../../../mysql/client/sessions.ts";
import type { Transport } from "../../../mysql/client/transport.ts";
import { LabServer } from "../support/lab.ts";

/** A busy machine is slow. */
const connectMs = 30_000;
const quick = { deadlineMs: connectMs };

/** The cipher of a new connection; "" without TLS. */
async function cipherOf(to: ConnectOptions): Promise<unknown> {
  await using connection = await Connection.connect(to);
  const [row] = await connection.query("SHOW SESSION STATUS LIKE 'Ssl_cipher'", quick);
  return row?.Value;
}

async function refused(to: ConnectOptions, kind: DatabaseErrorKind, text: RegExp): Promise<void> {
  await assert.rejects(Connection.connect(to), (error: unknown) => {
    assert.ok(error instanceof DatabaseError, String(error));
    assert.deepEqual([error.kind, text.test(error.message)], [kind, true], error.message);
    return true;
  });
}

Deno.test("a connection uses the transport that the server offers and the config allows", async (test) => {
  await using lab = await LabServer.start(1, ["require_secure_transport=ON"]);
  const { port, socket, dataDirectory } = lab.sandbox;
  const account = { user: "root", password: "", connectMs };
  const tcp = { ...account, host: "127.0.0.1", port };
  const by = (mode: Transport["mode"], ca: string | null = null) => ({ transport: { mode, ca } });
  const ca = Deno.readTextFileSync(`${dataDirectory}/ca.pem`);
  await using root = await connectAsRoot(lab.sandbox, connectMs);

  await test.step("by default TCP uses TLS and the socket does not", async () => {
    assert.match(String(await cipherOf(tcp)), /^TLS_/);
    assert.equal(await cipherOf({ ...account, socketPath: socket }), "");
    assert.match(
      String(await cipherOf({ ...account, socketPath: socket, ...by("REQUIRED") })),
      /^TLS_/,
    );
    await refused({ ...tcp, ...by("DISABLED") }, "denied", /insecure transport/);
  });

  await test.step("a certificate is verified against the CA and the host name", async () => {
    assert.match(String(await cipherOf({ ...tcp, ...by("VERIFY_CA", ca) })), /^TLS_/);
    await refused({ ...tcp, ...by("VERIFY_CA") }, "denied", /self-signed certificate/);
    const named = { ...tcp, ...by("VERIFY_IDENTITY", ca) };
    await refused(named, "denied", /does not match certificate/);
  });

  await test.step("both sides detect the end of an encrypted connection", async () => {
    const connection = await Connection.connect(tcp);
    await root.query(`KILL ${connection.id}`, quick);
    await connection.closed;
    const other = await Connection.connect(tcp);
    const sleeping = other.query("SELECT SLEEP(60)", quick);
    other.destroy();
    await assert.rejects(sleeping, /Closed the connection/);
    await other.closed;
  });

  await test.step("a missing socket file falls back to TCP, and a refusing socket does not", async () => {
    const elsewhere = [{ host: "127.0.0.1", port }];
    Deno.renameSync(socket, `${socket}.away`);
    assert.match(String(await cipherOf({ ...account, socketPath: socket, elsewhere })), /^TLS_/);
    const [nobody = 0] = findFreePorts(1);
    const closed = [{ host: "127.0.0.1", port: nobody }];
    await refused({ ...account, socketPath: socket, elsewhere: closed }, "refused", /ENOENT.*; /);
    const listener = Deno.listen({ transport: "unix", path: `${socket}.open` });
    Deno.linkSync(`${socket}.open`, socket);
    listener.close();
    await refused({ ...account, socketPath: socket, elsewhere }, "refused", /ECONNREFUSED/);
    Deno.renameSync(`${socket}.away`, socket);
  });

  await test.step("a login refused on the fallback succeeds as soon as the socket is back", () =>
    waitForSocket(lab.sandbox, root));

  await test.step("a server without TLS is accepted unless TLS is required", async () => {
    await root.query("SET GLOBAL require_secure_transport = OFF", quick);
    await root.query("SET GLOBAL ssl_cert = 'nowhere'", quick);
    await root.query("ALTER INSTANCE RELOAD TLS NO ROLLBACK ON ERROR", quick);
    assert.equal(await cipherOf(tcp), "");
    await refused({ ...tcp, ...by("REQUIRED") }, "denied", /support TLS/);
  });
});

/** Like root in Ubuntu's package, which may log in only through the socket. */
async function waitForSocket(sandbox: Sandbox, root: Connection): Promise<void> {
  const { port, socket } = sandbox;
  await openForWrites(sandbox);
  await root.query("INSTALL PLUGIN auth_socket SONAME 'auth_socket.so'", quick);
  const { username } = userInfo();
  const keeper = `CREATE USER keeper@localhost IDENTIFIED WITH auth_socket AS '${username}'`;
  await root.query(keeper, quick);
  const endpoint = {
    user: "keeper",
    password: "",
    socketPath: socket,
    elsewhere: [{ host: "127.0.0.1", port }],
  };
  await using sessions = new Sessions({ endpoint, connectMs });
  Deno.renameSync(socket, `${socket}.away`);
  await assert.rejects(sessions.get("poll"), { kind: "unreachable", message: /ENOENT.*denied/ });
  Deno.renameSync(`${socket}.away`, socket);
  assert.equal((await sessions.get("poll")).target, socket);
}
