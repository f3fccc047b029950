/** The variables that each poll reads, and the statements that correct those that the agent enforces. */
import { cacheLast } from "../../lib/cache_last.ts";
import { has } from "../capabilities.ts";
import type { ServerFacts } from "../facts/facts.ts";
import { type Statement, statement } from "../plans/plan.ts";
import { dialectOf } from "../sql/dialect.ts";
import { quoteString } from "../sql/quote.ts";
import type { Version } from "../version.ts";
import { assess, type Assessed, entries, entryOf, problemWith } from "./table.ts";

const polled = entries.filter(([, entry]) => entry.polled !== undefined);

/** The names for `ServerFacts.variables`. */
export const polledNames = cacheLast((version: Version): readonly string[] =>
  polled.filter(([, { polled = true }]) => polled === true || has(version, polled))
    .map(([name]) => name)
);

/** Every variable of the table that a poll has read. */
export function polledValues(facts: ServerFacts): ReadonlyMap<string, string> {
  const { durability } = facts;
  const flag = (on: boolean) => on ? "ON" : "OFF";
  return new Map(Object.entries({
    gtid_mode: facts.gtidMode,
    enforce_gtid_consistency: facts.enforceGtidConsistency,
    log_bin: flag(facts.logBin),
    [dialectOf(facts.version).variables.logReplicaUpdates]: flag(facts.logReplicaUpdates),
    performance_schema: flag(facts.performanceSchema),
    performance_schema_session_connect_attrs_size: String(facts.connectAttributesBytes),
    sync_binlog: String(durability.syncBinlog),
    innodb_flush_log_at_trx_commit: String(durability.flushLogAtTrxCommit),
    relay_log_recovery: flag(durability.relayLogRecovery),
    sync_relay_log: String(durability.syncRelayLog),
    log_error_verbosity: String(facts.logErrorVerbosity),
    ...facts.variables,
  }));
}

const unsafeByPoll = new WeakMap<ServerFacts, readonly Assessed[]>();
/** Takes the names and values as JSON, so that they are assessed again only if one has changed. */
const unsafeAmong = cacheLast((values: string) =>
  assess(new Map(JSON.parse(values))).filter(({ problem }) => problem !== null)
);

/** The polled variables with an unsafe value. Several parts of the agent ask after each poll. */
export function unsafeVariables(facts: ServerFacts): readonly Assessed[] {
  const unsafe = unsafeByPoll.get(facts) ??
    unsafeAmong(JSON.stringify([...polledValues(facts)]));
  unsafeByPoll.set(facts, unsafe);
  return unsafe;
}

/** Each statement's `what` gives the previous value and why it was unsafe. */
export function corrections(facts: ServerFacts, role: "member" | "primary"): readonly Statement[] {
  return unsafeVariables(facts)
    .filter(({ entry: { corrected } }) => corrected === "member" || corrected === role)
    .map(({ name, entry: { value = "", persisted }, problem }) => {
      const scope = persisted && has(facts.version, "SET PERSIST") ? "PERSIST" : "GLOBAL";
      const sql = `SET ${scope} ${name} = ${literal(value)}`;
      return statement(sql, `set ${name} to ${value} (${problem})`);
    });
}

export function literal(value: string): string {
  return /^(-?\d+|ON|OFF)$/.test(value) ? value : quoteString(value);
}

/**
 * Why a value that an operator gives in SQL is not accepted: the agent would undo it, or the server
 * could not be a member.
 */
export function whyNotAccepted(
  name: string,
  sql: string,
  role: "member" | "primary",
): string | null {
  const { corrected, severity } = entryOf(name);
  const isKept = corrected === "member" || corrected === role || severity === "error";
  return isKept && sql !== "DEFAULT" ? problemWith(name, sql.replace(/^'(.*)'$/s, "$1")) : null;
}
