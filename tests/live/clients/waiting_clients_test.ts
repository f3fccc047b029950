/** A switchover disconnects clients of the virtual IP that are waiting for a response. */
import assert from "node:assert/strict";
import { mysqlPort } from "../../../lab/hosts/namespace_node.ts";
import { startCluster } from "../../../lab/start_cluster.ts";
import { testWithHosts } from "../support/hosts.ts";
import { Connection } from "../../../mysql/client/client.ts";
import { DatabaseError } from "../../../mysql/client/client_error.ts";
import { describeResult, succeeded } from "../../../lib/process.ts";

const patienceMs = 60_000;
const soonMs = 1_000;
/** Far longer than the switchover takes. */
const slow = { sql: "SELECT SLEEP(600)", deadlineMs: patienceMs };

/** How a statement ended, and when. */
interface End {
  readonly error: unknown;
  readonly at: number;
}

async function endOfSlow(connection: Connection): Promise<End> {
  const error = await connection.query(slow.sql, slow).then(() => null, (reason) => reason);
  return { error, at: performance.now() };
}

await testWithHosts("a switchover disconnects waiting clients of the virtual IP", async (t) => {
  await using cluster = await startCluster({ hosts: "namespace", ownDisks: true });
  const before = await cluster.waitHealthy();
  const connect = (host: string) =>
    Connection.connect({ ...cluster.account, host, port: mysqlPort, connectMs: patienceMs });
  await using idle = await connect(cluster.vip);
  await using direct = await connect(before.host.address);
  const waiting = await Promise.all(Array.from({ length: 20 }, () => connect(cluster.vip)));
  const ends = waiting.map(endOfSlow);
  const directEnd = endOfSlow(direct);

  const next = cluster.nodes.find((node) => node !== before);
  assert.ok(next !== undefined);
  const result = await next.xenon(["cluster", "switchover", "--yes", "--to", next.id]);
  const movedAt = performance.now();
  assert.ok(succeeded(result), describeResult(result));

  await t.step("a client that waits for a response gets an error", async () => {
    for (const { error, at } of await Promise.all(ends)) {
      assert.ok(error instanceof DatabaseError && error.kind === "lost", String(error));
      assert.ok(at - movedAt < soonMs, `disconnected ${at - movedAt} ms after the switchover`);
    }
  });
  await t.step("an idle client gets an error with its next statement", async () => {
    const startedAt = performance.now();
    await assert.rejects(
      idle.query("SELECT 1", { deadlineMs: patienceMs }),
      (error: DatabaseError) => error.kind === "lost",
    );
    assert.ok(performance.now() - startedAt < soonMs);
  });
  await t.step("a client of the host's own address is disconnected too", async () => {
    const { error } = await directEnd;
    assert.ok(error instanceof DatabaseError && error.kind === "lost", String(error));
  });
});
