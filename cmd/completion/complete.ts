/**
 * Computes shell completions by walking the command tree along the words before the cursor. Words
 * are only compared, never executed or expanded.
 */
import type { Argument, Option } from "@commander-js/extra-typings";
import { findSubcommand, type Tree } from "../command.ts";

export interface Candidate {
  readonly value: string;
  readonly help: string;
}

export type Completion =
  | { readonly kind: "words"; readonly candidates: readonly Candidate[] }
  /** Use the shell's file completion. */
  | { readonly kind: "files" }
  /** Node IDs, which must be fetched from the agent. Each is prefixed with `before`. */
  | {
    readonly kind: "nodes";
    readonly before: string;
    readonly begun: string;
    /** Nodes already in the list under the cursor. */
    readonly taken: readonly string[];
  };

const nothing: Completion = { kind: "words", candidates: [] };
/** Values with these names are paths. */
const fileNames = new Set(["file", "path", "folder", "dir"]);

/** Completes the last word. `words` excludes the program name. */
export function complete(tree: Tree, words: readonly string[]): Completion {
  const begun = words.at(-1) ?? "";
  const before = words.slice(0, -1);
  if (before[0] === "help") return commandsOf(follow(tree, before.slice(1)).command, begun);
  const { command, position, awaited } = follow(tree, before);
  if (awaited !== null) return valuesOf(awaited, begun);
  const equals = begun.indexOf("=");
  if (begun.startsWith("--") && equals > 0) {
    const option = findOption(command, begun.slice(0, equals));
    return option === undefined
      ? nothing
      : withPrefix(valuesOf(option, begun.slice(equals + 1)), begun.slice(0, equals + 1));
  }
  if (begun.startsWith("-")) return optionsOf(command, begun);
  if (command.commands.length > 0) return commandsOf(command, begun);
  const argument = command.registeredArguments[position];
  return argument === undefined ? nothing : valuesOf(argument, begun);
}

interface Cursor {
  readonly command: Tree;
  /** Number of positional arguments before the cursor. */
  readonly position: number;
  /** The option whose value is under the cursor. */
  readonly awaited: Option | null;
}

function follow(tree: Tree, words: readonly string[]): Cursor {
  let cursor: Cursor = { command: tree, position: 0, awaited: null };
  for (const word of words) cursor = step(cursor, word);
  return cursor;
}

function step({ command, position, awaited }: Cursor, word: string): Cursor {
  if (awaited !== null) return { command, position, awaited: null };
  if (word.startsWith("-")) {
    const option = findOption(command, word);
    return { command, position, awaited: option?.required === true ? option : null };
  }
  const next = findSubcommand(command, word);
  return next === undefined
    ? { command, position: position + 1, awaited: null }
    : { command: next, position: 0, awaited: null };
}

/** The command's own options and those of its parents. */
function allOptions(command: Tree | null): readonly Option[] {
  return command === null ? [] : [...command.options, ...allOptions(command.parent)];
}

function findOption(command: Tree, word: string): Option | undefined {
  return allOptions(command).find(({ long, short }) => long === word || short === word);
}

function optionsOf(command: Tree, begun: string): Completion {
  const known = allOptions(command).filter(({ hidden }) => !hidden).map((option) => ({
    value: option.long ?? option.short ?? "",
    help: option.description,
  }));
  return words([...known, { value: "--help", help: "Show this help" }], begun);
}

function commandsOf(command: Tree, begun: string): Completion {
  const known = command.commands.map((child) => ({
    value: child.name(),
    help: child.summary() || child.description(),
  }));
  const help = command.parent === null ? [{ value: "help", help: "Show help for a command" }] : [];
  return words([...known, ...help], begun);
}

function valuesOf(parameter: Option | Argument, begun: string): Completion {
  if (parameter.argChoices !== undefined) {
    return words(parameter.argChoices.map((value) => ({ value, help: "" })), begun);
  }
  const name = nameOf(parameter);
  if (fileNames.has(name)) return { kind: "files" };
  if (name === "json") return words([{ value: "json", help: parameter.description }], begun);
  if (name === "node") return { kind: "nodes", before: "", begun, taken: [] };
  if (name !== "nodes") return nothing;
  const comma = begun.lastIndexOf(",");
  const before = begun.slice(0, comma + 1);
  return { kind: "nodes", before, begun: begun.slice(comma + 1), taken: before.split(",") };
}

/** The placeholder name in the help text: `nodes` for `<nodes>`. */
function nameOf(parameter: Option | Argument): string {
  if (!("flags" in parameter)) return parameter.name();
  return /[<[]([^>\]]+)[>\]]/.exec(parameter.flags)?.[1] ?? "";
}

function words(known: readonly Candidate[], begun: string): Completion {
  return { kind: "words", candidates: known.filter(({ value }) => value.startsWith(begun)) };
}

function withPrefix(completion: Completion, prefix: string): Completion {
  if (completion.kind === "files") return completion;
  if (completion.kind === "nodes") return { ...completion, before: prefix + completion.before };
  const candidates = completion.candidates.map(({ value, help }) => ({
    value: prefix + value,
    help,
  }));
  return { kind: "words", candidates };
}
