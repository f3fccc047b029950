/** The preflight checks of a restore from a local backup. They change nothing. */
import { directoriesOf } from "../../mysql/server/server_variables.ts";
import { findHostFiles, keeping } from "../files/host_files.ts";
import { jobDirectories } from "../files/job_directories.ts";
import {
  belongs,
  type DataLocation,
  locationsOf,
  pathProblem,
  realLocations,
} from "../files/locations.ts";
import { fixedProblems } from "../fixed_settings.ts";
import type { Directories, Host } from "../ports.ts";
import { whyWritable } from "../files/first_start.ts";
import { backupsIn } from "./directory.ts";
import {
  decodeManifest,
  isSealed,
  type Manifest,
  manifestName,
  whyNotRestorable,
} from "./manifest.ts";
import { decodeRestoreRequest } from "./request.ts";
import type { RestoreCheckpoint, RestoreOptions, JobTask } from "./restore_checkpoint.ts";

/** Files left by a start without data. They are worthless and would collide with the backup's. */
const leftover = /^auto\.cnf$|\.index$/;
/** Logs and keys. Backups do not contain them, so they stay. */
const harmless = /\.(err|log|pem|pid|sock|lock)$/;

/** The most file names in one message. */
export const shownMax = 5;
const spaceFactor = 1.05;

/** Finds the backup, and throws with every reason why it cannot be restored here. */
export async function checkRestore(options: RestoreOptions, task: JobTask): Promise<{
  readonly checkpoint: RestoreCheckpoint;
  readonly manifest: Manifest;
}> {
  const { host, directories } = options;
  await task.save({ step: "R1", checkpoint: null });
  const { backup, manifest, sealed } = await findBackup(
    directories,
    decodeRestoreRequest(task.request).from,
  );
  task.report(`Backup: ${backup}, taken from ${manifest.source} at ${manifest.endedAt}`);
  if (!sealed) {
    task.report("The manifest is from an older xenon version and has no checksum of its own");
  }
  const variables = await host.variables();
  const named = directoriesOf(variables);
  const real = named === null ? [] : await realLocations(directories, locationsOf(named));
  const locations = keeping(real, (await findHostFiles(directories, real, variables)).expected);
  const problems = [
    whyNotRestorable(manifest, await options.serverVersion()),
    ...fixedProblems({ of: "the backup", settings: manifest.settings ?? null }, variables),
    whyWritable(manifest.serverVersion, variables),
    ...await nodeProblems(host),
    named === null ? "the data directory is unknown: set datadir in the option file" : null,
    ...await locationProblems(directories, locations, manifest),
  ].filter((problem) => problem !== null);
  if (problems.length > 0) {
    throw new Error(`Cannot restore; nothing was changed: ${problems.join("; ")}`);
  }
  const data = locations[0]?.directory ?? "";
  const owner = await directories.owner(data) ??
    await directories.ownerNamed(variables.get("user"));
  const { work } = await jobDirectories(directories, locations, task.number);
  const { gtids, method } = manifest;
  task.report(`Preflight checks passed; restoring into ${data}`);
  return { checkpoint: { phase: "copying", backup, gtids, method, locations, owner, work }, manifest };
}

/** `from` is a backup, or a directory of backups, in which case the newest is used. */
async function findBackup(directories: Directories, from: string) {
  const newest = backupsIn(await directories.list(from) ?? []).at(-1);
  const candidates = [from, ...newest === undefined ? [] : [`${from}/${newest}`]];
  for (const backup of candidates) {
    const text = await directories.read(`${backup}/${manifestName}`);
    if (text === null) continue;
    return { backup, manifest: decodeManifest(text), sealed: isSealed(text) };
  }
  throw new Error(
    `"${from}" contains no xenon backup: name a directory written by "xenon mysql backup"`,
  );
}

/** A cluster member must get its data from the cluster, which has newer transactions. */
async function nodeProblems(host: Host): Promise<readonly string[]> {
  const problems: string[] = [];
  const { member, leader } = await host.cluster(null);
  if (member) {
    problems.push(
      leader === null
        ? "this node is in a cluster: only a host outside any cluster can be restored"
        : "this node is in a cluster that has a primary: use xenon mysql rebuildme",
    );
  }
  // A server that is still trying to start does not respond, and is stopped later.
  if (host.local().alive) {
    problems.push("MySQL is running on this host: only an empty host can be restored");
  }
  return problems;
}

/** Every server directory must be empty, at a permitted path, and have enough free space. */
export async function locationProblems(
  directories: Directories,
  locations: readonly DataLocation[],
  { bytes }: Manifest,
): Promise<readonly string[]> {
  const problems: string[] = [];
  for (const location of locations) {
    const wrong = pathProblem(location.directory, location.role);
    if (wrong !== null) problems.push(wrong);
    const names = (await dataEntries(directories, location)).filter((name) => !leftover.test(name));
    if (names.length === 0) continue;
    const shown = names.slice(0, shownMax).join(", ");
    problems.push(
      `"${location.directory}" is not empty (${shown}), and a restore never replaces data: move the ` +
        "files away, or use xenon mysql rebuildme",
    );
  }
  const data = locations[0]?.directory;
  const free = data === undefined ? Infinity : await directories.freeBytes(data);
  if (free < bytes * spaceFactor) {
    problems.push(
      `"${data}" has ${free} bytes free, but the backup has ${bytes}: free up disk space`,
    );
  }
  return problems;
}

/** The server's files in this directory. */
export async function dataEntries(
  directories: Directories,
  location: DataLocation,
): Promise<readonly string[]> {
  const names = await directories.list(location.directory) ?? [];
  return names.filter((name) => belongs(location, name) && !harmless.test(name));
}
