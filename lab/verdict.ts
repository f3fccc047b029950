/** Verifies that every acknowledged write is on the primary and on every replica. */
import type { Connection } from "../mysql/client/client.ts";
import type { Lab } from "./lab.ts";
import type { LabNode } from "./lab_node.ts";
import type { Ledger } from "./ledger.ts";
import { tableName } from "./workload.ts";

export interface Verdict {
  readonly acknowledged: number;
  readonly failed: number;
  readonly unknown: number;
  /** Acknowledged, but missing on the primary or on a replica that has caught up. */
  readonly lost: number;
  /** A sample of the lost writes, for debugging. */
  readonly examples: readonly number[];
  /** Rejected by the server, yet present. */
  readonly ghosts: number;
  /** The servers that were checked. */
  readonly checked: readonly string[];
  /** Replicas that did not catch up in time and were not checked. */
  readonly behind: readonly string[];
}

const connectMs = 2_000;
const statementMs = 10_000;
/** A rebuilt replica has to apply every write from the start. */
const catchUpSeconds = 60;
const rowsMax = 20_000;
const examplesMax = 5;

/** Call this after all writers have stopped. */
export async function verifyWrites(lab: Lab, ledger: Ledger): Promise<Verdict> {
  const leader = await lab.waitForLeader(30_000);
  if (leader === null) throw new Error("Cannot verify the writes: the cluster has no primary");
  const statuses = await Promise.all(lab.nodes.map((node) => node.status()));
  const replicas = lab.nodes.filter((node, index) =>
    node !== leader && statuses[index]?.role === "FOLLOWER"
  );
  await using connection = await leader.root(connectMs);
  const [row] = await connection.query("SELECT @@GLOBAL.gtid_executed AS executed", {
    deadlineMs: statementMs,
  });
  const onPrimary = await integers(connection);
  const absent = new Set(absentOf(ledger, onPrimary));
  const behind: LabNode[] = [];
  for (const replica of replicas) {
    const onReplica = await integersOnReplica(replica, String(row?.["executed"] ?? ""));
    if (onReplica === null) behind.push(replica);
    else for (const integer of absentOf(ledger, onReplica)) absent.add(integer);
  }
  return {
    acknowledged: ledger.acknowledged.length,
    failed: ledger.failed.length,
    unknown: ledger.unknown.length,
    lost: absent.size,
    examples: [...absent].slice(0, examplesMax),
    ghosts: ledger.failed.filter((integer) => onPrimary.has(integer)).length,
    checked: [leader, ...replicas].filter((node) => !behind.includes(node)).map(mysqlOf),
    behind: behind.map(mysqlOf),
  };
}

function mysqlOf(node: LabNode): string {
  return node.mysql;
}

function absentOf(ledger: Ledger, present: ReadonlySet<number>): readonly number[] {
  return ledger.acknowledged.map(({ integer }) => integer).filter((one) => !present.has(one));
}

/** Null if the replica does not catch up in time. */
async function integersOnReplica(
  node: LabNode,
  executed: string,
): Promise<ReadonlySet<number> | null> {
  await using connection = await node.root(connectMs);
  const [row] = await connection.query("SELECT WAIT_FOR_EXECUTED_GTID_SET(?, ?) AS late", {
    deadlineMs: 1_000 * catchUpSeconds + statementMs,
    values: [executed, catchUpSeconds],
  });
  if (Number(row?.["late"]) !== 0) return null;
  return await integers(connection);
}

/** Reads all integers from a server, in batches. */
async function integers(connection: Connection): Promise<ReadonlySet<number>> {
  const all = new Set<number>();
  let last = 0;
  while (true) {
    const sql = `SELECT number FROM ${tableName} WHERE number > ? ORDER BY number LIMIT ${rowsMax}`;
    const rows = await connection.query(sql, { deadlineMs: statementMs, values: [last] });
    for (const row of rows) all.add(last = Number(row["number"]));
    if (rows.length < rowsMax) return all;
  }
}
