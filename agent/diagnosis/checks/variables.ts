/** The MySQL variables that a member needs or should have, and why. Pure. */
import type { OptionError } from "../../../mysql/server/option_files.ts";
import { missingOptions, skipStartNames } from "../../../mysql/server/next_start.ts";
import { nearestName } from "../../config/nearest_name.ts";
import { literal, polledValues } from "../../../mysql/variables/corrections.ts";
import {
  assess,
  asSwitch,
  canonicalName,
  entryOf,
  problemWith,
} from "../../../mysql/variables/table.ts";
import { parseVariables, variableRefusal } from "../../../mysql/sql/cluster_variables.ts";
import type { Config } from "../../config/config_shape.ts";
import { has } from "../../../mysql/capabilities.ts";
import { type SettingLine, settingMismatches } from "../../../mysql/eligibility.ts";
import { isIpv4 } from "../../config/endpoint.ts";
import type { OptionFiles, ServerSettingFacts } from "./host_facts.ts";
import { passed, type Result, type SettingFix } from "../registry/finding.ts";
import type { Severity } from "../../schemas/checks.ts";
import { loopbackOnly, networkingOff } from "./remedies.ts";
import type { Version } from "../../../mysql/version.ts";

type Recommendations = Iterable<Recommendation>;

export function checkVariables(
  server: ServerSettingFacts,
  options: OptionFiles,
  { mysql }: Config,
): readonly Result[] {
  const ofFiles = [
    ...ofOptions(options),
    ...ofNextStart(server, options),
    ...stoppedStart(server, options),
  ];
  return [...recommendations(server), ...ofFiles].map(
    (variable) => {
      const { name, problem, severity = "warning", fix } = variable;
      if (problem === null) return passed(`${name} is set correctly`, name);
      const remedy = remedyInConfig(variable, mysql) ?? remedyForMemory(name, options, mysql) ??
        (fix === undefined ? remedyFor(variable, server.facts.version, options) : { fix });
      return { severity, about: name, message: problem, ...remedy };
    },
  );
}

export function recommendations(server: ServerSettingFacts): readonly Recommendation[] {
  return [required, identity, network, ofTable, readOnlyStart].flatMap((
    group,
  ) => [...group(server)]);
}

function* required({ facts }: ServerSettingFacts): Recommendations {
  const unmet = settingMismatches(facts);
  for (const { name, entry } of assess(polledValues(facts))) {
    if (entry.class !== "refused") continue;
    const { line, message = null } = unmet.find(({ line }) => line?.name === name) ?? {};
    yield { name, value: line?.value ?? "", severity: "error", problem: message };
  }
}

function* identity({ facts, untouched, address }: ServerSettingFacts): Recommendations {
  if (facts.serverId === 0) return;
  const problem = untouched.has("server_id")
    ? `server_id has its default value ${facts.serverId}, and replicas with the same server_id ` +
      "disconnect each other"
    : null;
  // An IPv4 address is a number that is unique in the network.
  const unique = address !== null && isIpv4(address)
    ? { value: String(address.split(".").reduce((id, byte) => id * 256 + Number(byte), 0)) }
    : { value: String(facts.serverId + 1), first: "choose a number that no other server has" };
  yield { name: "server_id", problem, ...unique };
}

function* network({ listenAddress, address }: ServerSettingFacts): Recommendations {
  const local = address === null ? null : loopbackOnly(listenAddress);
  yield { name: "bind_address", value: "*", severity: "error", problem: local?.message ?? null };
  const problem = networkingOff(listenAddress)?.message ?? null;
  yield { name: "skip_networking", value: "OFF", severity: "error", problem };
}

function* ofTable(server: ServerSettingFacts): Recommendations {
  const { facts, variables, followerSets, untouched } = server;
  for (const { name, entry, problem } of assess(new Map([...variables, ...polledValues(facts)]))) {
    if (entry.class === "refused" || entry.check !== undefined) continue;
    const { value = "", severity = "warning", live = false, fix } = entry;
    // An operator who relaxes sync_binlog on replicas accepts that a host crash makes them
    // uncertain. The agent raises a number of workers that was never set.
    const isMeant = name === "sync_binlog" && followerSets.has(name) ||
      name.endsWith("_parallel_workers") && untouched.has(name) ||
      overridesPolicy(server, name, variables);
    const first = firstStep(name, server);
    yield {
      name,
      value,
      severity,
      live,
      first,
      problem: isMeant ? null : problem,
      ...fix && { fix },
    };
  }
}

/**
 * With AUTHENTICATION_POLICY_ADMIN, the agent may omit the second and third factor that
 * authentication_policy requires. The first factor still selects the plugin of a new account.
 */
function overridesPolicy(
  { granted }: ServerSettingFacts,
  name: string,
  values: ReadonlyMap<string, string>,
): boolean {
  if (name !== "authentication_policy" || !granted.has("AUTHENTICATION_POLICY_ADMIN")) return false;
  const [firstFactor = ""] = values.get(name)?.split(",") ?? [];
  return problemWith(name, firstFactor) === null;
}

/** What the operator must do before the variable can change; "" for nothing. */
function firstStep(
  name: string,
  { facts, knownByName, namedAccounts, localhostAccounts }: ServerSettingFacts,
): string {
  if (name === "sync_relay_log") {
    return "check that no two members share a power supply or hypervisor";
  }
  if (name === "binlog_format") {
    // MySQL refuses the change while an applier runs.
    const applies = facts.replication?.applier === "running" && has(facts.version, "SET PERSIST");
    return applies ? "stop the applier (SQL thread), and start it again afterwards" : "";
  }
  if (name !== "skip_name_resolve") return "";
  return [
    knownByName && "set [mysql] socket in the agent's configuration, because TCP logins will no " +
      "longer match localhost",
    namedAccounts.length > 0 &&
    `change the host names of ${namedAccounts.join(", ")} to IP addresses or patterns`,
    localhostAccounts.length > 0 &&
    `check that the clients of ${localhostAccounts.join(", ")} use the socket, or create the ` +
      "same accounts at 127.0.0.1, because TCP logins will no longer match localhost",
  ].filter(Boolean).join("; ");
}

function* readOnlyStart(
  { facts: { version }, startsReadOnly, persisted }: ServerSettingFacts,
): Recommendations {
  const name = "super_read_only";
  if (!has(version, "SET PERSIST")) {
    const problem =
      `no option file sets ${name}, and MySQL ${version.text} cannot persist it: if ` +
      "started without the agent, the server accepts errant writes";
    yield { name, value: "ON", problem: startsReadOnly ? null : problem };
    return;
  }
  // Only a member has super_read_only persisted. Any other primary must still start writable.
  const others = persisted.difference(new Set([name, ...skipStartNames]));
  if (startsReadOnly || !persisted.has(name) || others.size === 0) return;
  yield {
    name,
    value: "ON",
    severity: "note",
    problem: `${name} is only persisted, and MySQL starts writable if it cannot apply an earlier ` +
      "persisted variable, such as a log file in a directory that no longer exists",
    fix: `add "${name} = ON" to [mysqld] in my.cnf`,
  };
}

function* stoppedStart(
  { facts: { version } }: ServerSettingFacts,
  { written }: OptionFiles,
): Recommendations {
  if (has(version, "the variable skip_slave_start")) return;
  const name = "skip_slave_start";
  const problem = `no option file sets ${name}, and MySQL ${version.text} cannot persist it: if ` +
    "started without the agent, the server may replicate from a former primary";
  yield {
    name,
    value: "ON",
    problem: missingOptions(written, version).includes(name) ? problem : null,
  };
}

/** The lines of the option files that no variable shows. */
function* ofOptions({ written }: OptionFiles): Recommendations {
  const values = new Map([...written].map(([name, value]) => [canonicalName(name), value ?? "ON"]));
  for (
    const { name, entry: { option, severity = "warning", fix = "" }, problem } of assess(values)
  ) {
    if (option && problem !== null) yield { name, value: "", severity, problem, fix };
  }
  for (const [name, value] of values) {
    const limited = /^maximum_(.*)/.exec(name)?.[1];
    if (limited === undefined || entryOf(limited).class !== "session") continue;
    const consequence = entryOf(limited).reason;
    const problem = `${name} is ${value} and limits xenon's sessions too, so ${consequence}`;
    yield { name, value: "", problem, fix: "remove it from my.cnf, and restart MySQL" };
  }
}

/** Unsafe values in the option files that the server does not have now, as after a correction. */
function* ofNextStart(server: ServerSettingFacts, { written }: OptionFiles): Recommendations {
  const running = new Map([...server.variables, ...polledValues(server.facts)]);
  const persisted = new Set([...server.persisted].map(canonicalName));
  const lines = parseVariables([...written].map(([name, value]) => `${name}=${value ?? "ON"}`));
  const next = new Map([...running].map(([name, value]) => [canonicalName(name), value]));
  for (const [name, value] of Object.entries(lines)) {
    if (next.has(canonicalName(name)) && !persisted.has(canonicalName(name))) {
      next.set(canonicalName(name), value);
    }
  }
  const reported = assess(running).flatMap(({ name, problem }) =>
    problem === null ? [] : canonicalName(name)
  );
  for (const { name, entry, problem } of assess(next)) {
    if (problem === null || reported.includes(name) || entry.class === "refused") continue;
    if (entry.severity === "note" || server.followerSets.has(name)) continue;
    if (overridesPolicy(server, name, next)) continue;
    const isCorrected = entry.corrected !== undefined && entry.persisted === undefined;
    const until = isCorrected ? ", until the agent corrects it," : "";
    yield {
      name,
      value: "",
      severity: isCorrected ? "note" : "warning",
      problem: `after the next start${until} ${problem}`,
      fix: "remove it from my.cnf",
    };
  }
}

/** MySQL turns performance_schema off by itself if it cannot allocate the memory. */
function remedyForMemory(
  name: string,
  { written, persisted }: OptionFiles,
  mysql: Config["mysql"],
) {
  if (name !== "performance_schema" || persisted.has(name)) return null;
  const option = written.get("performance-schema") ?? "ON";
  const isSkipped = written.has("skip-performance-schema") ||
    written.has("disable-performance-schema");
  if (isSkipped || !isSameValue(option, "ON")) return null;
  const sizes = Object.keys(mysql.variables).filter((size) => size.startsWith(name)).join(" ");
  const lower = sizes === ""
    ? "lower the performance_schema sizes"
    : `run xenon cluster set --reset ${sizes}`;
  return {
    fix:
      `no option file turns it off, so MySQL may have lacked the memory: ${lower}, and restart MySQL`,
    restart: true,
  };
}

/** The agent would undo or report a change in MySQL to a variable that its configuration sets. */
function remedyInConfig({ name, value, first }: Recommendation, mysql: Config["mysql"]) {
  const isNamed = (other: string) => canonicalName(other) === canonicalName(name);
  const lists = { "master-sysvars": mysql.leaderSysvars, "slave-sysvars": mysql.followerSysvars };
  const [key] = Object.entries(lists)
    .find(([, { settings }]) => settings.some((setting) => isNamed(setting.name))) ?? [];
  if (key !== undefined) return { fix: `change ${name} in mysql.${key}` };
  const listed = Object.keys(mysql.variables).find(isNamed);
  if (listed === undefined) return null;
  const isAccepted = value !== "" && variableRefusal(listed, value) === null &&
    variableRefusal(listed, mysql.variables[listed] ?? "") === null;
  const change = isAccepted ? `${listed}=${value}` : `--reset ${listed}`;
  return { fix: `${first ? `${first}; then ` : ""}run xenon cluster set ${change}` };
}

/**
 * How to change a MySQL variable permanently: with SET PERSIST if possible, otherwise in xenon's
 * own option file. Other option files are never modified.
 */
export function remedyFor(
  { name, value, live, first }: Omit<Recommendation, "problem">,
  version: Version,
  { written, persisted, ownLines, ownFile, file }: OptionFiles,
): { readonly fix: string; readonly restart: boolean; readonly autoFix: SettingFix | null } {
  const manual = (fix: string) => ({ fix, restart: true, autoFix: null });
  const before = first ? `${first}; then ` : "";
  if (has(version, "SET PERSIST") && (live || persisted.has(name))) {
    const sql = `SET PERSIST${live ? "" : "_ONLY"} ${name} = ${literal(value)}`;
    const autoFix = live && !first ? { kind: "statement", sql } as const : null;
    return { fix: `${before}run in MySQL: ${sql}`, restart: !live, autoFix };
  }
  const present = written.get(name.replaceAll("_", "-"));
  if (present !== undefined && isSameValue(present, value)) {
    return manual("the option file is already correct: restart MySQL");
  }
  if (ownLines.some((line) => line.name === name && isSameValue(line.value, value))) {
    return manual(`${ownFile} sets it, but a later option file overrides it: remove ${name} there`);
  }
  // A line that is added above the existing one would have no effect.
  if (ownFile === null && present !== undefined) {
    return manual(
      `${before}replace its line with "${name} = ${value}" in ${file} or an included file`,
    );
  }
  const fix = `${before}add "${name} = ${value}" to [mysqld] in ${ownFile ?? file}`;
  return {
    ...manual(fix),
    autoFix: first || ownFile === null ? null : { kind: "line", name, value },
  };
}

/** Compares option values. Null is an option without a value, which means ON. */
export function isSameValue(one: string | null, other: string): boolean {
  return asSwitch(one ?? "ON") === asSwitch(other);
}

/** A variable with its recommended value. */
export interface Recommendation extends SettingLine {
  /** The current value and its impact; null if the value is fine. */
  readonly problem: string | null;
  /** The default is "warning". */
  readonly severity?: Severity;
  /** It can be changed online without affecting clients. */
  readonly live?: boolean;
  /** A manual step that must come first. It disables the automatic fix. */
  readonly first?: string;
  /** Replaces the advice to set `value`. */
  readonly fix?: string;
}

/** `known` has the names to suggest for a misspelled option. */
export function checkOptionErrors(
  errors: readonly OptionError[],
  file: string,
  known: readonly string[],
): Result[] {
  return errors.map(({ kind, option, locations = [file, "an included file"] }) => {
    const about = option.replaceAll("-", "_");
    const nearest = kind === "unknown" && nearestName(about, known);
    const problem = kind === "unknown" ? "is unknown" : "has an invalid value";
    return {
      message: `the option ${about} ${problem}, so MySQL would not start again`,
      fix: `${nearest ? `change it to ${nearest}` : "correct it"} in ${locations.join(" or ")}`,
      about,
    };
  });
}
