/** Compares the option files with those that the running server read. Names have dashes. */
import type { ServerOptions } from "../../../../mysql/server/option_files.ts";
import { deferralOption } from "../../../../mysql/server/scheduler_start.ts";
import { isReserved } from "../../../../mysql/sql/sysvars.ts";
import { sha256 } from "../../../credentials/hashes.ts";
import { isSameValue } from "../../../diagnosis/checks/variables.ts";

/** A hash of each option's value, which may be a password. */
export type OptionHashes = Readonly<Record<string, string>>;

/** The global variables of the running server. */
export type Globals = ReadonlyMap<string, string>;

export function hashOptions(options: ServerOptions): OptionHashes {
  return Object.fromEntries([...options].map(([name, value]) => [name, sha256(value ?? "ON")]));
}

/**
 * For files that were edited before the agent first read them. MySQL rewrites other values than
 * numbers and switches, so only those can show that the server started without an option.
 */
export function inferStartOptions(written: ServerOptions, globals: Globals): ServerOptions {
  return new Map(
    [...written].filter(([name, value]) =>
      !/^(\d+[KMGT]?|ON|OFF|TRUE|FALSE)$/i.test(value ?? "ON") ||
      !/^(\d+|ON|OFF)$/.test(globals.get(variableOf(name)) ?? "") ||
      isInEffect(name, written, globals)
    ),
  );
}

/** Added, changed and removed options, except those that the agent sets at runtime. */
export function changedOptions(started: OptionHashes, written: ServerOptions): readonly string[] {
  const hashes = hashOptions(written);
  return Object.keys({ ...started, ...hashes }).filter((name) =>
    started[name] !== hashes[name] && !isReserved(variableOf(name)) &&
    !/^skip-(replica|slave)-start$/.test(name) && name !== deferralOption
  );
}

/** True if the server has the written value, for example after SET GLOBAL. */
export function isInEffect(name: string, written: ServerOptions, globals: Globals): boolean {
  const value = written.get(name);
  const running = globals.get(variableOf(name));
  if (value === undefined || running === undefined) return false;
  const [, digits, unit = ""] = /^(\d+(?:\.\d+)?)([KMGT])?$/i.exec(value ?? "") ?? [];
  const factor = 1024 ** ["", "K", "M", "G", "T"].indexOf(unit.toUpperCase());
  return isSameValue(value, running) || Number(digits) * factor === parseFloat(running);
}

/** True if neither the files nor the server have the name, as after the removal of a misspelled option. */
export function isUnknown(name: string, written: ServerOptions, globals: Globals): boolean {
  return !written.has(name) && !globals.has(variableOf(name));
}

function variableOf(option: string): string {
  return option.replaceAll("-", "_");
}
