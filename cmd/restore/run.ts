/** Runs `xenon restore` in this process. It needs no agent and changes no cluster member. */
import { resolve } from "node:path";
import { type Config, workDirectoryOf } from "../../agent/base/config/config_shape.ts";
import { temporaryServerMemoryBytes } from "../../agent/features/backup/worker_tasks.ts";
import { advance, type Meter, shown } from "../../agent/features/jobs/job_meter.ts";
import { readServerLocation } from "../../agent/features/server/server.ts";
import { type PlanRequest, planRestore } from "../../backup/recovery/plan.ts";
import { ReplayFailure } from "../../backup/recovery/replay.ts";
import { readState, removeRestore, workName } from "../../backup/recovery/restore_state.ts";
import {
  type RestoreHost,
  type RestoreReporter,
  runRestore,
} from "../../backup/recovery/run_restore.ts";
import { DamagedObject } from "../../backup/repository/records.ts";
import { Repository } from "../../backup/repository/repository.ts";
import { messageOf } from "../../lib/text.ts";
import { parse } from "../../mysql/gtid.ts";
import { readVariables } from "../../mysql/server/server_location.ts";
import { optionalConfig, settingsFor } from "../backup/open_repository.ts";
import { factsDeadlineMs, openCluster } from "../calls/open.ts";
import { findMysqld } from "../demo/find_mysqld.ts";
import { CommandError, type Outcome, success } from "../exit.ts";
import { progressLine } from "../jobs/lines.ts";
import type { CommandContext, Screen, World } from "../ports.ts";
import { resolveWhen } from "../when.ts";
import type { RestoreCommand } from "./command.ts";
import { datadirLines, planLines, serverLines } from "./show.ts";
import { callPeer } from "../../agent/base/schemas/calls.ts";

const defaultWorkDirectory = "/var/lib/xenon-work";
/** The leader learns of a commit by polling. */
const commitKnownMs = 3_000;
const stopSignals = ["SIGINT", "SIGTERM", "SIGHUP"] as const;

export async function runRestoreCommand(
  command: RestoreCommand,
  around: CommandContext,
): Promise<Outcome> {
  const { world, programs } = around;
  const { datadir } = command;
  const config = await optionalConfig(world, command.common);
  const usual = `${config === null ? defaultWorkDirectory : workDirectoryOf(config)}/restore`;
  const directory = resolve(world.workingDirectory, datadir ?? command.directory ?? usual);
  if (command.request === null) return await stop(directory);
  const { target } = command.request;
  const request: PlanRequest = {
    ...command.request,
    ..."ms" in target
      ? await timeTarget(resolveWhen(target, world.date()), command, around)
      : { target },
  };
  const settings = settingsFor(command.flags, config);
  // An unreachable repository fails at once. Later requests are retried for two minutes.
  const checked = await Repository.open(settings);
  if (command.dryRun) {
    return success(`${planLines(await planRestore(checked, request)).join("\n")}\n`);
  }
  const host = await hostFor(command, config, world);
  using screen = await programs.openScreen();
  using interrupt = abortOnSignals();
  const { signal } = interrupt;
  try {
    const clientFile = await runRestore({
      repository: await Repository.open(settings, { patient: true, signal }),
      request,
      result: datadir === undefined ? "server" : "datadir",
      directory,
      host,
      memoryBytes: memoryFor(command),
      signal,
      reporter: reporterOn(screen, world),
    });
    const lines = clientFile === null
      ? datadirLines(directory)
      : serverLines(clientFile, directory === usual ? null : directory);
    return success(`${lines.join("\n")}\n`);
  } catch (error) {
    const state = await readState(`${directory}/${workName}`).catch(() => null);
    const remove = `"xenon restore --stop --dir ${directory}"`;
    const next = error instanceof ReplayFailure
      ? `add --skip ${error.transaction.gtid} to continue without it; or run ${remove}, ` +
        "and restore with --before, --only or --exclude"
      : state?.phase === "replaying" && error instanceof DamagedObject
      ? `run ${remove} and "xenon backup verify", then choose a target that xenon backup list shows`
      : state?.phase === "replaying"
      ? `repeat the command that started the restore (${state.request}) to continue it, or remove it with ${remove}`
      : error instanceof DamagedObject
      ? "choose an older backup with --backup NAME, or an earlier target"
      : "see xenon backup list and xenon restore --help";
    throw new CommandError(messageOf(signal.aborted ? signal.reason : error), { next });
  }
}

/** Only the primary can confirm that nothing was committed between the end of the archive and the target. */
async function timeTarget(
  at: number,
  { common }: RestoreCommand,
  context: CommandContext,
): Promise<Pick<PlanRequest, "target" | "committed">> {
  const target = { kind: "time", at } as const;
  const ageMs = context.world.date() - at;
  const cluster = ageMs < 0 ? null : await openCluster(common, context).catch(() => null);
  if (cluster === null) return { target };
  await context.world.sleep(Math.max(0, commitKnownMs - ageMs));
  const call = { params: {}, deadlineMs: factsDeadlineMs(common) };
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

async function hostFor(
  { mysqld }: RestoreCommand,
  config: Config | null,
  world: World,
): Promise<RestoreHost> {
  // Another installation than the configured one must not get that one's plugins and paths.
  const place = config === null || mysqld !== undefined ? null : await readServerLocation(config);
  const program = place?.mysqld ?? await findMysqld(mysqld, world);
  const args = place === null ? [] : [`--defaults-file=${place.defaultsFile}`];
  return { mysqld: program, variables: await readVariables({ mysqld: program, args }) };
}

/** Beside production the server stays small. An empty host has memory to spare. */
function memoryFor({ bufferPoolMegabytes, datadir }: RestoreCommand): number {
  if (bufferPoolMegabytes !== undefined) return bufferPoolMegabytes * 2 ** 20;
  const spare = Math.min(Deno.systemMemoryInfo().available / 4, 8 * 2 ** 30);
  return Math.max(temporaryServerMemoryBytes, datadir === undefined ? 0 : Math.floor(spare));
}

function reporterOn(screen: Screen, world: World): RestoreReporter {
  let meter: Meter | null = null;
  return {
    planned: (plan) => planLines(plan).forEach((line) => screen.line(line)),
    report: (line) => {
      meter = null;
      screen.line(line);
    },
    progress: (_step, bytesDone, bytesTotal) => {
      meter = advance(meter, { bytesDone, bytesTotal }, world.now());
      screen.progress(progressLine({ progress: shown(meter, Math.round(bytesDone)) }));
    },
  };
}

function abortOnSignals(): Disposable & { readonly signal: AbortSignal } {
  const controller = new AbortController();
  const listener = () => controller.abort(new Error("The restore was interrupted"));
  for (const name of stopSignals) Deno.addSignalListener(name, listener);
  return {
    signal: controller.signal,
    [Symbol.dispose]: () =>
      stopSignals.forEach((name) => Deno.removeSignalListener(name, listener)),
  };
}
