/**
 * How a variable of a server is set for good: at once where the running server takes it, else by a line in a
 * file of our own. Nobody else's file is ever changed. Pure.
 */
import type { ServerOptions } from "../../mysql/server/option_files.ts";
import { has } from "../../mysql/capabilities.ts";
import type { SettingLine } from "../../mysql/eligibility.ts";
import type { Version } from "../../mysql/version.ts";
import { isSame, type RequiredSetting } from "./server_settings.ts";

/** Where the server's options are written. */
export interface OptionPlace {
  /** The file that the server begins with. */
  readonly file: string;
  /** Our own, in a folder that it includes; null where it includes none. */
  readonly ownFile: string | null;
  /** What stands in our own. */
  readonly ownLines: readonly SettingLine[];
  /** What all files together say now. */
  readonly written: ServerOptions;
  /** Variables that the server remembers by itself, which goes before every file. */
  readonly persisted: ReadonlySet<string>;
}

/** What `--fix` can do by itself. */
export type SettingFix =
  | { readonly kind: "statement"; readonly sql: string }
  | ({ readonly kind: "line" } & SettingLine);

export interface Remedy {
  /** What an operator writes or types. */
  readonly fix: string;
  /** It counts after the next start of the server. */
  readonly restart: boolean;
  /** Null where somebody must decide, or only a restart is left to do. */
  readonly mend: SettingFix | null;
}

/** What makes the wish true. */
export function remedyFor(wish: RequiredSetting, version: Version, place: OptionPlace): Remedy {
  const { name, value, live, first } = wish;
  const { written, persisted, ownLines, ownFile, file } = place;
  const byRestart = (fix: string, mend: SettingFix | null = null) => ({ fix, restart: true, mend });
  const before = first === null ? "" : `${first}; then `;
  if (has(version, "SET PERSIST") && (live || persisted.has(name))) {
    const sql = `SET PERSIST${live ? "" : "_ONLY"} ${name} = ${quoted(value)}`;
    const fix = `${before}say to MySQL: ${sql}`;
    if (!live) return byRestart(fix);
    return { fix, restart: false, mend: first === null ? { kind: "statement", sql } : null };
  }
  const present = written.get(name.replaceAll("_", "-"));
  if (present !== undefined && isSame(present, value)) {
    return byRestart("the line is written, and counts after the next start of MySQL");
  }
  if (ownLines.some((line) => line.name === name && isSame(line.value, value))) {
    return byRestart(
      `${ownFile} has the line, and a file that is read later says otherwise: remove ${name} there`,
    );
  }
  const fix = `${before}write "${name} = ${value}" below [mysqld] in ${ownFile ?? file}`;
  const own = first === null && ownFile !== null;
  return byRestart(fix, own ? { kind: "line", name, value } : null);
}

/** Words of SQL for numbers and switches, a text for all else. */
function quoted(value: string): string {
  return /^(\d+|ON|OFF)$/.test(value) ? value : `'${value}'`;
}

/** The first line of a file that may be written anew. */
const head =
  "# Written by xenon doctor --fix, which may write it anew: put lines of yours elsewhere.";

/** What our own file says; null for a file that somebody else wrote. */
export function readOwnLines(text: string): readonly SettingLine[] | null {
  if (!text.startsWith(head)) return null;
  return [...text.matchAll(/^(\w+) = (.*)$/gm)].map(([, name = "", value = ""]) => {
    return { name, value };
  });
}

/** The file with these lines added; the same lines give the same text in whatever order they came. */
export function ownFileText(
  before: readonly SettingLine[],
  added: readonly SettingLine[],
): string {
  const lines = new Map([...before, ...added].map(({ name, value }) => [name, value]));
  const sorted = [...lines].toSorted(([one], [other]) => one < other ? -1 : 1);
  return [head, "[mysqld]", ...sorted.map(([name, value]) => `${name} = ${value}`), ""].join("\n");
}
