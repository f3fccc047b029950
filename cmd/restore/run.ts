/** Runs `xenon restore` in this process. Only `--copy` needs an agent or changes a member. */
import { resolve } from "node:path";
import { type Config, workDirectoryOf } from "../../agent/config/config_shape.ts";
import { callPeer } from "../../agent/transport/rpc/calls.ts";
import { temporaryServerMemoryBytes } from "../../agent/features/data/backup/worker_tasks.ts";
import { readServerLocation } from "../../agent/features/mysql/server/server.ts";
import { advance, type Meter, shown } from "../../agent/operations/backup/job_meter.ts";
import { Refusal } from "../../agent/transport/rpc/agents.ts";
import { withoutControls } from "../../agent/diagnosis/cluster/text.ts";
import { realDirectories } from "../../backup/files/real_directories.ts";
import { DamagedPages } from "../../backup/physical/copy_method.ts";
import { DamagedObject } from "../../backup/repository/records.ts";
import { Repository } from "../../backup/repository/repository.ts";
import type { RepositorySettings } from "../../backup/repository/settings.ts";
import {
  NotRecoverable,
  type Plan,
  type PlanRequest,
  planRestore,
  type ShownTransaction,
} from "../../backup/restore/plan.ts";
import { type Defect, describeDefect } from "../../backup/restore/defects.ts";
import { ReplayFailure } from "../../backup/restore/replay.ts";
import {
  checkHost,
  describeRequest,
  planFor,
  type RestoreHost,
  resumable,
} from "../../backup/restore/restore_checks.ts";
import { readState, removeRestore, workName } from "../../backup/restore/restore_state.ts";
import { type RestoreReporter, runRestore } from "../../backup/restore/run_restore.ts";
import { formatTime, type Target } from "../../backup/restore/target.ts";
import { messageOf, plural, quoteShell } from "../../lib/text.ts";
import { emptySet, formatLine, parse } from "../../mysql/gtid.ts";
import { readStartVariables } from "../../mysql/server/server_location.ts";
import { settingsFor } from "../backup/repository_options.ts";
import { openCluster, queryDeadlineMs } from "../calls/connect.ts";
import { findMysqld } from "../demo/find_mysqld.ts";
import { CommandError, type Outcome, printLines, success, withIncomplete } from "../exit.ts";
import { readRestored } from "../init/restored.ts";
import { progressLine } from "../jobs.ts";
import { newConfigPath, optionalConfig } from "../lookup.ts";
import type { CommandContext, Environment, Screen } from "../ports.ts";
import { onSignals, stopSignals } from "../host/terminal.ts";
import { resolveUnitEnd, resolveWhen } from "../when.ts";
import { checkCopy, type CheckedCopy, defectsOfCopy, refuseOtherRows } from "./check_copy.ts";
import { copyToPrimary } from "./copy.ts";
import { datadirLines } from "./next_steps.ts";
import type { RestoreOptions } from "./options.ts";
import { prepareInit } from "./prepare_init.ts";
import { formatBytes } from "../../lib/units.ts";

const defaultWorkDirectory = "/var/lib/xenon-work";
/** The leader learns of a commit by polling. */
const commitKnownMs = 3_000;

export async function restore(context: CommandContext, options: RestoreOptions): Promise<Outcome> {
  const { env, services } = context;
  const { datadir } = options;
  // The configuration may be ambiguous, and is needed only for the default directory.
  if (options.stop && options.dir) return await stop(resolve(env.workingDirectory, options.dir));
  const config = await optionalConfig(context, options);
  const usual = `${config === null ? defaultWorkDirectory : workDirectoryOf(config)}/restore`;
  const directory = resolve(env.workingDirectory, datadir ?? options.dir ?? usual);
  if (options.stop) return await stop(directory);
  const copy = async (keep: boolean) => {
    using screen = await services.openScreen();
    using interrupt = abortOnSignals();
    const { lines, reasons, kept } = await copyToPrimary({
      ...context,
      directory,
      screen,
      signal: interrupt.signal,
    }, options);
    if (keep || reasons.length > 0) {
      return withIncomplete(printLines([...lines, kept]), "The copy", reasons);
    }
    await removeRestore(directory);
    return printLines(lines);
  };
  if (!(options.time || options.before || options.latest)) return await copy(true);
  const request = await requestOf(options, context);
  const settings = settingsFor(options, config);
  // An unreachable repository fails at once. Later requests are retried for two minutes.
  const checked = await Repository.open(settings, { withoutMarker: true });
  const state = options.copy === undefined ? null : await readState(`${directory}/${workName}`);
  const isRestored = !options.latest &&
    state?.phase === "done" && state.repository === checked.id &&
    state.request === describeRequest({ request, result: "server" }) &&
    state.skipped === formatLine(request.skip ?? emptySet);
  const restoring = { ...context, directory, request, settings };
  if (options.dryRun) {
    return await dryRun({ ...restoring, repository: checked, isRestored }, options, config);
  }
  const run = () => restoreInto(restoring, options, config);
  if (options.copy === undefined) {
    const { clientFile, defects } = await run();
    const outcome = (lines: readonly string[]) =>
      withIncomplete(printLines(lines), "The restore", defects.map(describeDefect));
    if (clientFile === null) {
      const isHandedOver = config === null &&
        await readRestored(env, newConfigPath(context)) !== null;
      return outcome(datadirLines(directory, isHandedOver));
    }
    return outcome(serverLines(clientFile, directory === usual ? null : directory));
  }
  if (!isRestored) await run();
  return await copy(false);
}

interface Restoring extends CommandContext {
  readonly directory: string;
  readonly request: PlanRequest;
  readonly settings: RepositorySettings;
}

/** Makes the checks that precede a download. `isRestored`: the copy would use a finished restore. */
async function dryRun(
  context: Restoring & { readonly repository: Repository; readonly isRestored: boolean },
  options: RestoreOptions,
  config: Config | null,
): Promise<Outcome> {
  const { env, repository, request, isRestored } = context;
  const warnings: string[] = [];
  // The plan is also of use on a host without MySQL.
  const host = isRestored ? null : await hostFor(options, config, env).catch((error) => {
    if (options.mysqld !== undefined) throw error;
    warnings.push(`this host was not checked: ${messageOf(error)}`);
    return null;
  });
  const directory = await realDirectories.realPath(context.directory) ?? context.directory;
  const result = options.datadir === undefined ? "server" : "datadir";
  const run = host && { repository, request, directory, host, result } as const;
  let plan = await (run === null ? planRestore(repository, request) : planFor(run, null)).catch(
    refusePlan,
  );
  let copy: CheckedCopy | undefined;
  try {
    if (options.copy !== undefined) {
      refuseOtherRows(plan.defects, options);
      copy = await checkCopy(context, options, { repository, plan });
      warnings.push(...copy.warnings);
    }
    if (run !== null) {
      const state = await resumable(run);
      if (state !== null) plan = await planFor(run, state);
      await checkHost(run, plan, state);
    }
  } catch (error) {
    const { next } = refusal(error);
    throw new CommandError(messageOf(error), { details: planLines(plan), next });
  }
  const later = "Only the restore shows whether the names of --copy existed at that point.";
  const outcome = printLines([
    ...planLines(plan),
    ...[...warnings, ...typedTimeWarnings(options, plan)].map(warningLine),
    ...copy?.knowsNames === false ? [later] : [],
  ]);
  const defects = options.copy === undefined ? plan.defects : defectsOfCopy(plan.defects);
  const reasons = [...defects.map(describeDefect), ...copy?.reasons ?? []].map(withoutControls);
  return withIncomplete(outcome, "The planned result", reasons);
}

/** The error of a check that precedes the download. */
function refusal(error: unknown): Refusal {
  if (error instanceof Refusal) return error;
  return new CommandError(messageOf(error), { next: "correct that, and repeat the command" });
}

async function restoreInto(
  context: Restoring,
  options: RestoreOptions,
  config: Config | null,
): Promise<{ readonly clientFile: string | null; readonly defects: readonly Defect[] }> {
  const { env, services, directory, request, settings } = context;
  const host = await hostFor(options, config, env);
  using screen = await services.openScreen();
  using interrupt = abortOnSignals();
  const { signal } = interrupt;
  try {
    const repository = await Repository.open(settings, {
      withoutMarker: true,
      patient: true,
      signal,
    });
    const report = (line: string) => screen.line(line);
    let defects: readonly Defect[] = [];
    const clientFile = await runRestore({
      repository,
      // Only root can set up a host.
      onHostData: config === null && Deno.uid() === 0
        ? (data) => prepareInit(context, options, { ...data, repository, report })
        : undefined,
      async checkPlan(plan) {
        typedTimeWarnings(options, plan).map(warningLine).forEach(report);
        if (options.copy === undefined) return;
        refuseOtherRows(plan.defects, options);
        const copy = await checkCopy(context, options, { repository, plan }).catch((error) => {
          throw refusal(error);
        });
        [...copy.warnings, ...copy.reasons].map(warningLine).forEach(report);
      },
      request,
      result: options.datadir === undefined ? "server" : "datadir",
      directory,
      host,
      allowDamaged: options.allowDamaged,
      memoryBytes: memoryFor(options),
      signal,
      reporter: { ...reporterOn(screen, env), finished: (found) => defects = found },
    });
    return { clientFile, defects };
  } catch (error) {
    // Those of `checkCopy` have their own advice.
    if (error instanceof Refusal) throw error;
    const state = await readState(`${directory}/${workName}`).catch(() => null);
    if (error instanceof DamagedObject && error.key.startsWith("backups/")) {
      throw new CommandError(error.message, { next: await adviceAfterDamage(context, error) });
    }
    const replaying = state?.phase === "replaying" ? state.request : null;
    const next = signal.aborted && replaying === null
      ? "repeat the command"
      : adviceAfter(error, directory, replaying);
    throw new CommandError(messageOf(signal.aborted ? signal.reason : error), { next });
  }
}

/** Several backups may share the damaged object. A restore records no damage, because it may have read-only access. */
async function adviceAfterDamage(
  { settings, request }: Restoring,
  { key }: DamagedObject,
): Promise<string> {
  const other = await Repository.open(settings, { withoutMarker: true })
    .then((repository) => planRestore(repository, { ...request, backup: null, damagedKey: key }))
    .catch(() => null);
  const verify = 'run "xenon backup verify" to record the damage';
  return other === null
    ? `${verify}, then choose a target that xenon backup list shows`
    : `repeat the command with --backup ${other.backup.name}, and afterwards ${verify}`;
}

/** `replaying` is the request of a restore whose replay can be continued, or null. */
function adviceAfter(error: unknown, directory: string, replaying: string | null): string {
  const remove = `"xenon restore --stop --dir ${quoteShell(directory)}"`;
  if (error instanceof ReplayFailure) {
    return `add --skip ${error.transaction.gtid} to continue without it; or run ${remove}, ` +
      "and restore with --before, --only or --exclude";
  }
  if (replaying !== null) {
    return error instanceof DamagedObject
      ? `run ${remove} and "xenon backup verify", then choose a target that xenon backup list shows`
      : `repeat the command that started the restore (${replaying}) to continue it, or remove it with ${remove}`;
  }
  if (error instanceof DamagedPages) {
    return "choose an older backup with --backup NAME, or add --allow-damaged to rescue the other tables";
  }
  if (error instanceof DamagedObject) {
    return "choose an older backup with --backup NAME, or an earlier target";
  }
  return "see xenon backup list and xenon restore --help";
}

async function requestOf(options: RestoreOptions, context: CommandContext): Promise<PlanRequest> {
  const { time, before, history = null, backup = null } = options;
  const { skip = emptySet, only = [], exclude = [] } = options;
  const target: Target = before === undefined
    ? { kind: "latest" }
    : { kind: "before", gtid: before };
  const request = { target, history, backup, skip, tables: { only, exclude } };
  if (time === undefined) return request;
  return { ...request, ...await timeTarget(resolveWhen(time, context.env.date()), context) };
}

/** Only the primary can confirm that nothing was committed between the end of the archive and the target. */
async function timeTarget(
  at: number,
  context: CommandContext,
): Promise<Pick<PlanRequest, "target" | "committed">> {
  const target = { kind: "time", at } as const;
  const ageMs = context.env.date() - at;
  const cluster = ageMs < 0 ? null : await openCluster(context).catch(() => null);
  if (cluster === null) return { target };
  await context.env.sleep(Math.max(0, commitKnownMs - ageMs));
  const call = { params: {}, deadlineMs: queryDeadlineMs(context) };
  const local = await callPeer(cluster, cluster.local, { ...call, method: "node.status" });
  if ("failed" in local || local.ok.leader === "") return { target };
  const leader = await callPeer(cluster, local.ok.leader, {
    ...call,
    method: "backup.status",
  });
  const committed = "ok" in leader ? leader.ok.committed : null;
  return committed === null ? { target } : { target, committed: parse(committed) };
}

async function stop(directory: string): Promise<Outcome> {
  if (await removeRestore(directory)) return success(`Removed the restore in ${directory}\n`);
  throw new CommandError(`There is no restore in ${directory}`, {
    next: "name its directory with --dir",
  });
}

export async function hostFor(
  { mysqld }: Pick<RestoreOptions, "mysqld">,
  config: Config | null,
  env: Environment,
): Promise<RestoreHost> {
  // Another installation than the configured one must not get that one's plugins and paths.
  const location = config === null || mysqld !== undefined
    ? null
    : await readServerLocation(config);
  const program = location?.mysqld ?? await findMysqld(mysqld, env);
  const args = location === null ? [] : [`--defaults-file=${location.defaultsFile}`];
  return { mysqld: program, variables: await readStartVariables({ mysqld: program, args }) };
}

/** Beside production the server stays small. An empty host has memory to spare. */
function memoryFor({ bufferPool, datadir }: RestoreOptions): number {
  if (bufferPool !== undefined) return bufferPool * 2 ** 20;
  const spare = Math.min(Deno.systemMemoryInfo().available / 4, 8 * 2 ** 30);
  return Math.max(temporaryServerMemoryBytes, datadir === undefined ? 0 : Math.floor(spare));
}

function reporterOn(screen: Screen, env: Environment): RestoreReporter {
  let meter: Meter | null = null;
  return {
    planned: (plan) => planLines(plan).forEach((line) => screen.line(line)),
    report: (line) => {
      meter = null;
      screen.line(line);
    },
    progress: (_step, bytesDone, bytesTotal) => {
      meter = advance(meter, { bytesDone, bytesTotal }, env.now());
      screen.progress(progressLine({ progress: shown(meter, Math.round(bytesDone)) }));
    },
  };
}

function abortOnSignals(): Disposable & { readonly signal: AbortSignal } {
  const controller = new AbortController();
  const listener = () => controller.abort(new Error("The restore was interrupted"));
  return Object.assign(onSignals(stopSignals, listener), { signal: controller.signal });
}

function planLines(
  { backup, history, transactions, logBytes, lastKept, firstLeftOut, gtids, warnings }: Plan,
): string[] {
  const shown = ({ at, gtid, statement }: ShownTransaction) =>
    `${formatTime(at)}  ${gtid}  ${statement}`;
  const replay = `${plural(transactions, "transaction")} (${formatBytes(logBytes)})`;
  const last = lastKept === null ? "the last transaction of the backup" : shown(lastKept);
  return [
    `Backup:          ${backup.name} (${formatBytes(backup.bytes)}, MySQL ${backup.serverVersion})`,
    `Replay:          ${replay} of history ${history}`,
    `Last kept:       ${last}`,
    `First left out:  ${firstLeftOut === null ? "none in the archive" : shown(firstLeftOut)}`,
    `Resulting GTIDs: ${formatLine(gtids)}`,
    ...warnings.map(warningLine),
  ];
}

/** "14:15" means 14:15:00, which leaves out the rest of that minute. */
export function typedTimeWarnings(
  { time }: Pick<RestoreOptions, "time">,
  { firstLeftOut }: { readonly firstLeftOut: Pick<ShownTransaction, "at"> | null },
): readonly string[] {
  if (time?.kind !== "at" || firstLeftOut === null) return [];
  const end = resolveUnitEnd(time, 0);
  return firstLeftOut.at <= time.ms || firstLeftOut.at > end ? [] : [
    `--time means exactly ${formatTime(time.ms)}, and leaves out a transaction of ` +
    `${formatTime(firstLeftOut.at)}. To include it, use --time ${formatTime(end)}`,
  ];
}

function warningLine(warning: string): string {
  return `Warning: ${withoutControls(warning)}`;
}

/** `directory` is null for the default one. */
export function serverLines(clientFile: string, directory: string | null): string[] {
  const dir = directory === null ? "" : ` --dir ${quoteShell(directory)}`;
  return [
    "The restored data is in a temporary, read-only server.",
    `Connect:       mysql --defaults-file=${quoteShell(clientFile)}`,
    `Copy a table:  xenon restore --copy SCHEMA.TABLE${dir}`,
    `Remove it:     xenon restore --stop${dir}`,
  ];
}

/** Adds the next step if the repository lacks what the restore needs. */
function refusePlan(error: unknown): never {
  if (!(error instanceof NotRecoverable)) throw error;
  const next = error.hasRanges
    ? "choose a recoverable point; see xenon backup list"
    : "put any missing objects back, or if the cluster is running, take a new backup with " +
      "xenon backup now";
  throw new Refusal(error.message, { next });
}
