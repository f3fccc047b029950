/** Runs one job in a temporary directory of its own, and removes what it leaves behind. */
import { existsSync } from "node:fs";
import { resolve } from "node:path";
import { commandsLog, keptLogsVariable } from "../../sandbox/kept_logs.ts";
import { portsVariable } from "../../sandbox/sandbox.ts";
import { readResult, type Result } from "./result.ts";
import { heavy, type Job, type Part, rootless } from "./suite.ts";
import { processesOf, sampleOf, type Usage, UsageMeter } from "./usage.ts";

const root = new URL("../../", import.meta.url).pathname;
/** A hung test must not hang the machine that runs it. A long job gets twice its recorded time. */
const jobMinutesMax = 30;
/** Room for the data directories of all lanes. */
const memoryBytesMin = 8 * 2 ** 30;
const sampleMs = 2000;
/** Parts without servers or timeouts. They yield the CPU to the clusters beside them. */
const lowPriority: readonly Part[] = ["tidy", "simulation", "pure"];

const userNamespace = [
  ...["unshare", "--map-root-user", "--net", "--mount", "sh", "-c"],
  'mount -t tmpfs tmpfs /run && ip link set lo up && exec "$@"',
  "sh",
];

const inMemory = ["sh", "-c", 'mount -t tmpfs xenon "$TMPDIR"; exec "$@"', "sh"];

/** Variables of the caller that xenon, Deno or MySQL's programs would act on. */
const changesResults =
  /^(XENON_(CONFIG|AGENT|TOKEN|TOKEN_FILE|CA_FILE)$|AWS_|MYSQL_|NOTIFY_SOCKET$|DENO_TLS_CA_STORE$)/;

export interface Lane {
  /** The value of `portsVariable` for the lane's jobs. */
  readonly ports: string;
  readonly stop: AbortSignal;
  /** The directory for coverage profiles, if they are wanted. */
  readonly coverage: string | undefined;
}

/** The output is written to `logPath` as it comes. */
export async function execute(job: Job, logPath: string, lane: Lane): Promise<Result & Usage> {
  const { ports, stop, coverage } = lane;
  const temporary = Deno.makeTempDirSync({ prefix: "xt-" });
  // As /tmp: some tests change their user.
  Deno.chmodSync(temporary, 0o1777);
  const junitPath = `${logPath}.xml`;
  const keptLogs = `${logPath}s`;
  await succeeds(["rm", "-rf", keptLogs]);
  const flags = [`--junit-path=${junitPath}`];
  if (coverage !== undefined) flags.push(`--coverage=${coverage}`, "--coverage-raw-data-only");
  const minutes = Math.max(jobMinutesMax, Math.ceil(2 * job.cost.seconds / 60));
  const timeout = AbortSignal.timeout(minutes * 60_000);
  const mounted = wantsMemory(job) &&
    await succeeds(["mount", "-n", "-t", "tmpfs", "xenon", temporary]);
  const meter = new UsageMeter();
  const sampling = setInterval(() => meter.add(sampleOf(temporary)), sampleMs);
  try {
    Deno.writeTextFileSync(junitPath, "");
    const { success } = await new Deno.Command("sh", {
      args: ["-c", 'exec "$@" >"$0" 2>&1', logPath, ...await commandOf(job, temporary, flags)],
      cwd: root,
      clearEnv: true,
      env: {
        ...inheritedEnvironment(),
        [keptLogsVariable]: keptLogs,
        NO_COLOR: "1",
        THOROUGH: job.thorough ? "1" : "",
        TMPDIR: temporary,
        XENON_TEST_RUNNER: "1",
        [portsVariable]: ports,
      },
      stdin: "null",
      signal: AbortSignal.any([stop, timeout]),
    }).spawn().status;
    if (success) {
      await succeeds(["find", keptLogs, "-mindepth", "1", "!", "-name", commandsLog, "-delete"]);
    } else if (existsSync(keptLogs)) {
      Deno.writeTextFileSync(logPath, `Agent and server logs: ${keptLogs}\n`, { append: true });
    }
    const note = timeout.aborted ? `\nStopped after ${minutes} minutes.` : "";
    const output = Deno.readTextFileSync(logPath) + note;
    const result = readResult(output, Deno.readTextFileSync(junitPath), success);
    // The report names the file that registered a test, which may be a helper.
    const own = job.paths.length === 1 ? { file: job.paths.join() } : {};
    const skips = result.skips.map((skip) => ({ ...skip, ...own }));
    return { ...result, ...meter.usage, skips };
  } finally {
    clearInterval(sampling);
    killProcessesOf(temporary);
    if (mounted) await succeeds(["umount", "-n", "--lazy", temporary]);
    await succeeds(["rm", "-rf", "--one-file-system", temporary, junitPath]);
  }
}

function inheritedEnvironment(): Record<string, string> {
  const variables = Object.entries(Deno.env.toObject());
  return Object.fromEntries(variables.filter(([name]) => !changesResults.test(name)));
}

async function commandOf(job: Job, temporary: string, flags: readonly string[]): Promise<string[]> {
  const { name, part, paths, thorough } = job;
  const asUser = Deno.uid() !== 0 && rootless.includes(name) &&
    await succeeds([...userNamespace, "true"]);
  return [
    ...lowPriority.includes(part) ? ["nice"] : [],
    ...asUser ? userNamespace : [],
    ...asUser && wantsMemory(job) ? inMemory : [],
    ...[Deno.execPath(), "test", "--quiet", "--no-prompt", ...flags],
    // tests/static_test.ts checks the types of all files at once.
    ...["--no-check", "--sanitize-ops", "--sanitize-resources"],
    ...!thorough && paths.some(usesFastCheck) ? [`--preload=${root}tests/run/fixed_seed.ts`] : [],
    // Pure files get no permission, so that any use of the disk or the network fails.
    ...part === "pure" ? [combine(paths, temporary)] : ["-A", ...paths],
  ];
}

/** Other jobs skip the preload, which takes time for each file. */
function usesFastCheck(path: string): boolean {
  const file = resolve(root, path);
  return existsSync(file) && /^import .* from "fast-check"/m.test(Deno.readTextFileSync(file));
}

/** Pure files can share one isolate, which loads each module once instead of once per file. */
function combine(paths: readonly string[], directory: string): string {
  const combined = `${directory}/pure_test.ts`;
  const imports = paths.map((path) => `import ${JSON.stringify(resolve(root, path))};\n`);
  Deno.writeTextFileSync(combined, imports.join(""));
  return combined;
}

async function succeeds(command: readonly string[]): Promise<boolean> {
  return (await new Deno.Command("env", { args: [...command] }).output()).success;
}

/**
 * Servers run faster on a tmpfs; tests of durability bring file systems of their own. It is mounted,
 * because xenon refuses to replace a data directory below /dev/shm. Where that fails, the disk serves.
 */
function wantsMemory({ name }: Job): boolean {
  return !heavy.includes(name) && Deno.systemMemoryInfo().available >= memoryBytesMin;
}

/** Servers and agents are detached and outlive a test that was stopped. */
function killProcessesOf(temporary: string): void {
  for (const pid of processesOf(temporary)) {
    try {
      Deno.kill(pid, "SIGKILL");
    } catch {
      // It has ended.
    }
  }
}
