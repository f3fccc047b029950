/** What is known of a server before anybody has seen it, and where its files are by that. */
import type { Answer } from "./server_identity.ts";
import type { ServerPaths } from "./server_paths.ts";
import { readPaths, type StartedBy } from "./server_location.ts";
import { readUnit, type Unit } from "./server_service.ts";
import { serverArguments } from "./which_process.ts";

interface CommonSettings {
  /** The server's own pid file; null for the one that its options name. */
  readonly pidFile: string | null;
  /** Where the server writes its errors. Its last lines explain a start that failed. */
  readonly errorLog: string;
  /** Asks whoever answers at the address of the server. Without it the option files are believed. */
  readonly ask?: () => Promise<Answer>;
  /** Told when the server that runs and its option files contradict each other. */
  readonly warn?: (sentence: string) => void;
}

/** A server that the agent starts itself. */
export interface DirectSettings extends CommonSettings {
  readonly kind: "direct";
  readonly mysqld: string;
  /** Absolute path; null for the files that the program reads by itself. */
  readonly defaultsFile: string | null;
  /** Further options for the server program. */
  readonly options?: readonly string[];
}

/** A server that systemd starts. */
export interface ServiceSettings extends CommonSettings, Unit {
  readonly kind: "service";
  /** Where the unit's command names no option file; null for the files that the program reads by itself. */
  readonly defaultsFile?: string | null;
}

export type ServerSettings = DirectSettings | ServiceSettings;

/** What we write behind the program. */
export function ownArguments(settings: DirectSettings): readonly string[] {
  return [...fileWords(settings.defaultsFile), ...settings.options ?? []];
}

/** Where the server keeps its files as its option files say now. */
export async function writtenPaths(settings: ServerSettings): Promise<ServerPaths> {
  const paths = await readPaths(await startOf(settings));
  return { ...paths, pidFile: settings.pidFile ?? paths.pidFile };
}

/** The command line of the server: that of its unit, or the agent's own. */
export async function startOf(settings: ServerSettings): Promise<StartedBy> {
  if (settings.kind === "direct") return { mysqld: settings.mysqld, words: ownArguments(settings) };
  // What systemd does not say now is left to the option files.
  const command = await readUnit(settings).then((unit) => unit.command, () => []);
  const words = serverArguments(command) ?? [];
  const named = words.some((word) => word.startsWith("--defaults-file="));
  return {
    mysqld: command[0] ?? "mysqld",
    words: named ? words : [...fileWords(settings.defaultsFile ?? null), ...words],
  };
}

function fileWords(defaultsFile: string | null): readonly string[] {
  return defaultsFile === null ? [] : [`--defaults-file=${defaultsFile}`];
}
