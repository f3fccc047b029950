/** Keeps every failure of a job with its logs, so that a later pass hides none. */
import { cpSync, existsSync } from "node:fs";
import { basename } from "node:path";
import { readIfPossible } from "../../lib/files.ts";
import type { Result } from "./result.ts";

export interface Failure extends Pick<Result, "failure" | "errors"> {
  readonly name: string;
  /** Identifies the sources at that time. */
  readonly fingerprint: string;
  /** Milliseconds since 1970. */
  readonly endedAt: number;
}

export interface KeptFailure extends Failure {
  readonly directory: string;
  /** The text of the file `cause`, which a developer writes; empty until then. */
  readonly cause: string;
  /** The sources have not changed since. */
  readonly isCurrent: boolean;
}

export function keepFailure(results: string, failure: Failure, logPath: string): void {
  const time = new Date(failure.endedAt).toISOString().replaceAll(":", "-");
  const directory = `${results}/failures/${time}-${basename(failure.name, ".ts")}`;
  Deno.mkdirSync(directory, { recursive: true });
  Deno.writeTextFileSync(`${directory}/failure.json`, JSON.stringify(failure));
  for (const path of [logPath, `${logPath}s`].filter((path) => existsSync(path))) {
    cpSync(path, `${directory}/${basename(path)}`, { recursive: true });
  }
}

/** The failures of the jobs that `fingerprints` names, oldest first. */
export function readFailures(
  results: string,
  fingerprints: ReadonlyMap<string, () => string>,
): readonly KeptFailure[] {
  const parent = `${results}/failures`;
  const entries = existsSync(parent) ? [...Deno.readDirSync(parent)] : [];
  return entries.map(({ name }) => `${parent}/${name}`).sort().flatMap((directory) => {
    const text = readIfPossible(`${directory}/failure.json`);
    if (!text) return [];
    const failure: Failure = JSON.parse(text);
    const current = fingerprints.get(failure.name)?.();
    if (current === undefined) return [];
    const cause = readIfPossible(`${directory}/cause`)?.trim() ?? "";
    return [{ ...failure, directory, cause, isCurrent: failure.fingerprint === current }];
  });
}

/** A failure on the final inputs counts as a race until it has a cause. Nothing excuses a safety error. */
export function blocksRelease({ failure, cause, isCurrent }: KeptFailure): boolean {
  return isCurrent && (failure === "safety" || failure === "other" && cause === "");
}

export function describeFailure(kept: KeptFailure): string {
  const { name, failure, errors, directory, cause, isCurrent } = kept;
  const title = failure === "safety" ? "EARLIER SAFETY FAILURE" : "EARLIER FAILURE";
  return [
    `${title} on ${isCurrent ? "the same" : "other"} inputs: ${name} (logs: ${directory})`,
    `  ${errors.split("\n")[0]}`,
    ...cause === "" ? [] : [`  Cause: ${cause}`],
  ].join("\n");
}
