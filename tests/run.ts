/**
 * The test runner. Without names it runs a whole suite. THOROUGH=1 adds the slow variants of tests.
 * With --check it only lists earlier failures, and fails unless the tests have passed on these sources.
 * With --record it stores the costs of the jobs that passed, by which later runs are scheduled.
 * The suite test-changed takes --base, and with --list it only prints the tests that it would add.
 *
 *     deno run -A tests/run.ts [--suite=NAME] [--resume | --check] [--lanes=N] [--results=DIRECTORY]
 *         [--shard=NUMBER/COUNT] [--coverage=DIRECTORY] [--record] [--base=COMMIT] [--list]
 *         [PART | FILE]...
 */
import { dirname, resolve } from "node:path";
import { parseArgs } from "node:util";
import { readIfPossible, writeAllSync } from "../lib/files.ts";
import { allPorts, portsVariable } from "../sandbox/sandbox.ts";
import { messageOf, plural } from "../lib/text.ts";
import { thorough } from "./live/support/thorough.ts";
import { affectedBy, Checkout, describeAffected } from "./run/changes.ts";
import { recordCosts } from "./run/costs.ts";
import { execute, type Lane } from "./run/execute.ts";
import { type Fingerprints, fingerprintsOf } from "./run/fingerprints.ts";
import { groupProblems } from "./run/group_problems.ts";
import { readGroups } from "./run/groups.ts";
import { inputsByTest, isTest } from "./run/inputs.ts";
import { predictSeconds, scheduleAll, slotCount } from "./run/schedule.ts";
import { type Job, select, selectAffected, shardOf, type Suite, suites } from "./run/suite.ts";
import { isUnexpected, type Report, summarize } from "./run/summary.ts";
import { listFiles } from "./tidy_lists.ts";
import {
  blocksRelease,
  describeFailure,
  keepFailure,
  type KeptFailure,
  readFailures,
} from "./run/failures.ts";

const root = new URL("../", import.meta.url).pathname;
/** Each lane runs a cluster, which takes most of a core. With more, load causes real failovers. */
const lanesDefault = Math.min(4, navigator.hardwareConcurrency);
const progressMs = 30_000;

/** Lines of a log that say nothing about its failure. */
const unremarkable = /^(running \d+ tests? from |.* \.\.\. (ok|ignored) ).*\n/gm;

interface Context extends Omit<Lane, "ports"> {
  /** The directory for the log and the report of each job. */
  readonly results: string;
  readonly fingerprints: (job: Job) => Fingerprints;
  /** The failures of the jobs in earlier runs of any suite. */
  readonly earlier: readonly KeptFailure[];
  readonly resume: boolean;
}

type StoredReport = Report & Fingerprints & { readonly endedAt: number };

try {
  Deno.exit(await main());
} catch (error) {
  print(messageOf(error));
  Deno.exit(2);
}

async function main(): Promise<number> {
  const options = parseOptions();
  const { suite, names, lanes, resume, coverage } = options;
  const startedAt = performance.now();
  const files = listFiles(root);
  const tests = files.filter(isTest);
  const selected = suite === "test-changed"
    ? await selectChanged(files, options)
    : select(tests, { names, suite, thorough });
  if (options.list) return 0;
  const jobs = shardOf(selected, options.shard);
  const stop = new AbortController();
  for (const name of ["SIGINT", "SIGTERM"] as const) {
    Deno.addSignalListener(name, () => stop.abort());
  }
  const results = resolve(options.results);
  const fingerprints = fingerprintsOf(files, read, inputsByTest(readGroups(), files, read));
  const earlier = readFailures(
    results,
    new Map(jobs.map((job) => [job.name, () => fingerprints(job).ofFailure])),
  );
  const context = { results, fingerprints, earlier, resume, coverage, stop: stop.signal };
  if (options.check) return checkStored(jobs, suite, context);
  print(`== ${jobs.length} jobs in ${lanes} lanes, logs in ${results}`);
  const reports = await runAll(jobs, lanes, context);
  if (options.record) record(reports, jobs, tests);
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

function parseOptions() {
  const { values, positionals: names } = parseArgs({
    args: Deno.args,
    allowPositionals: true,
    options: {
      suite: { type: "string", default: thorough ? "test-all" : "test" },
      base: { type: "string", default: "" },
      list: { type: "boolean", default: false },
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
  const isChanged = suite === "test-changed";
  if (values.record && !thorough && !isChanged) {
    throw new RangeError("Costs are recorded only by make test-all and make test-changed");
  }
  if (isChanged && names.length > 0) {
    throw new RangeError(`make test-changed selects its own tests; run: make test-all PARTS=...`);
  }
  if (!isChanged && (values.list || values.base !== "")) {
    throw new RangeError("--base and --list need --suite=test-changed");
  }
  return { ...values, names, suite, lanes: Number(values.lanes) };
}

/** The jobs of `make test-changed`. With `list`, it prints those that it adds to `make test`. */
async function selectChanged(
  files: readonly string[],
  options: { readonly base: string; readonly list: boolean; readonly lanes: number },
): Promise<readonly Job[]> {
  const checkout = new Checkout(root);
  const base = checkout.baseOf(options.base);
  const changed = checkout.changedSince(base, read);
  const groups = readGroups();
  const problems = groupProblems(groups, files);
  if (problems.length > 0) throw new RangeError(problems.join("\n"));
  // A deleted source still selects the groups of its directory.
  const inputs = inputsByTest(groups, [...new Set([...files, ...changed])], read);
  const affected = affectedBy(changed, inputs);
  const jobs = selectAffected(files.filter(isTest), affected.keys());
  if (options.list) {
    const since = checkout.git("log", "-1", '--format=%h ("%s")', base).trim();
    const minutes = Math.ceil(await predictSeconds(jobs, options.lanes) / 60);
    print(`The changes since ${since} add ${plural(affected.size, "file")} to make test.`);
    for (const line of describeAffected(affected)) print(line);
    print(`By the recorded times, the run takes ${plural(minutes, "minute")}.`);
  }
  return jobs;
}

/** The recorded costs are those of `make test-all`, so only jobs with their slow variants count. */
function record(reports: readonly Report[], jobs: readonly Job[], tests: readonly string[]): void {
  const all = select(tests, { names: [], suite: "test-all", thorough: true });
  const measured = new Set(jobs.filter((job) => job.thorough).map(({ name }) => name));
  const complete = reports
    .filter((report) => measured.has(report.name) && isComplete(report) && report.retried === null);
  recordCosts(
    all.map(({ name }) => name),
    new Map(complete.map((report) => [report.name, report])),
  );
}

function isComplete({ failure, skips }: Report): boolean {
  return failure === null && !skips.some(isUnexpected);
}

function checkStored(jobs: readonly Job[], suite: Suite, context: Context): number {
  const { earlier } = context;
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
  await scheduleAll(jobs, lanes, run);
  clearInterval(progress);
  return reports;
}

/** Runs a job a second time only if all its failures were set-up timeouts. */
async function runJob(job: Job, context: Context & Lane): Promise<Report> {
  const startedAt = performance.now();
  const base = basePath(job, context);
  const logPath = `${base}.log`;
  Deno.mkdirSync(dirname(base), { recursive: true });
  const fingerprints = context.fingerprints(job);
  const attempt = async () => {
    const result = await execute(job, logPath, context);
    const { failure, errors } = result;
    if (failure === "safety" || failure !== null && !context.stop.aborted) {
      const when = { fingerprint: fingerprints.ofFailure, endedAt: Date.now() };
      keepFailure(context.results, { name: job.name, ...when, failure, errors }, logPath);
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
  const stored: StoredReport = { ...report, ...fingerprints, endedAt: Date.now() };
  Deno.writeTextFileSync(`${base}.json`, JSON.stringify(stored));
  return report;
}

/** The stored report if the job passed completely, or failed in a way that must never be retried. */
function resumed(job: Job, context: Context): Report | null {
  let stored: StoredReport;
  try {
    stored = JSON.parse(Deno.readTextFileSync(`${basePath(job, context)}.json`));
  } catch {
    // The job has not run yet, or its report was cut short.
    return null;
  }
  const { ofPass, ofFailure } = context.fingerprints(job);
  // The gate can find a fault that a change outside the job's groups has caused.
  const hasFailedSince = context.earlier
    .some(({ name, endedAt }) => name === job.name && endedAt > stored.endedAt);
  const counts = stored.failure === "safety"
    ? stored.ofFailure === ofFailure
    : isComplete(stored) && stored.ofPass === ofPass && !hasFailedSince;
  return counts ? { ...stored, resumed: true } : null;
}

/** The reports of the gate are kept apart, so that they never replace those that a release needs. */
function basePath({ name, thorough }: Job, { results }: Context): string {
  return `${results}/${thorough ? "full" : "gate"}/${name.replaceAll("/", "-")}`;
}

function read(path: string): string {
  return readIfPossible(`${root}${path}`) ?? "";
}

function secondsSince(startedAt: number): number {
  return Math.round((performance.now() - startedAt) / 1000);
}

function print(line: string): void {
  const bytes = new TextEncoder().encode(`${line}\n`);
  writeAllSync(Deno.stdout, bytes);
}
