/** What `make test-changed` runs: the files that differ from a commit, and the tests that they affect. */
import { plural } from "../../lib/text.ts";
import { costOf } from "./costs.ts";
import { type Inputs, isPage, type Read, testedText } from "./inputs.ts";

/** For each affected test, its changed inputs with their reasons. */
export type Affected = ReadonlyMap<string, Inputs>;

export class Checkout {
  constructor(readonly directory: string) {}

  /** The output of a git command; null if it fails. */
  tryGit(...args: string[]): string | null {
    const { success, stdout } = new Deno.Command("git", { args, cwd: this.directory }).outputSync();
    return success ? new TextDecoder().decode(stdout) : null;
  }

  git(...args: string[]): string {
    const output = this.tryGit(...args);
    if (output === null) throw new Error(`git ${args.join(" ")} failed in ${this.directory}`);
    return output;
  }

  /**
   * The last commit that HEAD has in common with `name`, so that later work on that branch does not
   * count as a change. Without a name it takes the upstream branch, or else main.
   */
  baseOf(name: string): string {
    for (const one of name === "" ? ["@{upstream}", "main"] : [name]) {
      const base = this.tryGit("merge-base", "--end-of-options", one, "HEAD");
      if (base !== null) return base.trim();
    }
    const problem = name === ""
      ? "There is no upstream branch and no branch main"
      : `${name} is not a commit in the history of this checkout`;
    throw new RangeError(`${problem}; run: make test-changed BASE=COMMIT`);
  }

  /** The files that differ from `base`, including uncommitted, untracked and deleted ones. */
  changedSince(base: string, read: Read): readonly string[] {
    const paths = this.git("diff", "--name-only", "--no-renames", "-z", base, "--") +
      this.git("ls-files", "--others", "--exclude-standard", "-z");
    return paths.split("\0").filter((path) => path !== "")
      .filter((path) => !this.hasOnlyNewProse(path, base, read(path)));
  }

  /** Whether a page of the manual, now with `text`, has the same code blocks as at `base`. */
  hasOnlyNewProse(path: string, base: string, text: string): boolean {
    if (!isPage(path)) return false;
    const before = this.tryGit("show", `${base}:${path}`) ?? "";
    return testedText(path, before) === testedText(path, text);
  }
}

export function affectedBy(
  changed: readonly string[],
  inputs: ReadonlyMap<string, Inputs>,
): Affected {
  const affected = new Map<string, Inputs>();
  for (const [test, all] of inputs) {
    const own = changed.filter((path) => all.has(path));
    if (own.length > 0) affected.set(test, new Map(own.map((path) => [path, all.get(path)!])));
  }
  return affected;
}

/** One line for each test: its recorded time, its path, and why it was selected. */
export function describeAffected(affected: Affected): readonly string[] {
  const width = Math.max(...affected.keys().map((test) => test.length));
  return [...affected.keys()].sort().map((test) => {
    const seconds = `${costOf(test).seconds} s`.padStart(8);
    return `${seconds}  ${test.padEnd(width)}  ${reasonOf(test, affected.get(test)!)}`;
  });
}

function reasonOf(test: string, changed: Inputs): string {
  if (changed.has(test)) return "the test has changed";
  const [[path, reason] = []] = changed;
  const others = changed.size === 1 ? "" : `, and ${plural(changed.size - 1, "other file")}`;
  return `${reason}: ${path}${others}`;
}
