/**
 * Continuously writing clients without timeouts. They must get an error when their server is
 * fenced: if the virtual IP moved away first, they would wait for a response forever.
 */
import assert from "node:assert/strict";
import type { NamespaceCluster } from "../lab/hosts/namespace_cluster.ts";
import { mysqlPort } from "../lab/hosts/namespace_node.ts";
import { tableName } from "../../sandbox/workload.ts";
import { Connection } from "../../mysql/client/client.ts";
import { DatabaseError } from "../../mysql/client/client_error.ts";
import { pause } from "../../lib/real_clock.ts";

const sessionCount = 8;
const connectMs = 30_000;
/** Longer than the new primary's host takes to reject a statement. */
const patientMs = 12_000;
const busyMs = 500;
/** Far outside the ledger's range. Each is used once per cluster. */
let next = 1_000_000_000;

/** Runs `work` while the clients write, and asserts that each of them gets an error. */
export async function withPatientSessions(
  cluster: NamespaceCluster,
  work: () => Promise<unknown>,
): Promise<void> {
  const target = { ...cluster.account, host: cluster.vip, port: mysqlPort, connectMs };
  const sessions = await Promise.all(
    Array.from({ length: sessionCount }, () => Connection.connect(target)),
  );
  const ends = sessions.map(writeUntilItEnds);
  await pause(busyMs);
  await work();
  for (const error of await Promise.all(ends)) {
    assert.notEqual(error.kind, "timeout", "killed sessions get an error, not a timeout");
  }
}

/** Returns the error that ends the session: a fenced server or a broken connection. */
async function writeUntilItEnds(connection: Connection): Promise<DatabaseError> {
  await using session = connection;
  const sql = `INSERT INTO ${tableName} (number) VALUES (?)`;
  while (true) {
    try {
      await session.change(sql, { deadlineMs: patientMs, values: [next++] });
    } catch (error) {
      if (error instanceof DatabaseError) return error;
      throw error;
    }
  }
}
