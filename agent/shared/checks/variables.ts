/** The MySQL variables that a member needs or should have, and why. Pure. */
import type { OptionError } from "../../../mysql/server/option_files.ts";
import { nearestName } from "../../base/config/nearest_name.ts";
import { verbosityMin } from "../../../mysql/plans/primary_settings.ts";
import { has } from "../../../mysql/capabilities.ts";
import { type SettingLine, settingMismatches } from "../../../mysql/eligibility.ts";
import { isIpv4 } from "../../base/config/endpoint.ts";
import type { OptionFiles, ServerSettingFacts } from "./host_facts.ts";
import { passed, type Result, type SettingFix, type Severity } from "../../base/schemas/checks.ts";
import { loopbackOnly, networkingOff } from "./remedies.ts";
import type { Version } from "../../../mysql/version.ts";

type Recommendations = Iterable<Recommendation>;

export function checkVariables(
  server: ServerSettingFacts,
  options: OptionFiles,
): readonly Result[] {
  return recommendations(server).map((variable) => {
    const { name, problem, severity = "warning" } = variable;
    if (problem === null) return passed(`${name} is set correctly`, name);
    const remedy = remedyFor(variable, server.facts.version, options);
    return { severity, about: name, message: problem, ...remedy };
  });
}

export function recommendations(server: ServerSettingFacts): readonly Recommendation[] {
  return [required, network, durability, replication].flatMap((group) => [...group(server)]);
}

function* required({ facts, untouched, address }: ServerSettingFacts): Recommendations {
  const unmet = settingMismatches(facts).flatMap(({ line, message }) =>
    line === null ? [] : [{ ...line, severity: "error", problem: message } as const]
  );
  yield* unmet;
  for (const name of ["gtid_mode", "enforce_gtid_consistency", "log_bin", "performance_schema"]) {
    if (!unmet.some((variable) => variable.name === name)) {
      yield { name, value: "ON", problem: null };
    }
  }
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

function* network(server: ServerSettingFacts): Recommendations {
  const { listenAddress, address, variables, knownByName, namedAccounts } = server;
  const local = address === null ? null : loopbackOnly(listenAddress);
  yield { name: "bind_address", value: "*", severity: "error", problem: local?.message ?? null };
  const problem = networkingOff(listenAddress)?.message ?? null;
  yield { name: "skip_networking", value: "OFF", severity: "error", problem };
  const first = [
    knownByName && "set [mysql] socket in the agent's configuration, because TCP logins will no " +
      "longer match localhost",
    namedAccounts.length > 0 &&
    `change the host names of ${namedAccounts.join(", ")} to IP addresses or patterns`,
  ].filter(Boolean).join("; ");
  const name = "skip_name_resolve";
  const impact = "every login waits for DNS, including those that a failover needs";
  yield { ...expect({ name, value: "ON" }, variables.get(name) ?? "OFF", impact), first };
}

function* durability({ facts, followerSets }: ServerSettingFacts): Recommendations {
  const { syncBinlog, flushLogAtTrxCommit, relayLogRecovery, syncRelayLog } = facts.durability;
  // An operator who relaxes sync_binlog on replicas accepts that a host crash makes them uncertain.
  const relaxed = followerSets.has("sync_binlog");
  const durable = { value: "1", live: true };
  yield expect(
    { name: "sync_binlog", ...durable },
    relaxed ? 1 : syncBinlog,
    "a host crash can lose commits",
  );
  yield expect(
    { name: "innodb_flush_log_at_trx_commit", ...durable },
    flushLogAtTrxCommit,
    "a host crash can lose rows of transactions that stay in the binary log and the GTID set",
  );
  yield expect(
    { name: "relay_log_recovery", value: "OFF" },
    relayLogRecovery ? "ON" : "OFF",
    "each restart discards acknowledged transactions, which makes the server an uncertain " +
      "voter until it has caught up",
  );
  yield {
    name: "sync_relay_log",
    value: "10000",
    live: true,
    severity: "note",
    problem: syncRelayLog === 1
      ? "sync_relay_log is 1, so commits wait while this replica syncs every event; that protects " +
        "writes only if several hosts lose power together"
      : null,
    first: "check that no two members share a power supply or hypervisor",
  };
  yield expect(
    { name: "log_error_verbosity", value: String(verbosityMin), live: true },
    Math.min(facts.logErrorVerbosity, verbosityMin),
    "the error log does not show whether a shutdown confirmed unacknowledged commits to clients",
  );
}

/** With fewer applier workers, replicas fall behind a busy primary. */
const workersMin = 16;

function* replication(
  { facts: { version, replication }, variables, startsReadOnly, untouched }: ServerSettingFacts,
): Recommendations {
  const word = has(version, "variables with replica and source") ? "replica" : "slave";
  const name = `${word}_parallel_workers`;
  yield expect(
    { name, value: String(workersMin), live: true, severity: "note" },
    // The agent raises a value that was never set.
    untouched.has(name) ? workersMin : Math.min(Number(variables.get(name) ?? 0), workersMin),
    "this server can lag behind a busy primary, which delays a failover",
  );
  // MySQL refuses the change while an applier runs.
  const first = replication?.applier === "running" && has(version, "SET PERSIST")
    ? "stop the applier (SQL thread), and start it again afterwards"
    : "";
  yield expect(
    { name: "binlog_format", value: "ROW", live: true, first },
    variables.get("binlog_format") ?? "ROW",
    "some statements can produce different rows on replicas",
  );
  if (!has(version, "ordered parallel apply by default")) {
    const ordered = { slave_parallel_type: "LOGICAL_CLOCK", slave_preserve_commit_order: "ON" };
    for (const [name, value] of Object.entries(ordered)) {
      const impact = "parallel workers do not commit in the primary's order";
      yield expect({ name, value }, variables.get(name) ?? value, impact);
    }
  }
  if (has(version, "SET PERSIST")) return;
  const problem = `no option file sets super_read_only, and MySQL ${version.text} cannot persist ` +
    "it: if started without the agent, the server accepts errant writes";
  yield { name: "super_read_only", value: "ON", problem: startsReadOnly ? null : problem };
}

function expect(
  variable: Omit<Recommendation, "problem">,
  current: string | number,
  impact: string,
): Recommendation {
  const fine = isSameValue(String(current), variable.value);
  return { ...variable, problem: fine ? null : `${variable.name} is ${current}, so ${impact}` };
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
    const literal = /^(\d+|ON|OFF)$/.test(value) ? value : `'${value}'`;
    const sql = `SET PERSIST${live ? "" : "_ONLY"} ${name} = ${literal}`;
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
  const fix = `${before}add "${name} = ${value}" to [mysqld] in ${ownFile ?? file}`;
  return {
    ...manual(fix),
    autoFix: first || ownFile === null ? null : { kind: "line", name, value },
  };
}

const switches: Readonly<Record<string, string>> = { TRUE: "ON", 1: "ON", FALSE: "OFF", 0: "OFF" };

/** Compares option values. Null is an option without a value, which means ON. */
export function isSameValue(one: string | null, other: string): boolean {
  const plain = (value: string) => switches[value.toUpperCase()] ?? value.toUpperCase();
  return plain(one ?? "ON") === plain(other);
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
