/**
 * The time and peak memory of the jobs that grow with the data, under writes.
 *
 *   make bench-jobs BENCH='--profile wideGigabytes=1,tables=3000 --jobs clone,rebuild'
 *   make bench-jobs BENCH='--profile gigabytes,tables,connections'   # 2 GB and 30,000 tables
 *   make bench-jobs BENCH='--backups 10'
 *
 * It needs age, zstd, and disk space for five copies of the data. `manual`, `restore`, `drill` and
 * `differential` need an earlier `backup`, and `changes` needs wideGigabytes. Without `join`, `clone`,
 * `rebuild` and `verify`, the cluster has two members instead of three.
 *
 * `--backups GIGABYTES` compares encrypted backups with the manual method, which is CLONE LOCAL followed
 * by `tar | zstd | age`. It takes and restores a full backup, adds 1% of rows, updates the newest 2% and
 * 100 scattered rows in each GB, and then takes and restores a differential backup. A backup's time is
 * that of its job in the agent's log. It uses one member, and space for 3.5 copies.
 */
import { parseArgs } from "node:util";
import { realDirectories } from "../backup/files/real_directories.ts";
import { removeRestore } from "../backup/restore/restore_state.ts";
import { Progress } from "../cmd/join/progress.ts";
import { findMysqld } from "../tests/lab/checkout.ts";
import { type ClusterNode, outputOf } from "../sandbox/cluster_node.ts";
import { parseProfile } from "../tests/lab/profile/profile.ts";
import { withNameResolution } from "../sandbox/sandbox_options.ts";
import { startCluster } from "../tests/lab/start_cluster.ts";
import { pause, stopwatch } from "../lib/real_clock.ts";
import { quoteString } from "../mysql/sql/quote.ts";
import { messageOf } from "../lib/text.ts";
import { contains, parse } from "../mysql/gtid.ts";
import { backupTable, backupTableJobs, changeRows, type JobResult } from "./backup_table.ts";
import { caughtUpAfter, formatTimeline, timeline } from "./job_timeline.ts";
import { rebuildManually } from "./manual_rebuild.ts";
import { conditions, print } from "./measure.ts";
import { descendantsOf } from "./process_use.ts";
import { addRepository, repositoryStatus, shell } from "./repository.ts";

interface Outcome {
  /** Printed below the job's row. */
  readonly details: string;
  /** The duration in the agent's log, which excludes the setup of the repository. */
  readonly ms?: number;
  readonly storedBytes?: number;
}

const deadlineMs = 24 * 3_600_000;
const sampleMs = 500;
/** A string stands for the details. */
const jobs: Readonly<Record<string, () => Promise<Outcome | string>>> = {
  doctor,
  join,
  clone,
  rebuild,
  backup: () => backup("--full"),
  manual,
  restore,
  changes,
  differential: () => backup(),
  "restore-differential": restore,
  drill,
  verify: () => xenon(replica, "cluster", "verify"),
};
const { values } = parseArgs({
  args: Deno.args,
  options: {
    profile: { type: "string", default: "wideGigabytes=1,tables=3000,connections" },
    jobs: {
      type: "string",
      default: "doctor,join,clone,rebuild,backup,manual,restore,drill,verify",
    },
    backups: { type: "string" },
  },
});
const isAlone = values.backups !== undefined;
const properties = isAlone ? `wideGigabytes=${values.backups}` : values.profile;
const selected = isAlone ? backupTableJobs : values.jobs.split(",");
if (!selected.every((name) => Object.hasOwn(jobs, name))) {
  throw new RangeError(`--jobs accepts ${Object.keys(jobs).join(", ")}`);
}

const joins = selected.includes("join");
const onlyBackups = selected.every((name) => !/join|clone|rebuild|verify/.test(name));
const replicas = joins || onlyBackups ? 1 : 2;
const profile = parseProfile(properties);
await using cluster = await startCluster({
  size: isAlone ? 1 : 1 + replicas,
  profile,
  serverLines: ["innodb_buffer_pool_size=256M"],
  // The manual clone logs in as root.
  editServer: withNameResolution,
  report: print,
});
const primary = await cluster.waitForPrimary();
const nodes = [
  ...cluster.nodes,
  ...joins ? [await cluster.startNode({ template: undefined })] : [],
];
const [replica = primary, other = primary] = nodes.filter((node) => node !== primary);
const keyFile = `${cluster.directory}/backup.key`;
const manualArchive = `${cluster.directory}/manual.tar.zst.age`;
const results: JobResult[] = [];
const restored = `${cluster.directory}/restore`;
cluster.startWorkload({ endpoint: primary.mysql, everyMs: 200 });
print("| Job | Seconds | CPU seconds | Load | Agent, MB | Command or worker, MB |");
for (const name of selected) {
  await measure(name);
  await removeRestore(restored);
  await realDirectories.removeFile(manualArchive);
}
if (selected.includes("backup")) print(backupTable(results));
print(`${cluster.ledger.acknowledged.length} writes, ${cluster.serverKills()} kills of mysqld`);
print(await conditions(await findMysqld(), properties));
// On larger data this takes longer than the jobs, and only `drill` and `verify` compare checksums.
const { gigabytes = 0, wideGigabytes = 0, tables = 0 } = profile;
if (gigabytes + wideGigabytes <= 1 && tables <= 3_000) {
  await cluster.assertNothingLost();
  print("No write was lost, and all members have equal checksums");
}

async function xenon(node: ClusterNode, ...args: readonly string[]): Promise<string> {
  return outputOf(await node.xenon(args, { deadlineMs })).split("\n").slice(-8).join("\n");
}

/** Warnings make it exit with 1. */
async function doctor(): Promise<string> {
  const result = await replica.xenon(["doctor"], { deadlineMs });
  return /^\d+ warning/.test(result.stdoutTail) ? result.stdoutTail : outputOf(result);
}

/** Continues after the token was redeemed, because that step configures the whole host. */
async function join(): Promise<string> {
  const progress = await Progress.open(other.configPath);
  await progress.update({ contacts: [primary.id], prepared: false });
  await xenon(other, "join");
  return stepsOn(other);
}

async function clone(): Promise<string> {
  const { directory } = cluster;
  const { seconds, copySeconds } = await rebuildManually({
    directory,
    donor: other,
    leader: primary,
  });
  return `Copied after ${copySeconds.toFixed(1)} s, caught up after ${seconds.toFixed(1)} s`;
}

async function rebuild(): Promise<string> {
  await xenon(replica, "mysql", "rebuildme");
  return `${stepsOn(replica)}\nCaught up after ${caughtUpAfter(timeline(replica.logPath))} s`;
}

/** CLONE LOCAL and `tar | zstd | age`, without any check. */
async function manual(): Promise<Outcome> {
  const copy = `${cluster.directory}/manual`;
  await using connection = await replica.root();
  const elapsed = stopwatch();
  await connection.query(`CLONE LOCAL DATA DIRECTORY = ${quoteString(copy)}`, { deadlineMs });
  const cloned = `Cloned after ${(elapsed() / 1_000).toFixed(1)} s`;
  const script = 'tar -cC "$0" . | zstd | age -e -i "$1" >"$2"; sync "$2"; rm -r "$0"';
  await shell(script, copy, keyFile, manualArchive);
  return { details: cloned, storedBytes: (await Deno.stat(manualArchive)).size };
}

/** The first backup starts as soon as there is a repository. */
async function backup(...options: readonly string[]): Promise<Outcome> {
  const earlier = (await repositoryStatus(primary))?.overview?.backups.at(-1)?.name;
  if (earlier === undefined) await addRepository(nodes, keyFile);
  else await xenon(replica, "backup", "now", ...options);
  for (;; await pause(sampleMs)) {
    const repository = await repositoryStatus(primary);
    if (repository?.lastBackupError) throw new Error(repository.lastBackupError);
    const newest = repository?.overview?.backups.at(-1);
    if (newest === undefined || newest.name === earlier || repository?.running) continue;
    const steps = timeline(nodes.find(({ id }) => id === newest.source)!.logPath);
    const details = formatTimeline(steps).join("\n");
    return { details, ms: 1_000 * steps.at(-1)!.seconds, storedBytes: newest.storedBytes };
  }
}

/** Returns when the changes are archived, so that the next job has the machine to itself. */
async function changes(): Promise<string> {
  await using connection = await primary.root();
  const summary = await changeRows(connection);
  const executed = parse(await primary.executed());
  const isArchived = async () =>
    contains(parse((await repositoryStatus(primary))?.overview?.covered ?? ""), executed);
  await cluster.waitFor(isArchived, "the changes are not archived", deadlineMs);
  return summary;
}

function restore(): Promise<string> {
  return xenon(replica, "restore", "--latest", "--dir", restored);
}

/** A drill also passes if the server was too busy for a comparison. */
async function drill(): Promise<string> {
  const output = await xenon(replica, "backup", "drill");
  if (!output.includes("equal checksums")) throw new Error(output);
  return output;
}

function stepsOn({ logPath }: ClusterNode): string {
  return formatTimeline(timeline(logPath)).join("\n");
}

/** The CPU time is that of all servers, agents, tools and writers. */
async function measure(name: string): Promise<void> {
  const agents = nodes.flatMap(({ agentPid }) => agentPid ?? []);
  // This resets the peak.
  for (const pid of agents) Deno.writeTextFileSync(`/proc/${pid}/clear_refs`, "5");
  const peak = { agent: 0, other: 0 };
  const earlier = descendantsOf(Deno.pid).map(({ pid }) => pid).filter((pid) =>
    !agents.includes(pid)
  );
  const loads: number[] = [];
  const sample = () => {
    const processes = descendantsOf(Deno.pid);
    for (const { pid, name, peakMb } of processes.filter(({ pid }) => !earlier.includes(pid))) {
      const kind = agents.includes(pid) ? "agent" : "other";
      if (/^(deno|xenon)/.test(name)) peak[kind] = Math.max(peak[kind], peakMb);
    }
    loads.push(Deno.loadavg()[0]!);
    return processes.reduce((sum, { processorMs }) => sum + processorMs, 0);
  };
  const beforeMs = sample();
  const timer = setInterval(sample, sampleMs);
  const elapsed = stopwatch();
  const returned = await jobs[name]!().catch((error) => {
    Deno.exitCode = 1;
    name += " FAILED";
    return messageOf(error);
  });
  clearInterval(timer);
  const outcome: Outcome = typeof returned === "string" ? { details: returned } : returned;
  const { details, ms = elapsed(), storedBytes } = outcome;
  const processorMs = sample() - beforeMs;
  results.push({ name, ms, processorMs, peakMb: peak.other, storedBytes });
  const seconds = [ms, processorMs].map((time) => (time / 1_000).toFixed(1));
  const load = loads.reduce((sum, one) => sum + one) / loads.length;
  const row = [name, ...seconds, ...[load, peak.agent, peak.other].map(Math.round)];
  print(`| ${row.join(" | ")} |\n${details}`);
}
