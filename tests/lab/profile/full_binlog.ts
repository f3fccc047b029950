/** Fills the current binary log. That cannot be cached, because every start begins a new file. */
import { connectAsRoot, type Sandbox } from "../../../sandbox/sandbox.ts";
import { defaultDeadlineMs } from "../../../sandbox/wait.ts";

/** The cost of a scan depends on the number of events, and small transactions have small ones. */
export const smallEventsLine = "binlog_row_event_max_size=256";

const digits = `(${Array.from({ length: 10 }, (_, n) => `SELECT ${n} AS n`).join(" UNION ")})`;

/** A derived table whose column `n` counts from 0 to 10 ** `exponent` - 1. */
export function sequence(exponent: number): string {
  const places = Array.from({ length: exponent }, (_, place) => place);
  const sum = places.map((place) => `${10 ** place} * d${place}.n`).join(" + ");
  return `(SELECT ${sum} AS n FROM ${places.map((place) => `${digits} d${place}`)}) AS sequence`;
}

/** Adds about this much to the binary log of a primary, and so of its replicas, but stores no rows. */
export async function fillBinaryLog(primary: Sandbox, megabytes: number): Promise<void> {
  await using connection = await connectAsRoot(primary);
  const query = (sql: string) => connection.query(sql, { deadlineMs: defaultDeadlineMs });
  const size = async () =>
    (await query("SHOW BINARY LOGS")).reduce((sum, row) => sum + Number(row["File_size"]), 0);
  const target = await size() + megabytes * 1e6;
  await query("CREATE DATABASE filler");
  // Group Replication accepts only InnoDB.
  const inGroup = (await query("SHOW VARIABLES LIKE 'group_replication_group_name'")).length > 0;
  const engine = inGroup ? "InnoDB" : "BLACKHOLE";
  await query(`CREATE TABLE filler.t (n INT PRIMARY KEY, body VARBINARY(500)) ENGINE=${engine}`);
  while (await size() < target) {
    await query(`INSERT INTO filler.t SELECT n, REPEAT('x', 500) FROM ${sequence(4)}`);
    if (inGroup) await query("TRUNCATE TABLE filler.t");
  }
  await query("DROP DATABASE filler");
}
