/**
 * Checks groups.toml against the history. For each commit in a range, it predicts the time of
 * `make test-changed` from today's groups and costs. Where a commit changed both sources and live
 * tests, it reports whether the sources alone would have selected those tests.
 *
 *     deno run -A tests/run/replay.ts 40d1c1a2..bccc52b9
 */
import { stdout } from "node:process";
import { readIfPossible } from "../../lib/files.ts";
import { median } from "../../sandbox/ledger.ts";
import { listFiles } from "../tidy_lists.ts";
import { affectedBy, Checkout } from "./changes.ts";
import { readGroups } from "./groups.ts";
import { inputsByTest, isPage, isTest, isTestCode } from "./inputs.ts";
import { predictSeconds } from "./schedule.ts";
import { selectAffected } from "./suite.ts";

const lanes = 2;
/** A commit that changes more live tests than this is a refactoring, or has several subjects. */
const testsOfFixMax = 3;

const [range] = Deno.args;
if (range === undefined) throw new RangeError("Name a range of commits, such as 40d1c1a2..HEAD");
const root = new URL("../../", import.meta.url).pathname;
const checkout = new Checkout(root);
const files = listFiles(root);
const inputs = inputsByTest(readGroups(), files, (path) => readIfPossible(root + path) ?? "");
const renames = readRenames();

const times: { readonly minutes: number; readonly hasSources: boolean }[] = [];
const fixes = { selected: 0, missed: 0 };
for (const commit of lines(checkout.git("rev-list", "--no-merges", range))) {
  const changed = changedBy(commit);
  const jobs = selectAffected(files.filter(isTest), affectedBy(changed, inputs).keys());
  const minutes = await predictSeconds(jobs, lanes) / 60;
  const sources = changed.filter((path) => !isTest(path) && !isPage(path) && !isTestCode(path))
    .filter((path) => !path.startsWith("tests/"));
  times.push({ minutes, hasSources: sources.length > 0 });
  print(`${minutes.toFixed(1).padStart(5)} min  ${checkout.git("log", "-1", "--oneline", commit)}`);

  const tests = changed.filter((path) => usersOf(path).length > 0);
  if (sources.length === 0 || tests.length > testsOfFixMax) continue;
  const selected = affectedBy(sources, inputs);
  for (const test of tests) {
    const result = usersOf(test).some((user) => selected.has(user)) ? "selected" : "missed";
    fixes[result]++;
    print(`           ${result} ${test}`);
  }
}
printTimes("commits", times);
printTimes("commits that change sources", times.filter(({ hasSources }) => hasSources));
print(`The sources alone select ${fixes.selected} of the changed tests, and miss ${fixes.missed}`);

/** The test in a file, or the tests that run the steps in it. Empty for any other file. */
function usersOf(path: string): readonly string[] {
  if (!/^tests\/live\/.*_(test|steps)\.ts$/.test(path)) return [];
  return [...affectedBy([path], inputs).keys()];
}

/** The files that a commit changed, under today's names. */
function changedBy(commit: string): readonly string[] {
  const parent = `${commit}^`;
  return lines(checkout.git("diff", "--name-only", "--no-renames", parent, commit))
    .filter((path) => {
      const text = isPage(path) ? checkout.tryGit("show", `${commit}:${path}`) : null;
      return !checkout.hasOnlyNewProse(path, parent, text ?? "");
    })
    .map((path) => renames.get(path) ?? path);
}

/** Today's path for each former one. */
function readRenames(): ReadonlyMap<string, string> {
  const log = checkout.git("log", "--format=", "--name-status", "--diff-filter=R", "-M", "-l0");
  const found = new Map<string, string>();
  // The newest come first, so a path's later renames are already known.
  for (const [, from = "", to = ""] of lines(log).map((line) => line.split("\t"))) {
    if (!found.has(from) && !files.includes(from)) found.set(from, found.get(to) ?? to);
  }
  return found;
}

function printTimes(what: string, all: readonly { readonly minutes: number }[]): void {
  const minutes = all.map((one) => one.minutes);
  const figures = [median(minutes), Math.max(...minutes)].map((value) => value.toFixed(1));
  print(`${all.length} ${what}: median ${figures[0]} min, longest ${figures[1]} min`);
}

function lines(text: string): readonly string[] {
  return text.split("\n").filter((line) => line !== "");
}

function print(line: string): void {
  stdout.write(`${line.trimEnd()}\n`);
}
