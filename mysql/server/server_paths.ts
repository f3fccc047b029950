/**
 * Derives the data directory, pid file, error log and socket from a server's options. Relative
 * paths, missing extensions and defaults are resolved as mysqld does.
 */
import type { ServerOptions } from "./option_files.ts";

/** Absolute paths. */
export interface ServerPaths {
  readonly dataDirectory: string;
  readonly pidFile: string;
  /** Null if the server writes to standard error (the journal, for a service). */
  readonly errorLog: string | null;
  readonly socket: string | null;
}

/** The inputs for defaults. */
export interface ServerHost {
  readonly hostname: string;
  /** Compiled-in defaults. */
  readonly dataDirectory: string;
  readonly basedir: string;
}

/** The paths of a server that starts with these options on this host. */
export function pathsOf(options: ServerOptions, host: ServerHost): ServerPaths {
  const basedir = options.get("basedir") || host.basedir;
  const dataDirectory = below(basedir, options.get("datadir") || host.dataDirectory);
  const socket = options.get("socket") || null;
  return {
    dataDirectory,
    pidFile: below(
      dataDirectory,
      options.get("pid-file") || `${withoutLastLabel(host.hostname)}.pid`,
    ),
    errorLog: errorLogOf(options, { dataDirectory, hostname: host.hostname }),
    socket: socket === null ? null : below(dataDirectory, socket),
  };
}

/** `@@log_bin_basename` of a server that starts with these options. mysqld drops an extension. */
export function binaryLogBaseOf(
  options: ServerOptions,
  { dataDirectory, hostname }: Pick<ServerHost, "dataDirectory" | "hostname">,
): string {
  const written = options.get("log-bin");
  const name = written === undefined ? "binlog" : written || `${hostname.split(".")[0]}-bin`;
  return below(dataDirectory, name).replace(/\.[^./]*$/, "");
}

/** Resolves `@@log_error`, which is "stderr" or a possibly relative path. */
export function errorLogBelow(dataDirectory: string, written: string): string | null {
  return written === "" || written === "stderr" ? null : below(dataDirectory, written);
}

/** Resolves a path against a directory. */
export function below(directory: string, path: string): string {
  const whole = path.startsWith("/") ? path : `${directory}/${path.replace(/^(\.\/)+/, "")}`;
  return whole.replace(/(?<=.)\/+$/, "").replace(/\/{2,}/g, "/");
}

function errorLogOf(
  options: ServerOptions,
  { dataDirectory, hostname }: { readonly dataDirectory: string; readonly hostname: string },
): string | null {
  const written = options.get("log-error");
  if (written === undefined) return null;
  if (written === null || written === "") {
    return below(dataDirectory, `${hostname.split(".")[0]}.err`);
  }
  const path = below(dataDirectory, written);
  return /\.[^/]*$/.test(path) ? path : `${path}.err`;
}

/** For "db1.example.com" mysqld names the pid file "db1.example", but the log "db1". */
function withoutLastLabel(hostname: string): string {
  return hostname.replace(/\.[^.]*$/, "");
}
