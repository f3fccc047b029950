/**
 * How to change a MySQL variable permanently: with SET PERSIST if possible, otherwise in xenon's own
 * option file. Other option files are never modified. Pure.
 */
import { has } from "../../../mysql/capabilities.ts";
import type { SettingLine } from "../../../mysql/eligibility.ts";
import type { Version } from "../../../mysql/version.ts";
import type { OptionFiles } from "./host_facts.ts";
import type { SettingFix, Severity } from "../../base/schemas/checks.ts";

export function remedyFor(
  { name, value, live, first }: Omit<Recommendation, "problem">,
  version: Version,
  { written, persisted, ownLines, ownFile, file }: OptionFiles,
): { readonly fix: string; readonly restart: boolean; readonly autoFix: SettingFix | null } {
  const manual = (fix: string) => ({ fix, restart: true, autoFix: null });
  const before = first ? `${first}; then ` : "";
  if (has(version, "SET PERSIST") && (live || persisted.has(name))) {
    const literal = /^(\d+|ON|OFF)$/.test(value) ? value : `'${value}'`;
    const sql = `SET PERSIST${live ? "" : "_ONLY"} ${name} = ${literal}`;
    const autoFix = live && !first ? { kind: "statement", sql } as const : null;
    return { fix: `${before}run in MySQL: ${sql}`, restart: !live, autoFix };
  }
  const present = written.get(name.replaceAll("_", "-"));
  if (present !== undefined && isSame(present, value)) {
    return manual("the option file is already correct: restart MySQL");
  }
  if (ownLines.some((line) => line.name === name && isSame(line.value, value))) {
    return manual(`${ownFile} sets it, but a later option file overrides it: remove ${name} there`);
  }
  const fix = `${before}add "${name} = ${value}" to [mysqld] in ${ownFile ?? file}`;
  return {
    ...manual(fix),
    autoFix: first || ownFile === null ? null : { kind: "line", name, value },
  };
}

const switches: Readonly<Record<string, string>> = { TRUE: "ON", 1: "ON", FALSE: "OFF", 0: "OFF" };

/** Compares option values. Null is an option without a value, which means ON. */
export function isSame(one: string | null, other: string): boolean {
  const plain = (value: string) => switches[value.toUpperCase()] ?? value.toUpperCase();
  return plain(one ?? "ON") === plain(other);
}

/** A variable with its recommended value. */
export interface Recommendation extends SettingLine {
  /** The current value and its impact; null if the value is fine. */
  readonly problem: string | null;
  /** The default is "warning". */
  readonly severity?: Severity;
  /** It can be changed online without affecting clients. */
  readonly live?: boolean;
  /** A manual step that must come first. It disables the automatic fix. */
  readonly first?: string;
}
