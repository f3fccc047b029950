/**
 * The private MySQL server of a restore. It reads no option file, listens on its own socket only, runs no events
 * and writes no binary log, so it cannot affect a cluster member on the same host.
 */
import { Buffer } from "node:buffer";
import { Connection } from "../../mysql/client/client.ts";
import { DatabaseError } from "../../mysql/client/client_error.ts";
import { startDetached } from "../../lib/process.ts";
import { checkProcess, versionOf } from "../../mysql/server/server.ts";
import {
  argumentsOf,
  livingProcess,
  readPidFile,
  type ServerProcess,
} from "../../mysql/server/server_process.ts";
import { has } from "../../mysql/capabilities.ts";
import { pause } from "../../lib/real_clock.ts";
import type { Version } from "../../mysql/version.ts";
import { killOrphans } from "../orphan_processes.ts";
import type { Owner } from "../ports.ts";
import { realDirectories } from "../files/real_directories.ts";
import { timeZoneFile } from "../system_time_zone.ts";

export interface TemporaryServerOptions {
  readonly mysqld: string;
  /** Holds `data`, and receives all other files of the server. */
  readonly directory: string;
  readonly owner: Owner;
  /** More options for the command line. */
  readonly options: readonly string[];
  /** From `readSystemTimeZone`. Absent or empty keeps the zone of this process. */
  readonly systemTimeZone?: string;
  readonly memoryBytes: number;
  readonly signal: AbortSignal;
}

/** The restored accounts keep their passwords, which the operator of an empty host may not have at hand. */
export const restoreAccount = "xenon_restore";

/** The applier silently skips events that carry its own server_id, so no member may ever have had this one. */
const serverId = 4_294_967_294;
const applierWorkers = 4;
const socketPathMax = 100;
const connectMs = 5_000;
const pollMs = 50;
const killedMs = 30_000;

/** The message quotes the server's log, which may hold row data. The summary does not. */
export class ServerFailure extends Error {
  constructor(readonly summary: string, log: string) {
    super(`${summary}: ${log}`);
  }
}

export class TemporaryServer {
  readonly version: Version;
  readonly directory: string;
  readonly owner: Owner;
  readonly #process: ServerProcess | null;
  readonly #login: { readonly socketPath: string; readonly password: string };

  private constructor(
    { directory, owner, version }: TemporaryServerOptions & { readonly version: Version },
    process: ServerProcess | null,
    login: { readonly socketPath: string; readonly password: string },
  ) {
    this.directory = directory;
    this.owner = owner;
    this.version = version;
    this.#process = process;
    this.#login = login;
  }

  /** An option file for mysql and mysqldump, readable by its creator only. */
  get clientFile(): string {
    return `${this.directory}/client.cnf`;
  }

  static async start(options: TemporaryServerOptions): Promise<TemporaryServer> {
    const { directory, owner, mysqld, signal, systemTimeZone } = options;
    const version = await versionOf(mysqld);
    const login = {
      socketPath: await socketFor(directory, owner),
      // The prefix satisfies password policies that require every class of character.
      password: `Xr1-${crypto.getRandomValues(new Uint8Array(14)).toHex()}`,
    };
    const account = `${restoreAccount}@localhost`;
    const init = `DROP USER IF EXISTS ${account};\n` +
      `CREATE USER ${account} IDENTIFIED BY '${login.password}';\n` +
      `GRANT ALL ON *.* TO ${account} WITH GRANT OPTION;\n`;
    await writePrivate(`${directory}/init.sql`, init, owner);
    await realDirectories.removeTree(`${directory}/relay`);
    await realDirectories.make(`${directory}/relay`, owner);
    await realDirectories.make(`${directory}/tmp`, owner);
    await realDirectories.write(`${directory}/error.log`, "", owner);
    const command = [mysqld, ...commandLine(options, version, login.socketPath)];
    const zoneFile = `${directory}/localtime`;
    if (systemTimeZone) await writePrivate(zoneFile, timeZoneFile(systemTimeZone), owner);
    const pid = await startDetached(command, {
      outputFile: `${directory}/error.log`,
      environment: systemTimeZone ? { TZ: `:${zoneFile}` } : {},
    });
    const server = new TemporaryServer({ ...options, version }, livingProcess(pid), login);
    try {
      await server.#untilItAnswers(signal);
    } catch (error) {
      await killServerIn(directory);
      throw error;
    } finally {
      await Deno.remove(`${directory}/init.sql`);
    }
    const client = `[client]\nuser=${restoreAccount}\npassword="${login.password}"\n` +
      `socket="${login.socketPath}"\n`;
    await writePrivate(server.clientFile, client, null);
    return server;
  }

  connect(): Promise<Connection> {
    const user = restoreAccount;
    return Connection.connect({ ...this.#login, user, connectMs, programName: "xenon-job" });
  }

  /** A clean shutdown. Throws if the server did not complete one. */
  async stop(): Promise<void> {
    await stopServerIn(this.directory);
    // The server removes its pid file as the last step.
    if (await realDirectories.realPath(`${this.directory}/mysqld.pid`) === null) return;
    throw this.failure("The temporary server crashed");
  }

  failure(summary: string): ServerFailure {
    return new ServerFailure(summary, this.lastErrors());
  }

  /** Quotes the last lines of its log. A long line is cut after a word. */
  lastErrors(): string {
    const path = `${this.directory}/error.log`;
    const lines = Deno.readTextFileSync(path).trimEnd().split("\n");
    const errors = lines.filter((line) => line.includes("[ERROR]"));
    const quoted = (errors.length > 0 ? errors : lines).slice(-3)
      .map((line) => line.length > 600 ? `${line.slice(0, 600).replace(/\s+\S*$/, "")} ...` : line)
      .join(" ");
    return `${quoted} (see ${path})`;
  }

  /** Crash recovery may take any time, so only the server's exit or the signal ends the wait. */
  async #untilItAnswers(signal: AbortSignal): Promise<void> {
    while (this.#process !== null && checkProcess(this.#process) !== "dead") {
      signal.throwIfAborted();
      try {
        await using _connection = await this.connect();
        return;
      } catch (error) {
        if (!(error instanceof DatabaseError) || error.kind === "denied") throw error;
      }
      await pause(pollMs);
    }
    throw this.failure("The temporary server did not start");
  }
}

/** Connects to the temporary server of a restore with the option file that it printed. */
export async function connectToRestored(clientFile: string): Promise<Connection> {
  const text = await Deno.readTextFile(clientFile);
  const value = (name: string) => new RegExp(`^${name}="?([^"\\n]*)`, "m").exec(text)?.[1] ?? "";
  const login = { user: value("user"), password: value("password"), socketPath: value("socket") };
  return await Connection.connect({ ...login, connectMs });
}

function commandLine(
  { directory, owner, options, memoryBytes }: TemporaryServerOptions,
  version: Version,
  socket: string,
): readonly string[] {
  const replica = has(version, "variables with replica and source") ? "replica" : "slave";
  const ordered = has(version, "ordered parallel apply by default");
  return [
    "--no-defaults",
    ...Deno.uid() === 0 ? [`--user=${owner.uid}`] : [],
    dataOption(directory),
    `--init-file=${directory}/init.sql`,
    `--socket=${socket}`,
    `--pid-file=${directory}/mysqld.pid`,
    `--log-error=${directory}/error.log`,
    `--tmpdir=${directory}/tmp`,
    "--secure-file-priv=NULL",
    "--skip-networking",
    "--loose-mysqlx=0",
    "--loose-auto-generate-certs=OFF",
    "--loose-sha256-password-auto-generate-rsa-keys=OFF",
    "--loose-caching-sha2-password-auto-generate-rsa-keys=OFF",
    "--event-scheduler=OFF",
    "--gtid-mode=ON",
    "--enforce-gtid-consistency=ON",
    "--skip-log-bin",
    `--server-id=${serverId}`,
    `--relay-log=${directory}/relay/relay`,
    `--skip-${replica}-start`,
    `--${replica}-parallel-workers=${applierWorkers}`,
    ...ordered ? [] : [`--${replica}-parallel-type=LOGICAL_CLOCK`],
    `--${replica}-preserve-commit-order=OFF`,
    `--${replica}-pending-jobs-size-max=1G`,
    // The primary has accepted every statement, perhaps because its settings were lenient.
    "--max-allowed-packet=1G",
    "--innodb-strict-mode=OFF",
    // The applier keeps this mode. DATA DIRECTORY would name the files of the real server.
    "--sql-mode=NO_DIR_IN_CREATE",
    "--loose-restrict-fk-on-non-standard-key=OFF",
    ...has(version, "mysql_native_password enabled by default")
      ? []
      : ["--loose-mysql-native-password=ON"],
    // After a crash the replay continues from gtid_executed, which InnoDB keeps consistent with the data.
    "--innodb-flush-log-at-trx-commit=0",
    `--innodb-buffer-pool-size=${memoryBytes}`,
    "--innodb-buffer-pool-dump-at-shutdown=OFF",
    "--performance-schema=OFF",
    ...options,
  ];
}

/** Ends the server of an earlier run cleanly, if there is one. */
export async function stopServerIn(directory: string): Promise<void> {
  const process = livingProcess(readPidFile(`${directory}/mysqld.pid`));
  if (process !== null && argumentsOf(process.pid).includes(dataOption(directory))) {
    Deno.kill(process.pid, "SIGTERM");
    while (checkProcess(process) !== "dead") await pause(pollMs);
  }
  // A server that was still starting has no pid file.
  await killServerIn(directory);
}

export async function killServerIn(directory: string): Promise<void> {
  const are = (words: readonly string[]) => words.includes(dataOption(directory));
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

function dataOption(directory: string): string {
  return `--datadir=${directory}/data`;
}

async function socketFor(directory: string, owner: Owner): Promise<string> {
  const path = `${directory}/mysql.sock`;
  if (new TextEncoder().encode(path).length <= socketPathMax) return path;
  const short = await Deno.makeTempDir({ dir: "/tmp", prefix: "xenon-socket-" });
  await realDirectories.give(short, owner);
  await Deno.symlink(short, `${directory}/socket`);
  return `${short}/mysql.sock`;
}

async function writePrivate(
  path: string,
  content: string | Uint8Array,
  owner: Owner | null,
): Promise<void> {
  await realDirectories.removeFile(path);
  await Deno.writeFile(path, Buffer.from(content), { mode: 0o600, createNew: true });
  if (owner !== null && Deno.uid() === 0) await Deno.chown(path, owner.uid, owner.gid);
}
