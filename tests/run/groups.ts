/** Reads groups.toml, which declares the sources that each group of live tests covers. */
import { parse } from "smol-toml";
import * as v from "valibot";

export interface Group {
  readonly name: string;
  /** Its tests take so long that no other group may select them. */
  readonly isSlow: boolean;
  readonly sources: Patterns;
  /** Paths of test files. */
  readonly tests: readonly string[];
}

export interface Groups {
  /** The shared code, and the fixed set of tests that it selects. */
  readonly core: Group;
  /** Includes `core`. */
  readonly all: readonly Group[];
  /** Files that no live test reads. */
  readonly unused: Patterns;
}

/** A list of paths, directories with a final slash, `*` and `{a,b}`. */
export class Patterns {
  readonly #expanded: readonly string[];
  readonly #any: RegExp;

  constructor(patterns: readonly string[]) {
    this.#expanded = patterns.flatMap(expandBraces);
    this.#any = toRegExp(this.#expanded);
  }

  matches(path: string): boolean {
    return this.#any.test(path);
  }

  /** The patterns that match none of `files`. */
  missingIn(files: readonly string[]): readonly string[] {
    return this.#expanded.filter((pattern) => {
      const expression = toRegExp([pattern]);
      return !files.some((path) => expression.test(path));
    });
  }
}

const names = v.array(v.string());
const groupSchema = v.strictObject({ sources: names, tests: names });
const fileSchema = v.strictObject({
  unused: names,
  core: groupSchema,
  groups: v.record(v.string(), groupSchema),
  slow: v.record(v.string(), groupSchema),
});

export function readGroups(): Groups {
  return parseGroups(Deno.readTextFileSync(new URL("groups.toml", import.meta.url)));
}

export function parseGroups(text: string): Groups {
  const { success, output: file, issues } = v.safeParse(fileSchema, parse(text));
  if (!success) throw new Error(`groups.toml: ${v.getDotPath(issues[0])}: ${issues[0].message}`);
  const core = groupOf("core", file.core, false);
  const all = [
    core,
    ...Object.entries(file.groups).map(([name, entry]) => groupOf(name, entry, false)),
    ...Object.entries(file.slow).map(([name, entry]) => groupOf(name, entry, true)),
  ];
  return { core, all, unused: new Patterns(file.unused) };
}

function groupOf(name: string, entry: v.InferOutput<typeof groupSchema>, isSlow: boolean): Group {
  const tests = entry.tests.flatMap(expandBraces)
    .map((test) => test.endsWith(".ts") ? test : livePath(test));
  return { name, isSlow, sources: new Patterns(entry.sources), tests };
}

export function livePath(name: string): string {
  return `tests/live/${name}_test.ts`;
}

function expandBraces(pattern: string): readonly string[] {
  const [braces, list] = /\{([^{}]*)\}/.exec(pattern) ?? [];
  if (braces === undefined || list === undefined) return [pattern];
  return list.split(",").flatMap((one) => expandBraces(pattern.replace(braces, one)));
}

function toRegExp(patterns: readonly string[]): RegExp {
  const alternatives = patterns.map((pattern) =>
    pattern.split("*").map(RegExp.escape).join("[^/]*") + (pattern.endsWith("/") ? ".+" : "")
  );
  return new RegExp(`^(${alternatives.join("|")})$`);
}
