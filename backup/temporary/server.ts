/**
 * The temporary MySQL server that receives a clone, verifies a backup or replays binary logs. It
 * reads no option file, because those name the real server's tablespaces, logs and keyring. It
 * listens on its own socket only, runs no events and writes no binary log, so it cannot affect a
 * cluster member on the same host.
 */
import { Connection } from "../../mysql/client/client.ts";
import { loginMsMax } from "../../mysql/client/slow_logins.ts";
import { DatabaseError } from "../../mysql/client/client_error.ts";
import { readIfPossible } from "../../lib/files.ts";
import { describeEnd, run, startDetached, succeeded } from "../../lib/process.ts";
import { withoutQuotedPasswords } from "../../mysql/row_values.ts";
import { greetsClients } from "../../mysql/server/greeting.ts";
import { checkProcess, signalServer } from "../../mysql/server/server.ts";
import {
  argumentsOf,
  livingProcess,
  readPidFile,
  type ServerProcess,
} from "../../mysql/server/server_process.ts";
import { helpUntil, pause } from "../../lib/real_clock.ts";
import type { Version } from "../../mysql/version.ts";
import { killOrphans } from "./orphan_processes.ts";
import type { Owner } from "../files/directories.ts";
import { realDirectories } from "../files/real_directories.ts";

export interface TemporaryServerOptions {
  readonly mysqld: string;
  readonly dataDirectory: string;
  /** An existing directory for its other files. One server uses it at a time. */
  readonly workDirectory: string;
  /** The server runs as this user if this process is root. */
  readonly owner: Owner;
  /** More options for the command line, which override the common ones. */
  readonly options: readonly string[];
  readonly memoryBytes: number;
  readonly signal?: AbortSignal;
}

interface StartOptions extends TemporaryServerOptions {
  readonly version: Version;
  readonly account: { readonly user: string; readonly password: string };
  readonly environment?: Readonly<Record<string, string>>;
  /** The time that it may take to accept connections. */
  readonly deadlineMs: number;
}

/** Crash recovery of a large copy can take hours. */
export const crashRecoveryMs = 24 * 3_600_000;
/** An empty server initializes or starts in seconds, but takes minutes on an overloaded host. */
export const emptyServerMs = 1_800_000;
/** A socket's path has at most 107 bytes on Linux. */
const socketPathMax = 100;
const pollMs = 50;
const pollMsMax = 1_000;
const killedMs = 30_000;
const stuckCheckMs = 1_000;
/** One greeting could precede a shutdown that has already been requested. */
const stuckGreetings = 2;
/** The cause of a failed start is followed by several general errors. */
const startErrorsMax = 8;
const logBytesMax = 2 ** 20;
/** The errors of mysqld's file functions have only the program's name as a prefix. */
const errorLine = /\[ERROR\]|^\S*mysqld\S*: /;
/** mysqld tries to create a data directory that it may not read, and reports that it exists. */
const accessError = /Permission denied|not permitted|create directory|err(no:?|or number) 13\b/;
/** InnoDB cannot repair such a page, and its crash recovery then waits for the page indefinitely. */
const damagedPage = /Database page corruption on disk.*You may have to recover from a backup/;
const appArmorSwitch = "/sys/module/apparmor/parameters/enabled";

/** The message quotes the server's log, which may hold row data. The summary does not. */
export class ServerFailure extends Error {
  constructor(readonly summary: string, log: string) {
    super(`${summary}: ${log}`);
  }
}

/** A running server, which outlives this process. Disposing of it kills it. */
export class TemporaryServer implements AsyncDisposable {
  readonly version: Version;
  readonly directory: string;
  readonly owner: Owner;
  readonly socketPath: string;
  readonly #account: StartOptions["account"];

  private constructor(options: StartOptions, socketPath: string) {
    this.socketPath = socketPath;
    this.version = options.version;
    this.directory = options.workDirectory;
    this.owner = options.owner;
    this.#account = options.account;
  }

  static async start(options: StartOptions): Promise<TemporaryServer> {
    const { workDirectory, environment = {} } = options;
    const server = new TemporaryServer(options, await prepareFiles(options));
    try {
      const pid = await startDetached(commandLine(options, server.socketPath), {
        outputFile: `${workDirectory}/error.log`,
        environment,
      });
      await server.#untilReady(livingProcess(pid), options);
      return server;
    } catch (error) {
      await killServerIn(workDirectory);
      throw error;
    }
  }

  connect(): Promise<Connection> {
    const login = { ...this.#account, socketPath: this.socketPath };
    return Connection.connect({ ...login, connectMs: loginMsMax, programName: "xenon-job" });
  }

  /** A clean shutdown, which an open session delays by two seconds. Throws if it was not completed. */
  async stop(): Promise<void> {
    await stopServerIn(this.directory);
    // The server removes its pid file as the last step.
    if (await realDirectories.realPath(`${this.directory}/mysqld.pid`) === null) return;
    throw this.failure("The temporary server crashed");
  }

  [Symbol.asyncDispose](): Promise<void> {
    return killServerIn(this.directory);
  }

  failure(summary: string): ServerFailure {
    return new ServerFailure(summary, lastErrors(this.directory));
  }

  async #untilReady(
    process: ServerProcess | null,
    { signal, deadlineMs }: StartOptions,
  ): Promise<void> {
    const startedAt = performance.now();
    const endsAt = startedAt + deadlineMs;
    while (process !== null && checkProcess(process) !== "dead" && performance.now() < endsAt) {
      signal?.throwIfAborted();
      try {
        await using _connection = await this.connect();
        return;
      } catch (error) {
        if (!(error instanceof DatabaseError) || error.kind === "denied") throw error;
      }
      // Frequent attempts would slow down a start that is already short of CPU time.
      await pause(Math.min(Math.max(pollMs, (performance.now() - startedAt) / 30), pollMsMax));
    }
    const end = performance.now() < endsAt ? "exited" : `was not ready after ${deadlineMs} ms`;
    const summary = "Cannot start the temporary MySQL server";
    throw startFailure(summary, `mysqld ${end}`, readLog(this.directory));
  }
}

/** Runs a server that exits by itself. `failure` begins the message if it fails. */
export async function runServer(
  options: TemporaryServerOptions,
  { deadlineMs, failure }: { readonly deadlineMs: number; readonly failure: string },
): Promise<void> {
  const { workDirectory, signal } = options;
  const socketPath = await prepareFiles(options);
  const command = commandLine(options, socketPath);
  const running = run(command, { deadlineMs, ownSession: true, ...signal && { signal } });
  const stuck = await killIfStuck(running, { workDirectory, socketPath });
  const result = await running;
  await killServerIn(workDirectory);
  signal?.throwIfAborted();
  if (succeeded(result)) return;
  // Until it has opened its log, the server writes to standard error.
  const log = `${result.stderrTail}\n${readLog(workDirectory)}`;
  throw startFailure(failure, stuck ?? `mysqld ${describeEnd(result)}`, log);
}

/** Waits for the server to exit, and kills it if it never would. Returns the reason for a kill. */
async function killIfStuck(
  running: Promise<unknown>,
  { workDirectory, socketPath }: { readonly workDirectory: string; readonly socketPath: string },
): Promise<string | null> {
  let greetings = 0;
  let reason: string | null = null;
  await helpUntil(running, async () => {
    if (await greetsClients(socketPath)) greetings++;
    if (greetings >= stuckGreetings) reason = "a statement of its init file failed";
    if (damagedPage.test(readLog(workDirectory))) reason = "it has read a damaged page";
    if (reason !== null) await killServerIn(workDirectory);
  }, stuckCheckMs);
  return reason;
}

/** Creates the data directory of an empty server, whose root account has no password. */
export async function initializeServer(options: TemporaryServerOptions): Promise<void> {
  const deadlineMs = emptyServerMs;
  // mysqld calls chown unless the directory belongs to its user and that user's primary group, and
  // MySQL's AppArmor profile denies that call.
  const { uid, gid } = options.owner;
  const group = await run(["id", "-g", String(uid)], { deadlineMs });
  const owner = { uid, gid: succeeded(group) ? Number(group.stdoutTail) : gid };
  await realDirectories.make(options.dataDirectory, owner);
  // With native I/O, the shutdown at the end waits half a second longer for InnoDB's threads.
  const own = ["--innodb-use-native-aio=OFF", "--initialize-insecure"];
  await runServer({ ...options, options: [...options.options, ...own] }, {
    deadlineMs,
    failure: "Cannot initialize the temporary MySQL server",
  });
}

export function lastErrors(directory: string): string {
  return `${quoteErrors(readLog(directory), 3)} (see ${directory}/error.log)`;
}

/** The log is deleted with the failed job's directory, so the error does not refer to it. */
function startFailure(summary: string, end: string, log: string): ServerFailure {
  const errors = quoteErrors(log, startErrorsMax);
  const cause = `${end}: ${errors || "its log is empty"}`;
  // A server that may not write its log cannot report that.
  const isDenied = errors === "" || accessError.test(errors);
  const confined = isDenied && readIfPossible(appArmorSwitch)?.trim() === "Y";
  const advice = confined ? "; AppArmor may deny the access: run xenon doctor on this host" : "";
  return new ServerFailure(summary, cause + advice);
}

/** The end of the server's log. */
function readLog(directory: string): string {
  using file = Deno.openSync(`${directory}/error.log`);
  file.seekSync(Math.max(0, file.statSync().size - logBytesMax), Deno.SeekMode.Start);
  const bytes = new Uint8Array(logBytesMax);
  return new TextDecoder().decode(bytes.subarray(0, file.readSync(bytes) ?? 0));
}

/** The last errors of a log, or else its last lines. A long line is cut after a word. */
function quoteErrors(log: string, count: number): string {
  const lines = log.split("\n").filter((line) => line !== "");
  // A copy of a replica always logs MY-010529, because it has no relay logs.
  const errors = lines.filter((line) => errorLine.test(line) && !line.includes("[MY-010529]"));
  return (errors.length > 0 ? errors : lines).slice(-count).map(withoutQuotedPasswords)
    .map((line) => line.length > 600 ? `${line.slice(0, 600).replace(/\s+\S*$/, "")} ...` : line)
    .join(" ");
}

function commandLine(
  { mysqld, dataDirectory, workDirectory, owner, options, memoryBytes }: TemporaryServerOptions,
  socket: string,
): readonly string[] {
  return [
    mysqld,
    "--no-defaults",
    ...Deno.uid() === 0 ? [`--user=${owner.uid}`] : [],
    `--datadir=${dataDirectory}`,
    `--socket=${socket}`,
    pidOption(workDirectory),
    `--log-error=${workDirectory}/error.log`,
    "--secure-file-priv=NULL",
    "--skip-networking",
    "--loose-mysqlx=0",
    "--loose-auto-generate-certs=OFF",
    "--loose-sha256-password-auto-generate-rsa-keys=OFF",
    "--loose-caching-sha2-password-auto-generate-rsa-keys=OFF",
    "--event-scheduler=OFF",
    "--skip-log-bin",
    `--innodb-buffer-pool-size=${memoryBytes}`,
    "--innodb-buffer-pool-dump-at-shutdown=OFF",
    ...options,
  ];
}

/** Ends the server of an earlier run cleanly, if there is one. */
export async function stopServerIn(directory: string): Promise<void> {
  const process = livingProcess(readPidFile(`${directory}/mysqld.pid`));
  if (process !== null && argumentsOf(process.pid).includes(pidOption(directory))) {
    signalServer(process, "SIGTERM");
    while (checkProcess(process) !== "dead") await pause(pollMs);
  }
  // A server that was still starting has no pid file.
  await killServerIn(directory);
}

/** Also finds a server that an earlier agent left running. */
export async function killServerIn(directory: string): Promise<void> {
  const are = (args: readonly string[]) => args.includes(pidOption(directory));
  await killOrphans({ are, doing: `use ${directory}`, endMs: killedMs });
  const elsewhere = await Deno.readLink(`${directory}/socket`).catch(() => null);
  if (elsewhere !== null && /\/xenon-socket-\w+$/.test(elsewhere)) {
    await Deno.remove(elsewhere, { recursive: true }).catch(() => {});
  }
  // The server refuses to start while the process id in a lock file exists, even as a zombie.
  for (const name of ["socket", "mysql.sock.lock"]) {
    await realDirectories.removeFile(`${directory}/${name}`);
  }
}

/** Identifies the process. */
function pidOption(directory: string): string {
  return `--pid-file=${directory}/mysqld.pid`;
}

/** Empties the error log, and returns the path for the socket. */
async function prepareFiles(
  { workDirectory: directory, owner }: TemporaryServerOptions,
): Promise<string> {
  await realDirectories.write(`${directory}/error.log`, "", owner);
  const path = `${directory}/mysql.sock`;
  if (new TextEncoder().encode(path).length <= socketPathMax) return path;
  const short = await Deno.makeTempDir({ dir: "/tmp", prefix: "xenon-socket-" });
  await realDirectories.give(short, owner);
  await Deno.symlink(short, `${directory}/socket`);
  return `${short}/mysql.sock`;
}
