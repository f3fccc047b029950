/** The files that can change a job's result. A stored result counts until one of them changes. */
import { dirname, join } from "node:path";
import type { Job } from "./suite.ts";

/** Files that affect a test only if it imports them. */
const separate = /_test\.ts$|^(tests\/soak|bench)\/.*\.ts$/;

/**
 * Live tests and simulations depend on no other test or benchmark, and on the manual only if they
 * read or package it. The other jobs are short, and depend on everything.
 */
export function inputsOf(
  job: Job,
  files: readonly string[],
  read: (path: string) => string,
): readonly string[] {
  if (!/^tests\/(live|sim)\//.test(job.name)) return files;
  const used = new Set(job.paths);
  let usesManual = job.part === "packages";
  for (const path of used) {
    const text = read(path);
    usesManual ||= /\.md["`]|\/docs\//.test(text);
    for (const [, relative = ""] of text.matchAll(/"(\.[^"]*\.ts)"/g)) {
      const target = join(dirname(path), relative);
      if (/^(tests|bench)\//.test(target) && files.includes(target)) used.add(target);
    }
  }
  return files.filter((path) =>
    separate.test(path) ? used.has(path) : usesManual || !path.endsWith(".md")
  );
}
