/** The programs and caches of this checkout, for the live tests and the benchmarks. */
import { describeResult, run, succeeded } from "../../lib/process.ts";

const root = new URL("../../", import.meta.url).pathname;
const fetchMs = 900_000;
const launcher = Deno.readTextFileSync(`${root}packaging/launch.sh`);

/** The memory settings with which the executable starts Deno. */
export const v8Flags = `--v8-flags=${/^v8_flags=(.*)/m.exec(launcher)![1]}`;

/** Initialised data directories are cached here between runs. */
export const cacheDirectory = `${root}.cache/templates`;

const built = Deno.env.get("XENON_PROGRAM") ?? "";
export const isBuilt = built !== "";

/**
 * The command that runs xenon, without arguments: the executable in XENON_PROGRAM, or else the
 * sources.
 */
export const program: readonly string[] = isBuilt
  ? fromExecutable(built, `${root}.cache`)
  : fromSource(`${root}main.ts`);

/** The path of mysqld: XENON_MYSQLD, or the result of packaging/fetch_mysql.sh. */
export async function findMysqld(): Promise<string> {
  const given = Deno.env.get("XENON_MYSQLD");
  if (given !== undefined && given !== "") return given;
  return await fetchMysql("a MySQL server", []);
}

/** The path of Debian's mysqlrouter. The first call on a machine downloads it. */
export function findRouter(): Promise<string> {
  return fetchMysql("MySQL Router", ["--router"]);
}

async function fetchMysql(what: string, args: readonly string[]): Promise<string> {
  const result = await run([`${root}packaging/fetch_mysql.sh`, ...args], { deadlineMs: fetchMs });
  const path = result.stdoutTail.trimEnd().split("\n").at(-1) ?? "";
  if (succeeded(result) && path !== "") return path;
  throw new Error(`Cannot find ${what}: ${describeResult(result)}\n${result.stderrTail}`);
}

/** The command that runs a main module as the executable would. */
export function fromSource(module: string): readonly string[] {
  return [Deno.execPath(), "run", "--quiet", "-A", v8Flags, module];
}

/** The command that runs an executable, which unpacks itself below `directory`. */
export function fromExecutable(path: string, directory: string): readonly string[] {
  return ["env", `XENON_HOME=${directory}/unpacked-${userKey()}`, path];
}

/** In a user namespace the same files have another owner, so the executable would keep replacing them. */
function userKey(): string {
  return `${Deno.uid()}-${Deno.statSync("/").uid}`;
}

/** Names the measured sources in a report. */
export async function checkoutCommit(): Promise<string> {
  const argv = ["git", "-C", root, "describe", "--always", "--dirty", "--abbrev=8"];
  const result = await run(argv, { deadlineMs: 30_000 });
  return succeeded(result) ? result.stdoutTail.trim() : "unknown";
}
