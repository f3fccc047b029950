/** Which variables `xenon cluster set` accepts, and the text form of its list. */
import { entryOf, namesWhere, problemWith } from "../variables/table.ts";
import { quoteString } from "./quote.ts";
import { isReserved, quoteVariable, type Setting } from "./sysvars.ts";

/** Unquoted values by lower-case name. */
export type Variables = Readonly<Record<string, string>>;

/** With another value of one of these, the same statement reads or writes other data. */
export const resultVariables = namesWhere(({ compared }) => compared === "results");

/** Whether a read-only variable only tunes a server. Others can make its data or address unusable. */
export function isStaticTuning(name: string): boolean {
  return entryOf(name).tuning === true;
}

/** Whether `cluster set` accepts some value of it. */
export function isShared(name: string): boolean {
  return !isReserved(name) && entryOf(name).unshared === undefined;
}

/** Why the cluster cannot have this value, or null. Without `globals`, rules that need them pass. */
export function variableRefusal(
  name: string,
  value: string,
  globals?: ReadonlyMap<string, string>,
): string | null {
  const { unshared, severity, value: wanted } = entryOf(name);
  if (!namePattern.test(name)) return malformed(name, value);
  if (unshared !== undefined) return `${name} ${unshared}`;
  if (isReserved(name)) return `${name} is managed by xenon`;
  let isKnown = true;
  const found = problemWith(name, value, (other) => {
    isKnown = globals !== undefined;
    return globals?.get(other) ?? "";
  });
  const problem = isKnown && severity !== "note" ? found : null;
  return malformed(name, value) ??
    (problem &&
      `${name}=${value} is unsafe: ${problem}${wanted ? `; a safe value is ${wanted}` : ""}`);
}

const namePattern = /^[a-z]\w{0,63}(\.\w{1,64})?$/;

/**
 * Values are written to option files and to the list, so they have no quotes or separators. The list
 * of an earlier release may have values that are refused now, so this alone decides what is stored.
 */
export function malformed(name: string, value: string): string | null {
  if (!namePattern.test(name)) return "a name is invalid: expected NAME=VALUE";
  if (/^default$/i.test(value)) return `to restore ${name}, run xenon cluster set --reset ${name}`;
  const plain = name === "time_zone" ? /^[\w+-][\w:+/-]*$/ : /^[\w.,:=%+-]*$/;
  return plain.test(value)
    ? null
    : `the value of ${name} must be a number, a word or a list of words`;
}

/** Reads `NAME=VALUE` as in an option file: with dashes, quotes, or a size such as 8G. */
export function parseVariables(entries: readonly string[]): Variables {
  return Object.fromEntries(entries.map((entry) => {
    const [name = "", ...rest] = entry.split("=");
    const value = rest.join("=").trim().replace(/^(["'])(.*)\1$/, "$2");
    const [, digits, unit = ""] = /^(\d+)([KMGT])B?$/.exec(value.toUpperCase()) ?? [];
    const size = digits && String(BigInt(digits) * 1024n ** BigInt(" KMGT".indexOf(unit)));
    return [name.trim().toLowerCase().replaceAll("-", "_"), size ?? value];
  }));
}

/** A value such as "mrr=off" changes one flag, so the flags of an earlier value stay in the list. */
export function mergeVariables(before: Variables, added: Variables): Variables {
  const merged = Object.entries(added).map(([name, value]) => {
    const flags = [before[name] ?? "", value].flatMap((list) => list.split(","));
    const areFlags = flags.every((flag) => flag.includes("="));
    return [name, areFlags ? formatVariables(parseVariables(flags)).join() : value];
  });
  return { ...before, ...Object.fromEntries(merged) };
}

export function formatVariables(variables: Variables): readonly string[] {
  return Object.entries(variables).map((entry) => entry.join("=")).sort();
}

export function assignment(name: string, value: string): string {
  const bare = /^(-?\d+(\.\d+)?|true|false)$/i.test(value);
  return `${quoteVariable(name)} = ${bare ? value : quoteString(value)}`;
}

/** The lines of an option file that set a variable; its own comes first. */
export function optionLines(name: string, value = ""): readonly [Setting, ...Setting[]] {
  const own = { name: name === "time_zone" ? "default_time_zone" : name, value };
  if (name !== "collation_server") return [own];
  return [own, { name: "character_set_server", value: value.replace(/_.*/, "") }];
}
