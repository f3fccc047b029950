/**
 * How a server is started (directly or by systemd), and the command line and paths that follow from
 * that.
 */
import type { IdentityResult } from "./server_finder.ts";
import type { ServerPaths } from "./server_paths.ts";
import { readPaths, type StartedBy } from "./server_location.ts";
import { readUnit, type Unit } from "./server_service.ts";
import { serverArguments } from "./choose_process.ts";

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
export interface DirectSettings extends CommonSettings {
  readonly kind: "direct";
  readonly mysqld: string;
  /** Absolute path; null for mysqld's default option files. */
  readonly defaultsFile: string | null;
  /** Additional mysqld arguments. */
  readonly options?: readonly string[];
}

/** A server that systemd starts. */
export interface ServiceSettings extends CommonSettings, Unit {
  readonly kind: "service";
  /** Used if the unit's command has no --defaults-file; null for mysqld's default option files. */
  readonly defaultsFile?: string | null;
}

export type ServerSettings = DirectSettings | ServiceSettings;

/** The arguments that the agent passes to mysqld. */
export function ownArguments(settings: DirectSettings): readonly string[] {
  return [...defaultsFileArguments(settings.defaultsFile), ...settings.options ?? []];
}

/** The server's paths according to the current option files. */
export async function writtenPaths(settings: ServerSettings): Promise<ServerPaths> {
  const paths = await readPaths(await startOf(settings));
  return { ...paths, pidFile: settings.pidFile ?? paths.pidFile };
}

/** The command line of the server: that of its unit, or the agent's own. */
export async function startOf(settings: ServerSettings): Promise<StartedBy> {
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
