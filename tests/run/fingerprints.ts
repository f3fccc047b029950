/** Hashes of a job's inputs, by which a stored result is recognized as current. */
import { createHash } from "node:crypto";
import { type Inputs, type Read, testedText } from "./inputs.ts";
import type { Job } from "./suite.ts";

export interface Fingerprints {
  /**
   * A pass counts while this stays the same. For a test of groups.toml it covers the test's inputs,
   * and xenon's version, so that every test runs at least once for a release. Other jobs are short,
   * and depend on every file.
   */
  readonly ofPass: string;
  /**
   * A failure counts while this stays the same. It also covers the sources outside the test's groups,
   * because the fix may be in any of them.
   */
  readonly ofFailure: string;
}

/** Files that affect a live test only if it imports or names them. */
const separate = /_test\.ts$|\.md$|^(bench|tests\/soak)\//;

/** These files only order and select the jobs. */
const schedulingFiles = /^tests\/run\/(costs\.json|groups\.toml)$/;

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
  const sources = hashOf(texts.keys().filter((path) => !separate.test(path)));
  const { version } = JSON.parse(read("package.json"));
  const server = Deno.env.get("XENON_MYSQLD");
  return ({ name, thorough }) => {
    const paths = inputs.get(name)?.keys();
    const own = paths === undefined ? everything : hashOf(paths);
    return {
      ofPass: hash(`${own} ${server} ${version} ${thorough}`),
      ofFailure: hash(`${own} ${server} ${sources}`),
    };
  };
}

function hash(text: string): string {
  return createHash("sha256").update(text).digest("hex");
}
