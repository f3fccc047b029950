/**
 * The files on which each test of groups.toml depends. A change in one of them selects the test in
 * `make test-changed`, and outdates its stored result.
 */
import { dirname, join } from "node:path";
import type { Group, Groups } from "./groups.ts";

/** The files on which a test depends, each with the reason, such as the name of a group. */
export type Inputs = ReadonlyMap<string, string>;

/** The text of a file; empty if it does not exist. */
export type Read = (path: string) => string;

/** The inputs of each test in `groups`, by its path. */
export function inputsByTest(
  groups: Groups,
  files: readonly string[],
  read: Read,
): ReadonlyMap<string, Inputs> {
  const code = new TestCode(files, read);
  const sourcesOf = (group: Group) =>
    files.filter((path) => group.sources.matches(path) && !isTest(path) && !isPage(path));
  const fixtures = code.reachedFrom(sourcesOf(groups.core).filter(isTestCode));
  const testsOf = (all: readonly Group[]) => new Set(all.flatMap(({ tests }) => tests));
  const slow = testsOf(groups.all.filter(({ isSlow }) => isSlow));
  const tests = testsOf(groups.all);
  const usedByOthers = code.reachedFrom(tests.difference(slow));

  const inputs = new Map<string, Map<string, string>>();
  for (const test of tests) {
    // Test code that a shorter file uses as well is not a reason to run a slow one.
    const omitted = slow.has(test) ? usedByOthers.union(fixtures) : fixtures;
    const own = code.reachedFrom([test]).difference(omitted);
    const reasons = new Map([...own].map((path) => [path, "test code"]));
    for (const page of code.pagesOf(own)) reasons.set(page, "manual");
    for (const path of slow.has(test) ? [] : code.sourcesOf(test)) {
      if (!groups.core.sources.matches(path)) reasons.set(path, "imported");
    }
    inputs.set(test, reasons);
  }
  const sharedFiles = [...fixtures, ...code.pagesOf(fixtures)];
  for (const group of groups.all) {
    const sources = [...sourcesOf(group), ...group === groups.core ? sharedFiles : []];
    for (const test of group.tests) {
      for (const path of sources) inputs.get(test)!.set(path, group.name);
    }
  }
  return inputs;
}

/**
 * The part of a file that can change a live test's result. Tests run the code blocks of the manual,
 * which they find by their heading, so a change in the prose around them selects no test.
 */
export function testedText(path: string, text: string): string {
  if (!isPage(path)) return text;
  let heading = "";
  let tested = "";
  for (const [part] of text.matchAll(/^#+ .*|^ *```\w*\n[^]*?^ *```$/gm)) {
    if (part.startsWith("#")) heading = part;
    else tested += `${heading}\n${part}\n`;
  }
  return tested;
}

export function isTest(path: string): boolean {
  return path.endsWith("_test.ts");
}

export function isPage(path: string): boolean {
  return path.endsWith(".md");
}

/** A module of the tests or benchmarks. It affects the tests that import it. */
export function isTestCode(path: string): boolean {
  return /^(tests|bench)\/.*\.ts$/.test(path);
}

/** The references from test code to other modules, and to the manual. */
class TestCode {
  readonly #imports = new Map<string, readonly string[]>();
  readonly #pages = new Map<string, readonly string[]>();

  constructor(files: readonly string[], read: Read) {
    const existing = new Set(files);
    for (const path of files.filter(isTestCode)) {
      const text = read(path);
      // Any quoted path counts, because some modules are started as a process.
      const targets = [...text.matchAll(/"([\w./]+\.ts)"/g)]
        .map(([, relative = ""]) => join(dirname(path), relative));
      this.#imports.set(path, targets.filter((target) => existing.has(target)));
      // A page is named by its path, or relative to docs/.
      const named = [...text.matchAll(/(?:docs\/|")([\w/-]+\.md)["`]/g)];
      this.#pages.set(
        path,
        named.map(([, page]) => `docs/${page}`).filter((page) => existing.has(page)),
      );
    }
  }

  /** These modules, and all test code that they import directly or indirectly. */
  reachedFrom(paths: Iterable<string>): Set<string> {
    const reached = new Set(paths);
    for (const path of reached) {
      for (const target of this.#imports.get(path) ?? []) {
        if (isTestCode(target)) reached.add(target);
      }
    }
    return reached;
  }

  /** The product's modules that this file imports directly. */
  sourcesOf(path: string): readonly string[] {
    return this.#imports.get(path)?.filter((target) => !isTestCode(target)) ?? [];
  }

  pagesOf(paths: Iterable<string>): readonly string[] {
    return [...paths].flatMap((path) => this.#pages.get(path) ?? []);
  }
}
