/** The released versions of xenon, from this checkout's history. */
import { run, succeeded } from "../../../lib/process.ts";
import { programOfCommit, unpackCommit } from "../../lab/commits.ts";

/** The previous release, and one that is too old for an upgrade. */
const releases = {
  "0.8.0": "bccc52b9352049507e739e3ccc3b6973ddc578d8",
  "0.9.0": "b725aba42861dc22370726d663e6c318a0222b29",
};
const root = new URL("../../../", import.meta.url).pathname;
const gitMs = 30_000;

export type ReleasedVersion = keyof typeof releases;

/** Null if the checkout has the release. */
export async function whyReleaseMissing(version: ReleasedVersion): Promise<string | null> {
  const lookup = ["git", "-C", root, "cat-file", "-e", `${releases[version]}^{commit}`];
  const known = succeeded(await run(lookup, { deadlineMs: gitMs }));
  return known ? null : `this checkout lacks the commit of ${version}; run: git fetch --unshallow`;
}

/** The command that runs the executable of a release, without arguments. */
export function releasedProgram(version: ReleasedVersion): Promise<readonly string[]> {
  return programOfCommit(releases[version]);
}

/** Unpacks the sources, for a test that imports their modules. */
export function unpackRelease(version: ReleasedVersion, directory: string): Promise<void> {
  return unpackCommit(releases[version], directory);
}
