/** Makes a copied server a replica with the statements that an operator would type. */
import type { Connection } from "../mysql/client/client.ts";
import { connectAsRoot, openForWrites, type Sandbox } from "../sandbox/sandbox.ts";

const statementMs = 10_000;
const catchUpSeconds = 300;

export interface Following {
  /** `host:port` of the primary. */
  readonly source: string;
  /** The GTID set that the replica must reach. */
  readonly wanted: string;
}

/** Starts replication from the primary as root, and waits until the replica has caught up. */
export async function replicateManually(copied: Sandbox, following: Following): Promise<void> {
  const { source, wanted } = following;
  const [host = "", port = ""] = source.split(":");
  await openForWrites(copied);
  await using connection = await connectAsRoot(copied, statementMs);
  const statements = [
    // The donor was a replica itself.
    "RESET REPLICA ALL",
    `CHANGE REPLICATION SOURCE TO SOURCE_HOST='${host}', SOURCE_PORT=${port}, ` +
    `SOURCE_USER='root', SOURCE_PASSWORD='${copied.rootPassword}', ` +
    "SOURCE_AUTO_POSITION=1, GET_SOURCE_PUBLIC_KEY=1",
    "START REPLICA",
  ];
  for (const sql of statements) await connection.query(sql, { deadlineMs: statementMs });
  const wait = `SELECT WAIT_FOR_EXECUTED_GTID_SET('${wanted}', ${catchUpSeconds}) AS late`;
  const [row] = await connection.query(wait, { deadlineMs: catchUpSeconds * 1_000 + statementMs });
  if (Number(row?.["late"]) !== 0) throw new Error("The manually copied replica did not catch up");
}

/** Reads gtid_executed and closes the connection. */
export async function executedOver(connecting: Promise<Connection>): Promise<string> {
  await using connection = await connecting;
  const sql = "SELECT @@GLOBAL.gtid_executed AS executed";
  const [row] = await connection.query(sql, { deadlineMs: statementMs });
  return String(row?.["executed"]);
}
