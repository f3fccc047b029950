/** Runs one job in a temporary directory of its own, and removes what it leaves behind. */
import { freeBytes } from "../../mysql/server/data_folder.ts";
import { readResult, type Result } from "./result.ts";
import { exclusive, type Job, onlyComputes, rootless } from "./suite.ts";

const root = new URL("../../", import.meta.url).pathname;
/** A hung test must not hang the machine that runs it. */
const jobMinutesMax = 30;
const memory = "/dev/shm";
/** Room for the data directories of all lanes. */
const memoryBytesMin = 8 * 2 ** 30;

const userNamespace = [
  ...["unshare", "--map-root-user", "--net", "--mount", "sh", "-c"],
  'mount -t tmpfs tmpfs /run && ip link set lo up && exec "$@"',
  "sh",
];

/** The output is written to `logPath` as it comes. */
export async function execute(job: Job, logPath: string, stop: AbortSignal): Promise<Result> {
  const temporary = Deno.makeTempDirSync({ prefix: "xt-", ...await temporaryParent(job) });
  // As /tmp: some tests change their user.
  Deno.chmodSync(temporary, 0o1777);
  const junitPath = `${temporary}/junit.xml`;
  const timeout = AbortSignal.timeout(jobMinutesMax * 60_000);
  try {
    Deno.writeTextFileSync(junitPath, "");
    const { success } = await new Deno.Command("sh", {
      args: ["-c", 'exec "$@" >"$0" 2>&1', logPath, ...await commandOf(job, junitPath)],
      cwd: root,
      env: { NO_COLOR: "1", TMPDIR: temporary },
      stdin: "null",
      signal: AbortSignal.any([stop, timeout]),
    }).spawn().status;
    const note = timeout.aborted ? `\nStopped after ${jobMinutesMax} minutes.` : "";
    const output = Deno.readTextFileSync(logPath) + note;
    return readResult(output, Deno.readTextFileSync(junitPath), success);
  } finally {
    killProcessesOf(temporary);
    await new Deno.Command("rm", { args: ["-rf", "--one-file-system", temporary] }).output();
  }
}

async function commandOf({ name, part, paths }: Job, junitPath: string): Promise<string[]> {
  const asUser = Deno.uid() !== 0 && rootless.includes(name) && await hasUserNamespaces();
  return [
    ...onlyComputes(part) ? ["nice", "-n", "19"] : [],
    ...asUser ? userNamespace : [],
    ...[Deno.execPath(), "test", "--quiet", "--no-prompt", `--junit-path=${junitPath}`],
    // `make check` checks the types of all files at once.
    ...["--no-check", "--sanitize-ops", "--sanitize-resources"],
    // Pure files get no permission, so that any use of the disk or the network fails.
    part === "pure" ? "--parallel" : "-A",
    ...paths,
  ];
}

async function hasUserNamespaces(): Promise<boolean> {
  const args = [...userNamespace, "true"];
  return (await new Deno.Command("env", { args }).output()).success;
}

/** Memory, unless TMPDIR is set. Tests of durability bring file systems of their own. */
async function temporaryParent({ name }: Job): Promise<{ readonly dir?: string }> {
  if (Deno.env.has("TMPDIR") || exclusive.includes(name)) return {};
  const mounts = Deno.readTextFileSync("/proc/mounts").split("\n");
  const mount = mounts.findLast((line) => line.split(" ")[1] === memory);
  if (mount === undefined || mount.includes("noexec")) return {};
  const free = Math.min(await freeBytes(memory), Deno.systemMemoryInfo().available);
  return free >= memoryBytesMin ? { dir: memory } : {};
}

/** Servers and agents are detached and outlive a test that was stopped. They inherited its TMPDIR. */
function killProcessesOf(temporary: string): void {
  for (const { name } of Deno.readDirSync("/proc")) {
    if (!/^\d+$/.test(name)) continue;
    try {
      const environment = Deno.readTextFileSync(`/proc/${name}/environ`).split("\0");
      if (environment.includes(`TMPDIR=${temporary}`)) Deno.kill(Number(name), "SIGKILL");
    } catch {
      // It has ended, or belongs to another user.
    }
  }
}
