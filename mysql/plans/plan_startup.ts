/**
 * Makes a setting survive a restart of the server: by SET PERSIST, else by a line in xenon's own option file.
 * An operator's option files are never edited; the line to change is named instead.
 */
import { flagOf } from "../sql/rows.ts";
import type { Version } from "../version.ts";

/** What decides the settings of the next start. Names have underscores. */
export interface StartupFacts {
  readonly version: Version;
  /** Null if the server has no SET PERSIST, or does not load persisted variables. */
  readonly persisted: ReadonlyMap<string, string> | null;
  /** The last line of each option in the option files. */
  readonly written: ReadonlyMap<string, WrittenOption>;
  /** The option file that the server reads first. */
  readonly file: string;
  /** The file that xenon may write; null if the option files include no directory for it. */
  readonly ownFile: string | null;
}

export interface WrittenOption {
  /** "ON" for an option without a value. */
  readonly value: string;
  readonly file: string;
  readonly line: number;
}

/** One change to a server, or one that is left to the operator. */
export type ServerChange =
  | {
    readonly kind: "statement";
    readonly sql: string;
    /** Shown in place of the statement. Required if that contains a password. */
    readonly shown?: string;
    /** If the server refuses the statement, this is reported and the next change is made. */
    readonly ifRefused?: string;
    /** Kept out of the binary log. */
    readonly local?: true;
  }
  | { readonly kind: "line"; readonly name: string; readonly value: string }
  | { readonly kind: "manual"; readonly text: string };

export interface StartupSetting {
  /** The option, then its other names. */
  readonly names: readonly [string, ...string[]];
  readonly value: string;
  /** What the server uses if nothing sets the option. */
  readonly fallback: string;
  /** False for an option that is no variable in this version. */
  readonly persistable?: boolean;
}

export function sqlChange(sql: string): ServerChange & { readonly kind: "statement" } {
  return { kind: "statement", sql };
}

/** The value that the next start would use; undefined if nothing sets it. */
export function startupValue(facts: StartupFacts, name: string): string | undefined {
  return facts.persisted?.get(name) ?? facts.written.get(name)?.value;
}

/** The running server is not changed. */
export function keepAfterRestart(
  facts: StartupFacts,
  { names, value, fallback, persistable = true }: StartupSetting,
): readonly ServerChange[] {
  const [name] = names;
  const { persisted, ownFile } = facts;
  const written = names.flatMap((alias) => facts.written.get(alias) ?? []);
  const wrong = written.filter((line) => !isSame(line.value, value));
  const stale = names.filter((alias) => !isSame(persisted?.get(alias) ?? value, value));
  if (wrong.length === 0 && (written.length > 0 || isSame(fallback, value))) {
    return unpersist(facts, stale);
  }
  if (persisted !== null && persistable) {
    if (persisted.has(name) && stale.length === 0) return [];
    const aliases = unpersist(facts, stale.filter((alias) => alias !== name));
    return [...aliases, sqlChange(`SET PERSIST_ONLY ${name} = ${value}`)];
  }
  if (ownFile !== null) return [{ kind: "line", name, value }];
  const setting = `"${name} = ${value}"`;
  const texts = wrong.length === 0
    ? [`add ${setting} below [mysqld] in ${facts.file}`]
    : wrong.map(({ file, line }) => `change line ${line} of ${file} to ${setting}`);
  return texts.map((text) => ({ kind: "manual", text: `Before MySQL restarts, ${text}` }));
}

/** Removes those of these variables that are persisted. */
export function unpersist(facts: StartupFacts, names: readonly string[]): readonly ServerChange[] {
  return names.filter((name) => facts.persisted?.has(name))
    .map((name) => sqlChange(`RESET PERSIST IF EXISTS ${name}`));
}

function isSame(one: string, other: string): boolean {
  const isOff = (value: string) => /^(0|off|no|false)$/i.test(value);
  return one.toUpperCase() === other.toUpperCase() || (flagOf(one) && flagOf(other)) ||
    (isOff(one) && isOff(other));
}
