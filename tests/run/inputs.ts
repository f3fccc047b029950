/** The files that can change a job's result. A stored result counts until one of them changes. */
import { basename, dirname, join } from "node:path";
import type { Job } from "./suite.ts";

/** Files that affect a test only if it imports them. */
const separate = /_test\.ts$|^(tests\/soak|bench)\/.*\.ts$/;

/**
 * Live tests and simulations depend on no other test or benchmark, and only on the pages of
 * the manual that they name or package. The other jobs are short, and depend on everything.
 */
export function inputsOf(
  job: Job,
  files: readonly string[],
  read: (path: string) => string,
): readonly string[] {
  // The recorded costs only order the jobs.
  const sources = files.filter((path) => path !== "tests/run/costs.json");
  if (!/^tests\/(live|sim)\//.test(job.name)) return sources;
  const used = new Set(job.paths);
  const pages = new Set<string>();
  for (const path of used) {
    const text = read(path);
    for (const [page] of text.matchAll(/[\w-]+\.md(?=["`])/g)) pages.add(page);
    for (const [, relative = ""] of text.matchAll(/"(\.[^"]*\.ts)"/g)) {
      const target = join(dirname(path), relative);
      if (/^(tests|bench)\//.test(target) && files.includes(target)) used.add(target);
    }
  }
  return sources.filter((path) => {
    if (path.endsWith(".md")) return job.part === "packages" || pages.has(basename(path));
    return !separate.test(path) || used.has(path);
  });
}
