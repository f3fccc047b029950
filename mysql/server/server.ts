/**
 * Manages this node's mysqld process: find, start, stop and kill.
 *
 * The server is the process that works in the data directory (choose_process.ts), and the server at
 * the configured address reports which directory that is. mysqld is started in its own session, so
 * that it outlives the agent. A pid is trusted only together with its start time. If mysqld runs as
 * a service, systemctl starts and stops it.
 */

import { isEnding, isReleased, type Liveness } from "./process_stat.ts";
import { describeResult, run, startDetached, succeeded } from "../../lib/process.ts";
import { realIndex } from "../binary_log/files.ts";
import { serverArguments } from "./choose_process.ts";
import { killReason } from "./kill_decision.ts";
import { type IdentityResult, ServerFinder } from "./server_finder.ts";
import { makeDirectories } from "./server_directories.ts";
import { explainEnd, logSize, startPhase } from "./server_log.ts";
import { binaryLogBaseOf, type ServerPaths } from "./server_paths.ts";
import { switchOf } from "./next_start.ts";
import type { OptionError } from "./option_files.ts";
import {
  findOptionErrors,
  namedLibraries,
  readPaths,
  readStartVariables,
  readWritten,
  type StartedBy,
  usualSocket,
} from "./server_location.ts";
import { type ServerVariables, writtenDirectories } from "./server_variables.ts";
import { deferralOption, startsScheduler } from "./scheduler_start.ts";
import { readOnlyStartOptions } from "./start_options.ts";
import {
  argumentsOf,
  isBelow,
  livingProcess,
  readLiveness,
  readPidFile,
  readStat,
  type ServerProcess,
} from "./server_process.ts";
import { readUnit, startUnit, stopUnit, type Unit, wasStoppedOnRequest } from "./server_service.ts";
import { parseVersion, type Version } from "../version.ts";
import { pause, pollFor } from "../../lib/real_clock.ts";
import { isPackageServerStuck } from "./package_upgrade.ts";
import { StartError } from "./restart.ts";

export type ShutdownResult =
  | { readonly kind: "notRunning" }
  | { readonly kind: "stopped"; readonly afterMs: number }
  /** It did not stop in time and received SIGKILL. */
  | { readonly kind: "killed"; readonly afterMs: number };

const versionMs = 20_000;
const serviceStartMs = 20_000;
/** On a busy host, the ExecStartPre commands of a unit can take minutes. */
const activatingMs = 600_000;
const pollMs = 20;
const killedMs = 30_000;
/** Freeing a large buffer pool can take minutes. */
const exitMsMax = 600_000;
/** mysqld refuses to start while the pid in an old socket lock file still exists. */
const zombieMs = 2_000;

/** Checks whether this process is still alive; takes about 20 µs. */
export function checkProcess(process: ServerProcess): Liveness {
  return readLiveness(process);
}

/** Finds, starts and stops the one server that `settings` describe. */
export class MysqlServer {
  readonly #settings: ServerSettings;
  readonly #finder: ServerFinder;
  /** Concurrent starts share one attempt; otherwise each would launch a server. */
  #starting: Promise<ServerProcess> | null = null;
  #started: ServerProcess | null = null;
  /** The incarnation of the last process that `terminate` has stopped. */
  #terminated = "";
  /** The size of the error log at the last start. Earlier lines belong to previous runs. */
  #logBegin = 0;
  #nameResolution = { pid: 0, skips: false };

  constructor(settings: ServerSettings) {
    this.#settings = settings;
    this.#finder = new ServerFinder({
      written: () => writtenPaths(settings),
      ask: settings.ask ?? null,
      warn: settings.warn ?? (() => {}),
    });
  }

  /** The running server, regardless of who started it, or null. */
  async identify(): Promise<ServerProcess | null> {
    // A server that this agent started is known, even before it has entered its data directory.
    if (this.#started !== null && checkProcess(this.#started) !== "dead") return this.#started;
    return await this.#finder.find();
  }

  /**
   * Describes a foreign server at this data directory or address, which must not be touched; or
   * null.
   */
  get foreignServer(): string | null {
    return this.#finder.foreignServer;
  }

  /**
   * Shuts the foreign server down if a package script would wait for it forever. The script then
   * continues, and its refused statements do not become errant transactions.
   */
  async stopStuckPackageServer(): Promise<void> {
    const process = livingProcess(this.#finder.foreignPid);
    if (process === null || !await isPackageServerStuck(process.pid)) return;
    this.#settings.warn?.(
      `Stopping the package script's mysqld ${process.pid}, which cannot change accounts under super_read_only`,
    );
    signalServer(process, "SIGTERM");
  }

  /** The server's paths as it reported them, or else from its option files. */
  paths(): Promise<ServerPaths> {
    return this.#finder.paths();
  }

  /** The settings of its next start. `mysqld` reads them, because a unit may start a wrapper script. */
  async variables(mysqld: string): Promise<ServerVariables> {
    return await readStartVariables({ mysqld, args: (await startOf(this.#settings)).args });
  }

  /** The options that would stop its next start; see `findOptionErrors`. */
  async optionErrors(mysqld: string, running: readonly string[]): Promise<readonly OptionError[]> {
    return await findOptionErrors({ mysqld, args: (await startOf(this.#settings)).args }, running);
  }

  /** The arguments of its unit, or the agent's own without the read-only options. */
  async startArguments(): Promise<readonly string[]> {
    return (await startOf(this.#settings)).args;
  }

  /** Its data, log, redo and undo directories, as the option files name them. */
  async directories(): Promise<readonly string[]> {
    const { options } = readWritten((await startOf(this.#settings)).args);
    const values = [...options].map(([name, value]) =>
      [name.replaceAll("-", "_"), value ?? ""] as const
    );
    return writtenDirectories(
      new Map([...values, ["datadir", (await this.paths()).dataDirectory]]),
    );
  }

  /** log_bin_basename according to the command line of this process and its option files. */
  async binaryLogBase({ pid }: ServerProcess): Promise<string> {
    const { options } = readWritten(serverArguments(argumentsOf(pid)) ?? []);
    const { dataDirectory } = await this.paths();
    return binaryLogBaseOf(options, { dataDirectory, hostname: Deno.hostname() });
  }

  /** For a server that accepts no login. The files are read once per process, because a disk may stall. */
  skipsNameResolve({ pid }: ServerProcess): boolean {
    if (this.#nameResolution.pid !== pid) {
      const { options } = readWritten(serverArguments(argumentsOf(pid)) ?? []);
      this.#nameResolution = { pid, skips: switchOf(options, ["skip_name_resolve"]) === true };
    }
    return this.#nameResolution.skips;
  }

  /** See `realIndex`. This may run systemctl, so callers keep the result while the server runs. */
  async binaryLogIndex(reported: string): Promise<string> {
    const { options } = readWritten((await startOf(this.#settings)).args);
    return await realIndex(reported, options.get("log-bin-index") ?? "");
  }

  /** Whether the agent performs every start, and so always passes the read-only options. */
  get startsReadOnly(): boolean {
    return this.#settings.kind === "direct";
  }

  /** The file that receives the server's errors. */
  get errorLog(): string {
    return this.#finder.errorLog ?? this.#settings.errorLog;
  }

  /** The configured log_error; null if the server writes to standard error. */
  namedErrorLog(): Promise<string | null> {
    return this.#finder.namedErrorLog();
  }

  /**
   * Starts the server unless it is running, and returns as soon as the process exists, which is
   * before it accepts connections. `whyItDied` explains a failed start. With `closed: false` the
   * read-only options are omitted.
   */
  start({ closed = true } = {}): Promise<ServerProcess> {
    this.#starting ??= this.#startUnlessRunning(closed).finally(() => this.#starting = null);
    return this.#starting;
  }

  /** Waits until a start in progress has launched its process or failed. */
  async startSettled(): Promise<void> {
    await this.#starting?.catch(() => {});
  }

  async #startUnlessRunning(closed: boolean): Promise<ServerProcess> {
    const running = await this.identify();
    if (running !== null) return running;
    const settings = this.#settings;
    while (!await waitForKilledServer(await this.paths())) {
      settings.warn?.("The start waits for the previous mysqld, which is still exiting");
    }
    await this.#finder.checkStart();
    this.#logBegin = logSize(this.errorLog);
    return settings.kind === "service"
      ? await this.#startService(settings)
      : await this.#startDirectly(settings, closed);
  }

  /**
   * Requests a clean shutdown. Safe only if no commit is waiting for an acknowledgement; see
   * `kill`.
   */
  async terminate(process: ServerProcess): Promise<void> {
    const settings = this.#settings;
    this.#terminated = process.incarnation;
    // A manually started server does not belong to the unit.
    if (settings.kind === "service" && isBelow(process.pid, (await readUnit(settings)).pid)) {
      await stopUnit(settings);
    } else {
      signalServer(process, "SIGTERM");
    }
  }

  /** Whether someone else asked systemd to stop this process, which has exited. False if unknown. */
  async wasStoppedByUnit({ incarnation, startTime }: ServerProcess): Promise<boolean> {
    const settings = this.#settings;
    if (settings.kind !== "service" || incarnation === this.#terminated) return false;
    return await wasStoppedOnRequest(settings, startTime).catch(() => false);
  }

  /**
   * Sends SIGKILL. This is the only safe way to stop a possibly unfenced primary: a clean shutdown
   * would confirm commits that are still waiting for a replica.
   */
  kill(process: ServerProcess): void {
    signalServer(process, "SIGKILL");
  }

  /**
   * Waits until the process has released its files, which is later than `checkProcess` reports it dead.
   * False on timeout.
   */
  waitGone(process: ServerProcess, deadlineMs: number): Promise<boolean> {
    return goneWithin(process, deadlineMs, () => false);
  }

  /** Stops a server whose data is being replaced: cleanly, or with SIGKILL after `termMs`. */
  async shutdown(limits: { readonly termMs: number }): Promise<ShutdownResult> {
    const startedAt = performance.now();
    const process = await this.identify();
    if (process === null) {
      await waitForKilledServer(await this.paths());
      return { kind: "notRunning" };
    }
    await this.terminate(process);
    // A process stopped by SIGSTOP will not handle SIGTERM, so it is not waited for.
    const exited = await goneWithin(
      process,
      limits.termMs,
      () => checkProcess(process) === "stopped",
    );
    if (killReason({ kind: "rebuild", exited }) === null) {
      return { kind: "stopped", afterMs: Math.round(performance.now() - startedAt) };
    }
    this.kill(process);
    if (!await this.waitGone(process, exitMsMax)) {
      const seconds = exitMsMax / 1_000;
      throw new Error(
        `Cannot stop mysqld ${process.pid}: it did not exit within ${seconds} s of SIGKILL` +
          ` and is probably blocked on I/O; check its disk (state: "${checkProcess(process)}")`,
      );
    }
    return { kind: "killed", afterMs: Math.round(performance.now() - startedAt) };
  }

  /**
   * A message with the last errors, or else the last lines, that were logged since the last start.
   */
  whyItDied(): string {
    return explainEnd(this.errorLog, this.#logBegin);
  }

  /** The step of a start that the error log last announced, or null. */
  startPhase(): string | null {
    return startPhase(this.errorLog, this.#logBegin);
  }

  async #startDirectly(settings: DirectSettings, closed: boolean): Promise<ServerProcess> {
    const version = await versionOf(settings.mysqld);
    const { errorLog } = this;
    const paths = await writtenPaths(settings);
    const socket = paths.socket ?? await usualSocket(settings.mysqld);
    makeDirectories({ ...paths, socket, errorLog });
    const args = ownArguments(settings);
    const defers = closed && settings.defersScheduler &&
      startsScheduler(readWritten(args, `${version.major}.${version.minor}`), version);
    const pid = await startDetached([
      settings.mysqld,
      ...args,
      ...closed ? readOnlyStartOptions(version, namedLibraries(args)) : [],
      ...defers ? [`--${deferralOption}`] : [],
    ], { outputFile: errorLog });
    const process = livingProcess(pid);
    if (process === null) {
      throw new StartError(`"${settings.mysqld}" exited immediately`, this.whyItDied());
    }
    this.#started = process;
    return process;
  }

  async #startService(settings: ServiceSettings): Promise<ServerProcess> {
    await startUnit(settings);
    const found = await pollFor(
      { everyMs: 10 * pollMs, limitMs: activatingMs },
      async (waitedMs) => {
        // A busy systemd may not answer in time.
        const active = await readUnit(settings).then(({ active }) => active, () => "activating");
        if (active === "failed") return "failed";
        const isLate = waitedMs > serviceStartMs && active !== "activating";
        return await this.identify() ?? (isLate ? "failed" : null);
      },
    );
    if (found !== null && found !== "failed") return found;
    const unit = await readUnit(settings);
    throw new StartError(
      `Cannot start service "${settings.service}": it is "${unit.active}" after the start;` +
        ` see "systemctl status ${settings.service}"`,
      this.whyItDied(),
    );
  }
}

/**
 * A killed server can take minutes to free its memory and finish its I/O. Until then a new server
 * would find its pid in the socket lock file and refuse to start. False on timeout.
 */
async function waitForKilledServer({ pidFile }: ServerPaths): Promise<boolean> {
  const stat = readStat(readPidFile(pidFile));
  return stat === undefined || !isEnding(stat) || await goneWithin(stat, killedMs, () => false);
}

async function goneWithin(
  process: Pick<ServerProcess, "pid" | "startTime">,
  deadlineMs: number,
  shouldStop: () => boolean,
): Promise<boolean> {
  const endsAt = performance.now() + deadlineMs;
  let releasedAt: number | undefined;
  while (readStat(process.pid)?.startTime === process.startTime) {
    const now = performance.now();
    if (isReleased(readStat(process.pid), process.startTime)) releasedAt ??= now;
    // The parent normally reaps it at once, but a container may have no reaper.
    if (releasedAt !== undefined && now - releasedAt >= zombieMs) return true;
    if (now >= endsAt || shouldStop()) return releasedAt !== undefined;
    await pause(pollMs);
  }
  return true;
}

/** Runs `mysqld --version`. */
export async function versionOf(mysqld: string): Promise<Version> {
  const result = await run([mysqld, "--version"], { deadlineMs: versionMs });
  if (!succeeded(result)) throw new Error(`Cannot use mysqld: ${describeResult(result)}`);
  const read = parseVersion(result.stdoutTail);
  if (!read.ok) throw new Error(`Cannot use "${mysqld}" as the server: ${read.reason}`);
  return read.version;
}

/** The check and the signal are synchronous, so the pid cannot be reused in between. */
export function signalServer(process: ServerProcess, signal: Deno.Signal): void {
  if (checkProcess(process) === "dead") return;
  try {
    Deno.kill(process.pid, signal);
  } catch (cause) {
    if (checkProcess(process) === "dead") return;
    throw new Error(
      `Cannot send ${signal} to mysqld ${process.pid}: run the agent as the user of mysqld,` +
        ` or give it the capability CAP_KILL`,
      { cause },
    );
  }
}

// How a server is started (directly or by systemd), and the command line and paths that follow from
// that.

interface CommonSettings {
  /** Null for the pid file in the server's options. */
  readonly pidFile: string | null;
  /** Where the server writes its errors. Its last lines explain a start that failed. */
  readonly errorLog: string;
  /** Queries the server at the configured address. Without it the option files are trusted. */
  readonly ask?: () => Promise<IdentityResult>;
  /** Called if the running server and its option files disagree. */
  readonly warn?: (message: string) => void;
}

/** A server that the agent starts itself. */
interface DirectSettings extends CommonSettings {
  readonly kind: "direct";
  readonly mysqld: string;
  /** Absolute path; null for mysqld's default option files. */
  readonly defaultsFile: string | null;
  /** Additional mysqld arguments. */
  readonly options?: readonly string[];
  /** The caller starts the event scheduler after a read-only start; see `scheduler_start.ts`. */
  readonly defersScheduler?: boolean;
}

/** A server that systemd starts. */
interface ServiceSettings extends CommonSettings, Unit {
  readonly kind: "service";
  /** Used if the unit's command has no --defaults-file; null for mysqld's default option files. */
  readonly defaultsFile?: string | null;
}

type ServerSettings = DirectSettings | ServiceSettings;

/** The arguments that the agent passes to mysqld. */
function ownArguments(settings: DirectSettings): readonly string[] {
  return [...defaultsFileArguments(settings.defaultsFile), ...settings.options ?? []];
}

/** The server's paths according to the current option files. */
async function writtenPaths(settings: ServerSettings): Promise<ServerPaths> {
  const paths = await readPaths(await startOf(settings));
  return { ...paths, pidFile: settings.pidFile ?? paths.pidFile };
}

/** The command line of the server: that of its unit, or the agent's own. */
async function startOf(settings: ServerSettings): Promise<StartedBy> {
  if (settings.kind === "direct") return { mysqld: settings.mysqld, args: ownArguments(settings) };
  // If systemd cannot be queried, the option files decide.
  const command = await readUnit(settings).then((unit) => unit.command, () => []);
  const args = serverArguments(command) ?? [];
  const named = args.some((arg) => arg.startsWith("--defaults-file="));
  return {
    mysqld: command[0] ?? "mysqld",
    args: named ? args : [...defaultsFileArguments(settings.defaultsFile ?? null), ...args],
  };
}

function defaultsFileArguments(defaultsFile: string | null): readonly string[] {
  return defaultsFile === null ? [] : [`--defaults-file=${defaultsFile}`];
}
