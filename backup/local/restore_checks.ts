/** The preflight checks of a restore from a local backup. They change nothing. */
import * as v from "valibot";
import { directoriesOf } from "../../mysql/server/server_variables.ts";
import { openManifest, type StoredManifest } from "./backup_files.ts";
import {
  belongs,
  type DataLocation,
  locationSchema,
  locationsOf,
  pathProblem,
  realLocations,
} from "../files/locations.ts";
import type { Host, JobTask, Ticker } from "../job/ports.ts";
import type { Directories } from "../files/directories.ts";
import { manifestName, whyNotRestorable } from "./manifest.ts";
import { decodeRestoreRequest } from "./request.ts";
import { whyWritable } from "../files/first_start.ts";
import { copyMethodNames } from "../physical/copy_method.ts";
import { findHostFiles, keeping } from "../files/host_files.ts";
import { jobDirectories } from "../files/work_directories.ts";
import { fixedProblems } from "../physical/fixed_settings.ts";
import { backupsIn } from "./directory.ts";

export interface RestoreOptions {
  readonly host: Host;
  readonly directories: Directories;
  readonly ticker: Ticker;
  /** The version of this host's mysqld. */
  readonly serverVersion: () => Promise<string>;
  /** Unix time in milliseconds, for mysqld-auto.cnf. */
  readonly date: () => number;
}

export const checkpointSchema = v.object({
  /**
   * Nothing has changed in "stopping". In "copying" the files are in the work directory; after that
   * they are being installed or in place. "undoing" removes them. In "done" the agent manages the
   * server again.
   */
  phase: v.picklist(["stopping", "copying", "placing", "starting", "undoing", "done"]),
  /** The directory of the backup. */
  backup: v.string(),
  /** The GTID set in its manifest. */
  gtids: v.string(),
  method: v.optional(v.picklist(copyMethodNames), "clone"),
  /** As in the manifest. */
  hasFileTables: v.optional(v.boolean(), false),
  locations: v.pipe(v.array(locationSchema), v.readonly()),
  /** The OS user of the server, who gets the files. */
  owner: v.object({ uid: v.number(), gid: v.number() }),
  /** The name of this job's work directory, the same in every location. */
  work: v.string(),
});

export type RestoreCheckpoint = v.InferOutput<typeof checkpointSchema>;

/** Files left by a start without data. They are worthless and would collide with the backup's. */
const leftover = /^auto\.cnf$|\.index$/;
/** Logs and keys. Backups do not contain them, so they stay. */
const harmless = /\.(err|log|pem|pid|sock|lock)$/;

/** The most file names in one message. */
const shownMax = 5;
const spaceFactor = 1.05;

/** Finds the backup, and throws with every reason why it cannot be restored here. */
export async function checkRestore(options: RestoreOptions, task: JobTask): Promise<{
  readonly checkpoint: RestoreCheckpoint;
  readonly manifest: StoredManifest;
}> {
  const { host, directories } = options;
  await task.save({ step: "R1", checkpoint: null });
  const { backup, manifest } = await findBackup(
    directories,
    decodeRestoreRequest(task.request).from,
  );
  task.report(`Backup: ${backup}, taken from ${manifest.source} at ${manifest.endedAt}`);
  if (!manifest.sealed) {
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
  const { gtids, method, hasFileTables = false } = manifest;
  task.report(`Preflight checks passed; restoring into ${data}`);
  return {
    checkpoint: { phase: "copying", backup, gtids, method, hasFileTables, locations, owner, work },
    manifest,
  };
}

/** `from` is a backup, or a directory of backups, in which case the newest is used. */
async function findBackup(directories: Directories, from: string) {
  const newest = backupsIn(await directories.list(from) ?? []).at(-1);
  const candidates = [from, ...newest === undefined ? [] : [`${from}/${newest}`]];
  for (const backup of candidates) {
    if (await directories.realPath(`${backup}/${manifestName}`) === null) continue;
    return { backup, manifest: await openManifest(backup) };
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
  { bytes }: StoredManifest,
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
