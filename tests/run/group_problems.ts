/** The static check of groups.toml. */
import type { Groups } from "./groups.ts";
import { isPage, isTest, isTestCode } from "./inputs.ts";
import { isLong } from "./suite.ts";

const file = "tests/run/groups.toml";

/** Sources and live tests that are in no group, and entries that are outdated or contradict others. */
export function groupProblems(groups: Groups, files: readonly string[]): readonly string[] {
  const patterns = [groups.unused, ...groups.all.map(({ sources }) => sources)];
  const listed = new Set(groups.all.flatMap(({ tests }) => tests));
  const slow = new Set(groups.all.flatMap(({ isSlow, tests }) => isSlow ? tests : []));
  return [
    ...sourcesAmong(files).filter((path) => !patterns.some((one) => one.matches(path)))
      .map((path) => `${path} is in no group: add it to the sources of its subject in ${file}`),
    ...files.filter((path) => isTest(path) && isLong(path) && !listed.has(path))
      .map((path) => `${path} is in no group: add it to the tests of its subject in ${file}`),
    ...[...patterns.flatMap((one) => one.missingIn(files)), ...listed.difference(new Set(files))]
      .map((entry) => `${file} names ${entry}, which does not exist`),
    ...groups.all.filter(({ isSlow }) => !isSlow).flatMap(({ name, tests }) =>
      tests.filter((path) => slow.has(path))
        .map((path) => `${path} is slow: remove it from the group "${name}" in ${file}`)
    ),
  ];
}

/**
 * The product's modules, and all other files below a top-level directory that has modules. That
 * includes scripts and fixtures, but not a developer's own files or an editor's settings.
 */
function sourcesAmong(files: readonly string[]): readonly string[] {
  const topOf = (path: string) => path.split("/")[0];
  const tops = new Set(files.filter((path) => path.endsWith(".ts")).map(topOf));
  return files.filter((path) =>
    tops.has(topOf(path)) && !isTest(path) && !isTestCode(path) && !isPage(path)
  );
}
