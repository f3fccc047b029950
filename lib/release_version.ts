/** Versions of xenon, such as "0.9.0" or, for a build from a checkout, "0.10.0-dev+1a2b3c4d". */

/** The release that a build is, or leads to: "0.10.0" for "0.10.0-dev+1a2b3c4d". */
export function releaseOf(version: string): string {
  return version.replace(/[-+].*/s, "");
}

/** Negative if `a` is of an earlier release than `b`, and 0 for two builds of one release. */
export function compareReleases(a: string, b: string): number {
  return releaseOf(a).localeCompare(releaseOf(b), "en", { numeric: true });
}
