/** The released versions of xenon, from this checkout's history. */
import { run, succeeded } from "../../../lib/process.ts";
import { programOfCommit, unpackCommit } from "../../lab/commits.ts";

/** Installations of these releases must keep working with every later version. */
const releases = {
  "0.1.0": "4012f69513f9454259482b0fd72c1c1e83eef3fe",
  "0.2.0": "16c213c7f018a028438e5de5b503e042b3e9a4fc",
  "0.3.0": "0ab5bc6851746caf2307fa34dfee25d3be1e8a8e",
  "0.4.0": "33230bc52a85440538af973aed04b26ccda0fe7d",
  "0.5.0": "7c6a95e670b5c08a4d8887b09a684c09eabaea07",
  "0.6.0": "4c9b4e835b2cb006217343354a53229562c562fe",
  "0.7.0": "40d1c1a2c36bc89604d9a9362fc280ab6aff9ec4",
  "0.8.0": "bccc52b9352049507e739e3ccc3b6973ddc578d8",
  "0.9.0": "b725aba42861dc22370726d663e6c318a0222b29",
};
const root = new URL("../../../", import.meta.url).pathname;
const gitMs = 30_000;

export type ReleasedVersion = keyof typeof releases;
export const releasedVersions = Object.keys(releases) as readonly ReleasedVersion[];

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
