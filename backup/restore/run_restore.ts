/** Runs a point-in-time restore: download, replay, and then either a running temporary server or a data directory. */
import { makeOpenDirectory, unlessMissing } from "../../lib/files.ts";
import { accountsQuery } from "../../mysql/accounts/replication_account.ts";
import type { Connection } from "../../mysql/client/client.ts";
import { describeTable } from "../../mysql/facts/engines.ts";
import {
  contains,
  emptySet,
  formatLine,
  intersect,
  isEmpty,
  parse,
  subtract,
  union,
} from "../../mysql/gtid.ts";
import { plural, quoteShell } from "../../lib/text.ts";
import { fixedOptions } from "../physical/fixed_settings.ts";
import { realDirectories } from "../files/real_directories.ts";
import { sizeOf, syncDirectory } from "../files/trees.ts";
import { abbreviateNames } from "../physical/copy_losses.ts";
import { readInventory } from "../physical/inventory.ts";
import { assertDecryptable, installKeys, loadKeys } from "../physical/keyring.ts";
import { dataName, manifestName } from "../local/manifest.ts";
import type { Owner } from "../files/directories.ts";
import { downloadBackup } from "../repository/backups.ts";
import { reserveForRestore } from "../repository/reservations.ts";
import type { Defect } from "./defects.ts";
import type { Plan, PlanRequest } from "./plan.ts";
import {
  assertEmpty,
  checkHost,
  describeRequest,
  type Destination,
  destinations,
  isHostData,
  planFor,
  requiredBytes,
  type RestoreHost,
  resumable,
} from "./restore_checks.ts";
import { commitEmpty, executedOn, replay, reservedBytes } from "./replay.ts";
import {
  clientFileOf,
  restoreAccount,
  restorePersisted,
  stagesOf,
  startWithSettings,
} from "./replay_server.ts";
import {
  lockRestoreDirectory,
  makeSharedDirectory,
  type RestoreState,
  shareWork,
  workName,
  writeState,
} from "./restore_state.ts";
import { applyFilter, checkSelection } from "./table_filter.ts";
import { allTables, describeSelection } from "./target.ts";
import { stopServerIn, type TemporaryServer } from "../temporary/server.ts";
import { prepareFirstStart } from "../files/first_start.ts";
import { installCopy, type Layout, removeWork, stageCopy } from "../files/moves.ts";
import type { DataLocation } from "../files/locations.ts";
import { isolateServer } from "../temporary/isolation.ts";
import { DamagedPages } from "../physical/copy_method.ts";
import { checkPages } from "../physical/pages.ts";
import { dialectOf } from "../../mysql/sql/dialect.ts";
import { has } from "../../mysql/capabilities.ts";
import { quoteString } from "../../mysql/sql/quote.ts";

export type { RestoreHost };

export interface RestoreReporter {
  planned(plan: Plan): void;
  report(line: string): void;
  progress(step: "download" | "replay", bytesDone: number, bytesTotal: number): void;
  /** Called at the end, and also names what an interrupted run of this restore has found. */
  finished?(defects: readonly Defect[]): void;
}

/** The restored data of this host's server, before its first start. Changes get no GTID. */
export interface HostData {
  readonly connection: Connection;
  readonly history: number;
}

export interface RestoreOptions extends Destination {
  /** Runs before the download, and throws to refuse the restore. */
  readonly checkPlan?: (plan: Plan) => Promise<void>;
  readonly memoryBytes: number;
  /** Saves the space that makes the download resumable. */
  readonly singleAttempt?: boolean;
  /** A damaged page is a warning instead of an error. */
  readonly allowDamaged?: boolean | undefined;
  readonly onHostData?: ((data: HostData) => Promise<void>) | undefined;
  readonly signal: AbortSignal;
  readonly reporter: RestoreReporter;
}

interface Run extends RestoreOptions {
  readonly work: string;
  readonly owner: Owner;
  /** Those that this run has found so far. */
  readonly defects: Set<Defect>;
}

/** In the working directory: the downloaded parts of the backup, until all are unpacked. */
const cacheName = "download";
const limits = { deadlineMs: 600_000 };

/** Returns the option file for clients of the temporary server, or null for a data directory. */
export async function runRestore(options: RestoreOptions): Promise<string | null> {
  const { request, host, reporter } = options;
  // The owner of a data directory decides as which user the server runs.
  (options.result === "datadir" ? makeOpenDirectory : makeSharedDirectory)(options.directory);
  const directory = await Deno.realPath(options.directory);
  using _lock = await lockRestoreDirectory(directory);
  const run = {
    ...options,
    directory,
    work: `${directory}/${workName}`,
    owner: await ownerFor(options),
    defects: new Set<Defect>(),
  };
  await using _shared = { [Symbol.asyncDispose]: () => shareWork(run.work, run.owner) };
  let state = await resumable(run);
  if (state?.phase === "moving") return await install(run, state);
  const plan = await planFor(run, state);
  reporter.planned(plan);
  const warn = (message: string) => reporter.report(`Warning: ${message}`);
  await using _reservation = await reserveForRestore(run.repository, plan.backup, warn);
  await options.checkPlan?.(plan);
  if (state === null) await clearWork(run, requiredBytes(plan));
  await checkHost(run, plan, state);
  await realDirectories.make(run.work, run.owner);
  await stopServerIn(run.work);
  const continued = state?.phase === "replaying";
  if (state?.phase === "replaying") reporter.report("Continuing the interrupted restore");
  else state = await download(run, plan);
  const server = await replayInto(run, plan, state);
  reporter.report("The GTID set of the restored data matches the plan");
  await using connection = await server.connect();
  const stages = stagesOf(plan, host.variables);
  if (continued || stages.length > 1 || run.result === "datadir") {
    await reportMemoryTables(run, connection, plan);
  }
  const defects = [...new Set([...plan.defects, ...state.defects ?? [], ...run.defects])];
  state = { ...state, defects };
  if (run.result === "server") {
    await connection.query("SET GLOBAL super_read_only = ON", limits);
    const skipped = formatLine(request.skip ?? emptySet);
    await writeState(run.work, {
      ...state,
      skipped,
      phase: "done",
      excluded: plan.backup.excluded,
    });
    reporter.finished?.(defects);
    return clientFileOf(server);
  }
  await realDirectories.removeFile(`${run.work}/${dataName}/mysqld-auto.cnf`);
  const { settings } = stages.at(-1)!;
  await restorePersisted(connection, settings, { host: host.variables, report: reporter.report });
  if (
    !isEmpty(request.skip ?? emptySet) || describeSelection(request.tables ?? allTables).length > 0
  ) {
    // No archive has this GTID, so the old backups never count as backups of this different data.
    await commitEmpty(connection, parse(`${crypto.randomUUID()}:1`));
  }
  if (await isHostData(run)) await run.onHostData?.({ connection, history: plan.history });
  await connection.query(`DROP USER ${restoreAccount}@localhost`, limits);
  await connection.close();
  await server.stop();
  // MySQL may have been initialised there in the meantime.
  await assertEmpty(run);
  const locations = await destinations(run);
  await prepareData(run, locations, server);
  return await install(run, await writeState(run.work, { ...state, locations, phase: "moving" }));
}

/** The plan has already named those of the backup. */
async function reportMemoryTables(
  run: Run,
  connection: Connection,
  { backup }: Plan,
): Promise<void> {
  const { tables } = await readInventory((sql) => connection.query(sql, limits));
  const named = new Set(backup.excluded?.map(describeTable));
  const names = tables.filter(({ engine }) => engine === "MEMORY").map(describeTable).filter((
    name,
  ) => !named.has(name));
  if (names.length === 0) return;
  const emptied = abbreviateNames(names).replace(/\p{Cc}/gu, " ");
  reportDefect(run, "emptyTables", `this restore restarts the server, which empties ${emptied}`);
}

function reportDefect({ defects, reporter }: Run, defect: Defect, message: string): void {
  defects.add(defect);
  reporter.report(`Warning: ${message}`);
}

function layoutOf({ directory, owner }: Run, locations?: readonly DataLocation[]): Layout {
  locations ??= [{ role: "data", directory, names: null }];
  return { locations, owner, work: workName, copy: dataName };
}

/** The account that MySQL runs as on this host. */
export async function ownerFor(
  { directory, result, host: { variables } }: Pick<RestoreOptions, "directory" | "result" | "host">,
): Promise<Owner> {
  const paths = [...result === "datadir" ? [directory] : [], variables.get("datadir") ?? ""];
  for (const path of Deno.uid() === 0 ? paths : []) {
    const owner = path === "" ? null : await realDirectories.owner(path);
    if (owner !== null && owner.uid !== 0) return owner;
  }
  return await realDirectories.ownerNamed(variables.get("user"));
}

/** Keeps the parts of an interrupted download, unless the restore needs their space. */
async function clearWork({ work, directory }: Run, neededBytes: number): Promise<void> {
  for (const name of await realDirectories.list(work) ?? []) {
    if (name !== cacheName) await realDirectories.removeTree(`${work}/${name}`);
  }
  if (await realDirectories.freeBytes(directory) < neededBytes) {
    await realDirectories.removeTree(work);
  }
}

/** The directory for the downloaded parts; undefined if they do not fit beside the unpacked backup. */
async function prepareCache(
  { work, reporter }: Run,
  plan: Plan,
): Promise<string | undefined> {
  const cache = `${work}/${cacheName}`;
  const kept = await unlessMissing(sizeOf(cache)) ?? 0;
  const remaining = Math.max(0, downloadBytes(plan) - kept);
  if (await realDirectories.freeBytes(work) < plan.backup.bytes + remaining + reservedBytes) {
    reporter.report(
      "There is no space to keep the download, so it starts again if it is interrupted",
    );
    return undefined;
  }
  if (kept > 0) reporter.report("Continuing the interrupted download");
  await Deno.mkdir(cache, { recursive: true, mode: 0o700 });
  return cache;
}

function downloadBytes({ backup, base }: Plan): number {
  return backup.dataBytes + (base?.dataBytes ?? 0);
}

async function download(run: Run, plan: Plan): Promise<RestoreState> {
  const { repository, work, owner, reporter, signal } = run;
  const { backup, history } = plan;
  const state = await writeState(work, {
    repository: repository.id,
    request: describeRequest(run),
    history,
    backup: backup.name,
    gtids: formatLine(plan.gtids),
    phase: "downloading",
  });
  const withBase = backup.base === undefined ? "" : ` and its base ${backup.base}`;
  reporter.report(`Downloading the backup ${backup.name}${withBase}`);
  let bytesDone = 0;
  const validFlags = await downloadBackup(repository, {
    name: backup.name,
    mysqld: run.host.mysqld,
    into: work,
    signal,
    cache: run.singleAttempt ? undefined : await prepareCache(run, plan),
    warn: run.allowDamaged ? (message) => reportDefect(run, "damaged", message) : undefined,
    onPart: (bytes) => {
      signal.throwIfAborted();
      reporter.progress("download", bytesDone += bytes, downloadBytes(plan));
    },
  });
  await realDirectories.removeTree(`${work}/${cacheName}`);
  await realDirectories.removeFile(`${work}/${manifestName}`);
  await realDirectories.give(`${work}/${dataName}`, owner);
  await checkDownload(run, plan, validFlags);
  await syncDirectory(`${work}/${dataName}`, { deep: true });
  return await writeState(work, { ...state, phase: "replaying", defects: [...run.defects] });
}

/** Backups of xenon 0.4.0 and earlier were not checked. The other tables may be all that is needed. */
async function checkDownload(
  run: Run,
  { backup }: Plan,
  validFlags: readonly number[],
): Promise<void> {
  const { host: { mysqld }, work, signal, reporter: { report } } = run;
  try {
    await checkPages({ mysqld, directories: [`${work}/${dataName}`], validFlags }, {
      signal,
      report,
      progress() {},
    });
  } catch (error) {
    if (!(error instanceof DamagedPages)) throw error;
    const damage = new DamagedPages(error.file, `The backup ${backup.name}`);
    if (!run.allowDamaged) throw damage;
    reportDefect(run, "damaged", `${damage.message}. MySQL crashes if it reads that page`);
  }
}

/** Returns the running server. After a failure it is stopped, and its data stays for the next run. */
async function replayInto(run: Run, plan: Plan, state: RestoreState): Promise<TemporaryServer> {
  const { host, work, owner, memoryBytes, signal, reporter, repository } = run;
  const isolation = await isolateServer(host.variables, {
    workDirectory: work,
    owner,
    sharesKeys: false,
  });
  const dataDirectory = `${work}/${dataName}`;
  await loadKeys({ isolation, directory: dataDirectory, owner });
  const options = [
    ...isolation.options,
    ...isolation.keyringOptions,
    ...fixedOptions(plan.backup.settings, host.variables),
  ];
  const start = {
    mysqld: host.mysqld,
    dataDirectory,
    workDirectory: work,
    owner,
    options,
    memoryBytes,
    signal,
  };
  const { skip = emptySet, tables = allTables } = run.request;
  const stages = stagesOf(plan, host.variables);
  let bytesDone = 0;
  reporter.report(`Replaying ${plural(plan.transactions, "transaction")}`);
  try {
    for (let index = 0;; index++) {
      const { settings, gtids } = stages[index]!;
      if (index > 0) {
        reporter.report("Restarting the temporary server, because the primary's settings changed");
      }
      const startServer = () =>
        startWithSettings(start, settings, (message) => reportDefect(run, "settings", message));
      const server = await startServer();
      await using connection = await server.connect();
      if (index === 0) {
        await completeGtids(server, plan);
        await skipTransactions(run, connection, state);
      }
      const isLast = index === stages.length - 1;
      if (!isLast && contains(await executedOn(connection), gtids)) continue;
      await applyFilter(connection, tables, plan.backup.excluded ?? []);
      await assertDecryptable(connection, isolation);
      const before = bytesDone;
      const progress = (bytes: number) =>
        reporter.progress("replay", bytesDone = before + bytes, plan.logBytes);
      await replay({
        repository,
        plan: { ...plan, gtids: union(gtids, skip) },
        server,
        signal,
        progress,
      });
      if (!isLast) continue;
      await checkSelection(connection, tables);
      if ((await connection.query(accountsQuery([restoreAccount]), limits)).length > 0) {
        return server;
      }
      // A replayed dump of the mysql schema has removed the account, which each start creates.
      await connection.close();
      return await startServer();
    }
  } catch (error) {
    await stopServerIn(work);
    throw error;
  }
}

/** The server starts read-only, with a new identity and a new binary log. */
async function prepareData(
  run: Run,
  locations: readonly DataLocation[],
  { version }: TemporaryServer,
): Promise<void> {
  const data = `${run.work}/${dataName}`;
  for (const name of await realDirectories.list(data) ?? []) {
    const isLog = /\.index$|\.\d{6,}$/.test(name);
    // Unused after a clean shutdown, and its old pages may have the original's replication password.
    const isDoublewrite = /^#ib_\d+_\d+\.b?dblwr$/.test(name);
    const path = `${data}/${name}`;
    if ((isLog || isDoublewrite) && (await Deno.lstat(path)).isFile) await Deno.remove(path);
  }
  await prepareFirstStart(realDirectories, layoutOf(run, locations), {
    version: `${version.major}.${version.minor}.${version.patch}`,
    persistedIn: data,
    binaryLog: null,
    timestampMs: Date.now(),
  });
  await syncDirectory(data, { deep: true });
  // An abandoned restore may have staged files of other data.
  await removeWork(realDirectories, layoutOf(run, locations.filter(({ role }) => role !== "data")));
}

/** Can be repeated after an interruption. */
async function install(run: Run, { locations, defects = [] }: RestoreState): Promise<null> {
  const { work, directory, owner, host, reporter } = run;
  const layout = layoutOf(run, locations);
  await stageCopy(realDirectories, layout);
  await installCopy(realDirectories, layout);
  const isolation = await isolateServer(host.variables, {
    workDirectory: work,
    owner,
    sharesKeys: false,
  });
  const installed = await installKeys({ isolation, directory, owner }, await isHostData(run));
  if (installed !== null) reporter.report(installed);
  if (Deno.uid() === 0) await Deno.chown(directory, owner.uid, owner.gid);
  await Deno.chmod(directory, 0o750);
  await syncDirectory(directory, { deep: false });
  await removeWork(realDirectories, layout);
  reporter.finished?.(defects);
  return null;
}

/** A continued restore may skip more than the interrupted one, but cannot undo what that has done. */
async function skipTransactions(
  run: { readonly request: PlanRequest; readonly directory: string; readonly work: string },
  connection: Connection,
  state: RestoreState,
): Promise<void> {
  const { skip = emptySet } = run.request;
  const executed = await executedOn(connection);
  const skipped = parse(state.skipped ?? "");
  const changed = intersect(executed, union(subtract(skip, skipped), subtract(skipped, skip)));
  if (!isEmpty(changed)) {
    const passed = formatLine(changed);
    throw new Error(
      `The interrupted restore has passed ${passed} with another --skip: repeat that one, ` +
        `or start again after "xenon restore --stop --dir ${quoteShell(run.directory)}"`,
    );
  }
  await writeState(run.work, { ...state, skipped: formatLine(skip) });
  await commitEmpty(connection, subtract(skip, executed));
}

/** An xtrabackup copy may hold transactions that only its binary log records, which this server does not read. */
async function completeGtids(server: TemporaryServer, { backup }: Plan): Promise<void> {
  await using connection = await server.connect();
  const executed = await executedOn(connection);
  if (backup.method === "clone" || contains(executed, backup.gtids)) return;
  const appends = has(server.version, "SET PERSIST");
  if (!appends) await connection.query(dialectOf(server.version).resetBinaryLogs, limits);
  const set = appends
    ? `+${formatLine(subtract(backup.gtids, executed))}`
    : formatLine(backup.gtids);
  await connection.query(`SET GLOBAL gtid_purged = ${quoteString(set)}`, limits);
}
