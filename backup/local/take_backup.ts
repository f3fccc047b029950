/**
 * The job that takes a local backup. The donor's data is copied into a hidden directory, prepared,
 * started once and checksummed. Only then does the directory get its final name, and only after
 * that are expired backups removed.
 *
 * The step IDs ("S1") are stored in the job journal and shown in JSON.
 */
import { makeOpenDirectory } from "../../lib/files.ts";
import { describeTable, type EngineTable } from "../../mysql/facts/engines.ts";
import { directoriesOf } from "../../mysql/server/server_variables.ts";
import {
  backupDirectoryProblem,
  backupName,
  backupsIn,
  expiredBackups,
  partName,
  whyOverlaps,
} from "./directory.ts";
import {
  type BackupOptions,
  type BackupRequest,
  decodeBackupRequest,
  decodePart,
} from "./request.ts";
import type { JobTask } from "../job/ports.ts";
import type { Owner } from "../files/directories.ts";
import { type BackupFacts, writeManifest } from "./backup_files.ts";
import {
  chooseMethod,
  type Copied,
  type CopyDonor,
  type CopyMethod,
  type CopyRequest,
  CopyRetries,
} from "../physical/copy_method.ts";
import { chooseDonor, hasTrustedDonor } from "../physical/donor.ts";
import { syncDirectory } from "../files/trees.ts";
import type { FixedSettings } from "../physical/fixed_settings.ts";
import type { Inventory } from "../physical/inventory.ts";
import {
  abbreviateNames,
  type CopyKind,
  droppedProblem,
  inventoryProblems,
  isMemoryTable,
  unverifiedError,
} from "../physical/copy_losses.ts";
import { dataName, manifestName, whyNotVerifiable } from "./manifest.ts";
import { realPathOf } from "../files/locations.ts";
import { messageOf, plural } from "../../lib/text.ts";
import { compareTables } from "../physical/table_list.ts";
import { gtidsOfCopy, missingFrom } from "../job/started_copy.ts";
import { formatBytes } from "../../lib/units.ts";

/** Allows for logs and temporary files. */
const spaceFactor = 1.1;
/** The most hosts that can start a backup in one directory within one second. */
const namesMax = 60;

interface Backup {
  readonly request: BackupRequest;
  readonly name: string;
  /** The hidden directory of the unfinished backup. */
  readonly part: string;
  readonly method: CopyMethod;
  readonly copy: CopyRequest;
  readonly startedAt: Date;
  /** The version of this host's mysqld. */
  readonly serverVersion: string;
  readonly settings: FixedSettings | null;
  /** The donor's GTID set when it was selected. */
  readonly wanted: string;
}

/** Returns the job's final message. A failure or a cancel leaves no files behind. */
export async function takeBackup(options: BackupOptions, task: JobTask): Promise<string> {
  if (task.resumed) return await discardInterrupted(options, task);
  for (const retries = new CopyRetries(decodeBackupRequest(task.request).from !== null);;) {
    const backup = await reserve(options, await choose(options, task, retries));
    try {
      const done = await make(options, backup, task);
      if (options.store !== undefined) return done;
      await task.save({ step: "S7", checkpoint: null });
      await removeExpired(options, backup, task);
      return `${done}: completed OK!`;
    } catch (error) {
      const isSame = retries.after(error, backup.copy.donor.id) === "same";
      task.report(`${messageOf(error)}: ${isSame ? "repeating the copy" : "trying another donor"}`);
    }
  }
}

/** Copies, verifies and publishes the backup. Returns a summary. */
async function make(options: BackupOptions, backup: Backup, task: JobTask): Promise<string> {
  try {
    await task.save({ step: "S2", checkpoint: { part: backup.part } });
    await options.directories.make(backup.copy.workDirectory, backup.copy.owner);
    task.report(`Writing the backup to ${backup.part} until it is verified`);
    const { target, donor } = backup.copy;
    const tables = await options.host.donorTables(donor.id, task);
    const copied = await copyAndPrepare(backup, task);
    const { host, store } = options;
    const checkPages = () => host.checkPages({ directories: [target], member: donor.id }, task);
    if (store === undefined) await checkPages();
    const facts = await verify(options, { backup, task, copied, tables }).catch(
      async (error) => {
        // A damaged page may be why the server has failed.
        if (store !== undefined && !task.signal.aborted) await checkPages();
        throw error;
      },
    );
    await options.directories.write(`${backup.part}/${manifestName}`, "", backup.copy.owner);
    if (store !== undefined) return await store(backup.part, facts);
    const { files, bytes } = await writeManifest(backup.part, facts, task);
    await finish(options, backup);
    task.report("Wrote the manifest with all checksums", "detail");
    const directory = `${backup.request.to}/${backup.name}`;
    return `${directory} holds ${plural(files, "file")}, ${formatBytes(bytes)}`;
  } catch (error) {
    // On agent shutdown, the restarted agent cleans up.
    if (!task.agentIsStopping()) await options.directories.removeTree(backup.part);
    throw error;
  }
}

/** An interrupted transfer cannot be resumed, so its files are removed. */
async function discardInterrupted(
  { methods, directories, limits }: BackupOptions,
  task: JobTask,
): Promise<never> {
  const part = decodePart(task.checkpoint);
  if (part !== null) {
    const copy = {
      target: `${part}/${dataName}`,
      workDirectory: `${part}/work`,
      limits,
      // `abandon` finds processes by directory and ignores the donor.
      donor: { id: "", mysql: { host: "", port: 0 }, version: "", dataBytes: null },
      owner: { uid: 0, gid: 0 },
    };
    for (const method of methods) await method.abandon?.(copy);
    await directories.removeTree(part);
  }
  throw new Error(
    "The agent restarted during the backup, and the partial backup was removed: " +
      'run the same "xenon mysql backup" command again',
  );
}

/** Selects the donor and the method, and runs the preflight checks. Changes nothing. */
async function choose(
  options: BackupOptions,
  task: JobTask,
  retries: CopyRetries,
): Promise<Backup> {
  const { errors, excluded } = retries;
  const { host, limits } = options;
  const request = decodeBackupRequest(task.request);
  await task.save({ step: "S1", checkpoint: null });
  const cluster = await host.cluster(request.from);
  const untried = cluster.members.filter(({ id }) => !excluded.has(id));
  const choice = chooseDonor(untried, { self: host.self, from: request.from });
  const { owner, problems } = await checkDestination(options, request.to);
  if (choice.kind === "none") throw cannot([...errors.values(), ...choice.problems, ...problems]);
  const { id, status } = choice.donor;
  if (status === null) throw cannot([`${id} is not responding`, ...problems]);
  const { mysql, version, executed } = status;
  const [dataBytes, settings, inventory] = await Promise.all([
    host.dataBytes(id, task),
    host.fixedSettings(id),
    host.inventory(id, task),
  ]);
  const serverVersion = await options.serverVersion();
  const donor: CopyDonor = { id, mysql, version, dataBytes };
  const startedAt = options.now();
  const copy: CopyRequest = { donor, target: "", workDirectory: "", owner, limits };
  const draft = named(
    { request, copy, startedAt, serverVersion, settings, wanted: executed },
    startedAt,
  );
  const full = dataBytes === null
    ? `the size of ${id} is unknown, so the copy might fill the disk: use another donor`
    : await spaceProblem(options, request.to, dataBytes);
  const method = await chooseMethod(options.methods, request.method, async (candidate) => [
    ...inventory === null
      ? []
      : copyProblems(options, inventory, { method: candidate.name, version }),
    ...await candidate.check(draft.copy, task),
  ]);
  const others = untried.filter((member) => member.id !== id);
  if (method.unsuitable && !retries.named && hasTrustedDonor(others, host.self)) {
    retries.after(method.unsuitable, id);
    task.report(`${method.unsuitable.message}: trying another donor`);
    return await choose(options, task, retries);
  }
  const found = [full, whyNotVerifiable(version, serverVersion)].filter((problem) =>
    problem !== null
  );
  const reasons = [...problems, ...found, ...method.problems];
  if (method.method === null || reasons.length > 0) throw cannot(reasons);
  task.report(`Donor: ${id} (${choice.why}); method: ${method.method.name}`);
  return { ...draft, method: method.method };
}

/**
 * Checks the destination. The backup belongs to the server's OS user, which must read and write it.
 */
async function checkDestination(
  { host, directories }: BackupOptions,
  to: string,
): Promise<{ readonly owner: Owner; readonly problems: readonly string[] }> {
  const variables = await host.variables();
  const data = directoriesOf(variables)?.data ?? null;
  const owner = (data === null ? null : await directories.owner(data)) ??
    await directories.ownerNamed(variables.get("user"));
  const problems = [
    data === null ? null : whyOverlaps(
      await realPathOf(directories, to),
      await realPathOf(directories, data),
    ),
    backupDirectoryProblem(to, await directories.list(to) ?? []),
  ];
  return { owner, problems: problems.filter((problem) => problem !== null) };
}

async function spaceProblem(
  { directories, reserveBytes = 0 }: BackupOptions,
  to: string,
  dataBytes: number,
): Promise<string | null> {
  const free = await directories.freeBytes(to);
  return free >= dataBytes * spaceFactor + reserveBytes
    ? null
    : `"${to}" has ${free} bytes free, but the donor has ${dataBytes} bytes of data: free up ` +
      "disk space, or use another directory";
}

function copyProblems(
  { skipsMemory = false, storesKeys = false }: BackupOptions,
  inventory: Inventory,
  copy: Pick<CopyKind, "method" | "version">,
) {
  return inventoryProblems(inventory, { ...copy, purpose: "backup", storesKeys, skipsMemory });
}

function cannot(reasons: readonly string[]): Error {
  return new Error(`Cannot take a backup; nothing was changed: ${reasons.join("; ")}`);
}

/**
 * Creates the hidden directory exclusively. If another host took the name, tries the next second.
 */
async function reserve({ directories }: BackupOptions, chosen: Backup): Promise<Backup> {
  const { to } = chosen.request;
  // The server's user and the ssh user must be able to enter it.
  makeOpenDirectory(to);
  for (let second = 0; second < namesMax; second++) {
    const backup = named(chosen, new Date(chosen.startedAt.getTime() + 1_000 * second));
    if (!await directories.makeNew(backup.part, chosen.copy.owner)) continue;
    if (await directories.realPath(`${to}/${backup.name}`) === null) return backup;
    await directories.removeTree(backup.part);
  }
  const { name } = chosen;
  throw new Error(
    `Cannot take a backup: "${to}" already has ${name} and the next ${namesMax} names; try again`,
  );
}

/** Derives the backup's name and paths from a time. */
function named<Nameless extends Pick<Backup, "request" | "copy">>(
  backup: Nameless,
  at: Date,
): Nameless & Pick<Backup, "name" | "part" | "copy"> {
  const name = backupName(at);
  const part = `${backup.request.to}/${partName(name)}`;
  const copy = { ...backup.copy, target: `${part}/${dataName}`, workDirectory: `${part}/work` };
  return { ...backup, name, part, copy };
}

async function copyAndPrepare({ method, copy, part }: Backup, task: JobTask) {
  await task.save({ step: "S3", checkpoint: { part }, backupState: "BACKUPING" });
  const copied = await method.copy(copy, task);
  task.report(`Copied the data from ${copy.donor.id} with ${method.name}`);
  await task.save({ step: "S4", checkpoint: { part }, backupState: "APPLYLOGGING" });
  await method.prepare?.(copy, task);
  if (method.prepare !== undefined) task.report("Prepared the backup", "detail");
  return copied;
}

/** Starts a server on the copy and checks its content. */
async function verify(
  options: BackupOptions,
  { backup, task, copied: { gtids, unverified = [], hasFileTables }, tables }: {
    readonly tables: string | null;
    readonly backup: Backup;
    readonly task: JobTask;
    readonly copied: Copied;
  },
) {
  const { directories, startOnce, now } = options;
  const { target, workDirectory, donor, owner } = backup.copy;
  const { signal } = task;
  await directories.give(target, owner);
  const { settings, method: { name: method } } = backup;
  const started = await startOnce({
    dataDirectory: target,
    workDirectory,
    owner,
    settings,
    signal,
  });
  // The donor's tables may have changed since the preflight.
  const storesKeys = options.storesKeys === true && started.hasKeys === true;
  const { inventory } = started;
  const problems = [
    ...copyProblems({ ...options, storesKeys }, inventory, { method, version: donor.version }),
    droppedProblem(inventory, { method, hasFileTables }),
  ].filter((problem) => problem !== null);
  if (problems.length > 0) throw new Error(`The copy is incomplete: ${problems.join("; ")}`);
  if (unverified.length > 0) throw unverifiedError(unverified, inventory.tables);
  await compareTables({
    donor: donor.id,
    before: tables,
    copy: started.tables,
    readAgain: () => options.host.donorTables(donor.id, task),
    report: (message) => task.report(message),
  });
  const { set } = gtidsOfCopy(started.executed, gtids);
  const missing = missingFrom(set, backup.wanted);
  if (missing !== null) throw new Error(`The copy lacks transactions of the donor: ${missing}`);
  task.report("Verified: MySQL starts on the backup and has all of the donor's transactions");
  const excluded = reportExcluded(task, inventory);
  return {
    format: 1,
    method,
    serverVersion: backup.serverVersion,
    donorVersion: donor.version,
    ...(backup.settings === null ? {} : { settings: backup.settings }),
    ...excluded.length > 0 && { excluded },
    ...hasFileTables && { hasFileTables },
    source: donor.id,
    gtids: set,
    startedAt: backup.startedAt.toISOString(),
    endedAt: now().toISOString(),
  } satisfies BackupFacts;
}

function reportExcluded(task: JobTask, { tables }: Inventory): readonly EngineTable[] {
  const excluded = tables.filter(isMemoryTable);
  if (excluded.length > 0) {
    task.report(
      `Warning: the backup lacks the rows of ${abbreviateNames(excluded.map(describeTable))}`,
      "incomplete",
    );
  }
  return excluded;
}

/** Everything is on disk before the backup gets its name. */
async function finish(
  { directories }: BackupOptions,
  { request, name, part, copy }: Backup,
): Promise<void> {
  await directories.removeTree(copy.workDirectory);
  await syncDirectory(part, { deep: true });
  await Deno.rename(part, `${request.to}/${name}`);
  await syncDirectory(request.to, { deep: false });
}

/** Applies the retention policy, after the new backup is complete. */
async function removeExpired(
  { directories, retention, now }: BackupOptions,
  { request, name: made }: Backup,
  task: JobTask,
): Promise<void> {
  const names: string[] = [];
  for (const name of backupsIn(await directories.list(request.to) ?? [])) {
    const manifest = `${request.to}/${name}/${manifestName}`;
    if (await directories.realPath(manifest) !== null) names.push(name);
  }
  const old = expiredBackups({ names, made }, retention, now().getTime());
  if (old.length > 0 && old.length === names.length - 1 && retention.keepCount !== 1) {
    task.report(
      `Warning: keep-days = ${retention.keepDays} deletes every older backup. In [backup], ` +
        "keep-count does not protect a backup from keep-days: raise keep-days or set it to 0",
    );
  }
  for (const name of old) {
    // Rename first, so that a partly removed backup does not look valid.
    const part = `${request.to}/${partName(name)}`;
    await Deno.rename(`${request.to}/${name}`, part);
    await directories.removeTree(part);
  }
  if (old.length === 0) task.report("No expired backups", "detail");
  else task.report(`Removed expired backups: ${old.join(", ")}`);
}
