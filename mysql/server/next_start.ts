/**
 * Decides whether the next start of mysqld is read-only and does not replicate. Pure.
 *
 * MySQL applies its settings in this order, and the last one wins: option files, command line,
 * persisted variables by their timestamps, init_file. Among the last two, read_only = OFF makes the
 * server writable whatever super_read_only was.
 */
import { parseJson } from "../../lib/json.ts";
import { has } from "../capabilities.ts";
import { tokensOf } from "../sql/tokens.ts";
import { asSwitch } from "../variables/table.ts";
import type { Version } from "../version.ts";
import type { ServerOptions } from "./option_files.ts";

export const persistedFileName = "mysqld-auto.cnf";

/** The two names of one variable. */
export const skipStartNames: readonly string[] = ["skip_replica_start", "skip_slave_start"];

/** The entries of mysqld-auto.cnf. `at` is in microseconds. */
export type Persisted = ReadonlyMap<string, { readonly value: string; readonly at: number }>;

/** Reads both formats. Null for a damaged file, with which mysqld does not start. */
export function parsePersisted(text: string): Persisted | null {
  const entries = new Map<string, { value: string; at: number }>();
  const visit = (group: object) => {
    for (const [name, entry] of Object.entries(group)) {
      if (typeof entry !== "object" || entry === null) continue;
      if (!("Value" in entry)) visit(entry);
      else entries.set(name, { value: asSwitch(`${entry.Value}`), at: entry.Metadata?.Timestamp });
    }
  };
  const document = parseJson(text);
  if (typeof document !== "object" || document === null) return null;
  visit(document);
  return entries;
}

/** The variables that are persisted as OFF although the agent persists them as ON. */
export function persistedOff(persisted: Persisted): readonly string[] {
  return ["super_read_only", ...skipStartNames].filter((name) =>
    persisted.get(name)?.value === "OFF"
  );
}

/** Whether a persisted read_only = OFF takes effect, because no later super_read_only follows it. */
export function readOnlyOffWins(persisted: Persisted): boolean {
  const entry = persisted.get("read_only");
  return entry?.value === "OFF" && !(entry.at < (persisted.get("super_read_only")?.at ?? 0));
}

/** Whether these entries make a start safe, as far as this version can persist that. */
export function isSafelyPersisted(persisted: Persisted, version: Version): boolean {
  const skips = skipStartNames.some((name) => persisted.has(name)) ||
    !has(version, "the variable skip_slave_start");
  return persisted.has("super_read_only") && skips && persistedOff(persisted).length === 0 &&
    !readOnlyOffWins(persisted);
}

export function loadsPersisted(options: ServerOptions, version: Version): boolean {
  return has(version, "SET PERSIST") && !options.has("no-defaults") &&
    switchOf(options, ["persisted_globals_load"]) !== false;
}

/** The options that a safe start needs because no persisted variable replaces them, and that are not ON. */
export function missingOptions(options: ServerOptions, version: Version): readonly string[] {
  const loads = loadsPersisted(options, version);
  const skips = loads && has(version, "the variable skip_slave_start") ||
    switchOf(options, skipStartNames);
  const isRenamed = has(version, "variables with replica and source");
  return [
    ...loads || switchOf(options, ["super_read_only"]) ? [] : ["super_read_only"],
    ...skips ? [] : [isRenamed ? "skip_replica_start" : "skip_slave_start"],
  ];
}

/** Null if no option has one of these names. False if any spelling turns it off. */
export function switchOf(options: ServerOptions, names: readonly string[]): boolean | null {
  const values = [...options].flatMap(([option, value]) => {
    const name = option.replaceAll("-", "_");
    if (names.includes(name.replace(/^enable_/, ""))) return asSwitch(value ?? "ON") === "ON";
    return names.includes(name.replace(/^(skip|disable)_/, "")) ? false : [];
  });
  return values.length === 0 ? null : values.every(Boolean);
}

/**
 * What the statements of an init_file can leave behind. A later statement does not make up for an
 * earlier one, because MySQL abandons the file at its first error and keeps running. Statements in
 * stored programs are not seen.
 */
export function initFileEffects(
  text: string,
): Readonly<Record<"writable" | "replicates", boolean>> {
  const statements: string[][] = [[]];
  for (const { kind, text: token } of tokensOf(text)) {
    if (token === ";") statements.push([]);
    else if (kind !== "space") statements.at(-1)!.push(token.toUpperCase());
  }
  return {
    writable: statements.some(turnsReadOnlyOff),
    replicates: statements.some(([verb, what = ""]) =>
      verb === "START" && ["REPLICA", "SLAVE"].includes(what)
    ),
  };
}

/** Whether these tokens are a SET that gives read_only or super_read_only another value than ON. */
function turnsReadOnlyOff(tokens: readonly string[]): boolean {
  return tokens[0] === "SET" && tokens.some((token, index) => {
    const isUserVariable = tokens[index - 1] === "@";
    if (isUserVariable || !/^`?(SUPER_)?READ_ONLY`?$/.test(token)) return false;
    const [operator, value = ""] = tokens.slice(index + 1, index + 4).filter((one) => one !== ":");
    return operator === "=" && asSwitch(value.replaceAll(/["']/g, "")) !== "ON";
  });
}
