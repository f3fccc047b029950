/** The large table of the soak test, and the statements that keep its servers busy. */
import type { Target } from "../../bench/clients/loads.ts";
import { sequence } from "../lab/profile/full_binlog.ts";
import { openConnections } from "../lab/profile/idle_connections.ts";
import { runawayQuery } from "../lab/profile/overload.ts";
import { catchUp } from "../../sandbox/safety.ts";
import { waitFor } from "../../sandbox/wait.ts";
import { succeeded } from "../../lib/process.ts";
import type { DebianHost } from "../live/install/debian_hosts.ts";

interface Cluster {
  readonly members: readonly DebianHost[];
  readonly target: Target;
}

export const largeTable = "xenon_demo.gigabyte";
/** Only ends work on that table if it hangs. */
export const jobMs = 900_000;

const rowCount = 270_000;
const body = "REPEAT(RANDOM_BYTES(930), 4)";
/** Their old and new images take 100 MB in the binary log. */
const updatedRows = 13_500;
const runaway = { count: 1_000, ms: 15_000 } as const;

export function loadData(primary: DebianHost, cluster: Cluster): Promise<void> {
  const insert = (_: unknown, batch: number) =>
    `INSERT INTO ${largeTable} SELECT ${batch * 1_000} + n, ${body} FROM ${sequence(3)} ORDER BY n`;
  return replicate(primary, cluster, [
    `CREATE TABLE ${largeTable} (id INT PRIMARY KEY, body VARBINARY(4000))`,
    ...Array.from({ length: rowCount / 1_000 }, insert),
  ]);
}

export function largeTransaction(primary: DebianHost, cluster: Cluster): Promise<void> {
  const first = Math.floor(Math.random() * (rowCount - updatedRows));
  return replicate(primary, cluster, [
    `UPDATE ${largeTable} SET body = ${body} WHERE id >= ${first} AND id < ${first + updatedRows}`,
  ]);
}

export function longAlter(primary: DebianHost, cluster: Cluster): Promise<void> {
  return replicate(primary, cluster, [`ALTER TABLE ${largeTable} FORCE, ALGORITHM = COPY`]);
}

export async function overload(primary: DebianHost, { target }: Cluster): Promise<void> {
  await using undo = new AsyncDisposableStack();
  const sessions = await openConnections({ ...target, host: primary.address }, runaway.count);
  undo.defer(() => sessions.forEach((session) => session.destroy()));
  // On real hosts, the load takes no CPU from the replicas and the clients.
  undo.defer(() => setCores(primary, `0-${navigator.hardwareConcurrency - 1}`));
  await setCores(primary, "0");
  const sql = runawayQuery(runaway.ms);
  await Promise.all(sessions.map((session) => session.query(sql, { deadlineMs: jobMs })));
}

/** taskset fails if a thread of mysqld ends while it runs. */
async function setCores(host: DebianHost, cores: string): Promise<void> {
  const pid = "$(systemctl show --property=MainPID --value mysql)";
  const command = `taskset --all-tasks --cpu-list --pid ${cores} ${pid} >/dev/null`;
  await waitFor(async () => succeeded(await host.run(command)), `${command} fails`);
}

/** Runs the statements, and waits until every member has applied them. */
async function replicate(
  primary: DebianHost,
  { members }: Cluster,
  statements: readonly string[],
): Promise<void> {
  await using connection = await primary.root();
  for (const sql of statements) await connection.query(sql, { deadlineMs: jobMs });
  await catchUp(primary, members, jobMs / 1_000);
}
