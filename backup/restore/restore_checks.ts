/** Checks the host and the directories of a restore. It changes nothing, so a dry run uses it too. */
import { versionOf } from "../../mysql/server/server.ts";
import { directoriesOf, type ServerVariables } from "../../mysql/server/server_variables.ts";
import { type DataLocation, locationsOf, realLocations } from "../files/locations.ts";
import { entriesOf } from "../files/moves.ts";
import { realDirectories } from "../files/real_directories.ts";
import { fixedProblems } from "../physical/fixed_settings.ts";
import { whyNotRestorable } from "../local/manifest.ts";
import type { Repository } from "../repository/repository.ts";
import { type GtidSet, parse } from "../../mysql/gtid.ts";
import { type Plan, type PlanRequest, planRestore } from "./plan.ts";
import { batchBytesMax } from "./relay_writer.ts";
import { reservedBytes } from "./replay.ts";
import { readState, type RestoreState, workName } from "./restore_state.ts";
import { allTables, describeSelection, describeTarget } from "./target.ts";
import { quoteShell } from "../../lib/text.ts";
import { formatBytes } from "../../lib/units.ts";

/** The MySQL installation of this host. */
export interface RestoreHost {
  readonly mysqld: string;
  readonly variables: ServerVariables;
}

export interface Destination {
  readonly repository: Repository;
  readonly request: PlanRequest;
  /** Restores exactly this set, instead of the one at the target. */
  readonly gtids?: GtidSet;
  /** "server" leaves a temporary server running in the directory; "datadir" makes it a data directory. */
  readonly result: "server" | "datadir";
  readonly directory: string;
  readonly host: RestoreHost;
}

/** The plan for this host's MySQL version, or that of the interrupted restore. */
export async function planFor(run: Destination, state: RestoreState | null): Promise<Plan> {
  const request = { ...run.request, serverVersion: (await versionOf(run.host.mysqld)).text };
  return state === null ? await planRestore(run.repository, request, run.gtids) : await planRestore(
    run.repository,
    { ...request, ...state, isContinued: true },
    parse(state.gtids),
  );
}

/** The binary logs may be much larger than the data that they leave behind, so only the backup must fit. */
export function requiredBytes({ backup, logBytes }: Plan): number {
  return backup.bytes + Math.min(logBytes, 2 * batchBytesMax) + reservedBytes;
}

export function describeRequest(
  { request, result }: Pick<Destination, "request" | "result">,
): string {
  const { target, history, backup, tables = allTables } = request;
  return [
    describeTarget(target),
    ...history === null ? [] : [`--history ${history}`],
    ...backup === null ? [] : [`--backup ${backup}`],
    ...describeSelection(tables),
    ...result === "datadir" ? ["--datadir"] : [],
  ].join(" ");
}

/** The interrupted restore that this run continues. Refuses a directory that holds anything else. */
export async function resumable(run: Destination): Promise<RestoreState | null> {
  const { directory, repository } = run;
  const found = await readState(`${directory}/${workName}`);
  // A restore that failed during its download is planned again, and reuses the parts that still match.
  const state = found?.phase === "downloading" ? null : found;
  const same = state?.repository === repository.id && state.request === describeRequest(run);
  if (state !== null && (!same || state.phase === "done")) {
    throw new Error(
      `${directory} holds another restore (${state.request}): remove it with ` +
        `"xenon restore --stop --dir ${quoteShell(directory)}", or use another directory`,
    );
  }
  if (state?.phase !== "moving") await assertEmpty(run);
  return state;
}

export async function assertEmpty(run: Destination): Promise<void> {
  for (const location of await destinations(run)) {
    const entries = location.role === "data"
      ? (await realDirectories.list(location.directory) ?? []).filter((name) =>
        name !== workName && name !== "lost+found"
      )
      : await entriesOf(realDirectories, location);
    if (entries.length === 0) continue;
    const shown = entries.slice(0, 3).join(", ");
    throw new Error(
      `${location.directory} is not empty (${shown}) and a restore never replaces files: ` +
        (run.result === "datadir" ? "stop MySQL and move them away" : "use an empty directory"),
    );
  }
}

/** Whether the restore creates the data directory of this host's server. */
export async function isHostData({ host, directory, result }: Destination): Promise<boolean> {
  return result === "datadir" &&
    await realDirectories.realPath(host.variables.get("datadir") ?? "") === directory;
}

/** Only the host's own data uses its redo, undo and system tablespace directories. */
export async function destinations(run: Destination): Promise<readonly DataLocation[]> {
  const named = await isHostData(run) ? directoriesOf(run.host.variables) : null;
  if (named === null) return [{ role: "data", directory: run.directory, names: null }];
  return await realLocations(
    realDirectories,
    locationsOf({ ...named, binaryLog: null, relayLog: null }),
  );
}

export async function checkHost(
  run: Destination,
  plan: Plan,
  state: RestoreState | null,
): Promise<void> {
  const { host, directory, result } = run;
  const { backup, logBytes } = plan;
  const needed = requiredBytes(plan) + logBytes;
  // A new restore removes what a failed download has left.
  const reusable = state === null ? await realDirectories.usedBytes(directory, [workName]) : 0;
  const free = await realDirectories.freeBytes(directory) + reusable;
  const version = whyNotRestorable(backup, (await versionOf(host.mysqld)).text);
  const problems = [
    version === null ? null : `${version}, in any directory, and name it with --mysqld`,
    ...result === "datadir"
      ? [
        ...fixedProblems({ of: "the backup", settings: backup.settings }, host.variables),
        await earlierLogsProblem(run),
      ]
      : [],
    state === null && free < requiredBytes(plan)
      ? `${directory} has ${formatBytes(free)} free ` +
        `and the restore needs up to ${formatBytes(needed)}`
      : null,
  ].filter((problem) => problem !== null);
  if (problems.length > 0) throw new Error(`Cannot restore: ${problems.join("; ")}`);
}

/** At its first start, mysqld would add the GTIDs of these logs to its set, without having their data. */
async function earlierLogsProblem(run: Destination): Promise<string | null> {
  const named = directoriesOf(run.host.variables);
  if (!named?.binaryLog || !await isHostData(run)) return null;
  const { index } = named.binaryLog;
  return (await realDirectories.read(index))?.trim()
    ? `${index} lists binary logs of earlier data: move it and those logs away`
    : null;
}
