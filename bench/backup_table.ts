/** The changes between a full and a differential backup, and the table that compares both with the manual method. */
import type { Connection } from "../mysql/client/client.ts";
import { table } from "./measure.ts";

export interface JobResult {
  readonly name: string;
  readonly ms: number;
  readonly processorMs: number;
  /** Of the backup worker or the command; 0 if there was none. */
  readonly peakMb: number;
  readonly storedBytes?: number | undefined;
}

/** Each restore directly follows its backup, so that both have little to replay. */
export const backupTableJobs = [
  "backup",
  "restore",
  "manual",
  "changes",
  "differential",
  "restore-differential",
];

const limits = { deadlineMs: 3_600_000 };
const batchRows = 2_500;
const scatteredEvery = 2_500;
const newBody = "REPEAT(RANDOM_BYTES(930), 4)";

/** Adds 1% of rows, and updates the newest 2% and 100 scattered rows in each gigabyte. */
export async function changeRows(connection: Connection): Promise<string> {
  const query = (sql: string) => connection.query(sql, limits);
  const [last] = await query("SELECT MAX(id) AS id FROM production.wide");
  const rows = Number(last?.["id"]) + 1;
  const added = Math.ceil(rows / 100);
  const updated = 2 * added;
  const update = `UPDATE production.wide SET body = ${newBody} WHERE`;
  for (const batch of batchesOf(rows - updated, rows)) await query(`${update} ${batch}`);
  for (const batch of batchesOf(rows - added, rows)) {
    await query(
      `INSERT INTO production.wide SELECT id + ${added}, ${newBody} FROM production.wide WHERE ${batch}`,
    );
  }
  const ids = Array.from(
    { length: Math.ceil(rows / scatteredEvery) },
    (_, n) => n * scatteredEvery,
  );
  await query(`${update} id IN (${ids.join()})`);
  return `Added ${added} rows to ${rows}, and updated the newest ${updated} and ${ids.length} others`;
}

function* batchesOf(first: number, end: number): Generator<string> {
  for (let id = first; id < end; id += batchRows) {
    yield `id >= ${id} AND id < ${Math.min(id + batchRows, end)}`;
  }
}

/** The job that each one is compared with. */
const baselines: Readonly<Record<string, string>> = {
  backup: "manual",
  differential: "manual",
  "restore-differential": "restore",
};

/** Uses the last run of each job. */
export function backupTable(results: readonly JobResult[]): string {
  const named = new Map(results.map((result) => [result.name, result]));
  const fullBytes = named.get("backup")?.storedBytes;
  const shown = backupTableJobs.filter((name) => name !== "changes").flatMap((name) =>
    named.get(name) ?? []
  );
  const rows = shown.map(({ name, ms, processorMs, peakMb, storedBytes }) => {
    const baseline = named.get(baselines[name] ?? "");
    return [
      name,
      (ms / 1_000).toFixed(1),
      baseline ? `${(ms / baseline.ms).toFixed(2)} of ${baseline.name}` : "",
      (processorMs / 1_000).toFixed(1),
      storedBytes ? (storedBytes / 1e6).toFixed(1) : "",
      storedBytes && fullBytes ? `${(100 * storedBytes / fullBytes).toFixed(1)}%` : "",
      Math.round(peakMb) || "",
    ];
  });
  return table([
    "Job",
    "Seconds",
    "Ratio",
    "CPU seconds",
    "Stored, MB",
    "Of the full backup",
    "Peak memory, MB",
  ], rows);
}
