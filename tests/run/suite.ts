/** Which part each test file belongs to, which files `make test` runs, and in what order. */
import { isPure } from "../tidy_lists.ts";

/** In starting order: the long parts first, so that none of them runs alone at the end. */
export const parts = [
  "tidy",
  "faults",
  "copies",
  "series",
  "packages",
  "rest",
  "live",
  "pure",
  "simulation",
] as const;

export type Part = typeof parts[number];

/** The live files of `make test`, longest first. `make test-all` runs every file, listed or not. */
export const gate: readonly string[] = [
  "failover/proof",
  "rebuild/rebuild",
  "backup/backup",
  "monitoring/dashboard",
  "recovery/recovery",
  "security/security",
  "clients/haproxy",
  "adoption/adoption",
  "install/upgrade",
  "install/ordinary",
  "rejoin/rewind",
  "failover/failover",
  "install/series",
  "adoption/release",
  "rejoin/errant_adopted",
  "commands/operations",
  "membership/witness",
  "clients/address",
  "mysql/database",
  "install/single_file",
  "security/agent_locked_out",
  "support/safety",
].map(livePath);

/** Other files that only `make test-all` runs. This one tests the simulator, and takes minutes. */
const beyondGate: readonly string[] = ["tests/sim/injected_test.ts"];

/** Files whose network namespaces an ordinary user can create inside a user namespace. */
export const rootless: readonly string[] = [
  "clients/address",
  "failover/proof",
].map(livePath);

/** Files that saturate the CPU and write gigabytes: they run last, alone, and on the disk. */
export const exclusive: readonly string[] = ["failover/load"].map(livePath);

const liveParts: readonly (readonly [Part, RegExp])[] = [
  ["faults", /^(proof|load|rewind|frozen_disk|crash_gap)/],
  ["copies", /^(backup|copy|rebuild|recovery|restore|stream|xtrabackup)/],
  ["series", /^(series|upgrade|adoption_series)/],
  ["packages", /^(package|npm|single_file|compile)/],
];

/** One `deno test` process. */
export interface Job {
  /** The path of its only file, or the name of its part. */
  readonly name: string;
  readonly part: Part;
  readonly paths: readonly string[];
}

export interface Selection {
  readonly jobs: readonly Job[];
  /** Files of the chosen parts that only `make test-all` runs. */
  readonly omitted: readonly string[];
}

export function partOf(path: string): Part {
  if (path === "tests/tidy_test.ts") return "tidy";
  if (path.startsWith("tests/sim/")) return "simulation";
  const name = /(?:^|\/)tests\/live\/(?:\w+\/)?(.*)/.exec(path)?.[1];
  if (name === undefined) return isPure(path) ? "pure" : "rest";
  return liveParts.find(([, pattern]) => pattern.test(name))?.[0] ?? "live";
}

/** True for a part that only computes, so that it can run at low priority beside the servers. */
export function onlyComputes(part: Part): boolean {
  return part === "pure" || part === "simulation";
}

/** The jobs for `names`, which are parts or paths; no name means all parts. A named file always runs. */
export function select(
  files: readonly string[],
  { names, all }: { readonly names: readonly string[]; readonly all: boolean },
): Selection {
  const named = names.filter((name) => name.endsWith("_test.ts"));
  const unknown = names.filter((name) => !named.includes(name) && !parts.includes(name as Part));
  if (unknown.length > 0) {
    const known = parts.join(", ");
    throw new RangeError(`Cannot run ${unknown.join(", ")}: name a test file or one of ${known}`);
  }
  const wanted = files.filter((path) =>
    !named.includes(path) && (names.length === 0 || names.includes(partOf(path)))
  );
  const omitted = all ? [] : wanted.filter((path) => !isInGate(path));
  const chosen = wanted.filter((path) => !omitted.includes(path));
  const jobs = parts.flatMap((part): Job[] => {
    const paths = chosen.filter((path) => partOf(path) === part);
    if (part !== "pure" && part !== "rest") return paths.map(jobOf);
    return paths.length === 0 ? [] : [{ name: part, part, paths }];
  });
  if (!all) jobs.sort((left, right) => gate.indexOf(left.name) - gate.indexOf(right.name));
  return { jobs: [...jobs, ...new Set(named).values().map(jobOf)], omitted };
}

function jobOf(path: string): Job {
  return { name: path, part: partOf(path), paths: [path] };
}

function isInGate(path: string): boolean {
  return path.startsWith("tests/live/") ? gate.includes(path) : !beyondGate.includes(path);
}

function livePath(name: string): string {
  return `tests/live/${name}_test.ts`;
}
