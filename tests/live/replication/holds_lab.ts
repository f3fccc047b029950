/** Steps that the tests of held and delayed replicas share. */
import assert from "node:assert/strict";
import { type Lab, poll } from "../../../lab/lab.ts";
import type { LabNode } from "../../../lab/lab_node.ts";
import { tableName } from "../../../lab/workload.ts";
import type { Row } from "../../../mysql/client/client.ts";
import { describeResult, succeeded } from "../../../lib/process.ts";
import { statusLines } from "../support/agents_lab.ts";

export const patienceMs = 90_000;
const logBytes = 4_000;

/**
 * Runs statements as root, in the old syntax on MySQL 5.7, and returns the rows of the last one.
 */
export async function sql(node: LabNode, ...statements: string[]): Promise<readonly Row[]> {
  await using root = await node.root(patienceMs);
  const limit = { deadlineMs: patienceMs };
  const [version] = await root.query("SELECT @@version LIKE '5.%' AS old", limit);
  let rows: readonly Row[] = [];
  for (const text of statements) {
    const old = text.replace("REPLICATION SOURCE", "MASTER").replace("REPLICA", "SLAVE")
      .replace("SOURCE_", "MASTER_");
    rows = await root.query(Number(version?.["old"]) === 1 ? old : text, limit);
  }
  return rows;
}

/** The columns of SHOW REPLICA STATUS that these tests look at. */
export async function replica(node: LabNode) {
  const [row = {}] = await sql(node, "SHOW REPLICA STATUS");
  return {
    receiver: String(row["Replica_IO_Running"] ?? row["Slave_IO_Running"]),
    applier: String(row["Replica_SQL_Running"] ?? row["Slave_SQL_Running"]),
    source: `127.0.0.1:${row["Source_Port"] ?? row["Master_Port"]}`,
    delay: Number(row["SQL_Delay"]),
    received: String(row["Retrieved_Gtid_Set"]),
  };
}

/** Does its running receiver acknowledge? */
export async function acknowledges(node: LabNode): Promise<boolean> {
  const rows = await sql(node, "SHOW GLOBAL STATUS LIKE 'Rpl_semi_sync_%_status'");
  return rows.some((row) =>
    /replica|slave/.test(`${row["Variable_name"]}`) && row["Value"] === "ON"
  );
}

let nextNumber = 1;

/** Commits this many rows, one per transaction. */
export async function write(primary: LabNode, rows: number): Promise<void> {
  const insert = () => `INSERT INTO ${tableName} VALUES (${nextNumber++})`;
  await sql(primary, ...Array.from({ length: rows }, insert));
}

export async function countRows(node: LabNode, table = tableName): Promise<number> {
  const [row] = await sql(node, `SELECT COUNT(*) AS n FROM ${table}`);
  return Number(row?.["n"]);
}

/** Waits for a condition; the failure shows the status and the last log lines of every node. */
export async function until(lab: Lab, what: string, holds: () => Promise<boolean>): Promise<void> {
  const reached = await poll(patienceMs, async () => await holds() || null);
  if (reached) return;
  const logs = lab.nodes.map(({ logPath }) => Deno.readTextFileSync(logPath).slice(-logBytes));
  assert.fail([`Not in time: ${what}`, await statusLines(lab), ...logs].join("\n"));
}

/** Waits until the status message of a node matches. */
export function untilStatus(lab: Lab, node: LabNode, pattern: RegExp): Promise<void> {
  const matches = async () => pattern.test((await node.status())?.sentence ?? "");
  return until(lab, `${node.id} reports ${pattern}`, matches);
}

/** Runs a command that must succeed, and returns its output. */
export async function xenon(lab: Lab, node: LabNode, ...words: string[]): Promise<string> {
  const result = await lab.xenon(node, words, { deadlineMs: 2 * patienceMs });
  assert.ok(succeeded(result), `${describeResult(result)}\n${await statusLines(lab)}`);
  return result.stdoutTail;
}

export async function primaryOf(lab: Lab): Promise<LabNode> {
  const primary = await lab.waitForLeader(patienceMs);
  assert.ok(primary !== null, await statusLines(lab));
  return primary;
}

/** The primary, and the two replicas. */
export async function rolesOf(lab: Lab): Promise<readonly [LabNode, LabNode, LabNode]> {
  const primary = await primaryOf(lab);
  const [one, other] = lab.nodes.filter((node) => node !== primary);
  assert.ok(one !== undefined && other !== undefined);
  return [primary, one, other];
}
