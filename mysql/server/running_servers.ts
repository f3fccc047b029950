/** Lists the mysqld processes on this host, with their options, systemd units and supervisors. */

import { isEnding } from "./process_stat.ts";
import { findStart, type ServerStart } from "./server_location.ts";
import { argumentsOf, homeOf, isBelow, processIds, readStat } from "./server_process.ts";
import { readUnit, type UnitState } from "./server_service.ts";
import { serverArguments } from "./choose_process.ts";
import { namesIn, readIfPossible, unlessInaccessible } from "../../lib/files.ts";
import { findSupervisors, isWrapper, type Supervisor } from "./supervisor.ts";

export interface RunningServer extends ServerStart {
  readonly pid: number;
  /** The value of --defaults-file; null if it reads the default files. */
  readonly defaultsFile: string | null;
  /** Path of the executable; null if a wrapper runs it. */
  readonly mysqld: string | null;
}

/** The unit names that packages install. */
const usualUnits = ["mysql", "mysqld"];
const defaultsOption = "--defaults-file=";

/** Excludes servers in containers. */
export function runningServers(): readonly RunningServer[] {
  const found: RunningServer[] = [];
  for (const pid of processIds()) {
    const argumentList = argumentsOf(pid);
    const args = serverArguments(argumentList);
    const stat = args === null ? undefined : readStat(pid);
    if (args === null || stat === undefined || isEnding(stat)) continue;
    if (homeOf(pid) === "container") continue;
    const [program = ""] = argumentList;
    const file = args.find((arg) => arg.startsWith(defaultsOption));
    found.push({
      ...findStart(args),
      pid,
      defaultsFile: file?.slice(defaultsOption.length) ?? null,
      mysqld: /^\/.*\/mysqld$/.test(program) ? program : null,
    });
  }
  return found;
}

/**
 * The systemd unit that runs a server, or that starts one on this data directory at boot. Null if
 * there is none.
 */
export async function findUnit(
  server: { readonly pid: number | null; readonly dataDirectory: string },
): Promise<string | null> {
  const { pid, dataDirectory } = server;
  for (const service of new Set([...pid === null ? [] : unitsAbove(pid), ...usualUnits])) {
    const unit = await readUnit({ service }).catch(() => null);
    if (unit === null) continue;
    if (pid === null ? startsIn(unit, dataDirectory) : isUnitOf(pid, service, unit)) return service;
  }
  return null;
}

/** The unit of supervisord, cron or the agent can contain mysqld too, and must not be stopped for it. */
function isUnitOf(pid: number, service: string, unit: UnitState): boolean {
  if (!isBelow(pid, unit.pid)) return false;
  if (/mysql|percona/i.test(service)) return true;
  for (let current = pid; current !== unit.pid;) {
    current = readStat(current)?.parent ?? 0;
    if (!isWrapper({ arguments: argumentsOf(current) })) return false;
  }
  return true;
}

/** The programs other than systemd that restart this server. `service` is its unit. */
export async function readSupervisors(
  server: { readonly pid: number; readonly pidFile: string },
  service: string | null,
): Promise<readonly Supervisor[]> {
  const unit = service === null
    ? null
    : await readUnit({ service }).then(({ pid }) => ({ service, pid }), () => null);
  const processes = processIds().flatMap((pid) => {
    const stat = readStat(pid);
    if (stat === undefined || homeOf(pid) === "container") return [];
    return { ...stat, arguments: argumentsOf(pid) };
  });
  return findSupervisors({ ...server, unit }, processes, { text: readRegularFile, names: namesIn });
}

/** A shell may read its script from a pipe or a terminal, where a read would block. */
function readRegularFile(path: string): string | null {
  return unlessInaccessible(() => Deno.statSync(path).isFile ? Deno.readTextFileSync(path) : null);
}

function startsIn({ enabled, command }: UnitState, dataDirectory: string): boolean {
  const args = serverArguments(command);
  return enabled && args !== null && findStart(args).paths.dataDirectory === dataDirectory;
}

/** The unit whose control group the process is in. */
function unitsAbove(pid: number): readonly string[] {
  const text = readIfPossible(`/proc/${pid}/cgroup`) ?? "";
  return Array.from(text.matchAll(/\/([^/\n]+)\.service$/gm), ([, name = ""]) => name);
}
