/**
 * A rebuild and `restore --copy` beside their manual methods. The two sides take turns.
 *
 *   make bench-copies BENCH='--rows 400000 --runs 3 --jobs first-rebuild,rebuild,copy,myisam'
 *
 * - `rebuild`: `rebuildme` beside CLONE, a restart and CHANGE REPLICATION SOURCE. In `first-rebuild`,
 *   the host has to initialize the server that receives the clone.
 * - `copy`: `restore --copy` of the table beside a restore and `mysqldump | mysql`.
 * - `myisam`: the step of a rebuild that copies a MyISAM table beside `mysqldump | mysql`. That table has
 *   a twentieth of the rows, with 8 KB each.
 *
 * `--steps` prints the steps of each rebuild. With `--jobs copy`, `--members 1` leaves out the replicas,
 * whose appliers otherwise share this machine's cores with the primary. It needs age and zstd.
 */
import { rm } from "node:fs/promises";
import { parseArgs } from "node:util";
import { findTool } from "../backup/physical/tools.ts";
import { clientFileOf } from "../backup/restore/replay_server.ts";
import { removeRestore, workName } from "../backup/restore/restore_state.ts";
import { stopwatch } from "../lib/real_clock.ts";
import { quoteShell } from "../lib/text.ts";
import { contains, formatLine, parse, subtract } from "../mysql/gtid.ts";
import { outputOf } from "../sandbox/cluster_node.ts";
import { median } from "../sandbox/ledger.ts";
import type { Sandbox } from "../sandbox/sandbox.ts";
import { withNameResolution } from "../sandbox/sandbox_options.ts";
import { findMysqld } from "../tests/lab/checkout.ts";
import { startCluster } from "../tests/lab/start_cluster.ts";
import { formatTimeline, timeline } from "./job_timeline.ts";
import { rebuildManually, withEmptyServer } from "./manual_rebuild.ts";
import { conditions, positiveInteger, print, table } from "./measure.ts";
import { descendantsOf } from "./process_use.ts";
import { addRepository, repositoryStatus, shell } from "./repository.ts";

/** Each side returns its seconds. */
interface Job {
  readonly prepare?: () => Promise<void>;
  readonly xenon: () => Promise<number>;
  readonly manual: () => Promise<number>;
}

const deadlineMs = 3_600_000;
const sampleMs = 250;
const insertedRows = 20_000;
const jobs: Readonly<Record<string, Job>> = {
  "first-rebuild": { xenon: firstRebuild, manual: clone },
  rebuild: { xenon: rebuild, manual: clone },
  copy: { prepare: backUp, xenon: copy, manual: restoreAndDump },
  myisam: { prepare: addMyisamTable, xenon: copyMyisam, manual: dumpMyisam },
};
const { values } = parseArgs({
  args: Deno.args,
  options: {
    rows: { type: "string", default: "400000" },
    runs: { type: "string", default: "3" },
    jobs: { type: "string", default: Object.keys(jobs).join() },
    members: { type: "string", default: "3" },
    steps: { type: "boolean", default: false },
  },
});
const rows = positiveInteger("--rows", values.rows);
const runs = positiveInteger("--runs", values.runs);
const selected = values.jobs.split(",");
if (!selected.every((name) => Object.hasOwn(jobs, name))) {
  throw new RangeError(`--jobs accepts ${Object.keys(jobs).join(", ")}`);
}

const mysqld = await findMysqld();
await using cluster = await startCluster({
  size: positiveInteger("--members", values.members),
  serverLines: ["innodb_buffer_pool_size=512M", "loose_innodb_redo_log_capacity=100M"],
  // The manual methods log in as root.
  editServer: withNameResolution,
});
const primary = await cluster.waitHealthy();
const [replica = primary, other = primary] = cluster.nodes.filter((node) => node !== primary);
const restored = `${cluster.directory}/restore`;
let peakMb = 0;
/** The GTID of the first transaction after the backup. */
let point = "";
await addOrders();
const results: (string | number)[][] = [];
for (const name of selected) results.push(await compare(name, jobs[name]!));
print(table(["Job", "xenon, s", "By hand, s", "Ratio", "Each turn", "Command, MB"], results));
print(await conditions(mysqld, `${rows} rows, medians of ${runs} turns`));

async function compare(name: string, job: Job) {
  await job.prepare?.();
  const seconds = { xenon: [] as number[], manual: [] as number[] };
  peakMb = 0;
  for (let turn = 0; turn < runs; turn++) {
    for (const side of turn % 2 ? ["manual", "xenon"] as const : ["xenon", "manual"] as const) {
      await settle();
      seconds[side].push(await job[side]());
      print(`${name}, ${side}: ${seconds[side].at(-1)!.toFixed(2)} s`);
      await removeRestore(restored);
      await primary.sql("DROP DATABASE IF EXISTS copied");
    }
  }
  const ratios = seconds.xenon.map((own, turn) => own / seconds.manual[turn]!);
  const medians = [seconds.xenon, seconds.manual, ratios].map((list) => median(list).toFixed(2));
  return [name, ...medians, ratios.map((ratio) => ratio.toFixed(2)).join(" "), Math.round(peakMb)];
}

async function settle(): Promise<void> {
  const executed = await primary.executed();
  for (const node of [replica, other]) {
    await cluster.waitFor(() => node.catchUp(executed), "a replica lags", deadlineMs);
  }
  await cluster.waitHealthy();
}

/** `values` may use the number `n` of the row. */
async function fill(name: string, count: number, values: string): Promise<void> {
  for (let done = 0; done < count; done += insertedRows) {
    const last = Math.min(count, done + insertedRows);
    await primary.sql(
      `SET SESSION cte_max_recursion_depth = ${insertedRows}`,
      `INSERT INTO ${name} WITH RECURSIVE numbers (n) AS (SELECT ${done + 1} UNION ALL ` +
        `SELECT n + 1 FROM numbers WHERE n < ${last}) SELECT ${values} FROM numbers`,
    );
  }
}

async function addOrders(): Promise<void> {
  await primary.sql(
    "CREATE DATABASE shop",
    "CREATE TABLE shop.orders (id BIGINT PRIMARY KEY, customer INT NOT NULL, " +
      "state ENUM('new', 'paid', 'sent') NOT NULL, total DECIMAL(10, 2), placed DATETIME, " +
      "email VARCHAR(80), note VARCHAR(200), KEY (customer))",
  );
  await fill(
    "shop.orders",
    rows,
    "n, RAND() * 50000, 1 + FLOOR(RAND() * 3), ROUND(RAND() * 900, 2), " +
      "NOW() - INTERVAL RAND() * 3e7 SECOND, CONCAT(HEX(RANDOM_BYTES(6)), '@example.com'), " +
      "IF(RAND() < 0.3, NULL, TO_BASE64(RANDOM_BYTES(1 + RAND() * 100)))",
  );
}

/** Also records the peak memory of the command. */
async function xenon(...args: readonly string[]): Promise<number> {
  const earlier = descendantsOf(Deno.pid).map(({ pid }) => pid);
  const timer = setInterval(() => {
    for (const { pid, name, peakMb: own } of descendantsOf(Deno.pid)) {
      if (!earlier.includes(pid) && /^(deno|xenon)/.test(name)) peakMb = Math.max(peakMb, own);
    }
  }, sampleMs);
  const elapsed = stopwatch();
  outputOf(await replica.xenon(args, { deadlineMs }).finally(() => clearInterval(timer)));
  return elapsed() / 1_000;
}

async function rebuild(): Promise<number> {
  const seconds = await xenon("mysql", "rebuildme");
  if (values.steps) print(formatTimeline(timeline(replica.logPath)).join("\n"));
  return seconds;
}

async function firstRebuild(): Promise<number> {
  await rm(`${replica.stateDirectory}/scratch-template`, { recursive: true, force: true });
  return await rebuild();
}

async function clone(): Promise<number> {
  const { directory } = cluster;
  return (await rebuildManually({ directory, donor: other, leader: primary })).seconds;
}

async function backUp(): Promise<void> {
  await settle();
  await addRepository(cluster.nodes, `${cluster.directory}/backup.key`);
  const hasBackup = async () => {
    const repository = await repositoryStatus(primary);
    return Boolean(repository?.overview?.backups.length) && !repository?.running;
  };
  await cluster.waitFor(hasBackup, "there is no backup", deadlineMs);
  const before = parse(await primary.executed());
  await primary.sql("DELETE FROM shop.orders LIMIT 1");
  const added = subtract(parse(await primary.executed()), before);
  point = formatLine(added);
  const isArchived = async () =>
    contains(parse((await repositoryStatus(primary))?.overview?.covered ?? ""), added);
  await cluster.waitFor(isArchived, "the change is not archived", deadlineMs);
}

/** Both sides restore the backup without a replay, because the archive grows with each turn. */
function restore(...options: readonly string[]): Promise<number> {
  return xenon("restore", "--before", point, "--dir", restored, ...options);
}

function copy(): Promise<number> {
  return restore("--copy", "shop.orders", "--into", "copied");
}

async function restoreAndDump(): Promise<number> {
  const from = [`--defaults-file=${clientFileOf({ directory: `${restored}/${workName}` })}`];
  return await restore() + await dump(from, "orders", primary.sandbox);
}

/** Over TCP with TLS, as from another host. */
function loginTo({ bindAddress, port, rootPassword }: Sandbox): readonly string[] {
  const account = ["--user=root", `--password=${rootPassword}`];
  return ["--no-defaults", `--host=${bindAddress}`, `--port=${port}`, ...account];
}

/** Copies a table of `shop` into the schema `copied`. */
async function dump(from: readonly string[], name: string, to: Sandbox): Promise<number> {
  const command = async (tool: string, args: readonly string[]) =>
    [await findTool(mysqld, tool) ?? tool, ...args].map(quoteShell).join(" ");
  const read = await command("mysqldump", [...from, "--set-gtid-purged=OFF", "shop", name]);
  const write = await command("mysql", loginTo(to));
  const elapsed = stopwatch();
  await shell(`${write} -e 'CREATE DATABASE copied'; ${read} | ${write} copied`);
  return elapsed() / 1_000;
}

async function addMyisamTable(): Promise<void> {
  await primary.sql("CREATE TABLE shop.files (id INT PRIMARY KEY, body BLOB) ENGINE=MyISAM");
  await fill("shop.files", Math.ceil(rows / 20), "n, REPEAT(RANDOM_BYTES(1024), 8)");
}

async function copyMyisam(): Promise<number> {
  await rebuild();
  const [start, end] = timeline(replica.logPath).filter(({ message }) =>
    message.includes("outside InnoDB")
  );
  return end!.seconds - start!.seconds;
}

/** The empty server is started before the timing begins. */
function dumpMyisam(): Promise<number> {
  const hands = { directory: cluster.directory, donor: other };
  return withEmptyServer(hands, (empty) => dump(loginTo(other.sandbox), "files", empty));
}
