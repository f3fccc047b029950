/** Runs the benchmark named by the first argument, or lists them all. */
import { print } from "./measure.ts";

/** The file and subject of each. The first comment of the file is its help. */
const benchmarks: Readonly<Record<string, readonly [file: string, subject: string]>> = {
  "archive-merge": ["archive_merge.ts", "Merging an archive of format 1"],
  "archive-requests": ["archive_requests.ts", "Objects and S3 requests of a long archive"],
  catalog: ["catalog.ts", "backup list and the plan of a restore on large repositories"],
  commands: ["commands/main.ts", "Every command and API route, on a small and a large cluster"],
  copies: ["copies.ts", "A rebuild and restore --copy beside their manual methods"],
  crashes: ["crashes.ts", "Downtime of repeated crashes of the primary"],
  disturbances: ["disturbances/main.ts", "Short outages beside Group Replication; needs root"],
  idle: ["idle.ts", "CPU and memory of agents, and their cost to writes; needs root and sysbench"],
  jobs: ["jobs.ts", "Time and memory of rebuilds, backups and other jobs on large data"],
  layouts: ["layouts.ts", "The loss of a zone, with a witness and with three servers; needs root"],
  objects: ["objects.ts", "The comparison of accounts and definitions with 30,000 tables"],
  pools: ["pools.ts", "Errors of connection pools in switchovers; needs root and the drivers"],
  production: ["production/main.ts", "Faults at production size; needs root"],
  readers: ["readers.ts", "The age of data and the outages at the read address; needs root"],
  readme: ["production/readme.ts", "The table of the README; needs root and sysbench"],
  "s3-transfer": ["s3_transfer.ts", "Uploads and downloads beside rclone, 30 ms from the server"],
  sites: ["sites.ts", "A site switch beside a switchover, and a standby beside a plain replica"],
  switchover: [
    "switchover.ts",
    "Downtime of switchovers beside 0.9.0, and with faults; needs root",
  ],
  throughput: ["throughput.ts", "Write throughput beside Group Replication; needs sysbench"],
  undo: ["undo.ts", "Time and memory of xenon undo, and of the summary of backup find"],
  verify: ["verify.ts", "cluster verify beside pt-table-checksum; needs XENON_MYSQLD of 8.0"],
  warm: ["warm.ts", "Reads on a new primary with and without warming; needs root"],
};

const [name = "", ...args] = Deno.args;
const [file] = benchmarks[name] ?? [];
if (file === undefined) {
  if (name !== "") print(`There is no benchmark "${name}".`);
  for (const [known, [, subject]] of Object.entries(benchmarks)) {
    print(`  make bench-${known.padEnd(18)}${subject}`);
  }
  print("BENCH='--runs 3' passes options, and BENCH=--help lists them.");
  Deno.exit(name === "" ? 0 : 2);
}

const url = new URL(file, import.meta.url);
if (args.includes("--help")) {
  const [header = ""] = Deno.readTextFileSync(url).split("*/");
  print(header.replace(/^[ /]\*+ ?/gm, "").trim());
} else {
  // The merge runs in the benchmark's own process, which therefore needs the executable's heap limit.
  const flags = name === "archive-merge" ? ["--v8-flags=--max-old-space-size=96"] : [];
  const command = new Deno.Command(Deno.execPath(), {
    args: ["run", "-A", ...flags, url.href, ...args],
  });
  Deno.exit((await command.spawn().status).code);
}
