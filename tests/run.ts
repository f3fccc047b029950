/**
 * The test runner. Without names it runs a whole suite. THOROUGH=1 adds the slow variants of tests.
 * With --check it only lists earlier failures, and fails unless the tests have passed on these sources.
 * With --record it stores the costs of the jobs that passed, by which later runs are scheduled.
 *
 *     deno run -A tests/run.ts [--suite=NAME] [--resume | --check] [--lanes=N] [--results=DIRECTORY]
 *         [--shard=NUMBER/COUNT] [--coverage=DIRECTORY] [--record] [PART | FILE]...
 */
import { createHash } from "node:crypto";
import { resolve } from "node:path";
import { parseArgs } from "node:util";
import { writeAllSync } from "../lib/files.ts";
import { allPorts, portsVariable } from "../sandbox/sandbox.ts";
import { messageOf } from "../lib/text.ts";
import { thorough } from "./live/support/thorough.ts";
import { recordCosts } from "./run/costs.ts";
import { execute, type Lane } from "./run/execute.ts";
import { inputsOf } from "./run/inputs.ts";
import { schedule, slotCount } from "./run/schedule.ts";
import { exclusive, type Job, select, shardOf, suites } from "./run/suite.ts";
import { isUnexpected, type Report, type Run, summarize } from "./run/summary.ts";
import { listFiles } from "./tidy_lists.ts";
import { blocksRelease, describeFailure, keepFailure, readFailures } from "./run/failures.ts";

const root = new URL("../", import.meta.url).pathname;
/** Each lane runs a cluster, which takes most of a core. With more, load causes real failovers. */
const lanesDefault = Math.min(4, navigator.hardwareConcurrency);
const progressMs = 30_000;

/** Lines of a log that say nothing about its failure. */
const unremarkable = /^(running \d+ tests? from |.* \.\.\. (ok|ignored) ).*\n/gm;

interface Context extends Omit<Lane, "ports"> {
  /** The directory for the log and the report of each job. */
  readonly results: string;
  /** Identifies a job's inputs and the mode; a report is resumed only with the same one. */
  readonly fingerprint: (job: Job) => string;
  readonly resume: boolean;
}

try {
  Deno.exit(await main());
} catch (error) {
  print(messageOf(error));
  Deno.exit(2);
}

async function main(): Promise<number> {
  const { values, positionals: names } = parseArgs({
    args: Deno.args,
    allowPositionals: true,
    options: {
      suite: { type: "string", default: thorough ? "test-all" : "test" },
      coverage: { type: "string" },
      resume: { type: "boolean", default: false },
      check: { type: "boolean", default: false },
      record: { type: "boolean", default: false },
      lanes: { type: "string", default: String(lanesDefault) },
      shard: { type: "string", default: "1/1" },
      results: { type: "string", default: `${root}.cache/test-results` },
    },
  });
  if (!/^[1-9]\d?$/.test(values.lanes)) throw new RangeError("--lanes takes a number from 1 to 99");
  const suite = suites.find((name) => name === values.suite);
  if (suite === undefined) throw new RangeError(`--suite takes one of ${suites.join(", ")}`);
  if (values.record && !thorough) throw new RangeError("Costs are recorded only by make test-all");
  const startedAt = performance.now();
  const files = listFiles(root);
  const tests = files.filter((path) => path.endsWith("_test.ts"));
  const jobs = shardOf(select(tests, { names, suite }), values.shard);
  const stop = new AbortController();
  for (const name of ["SIGINT", "SIGTERM"] as const) {
    Deno.addSignalListener(name, () => stop.abort());
  }
  const results = resolve(values.results);
  Deno.mkdirSync(results, { recursive: true });
  const { resume, coverage } = values;
  const fingerprint = fingerprintsOf(files);
  const context = { results, fingerprint, resume, coverage, stop: stop.signal };
  const earlier = readFailures(
    results,
    new Map(jobs.map((job) => [job.name, () => fingerprint(job)])),
  );
  if (values.check) return checkStored(jobs, { suite, earlier }, context);
  print(`== ${jobs.length} jobs in ${values.lanes} lanes, logs in ${results}`);
  const reports = await runAll(jobs, Number(values.lanes), context);
  if (values.record) record(reports, tests);
  const ci = !["", "0", "false"].includes(Deno.env.get("CI") ?? "");
  const { text, success } = summarize({
    reports,
    earlier,
    suite,
    ci,
    seconds: secondsSince(startedAt),
  });
  if (stop.signal.aborted) print("\nINTERRUPTED: add RESUME=1 to the make command to continue");
  print(`\n${text}`);
  return success && !stop.signal.aborted ? 0 : 1;
}

function record(reports: readonly Report[], tests: readonly string[]): void {
  const names = select(tests, { names: [], suite: "test-all" }).map(({ name }) => name);
  const complete = reports.filter((report) => isComplete(report) && report.retried === null);
  recordCosts(names, new Map(complete.map((report) => [report.name, report])));
}

function isComplete({ failure, skips }: Report): boolean {
  return failure === null && !skips.some(isUnexpected);
}

function checkStored(
  jobs: readonly Job[],
  { suite, earlier }: Pick<Run, "suite" | "earlier">,
  context: Context,
): number {
  for (const failure of earlier) print(describeFailure(failure));
  const missing = jobs.filter((job) => resumed(job, context)?.failure !== null);
  const blocking = earlier.find(blocksRelease);
  if (missing.length === 0 && blocking !== undefined) {
    const other = `, or write another cause into ${blocking.directory}/cause`;
    const remedy = `fix the race${blocking.failure === "safety" ? "" : other}`;
    print(`${blocking.name} has both failed and passed on these sources: ${remedy}`);
    return 1;
  }
  if (missing.length === 0) {
    print(`All ${jobs.length} jobs of make ${suite} have passed on these sources`);
    return 0;
  }
  print(
    `${missing.length} of ${jobs.length} jobs have not passed completely on these sources, ` +
      `such as ${missing[0]?.name}; run: make ${suite} RESUME=1`,
  );
  return 1;
}

async function runAll(jobs: readonly Job[], lanes: number, context: Context): Promise<Report[]> {
  const alone = jobs.filter(({ name }) => exclusive.includes(name));
  const waiting = jobs.filter((job) => !alone.includes(job));
  const reports: Report[] = [];
  const [firstPort = allPorts.first, ports = allPorts.count] =
    Deno.env.get(portsVariable)?.split("+").map(Number) ?? [];
  const portCount = Math.floor(ports / slotCount(lanes));
  const running = new Set<string>();
  const progress = setInterval(() => print(`   running: ${[...running].join(", ")}`), progressMs);
  const run = async (job: Job, slot: number) => {
    if (context.stop.aborted) return;
    const own = { ...context, ports: `${firstPort + slot * portCount}+${portCount}` };
    running.add(job.name);
    const report = (context.resume ? resumed(job, context) : null) ?? await runJob(job, own);
    running.delete(job.name);
    reports.push(report);
    const failed = report.failure !== null;
    if (failed) print(Deno.readTextFileSync(report.logPath).replace(unremarkable, ""));
    const counts = `${report.passed} passed, ${report.skips.length} skipped, ${report.seconds} s`;
    print(
      `== ${reports.length}/${jobs.length} ${failed ? "FAILED" : "ok"} ${job.name}: ${counts}`,
    );
  };
  await schedule(alone, 1, run);
  await schedule(waiting, lanes, run);
  clearInterval(progress);
  return reports;
}

/** Runs a job a second time only if all its failures were set-up timeouts. */
async function runJob(job: Job, context: Context & Lane): Promise<Report> {
  const startedAt = performance.now();
  const base = basePath(job, context);
  const logPath = `${base}.log`;
  const fingerprint = context.fingerprint(job);
  const attempt = async () => {
    const result = await execute(job, logPath, context);
    const { failure, errors } = result;
    if (failure === "safety" || failure !== null && !context.stop.aborted) {
      keepFailure(context.results, { name: job.name, fingerprint, failure, errors }, logPath);
    }
    return result;
  };
  let result = await attempt();
  let retried: string | null = null;
  if (result.failure === "setup" && !context.stop.aborted) {
    retried = /SetupTimeout: .*/.exec(result.errors)?.[0] ?? "SetupTimeout";
    print(`== retrying ${job.name}: ${retried}`);
    result = await attempt();
  }
  const seconds = secondsSince(startedAt);
  const report = { ...result, name: job.name, seconds, logPath, retried, resumed: false };
  Deno.writeTextFileSync(`${base}.json`, JSON.stringify({ ...report, fingerprint }));
  return report;
}

/** The stored report if the job passed completely, or failed in a way that must never be retried. */
function resumed(job: Job, context: Context): Report | null {
  let stored: Report & { readonly fingerprint: string };
  try {
    stored = JSON.parse(Deno.readTextFileSync(`${basePath(job, context)}.json`));
  } catch {
    // The job has not run yet, or its report was cut short.
    return null;
  }
  const keep = isComplete(stored) || stored.failure === "safety";
  return keep && stored.fingerprint === context.fingerprint(job)
    ? { ...stored, resumed: true }
    : null;
}

function basePath({ name }: Job, { results }: Context): string {
  return `${results}/${name.replaceAll("/", "-")}`;
}

/** Reads the files now, so that an edit during the run outdates its results. */
function fingerprintsOf(files: readonly string[]): Context["fingerprint"] {
  const contents = new Map(files.map((path) => [path, Deno.readFileSync(`${root}${path}`)]));
  const read = (path: string) => new TextDecoder().decode(contents.get(path));
  return (job) => {
    const hash = createHash("sha256").update(`${thorough} ${Deno.env.get("XENON_MYSQLD")}`);
    for (const path of inputsOf(job, files, read)) hash.update(path).update(contents.get(path)!);
    return hash.digest("hex");
  };
}

function secondsSince(startedAt: number): number {
  return Math.round((performance.now() - startedAt) / 1000);
}

function print(line: string): void {
  const bytes = new TextEncoder().encode(`${line}\n`);
  writeAllSync(Deno.stdout, bytes);
}
