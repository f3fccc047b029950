/** Which suite and part each test file belongs to, and the order in which the files start. */
import { isPure } from "../tidy_lists.ts";
import { type Cost, costOf } from "./costs.ts";
import { livePath } from "./groups.ts";

export const parts = [
  "tidy",
  "faults",
  "copies",
  "series",
  "packages",
  "live",
  "rest",
  "simulation",
  "pure",
] as const;

export type Part = typeof parts[number];

/** Named after their make targets, except for `gate`, which is the first two together. */
export const suites = ["test", "test-integration", "gate", "test-changed", "test-all"] as const;

export type Suite = typeof suites[number];

/** The live files of `make test`. They need only MySQL and the built executable. */
export const essential: readonly string[] = ["failover/lifecycle"].map(
  livePath,
);

/** The files of `make test-integration`. Each directory of tests/live/ has at least one. */
export const integration: readonly string[] = [
  "adoption/adoption",
  "adoption/release",
  "backup/backup",
  "clients/address",
  "clients/dns_recipe",
  "clients/haproxy",
  "commands/completion",
  "commands/operations",
  "commands/stacks",
  "failover/failover",
  "failover/proof",
  "install/ordinary",
  "install/released_names",
  "install/series",
  "install/single_file",
  "install/upgrade",
  "membership/witness",
  "monitoring/alert_rules",
  "monitoring/dashboard",
  "mysql/capabilities",
  "mysql/database",
  "mysql/session_settings",
  "mysql/settings",
  "mysql/variables",
  "objects/kinds",
  "rebuild/rebuild",
  "recovery/differential_restore",
  "recovery/recovery",
  "recovery/stored_restore",
  "recovery/undo_command",
  "rejoin/errant_adopted",
  "rejoin/rewind",
  "remedies/sites",
  "replication/external_readers",
  "security/agent_locked_out",
  "security/security",
  "sites/switch_limits",
  "support/safety",
].map(livePath);

/** Files whose network namespaces an ordinary user can create inside a user namespace. */
export const rootless: readonly string[] = [
  "clients/address",
  "failover/proof",
  "failover/proof_five",
  "failover/proof_other",
  "failover/proof_process",
].map(livePath);

/** Files that saturate the CPU, or write gigabytes, too much for a tmpfs. */
export const heavy: readonly string[] = [
  "failover/load",
  "failover/slow_server",
  "install/apparmor",
].map(livePath);

/**
 * Files that run first and alone. The upgrade tests run released versions, which fail over or time out
 * when other clusters delay them for a second or two. The flood takes a core, and times health checks.
 * In many_sessions, 120 queued transactions must end within the agent's limit for a demotion.
 */
export const exclusive: readonly string[] = [
  ...heavy,
  ...["install/upgrade", "install/upgrade_timing", "install/upgrade_tls"].map(livePath),
  livePath("security/flood"),
  livePath("mysql/many_sessions"),
];

const liveParts: readonly (readonly [Part, RegExp])[] = [
  ["faults", /^(proof|load|rewind|disk_faults|frozen_disk|crash_gap)/],
  ["copies", /^(backup|copy|rebuild|recovery|restore|stream|xtrabackup)/],
  ["series", /^(series|upgrade|adoption_series)/],
  ["packages", /^(agent_rights|apparmor|package|npm|single_file|compile|unit_stop)/],
];

/** One `deno test` process. */
export interface Job {
  /** The path of its only file, or a name for its group of files. */
  readonly name: string;
  readonly part: Part;
  readonly paths: readonly string[];
  readonly cost: Cost;
  /** Whether it includes the slow variants of its tests, as in `make test-all`. */
  readonly thorough: boolean;
}

export interface Selection {
  /** Parts or paths; no name means all parts. A named file always runs. */
  readonly names: readonly string[];
  readonly suite: Suite;
  readonly thorough: boolean;
}

export function partOf(path: string): Part {
  if (/^tests\/(static|tidy)_test\.ts$/.test(path)) return "tidy";
  if (path.startsWith("tests/sim/")) return "simulation";
  const name = /(?:^|\/)tests\/live\/(?:\w+\/)?(.*)/.exec(path)?.[1];
  if (name === undefined) return isPure(path) ? "pure" : "rest";
  return liveParts.find(([, pattern]) => pattern.test(name))?.[0] ?? "live";
}

/** The shortest suite that runs a file. */
export function suiteOf(path: string): Suite {
  if (essential.includes(path)) return "test";
  if (integration.includes(path)) return "test-integration";
  return isLong(path) ? "test-all" : "test";
}

/** The live files, and the simulations that take minutes. groups.toml declares when they run. */
export function isLong(path: string): boolean {
  return /^tests\/(live|sim\/long)\//.test(path);
}

function runs(suite: Suite, path: string): boolean {
  if (suite === "gate") return suiteOf(path) !== "test-all";
  return suite === "test-all" || suiteOf(path) === suite;
}

export function select(
  files: readonly string[],
  { names, suite, thorough }: Selection,
): readonly Job[] {
  const named = names.filter((name) => name.endsWith("_test.ts"));
  const unknown = names.filter((name) => !named.includes(name) && !parts.includes(name as Part));
  if (unknown.length > 0) {
    const known = parts.join(", ");
    throw new RangeError(`Cannot run ${unknown.join(", ")}: name a test file or one of ${known}`);
  }
  const wanted = files.filter((path) =>
    !named.includes(path) && (names.length === 0 || names.includes(partOf(path)))
  );
  const chosen = wanted.filter((path) => runs(suite, path));
  if (chosen.length + named.length === 0) {
    throw new RangeError(
      `The suite ${suite} has no tests in ${names.join(", ")}: use make test-all`,
    );
  }
  const pathsByJob = Map.groupBy(chosen, jobNameOf);
  for (const path of named) pathsByJob.set(path, [path]);
  return longestFirst([...pathsByJob].map(([name, paths]) => jobOf(name, paths, thorough)));
}

/**
 * The jobs of `make test`, and the affected tests. Those include their slow variants, so that their
 * results also count for `make test-all RESUME=1`.
 */
export function selectAffected(
  files: readonly string[],
  affected: Iterable<string>,
): readonly Job[] {
  const paths = new Set(affected);
  const others = files.filter((path) => !paths.has(path));
  return longestFirst([
    ...select(others, { names: [], suite: "test", thorough: false }),
    ...paths.values().map((path) => jobOf(path, [path], true)),
  ]);
}

/** A long job that starts late would run alone at the end. */
function longestFirst(jobs: readonly Job[]): readonly Job[] {
  return jobs.toSorted((left, right) => right.cost.seconds - left.cost.seconds);
}

/** One machine's share of the jobs. `shard` is "NUMBER/COUNT". */
export function shardOf(jobs: readonly Job[], shard: string): readonly Job[] {
  const [number = 0, count = 0] = /^(\d+)\/(\d+)$/.exec(shard)?.slice(1).map(Number) ?? [];
  if (number < 1 || number > count) throw new RangeError("--shard takes NUMBER/COUNT, such as 1/4");
  return jobs.filter((_, index) => index % count === number - 1);
}

/** Unit tests are too short for one process per file, apart from the assembled agents. */
function jobNameOf(path: string): string {
  if (path.startsWith("tests/assembled/")) return "unit-assembled";
  const part = partOf(path);
  if (part === "rest") return `unit-${path.split("/")[0]}`;
  return part === "pure" ? "unit-pure" : path;
}

function jobOf(name: string, paths: readonly string[], thorough: boolean): Job {
  return { name, part: partOf(paths[0]!), paths, cost: costOf(name), thorough };
}
