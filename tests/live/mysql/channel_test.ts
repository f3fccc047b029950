/** The replication channel of a real server when its login to the source fails. */
import assert from "node:assert/strict";
import { once } from "node:events";
import { connect, createServer } from "node:net";
import { assertSafe } from "../../../sandbox/safety.ts";
import { killSandbox, openForWrites } from "../../../sandbox/sandbox.ts";
import { applierHasFailed } from "../../../mysql/facts/facts.ts";
import { loginWasRejected, receiverErrors } from "../../../mysql/replication/receiver_errors.ts";
import { dialectOf } from "../../../mysql/sql/dialect.ts";
import { DatabaseNode } from "../support/database_node.ts";
import { LabServer } from "../support/lab.ts";
import { waitFor } from "../../../sandbox/wait.ts";

Deno.test("a failed applier keeps its relay log if the source crashes during a TLS handshake", async () => {
  await using source = new DatabaseNode(await LabServer.start(1));
  await using replica = new DatabaseNode(await LabServer.start(2));
  await run(replica, "SET GLOBAL super_read_only = OFF", "CREATE DATABASE shop");
  await run(replica, "SET GLOBAL super_read_only = ON");
  await replicate(source, replica);
  await run(source, "CREATE DATABASE shop");
  const { received } = await replica.until(
    "the applier fails",
    ({ replication }) => replication !== null && applierHasFailed(replication),
  );

  await run(replica, dialectOf(replica.lab.sandbox.version).stopReceiver);
  await using _listener = await interruptHandshakes(source);
  const request = {
    source: source.address,
    acknowledge: true,
    replica: replica.replica,
    replaceRelayLog: "needed",
  } as const;
  await replica.database.follow(request, await replica.facts());
  await replica.until(
    "the handshake fails",
    ({ replication }) => replication?.receiverErrorNumber === receiverErrors.tlsFailed,
  );
  await waitFor(async () =>
    (await replica.database.follow(request, await replica.facts())).settled
  );
  assertSafe((await replica.facts()).received === received, "the relay log was deleted");
});

Deno.test("a replica refuses a source without TLS", async () => {
  await using source = new DatabaseNode(await LabServer.start(1, ["ssl_cert=nowhere"]));
  await using replica = new DatabaseNode(await LabServer.start(2));
  await replica.followUntilSettled(source);
  const { replication, received } = await replica.until(
    "the handshake fails",
    ({ replication }) => replication?.receiverErrorNumber === receiverErrors.tlsFailed,
  );
  assert.deepEqual([loginWasRejected(replication!), received], [true, ""]);
});

async function replicate(source: DatabaseNode, replica: DatabaseNode): Promise<void> {
  await replica.restartAgent("secret");
  await replica.followUntilSettled(source);
  const user = (await replica.facts()).replication?.user;
  await openForWrites(source.lab.sandbox);
  await run(
    source,
    `CREATE USER ${user} IDENTIFIED BY 'secret'`,
    `GRANT REPLICATION SLAVE ON *.* TO ${user}`,
  );
  await waitFor(async () => {
    await replica.followUntilSettled(source);
    return (await replica.facts()).received !== "";
  }, "the replica receives nothing");
}

/** Kills the server. Its port then sends the server's greeting, and closes when TLS begins. */
async function interruptHandshakes({ address, lab }: DatabaseNode): Promise<AsyncDisposable> {
  const probe = connect(address);
  const [greeting] = await once(probe, "data");
  probe.destroy();
  await killSandbox(lab.sandbox);
  const listener = createServer((socket) => {
    socket.once("data", () => socket.end()).on("error", () => socket.destroy()).write(greeting);
  });
  await once(listener.listen(address), "listening");
  return listener;
}

async function run(node: DatabaseNode, ...statements: readonly string[]): Promise<void> {
  await using client = await node.client();
  for (const sql of statements) await client.query(sql, { deadlineMs: 30_000 });
}
