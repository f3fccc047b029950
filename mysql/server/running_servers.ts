/** The servers that run on this host, with what their processes tell of how they were started. */

import { isEnding } from "./process_stat.ts";
import { findStart, type ServerStart } from "./server_location.ts";
import { argumentsOf, homeOf, isBelow, readStat } from "./server_process.ts";
import { readUnit, type UnitState } from "./server_service.ts";
import { serverArguments } from "./which_process.ts";

export interface RunningServer extends ServerStart {
  readonly pid: number;
  /** The option file of its command line; null where it reads the usual ones. */
  readonly defaultsFile: string | null;
  /** Its program; null where something else runs that. */
  readonly mysqld: string | null;
}

/** Units that packages bring. */
const usualUnits = ["mysql", "mysqld"];
const defaultsOption = "--defaults-file=";

/** All but those of containers, by the folder that each works in. */
export function runningServers(): readonly RunningServer[] {
  const found: RunningServer[] = [];
  for (const { name } of Deno.readDirSync("/proc")) {
    const pid = /^\d+$/.test(name) ? Number(name) : 0;
    const argumentList = pid > 0 ? argumentsOf(pid) : [];
    const words = serverArguments(argumentList);
    const stat = words === null ? undefined : readStat(pid);
    if (words === null || stat === undefined || isEnding(stat)) continue;
    if (homeOf(pid) === "container") continue;
    const [program = ""] = argumentList;
    const file = words.find((word) => word.startsWith(defaultsOption));
    found.push({
      ...findStart(words),
      pid,
      defaultsFile: file?.slice(defaultsOption.length) ?? null,
      mysqld: /^\/.*\/mysqld$/.test(program) ? program : null,
    });
  }
  return found;
}

/**
 * The systemd unit that runs a server, or starts one in this data folder at every boot. Null where there is
 * none, as on a host without systemd.
 */
export async function findUnit(
  server: { readonly pid: number | null; readonly dataFolder: string },
): Promise<string | null> {
  const { pid, dataFolder } = server;
  for (const service of new Set([...pid === null ? [] : unitsAbove(pid), ...usualUnits])) {
    const unit = await readUnit({ service }).catch(() => null);
    if (unit === null) continue;
    if (pid === null ? startsIn(unit, dataFolder) : isBelow(pid, unit.pid)) return service;
  }
  return null;
}

function startsIn({ enabled, command }: UnitState, dataFolder: string): boolean {
  const words = serverArguments(command);
  return enabled && words !== null && findStart(words).paths.dataFolder === dataFolder;
}

/** The unit whose control group the process is in. */
function unitsAbove(pid: number): readonly string[] {
  try {
    const text = Deno.readTextFileSync(`/proc/${pid}/cgroup`);
    return Array.from(text.matchAll(/\/([^/\n]+)\.service$/gm), ([, name = ""]) => name);
  } catch {
    return []; // It ended meanwhile.
  }
}
