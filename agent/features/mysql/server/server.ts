/**
 * The local MySQL server: locates its program and files, and builds the ports for its process, its
 * data directory and its offline binary log.
 */
import { dirname } from "node:path";
import { newestLogFile } from "../../../../mysql/binary_log/files.ts";
import { DiskProbe } from "../../../../mysql/server/disk_probe.ts";
import type { Config } from "../../../config/config_shape.ts";
import type { Endpoint } from "../../../../mysql/client/client.ts";
import {
  findUnit,
  type RunningServer,
  runningServers,
} from "../../../../mysql/server/running_servers.ts";
import { isPackageUpgrading } from "../../../../mysql/server/package_upgrade.ts";
import { MysqlServer } from "../../../../mysql/server/server.ts";
import {
  isBelow,
  ProcessCheck,
  readBootId,
  readLiveness,
  readUse,
} from "../../../../mysql/server/server_process.ts";
import { askServer, type IdentityQueryParts } from "../../../../mysql/server/server_finder.ts";
import { closedBinlogSince, readExit } from "../../../../mysql/server/server_log.ts";
import { readPaths } from "../../../../mysql/server/server_location.ts";
import { autoStartWarning, readUnit } from "../../../../mysql/server/server_service.ts";
import {
  firstNearlyFull,
  holdsNoData,
  isFull,
} from "../../../../mysql/server/server_directories.ts";
import type { Server, ServerLocation } from "../../../ports.ts";

/** Paths below the MySQL base directory that distributions use. */
const programs = ["sbin/mysqld", "libexec/mysqld", "bin/mysqld"];
/** The configuration's default option file, and Red Hat's. */
const usualFile = "/etc/mysql/my.cnf";
const otherFile = "/etc/my.cnf";

/**
 * Takes each value from the configuration, else from the running server, else from the option
 * files.
 */
export async function readServerLocation({ mysql }: Config): Promise<ServerLocation> {
  const base = mysql.basedir.replace(/\/$/, "");
  const found = programs.map((name) => `${base}/${name}`);
  const running = chooseRunning(mysql);
  const mysqld = mysql.mysqldPath ?? running?.mysqld ?? found.find(exists) ?? `${base}/sbin/mysqld`;
  const absent = mysql.defaultsFile === usualFile && !exists(usualFile) && exists(otherFile);
  const named = mysql.defaultsFile === usualFile ? running?.defaultsFile ?? null : null;
  const defaultsFile = named ?? (absent ? otherFile : mysql.defaultsFile);
  const paths = await readPaths({ mysqld, args: [`--defaults-file=${defaultsFile}`] });
  const packaged = exists("/var/log/mysql") ? "/var/log/mysql/error.log" : null;
  const { dataDirectory } = paths;
  return {
    mysqld,
    defaultsFile,
    dataDirectory,
    errorLog: paths.errorLog ?? packaged ?? `${dataDirectory}/${Deno.hostname()}.err`,
    service: mysql.service ?? await findUnit({ pid: running?.pid ?? null, dataDirectory }),
  };
}

/** The running server with the configured socket or port; null unless exactly one matches. */
export function chooseRunning(
  { socket, port }: { readonly socket: string | null; readonly port: number },
): RunningServer | null {
  const bare = (path: string) => path.replace(/^\/var\/run\//, "/run/");
  const found = runningServers().filter(({ paths, port: its }) =>
    socket === null || paths.socket === null ? its === port : bare(paths.socket) === bare(socket)
  );
  return found.length === 1 ? found[0] ?? null : null;
}

/** Available only in an agent: its MySQL login, and a log for inconsistencies. */
export interface ServerContact {
  readonly endpoint: Endpoint;
  /** Runs one query in an agent session. */
  readonly ask: IdentityQueryParts["ask"];
  readonly warn: (message: string) => void;
}

/** Without `contact`, the server is identified without logging in. */
export function openServer(
  { mysql }: Config,
  location: ServerLocation,
  contact: ServerContact | null,
): MysqlServer {
  const { mysqld, defaultsFile, errorLog, service } = location;
  const { pidFile } = mysql;
  const common = {
    pidFile,
    errorLog,
    ...(contact === null ? {} : { ask: () => askServer(contact), warn: contact.warn }),
  };
  if (service === null) {
    const direct = { mysqld, defaultsFile, defersScheduler: true };
    return new MysqlServer({ kind: "direct", ...direct, ...common });
  }
  // A unit uses mysqld's default option files, unless another file is configured.
  const named = defaultsFile === usualFile ? null : defaultsFile;
  return new MysqlServer({ kind: "service", service, defaultsFile: named, ...common });
}

/** Whether systemd also starts MySQL automatically, with the fix; null if not. */
export async function checkAutoStart(
  { mysql, raft }: Config,
  service = mysql.service,
): Promise<ReturnType<typeof autoStartWarning>> {
  if (service === null || raft.witness || raft.rejoin === "manual") return null;
  // The code that needs the unit reports why it cannot be read.
  const unit = await readUnit({ service }).catch(() => null);
  return unit === null ? null : autoStartWarning(service, unit);
}

function exists(path: string): boolean {
  try {
    Deno.statSync(path);
    return true;
  } catch (error) {
    // A file that cannot be inspected counts as existing.
    return !(error instanceof Deno.errors.NotFound);
  }
}

/** Reading the directories of a service runs systemctl, which is too costly for every disk check. */
const directoriesMs = 300_000;

export function serverPort(server: MysqlServer): Server {
  const checkProcess = new ProcessCheck();
  const disks = new DiskProbe();
  let known = { at: -Infinity, directories: [] as readonly string[] };
  const directoryIf = async (is: (directory: string) => Promise<boolean>) => {
    const { dataDirectory } = await server.paths();
    return await is(dataDirectory) ? dataDirectory : null;
  };
  return {
    identify: () => server.identify(),
    foreignServer: () => server.foreignServer,
    stopStuckPackageServer: () => server.stopStuckPackageServer(),
    isPackageUpgrading,
    checkProcess: (process) => readLiveness(process, checkProcess.read),
    belongsTo: ({ pid }, mainPid) => isBelow(pid, mainPid),
    readUse: ({ pid }) => readUse(pid),
    bootId: readBootId,
    start: () => server.start(),
    startSettled: () => server.startSettled(),
    kill: (identity) => server.kill(identity),
    terminate: (identity) => server.terminate(identity),
    wasStoppedByUnit: (identity) => server.wasStoppedByUnit(identity),
    whyItDied: () => server.whyItDied(),
    readExit: () => readExit(server.errorLog),
    closedBinlogSince: (date) => closedBinlogSince(server.errorLog, date),
    startProgress: ({ startTime }) => ({
      ms: Math.max(0, 1_000 * Deno.osUptime() - 10 * Number(startTime)),
      phase: server.startPhase(),
    }),
    configuredBinlogBase: (identity) => server.binaryLogBase(identity),
    skipsNameResolve: (identity) => server.skipsNameResolve(identity),
    newestBinlog: newestLogFile,
    disksWork: async (binlogBase) => {
      const directories = [dirname(binlogBase), (await server.paths()).dataDirectory];
      return (await Promise.all(directories.map((directory) => disks.works(directory)))).every(
        Boolean,
      );
    },
    holdsNoData,
    emptyDataDirectory: () => directoryIf(holdsNoData),
    fullDataDirectory: () => directoryIf(isFull),
    scarceDataDirectory: async () => {
      if (performance.now() - known.at >= directoriesMs) {
        known = { at: performance.now(), directories: await server.directories() };
      }
      return await firstNearlyFull(known.directories);
    },
  };
}

/** The local time for messages, such as "2026-11-23 15:58:33". */
export function localTime(): string {
  const now = new Date();
  const two = (number: number) => String(number).padStart(2, "0");
  const day = [now.getFullYear(), two(now.getMonth() + 1), two(now.getDate())].join("-");
  return `${day} ${[now.getHours(), now.getMinutes(), now.getSeconds()].map(two).join(":")}`;
}
