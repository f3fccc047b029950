/** Hashes of a job's inputs, by which a stored result is recognized as current. */
import { createHash } from "node:crypto";
import { type Inputs, isPage, isTest, type Read, testedText } from "./inputs.ts";
import type { Job } from "./suite.ts";

export interface Fingerprints {
  /**
   * A pass counts while this stays the same. For a test of groups.toml it covers the test's inputs.
   * Other jobs are short, and depend on every file. It also covers xenon's version, so that every
   * test runs at least once for a release, and the versions of the dependencies.
   */
  readonly ofPass: string;
  /**
   * A failure counts while this stays the same. It also covers the sources outside the test's groups,
   * because the fix may be in any of them.
   */
  readonly ofFailure: string;
}

/** These files only order and select the jobs. */
const schedulingFiles = /^tests\/run\/(costs\.json|groups\.toml)$/;

/** They have the versions of the dependencies, and the first also has that of xenon. */
const lockFiles = ["package-lock.json", "deno.lock"];

/** Variables that select a server or narrow a test, such as XENON_MYSQLD and XENON_ONLY. */
const testVariables = /^XENON_(?!PROGRAM$|HOME$|TEST_|KEEP_LOGS$)/;

/** Reads the files now, so that an edit during the run outdates its results. */
export function fingerprintsOf(
  files: readonly string[],
  read: Read,
  inputs: ReadonlyMap<string, Inputs>,
): (job: Job) => Fingerprints {
  const texts = new Map(
    files.filter((path) => !schedulingFiles.test(path)).map((path) => [path, read(path)]),
  );
  const tested = new Map([...texts].map(([path, text]) => [path, hash(testedText(path, text))]));
  const hashOf = (paths: Iterable<string>) =>
    hash([...paths].sort().map((path) => `${path} ${tested.get(path)}`).join());
  const everything = hash(JSON.stringify([...texts]));
  const allInputs = new Set(inputs.values().flatMap((one) => one.keys()));
  const sources = hashOf(allInputs.values().filter((path) => !isTest(path) && !isPage(path)));
  const variables = Object.entries(Deno.env.toObject()).filter(([name]) =>
    testVariables.test(name)
  );
  const conditions = `${hashOf(lockFiles)} ${variables.sort()}`;
  return ({ name, thorough }) => {
    const paths = inputs.get(name)?.keys();
    const own = paths === undefined ? everything : hashOf(paths);
    return {
      ofPass: hash(`${own} ${conditions} ${thorough}`),
      ofFailure: hash(`${own} ${sources}`),
    };
  };
}

function hash(text: string): string {
  return createHash("sha256").update(text).digest("hex");
}
