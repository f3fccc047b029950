/**
 * The mysqld of this node as a process: find it, start it, see it die, stop it.
 *
 * It is the process that works in our data folder (which_process.ts), and the server that answers at our
 * address says which folder that is. A server is started in a session of its own, so that it outlives
 * its agent. Its process id is trusted only together with its start time. Where the machine runs it as
 * a service, systemctl starts and stops it instead.
 */

import { isEnding, isReleased, type Liveness, livenessOf } from "./process_stat.ts";
import { describeResult, run, startDetached, succeeded } from "../../lib/process.ts";
import { ServerFinder } from "./server_finder.ts";
import { makeDirectories } from "./server_directories.ts";
import { explainEnd, logSize } from "./server_log.ts";
import type { ServerPaths } from "./server_paths.ts";
import { namedLibraries, readVariables, readWritten, usualSocket } from "./server_location.ts";
import { type ServerVariables, writtenDirectories } from "./server_variables.ts";
import { readOnlyStartOptions } from "./start_options.ts";
import {
  isBelow,
  livingProcess,
  readPidFile,
  readStat,
  type ServerProcess,
} from "./server_process.ts";
import { readUnit, startUnit, stopUnit } from "./server_service.ts";
import {
  type DirectSettings,
  ownArguments,
  type ServerSettings,
  type ServiceSettings,
  startOf,
  writtenPaths,
} from "./server_settings.ts";
import { parseVersion, type Version } from "../version.ts";
import { pause } from "../../lib/real_clock.ts";

export type ShutdownResult =
  | { readonly kind: "notRunning" }
  | { readonly kind: "stopped"; readonly afterMs: number }
  /** It did not stop in time and was ended by SIGKILL. */
  | { readonly kind: "killed"; readonly afterMs: number };

const versionMs = 20_000;
const serviceStartMs = 20_000;
const lookEveryMs = 20;
const killedMs = 30_000;
/** A new server refuses to start while the process id in an old socket lock still exists. */
const uncollectedMs = 2_000;

/** Looks once whether this life of the server goes on. Reads one small file; takes about 20 µs. */
export function look(process: ServerProcess): Liveness {
  return livenessOf(readStat(process.pid), process.startTime);
}

/** Finds, starts and stops the one server that `settings` describe. */
export class MysqlServer {
  readonly #settings: ServerSettings;
  readonly #finder: ServerFinder;
  /** Two starts at once would both find no server and make one each: the second joins the first. */
  #starting: Promise<ServerProcess> | null = null;
  #started: ServerProcess | null = null;
  /** Where the error log ended at the last start: what stands before tells of others. */
  #logBegin = 0;

  constructor(settings: ServerSettings) {
    this.#settings = settings;
    this.#finder = new ServerFinder({
      written: () => writtenPaths(settings),
      ask: settings.ask ?? null,
      warn: settings.warn ?? (() => {}),
    });
  }

  /** The server that runs now, also one that an earlier agent or a person started; or null. */
  async identify(): Promise<ServerProcess | null> {
    // Our own start needs no proof, and has none until it has entered its folder.
    if (this.#started !== null && look(this.#started) !== "dead") return this.#started;
    return await this.#finder.find();
  }

  /** Why what runs in its folder or answers at its address is another server, which nobody may touch; or null. */
  get stranger(): string | null {
    return this.#finder.stranger;
  }

  /** Where it keeps its files: as it said itself, else as its option files say. */
  paths(): Promise<ServerPaths> {
    return this.#finder.paths();
  }

  /** The settings of its next start. `mysqld` reads them, because a unit may start a wrapper script. */
  async variables(mysqld: string): Promise<ServerVariables> {
    return await readVariables({ mysqld, words: (await startOf(this.#settings)).words });
  }

  /** Its data, log, redo and undo directories, as the option files name them. */
  async folders(): Promise<readonly string[]> {
    const { options } = readWritten((await startOf(this.#settings)).words);
    const values = [...options].map(([name, value]) =>
      [name.replaceAll("-", "_"), value ?? ""] as const
    );
    return writtenDirectories(new Map([...values, ["datadir", (await this.paths()).dataFolder]]));
  }

  /** Is every start one of ours, with options that close the server? */
  get closesItself(): boolean {
    return this.#settings.kind === "direct";
  }

  /** Where its errors are written. */
  get errorLog(): string {
    return this.#finder.errorLog ?? this.#settings.errorLog;
  }

  /** The log that the server or its options name; null where it writes to standard error. */
  namedErrorLog(): Promise<string | null> {
    return this.#finder.namedErrorLog();
  }

  /**
   * Starts the server unless it runs already, and returns as soon as its process exists. It is not
   * ready to answer then: crash recovery comes first. `whyItDied` explains a start that failed.
   * Without `closed` the server gets only its own settings.
   */
  start({ closed = true } = {}): Promise<ServerProcess> {
    this.#starting ??= this.#startUnlessRunning(closed).finally(() => this.#starting = null);
    return this.#starting;
  }

  async #startUnlessRunning(closed: boolean): Promise<ServerProcess> {
    const running = await this.identify();
    if (running !== null) return running;
    const settings = this.#settings;
    await formerGone(await this.paths());
    await this.#finder.checkStart();
    this.#logBegin = logSize(this.errorLog);
    return settings.kind === "service"
      ? await this.#startService(settings)
      : await this.#startDirectly(settings, closed);
  }

  /** Asks the server to stop. Only for one that acknowledges nothing any more: see `kill`. */
  async terminate(process: ServerProcess): Promise<void> {
    const settings = this.#settings;
    // A server that was started by hand is none of the unit's.
    if (settings.kind === "service" && isBelow(process.pid, (await readUnit(settings)).pid)) {
      await stopUnit(settings);
    } else {
      this.#signal(process, "SIGTERM");
    }
  }

  /**
   * Ends the server at once. This is the only way to end a server that may be an unfenced leader:
   * asked to stop, it would acknowledge the commits that still wait for a replica.
   */
  kill(process: ServerProcess): void {
    this.#signal(process, "SIGKILL");
  }

  /**
   * Waits until this life of the server is over and its files are free for the next one, which is
   * later than its death as `look` sees it. False when that is not within `deadlineMs`.
   */
  waitGone(process: ServerProcess, deadlineMs: number): Promise<boolean> {
    return goneWithin(process, deadlineMs, () => false);
  }

  /** Stops the server by a ladder: ask, wait for `termMs`, force. It is gone afterwards. */
  async shutdown(limits: { readonly termMs: number }): Promise<ShutdownResult> {
    const startedAt = performance.now();
    const process = await this.identify();
    if (process === null) {
      await formerGone(await this.paths());
      return { kind: "notRunning" };
    }
    await this.terminate(process);
    // A frozen process will not act on that signal, so nobody waits for it.
    if (await goneWithin(process, limits.termMs, () => look(process) === "stopped")) {
      return { kind: "stopped", afterMs: Math.round(performance.now() - startedAt) };
    }
    this.kill(process);
    if (!await this.waitGone(process, killedMs)) {
      throw new Error(
        `Cannot stop mysqld ${process.pid} as it does not end within ${killedMs} ms of SIGKILL:` +
          ` it waits for a device, check its disk; state is "${look(process)}"`,
      );
    }
    return { kind: "killed", afterMs: Math.round(performance.now() - startedAt) };
  }

  /** The last lines of the error log since the last start, errors first: a sentence for an operator. */
  whyItDied(): string {
    return explainEnd(this.errorLog, this.#logBegin);
  }

  async #startDirectly(settings: DirectSettings, closed: boolean): Promise<ServerProcess> {
    const version = await versionOf(settings.mysqld);
    const { errorLog } = this;
    const paths = await writtenPaths(settings);
    const socket = paths.socket ?? await usualSocket(settings.mysqld);
    makeDirectories({ ...paths, socket, errorLog });
    const pid = await startDetached([
      settings.mysqld,
      ...ownArguments(settings),
      ...closed ? readOnlyStartOptions(version, namedLibraries(ownArguments(settings))) : [],
    ], { outputFile: errorLog });
    const process = livingProcess(pid);
    if (process === null) {
      throw new Error(`Cannot start "${settings.mysqld}" as it ended at once: ${this.whyItDied()}`);
    }
    this.#started = process;
    return process;
  }

  async #startService(settings: ServiceSettings): Promise<ServerProcess> {
    await startUnit(settings);
    const endsAt = performance.now() + serviceStartMs;
    let unit = await readUnit(settings);
    while (performance.now() < endsAt && unit.active !== "failed") {
      const process = await this.identify();
      if (process !== null) return process;
      await pause(10 * lookEveryMs);
      unit = await readUnit(settings);
    }
    throw new Error(
      `Cannot start service "${settings.service}" as it is "${unit.active}" after its start:` +
        ` see "systemctl status ${settings.service}"; ${this.whyItDied()}`,
    );
  }

  /** Between the check and the signal no other code of ours runs, so the id is still the same. */
  #signal(process: ServerProcess, signal: Deno.Signal): void {
    if (look(process) === "dead") return;
    try {
      Deno.kill(process.pid, signal);
    } catch (cause) {
      if (look(process) === "dead") return;
      throw new Error(
        `Cannot send ${signal} to mysqld ${process.pid}: run the agent as the user of mysqld,` +
          ` or give it the capability CAP_KILL`,
        { cause },
      );
    }
  }
}

/**
 * A killed server is dead at once and may take seconds to leave, as long as its disk is busy: so long the
 * next one would find its process id in the lock of the socket and refuse to start.
 */
async function formerGone({ pidFile }: ServerPaths): Promise<void> {
  const stat = readStat(readPidFile(pidFile));
  if (stat === undefined || !isEnding(stat)) return;
  await goneWithin(stat, killedMs, () => false);
}

async function goneWithin(
  process: Pick<ServerProcess, "pid" | "startTime">,
  deadlineMs: number,
  isHopeless: () => boolean,
): Promise<boolean> {
  const endsAt = performance.now() + deadlineMs;
  let releasedAt: number | undefined;
  while (readStat(process.pid)?.startTime === process.startTime) {
    const now = performance.now();
    if (isReleased(readStat(process.pid), process.startTime)) releasedAt ??= now;
    // Normally its parent collects it at once. A container may have nobody who does.
    if (releasedAt !== undefined && now - releasedAt >= uncollectedMs) return true;
    if (now >= endsAt || isHopeless()) return releasedAt !== undefined;
    await pause(lookEveryMs);
  }
  return true;
}

/** Asks a server program for its version. */
export async function versionOf(mysqld: string): Promise<Version> {
  const result = await run([mysqld, "--version"], { deadlineMs: versionMs });
  if (!succeeded(result)) throw new Error(`Cannot use mysqld: ${describeResult(result)}`);
  const read = parseVersion(result.stdoutTail);
  if (!read.ok) throw new Error(`Cannot use "${mysqld}" as the server: ${read.because}`);
  return read.version;
}
