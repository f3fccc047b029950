/** Why a server cannot be managed, cannot follow or cannot lead: sentences that name the fix. */

import { dialectOf } from "./sql/dialect.ts";
import { applierHasFailed, type ServerFacts, unapplied } from "./facts/facts.ts";
import { isEmpty } from "./gtid.ts";
import { describeDelay, describeHolds } from "./replication/operator_holds.ts";
import { privilegesLacking } from "./accounts/privileges.ts";

/**
 * What the server is wanted for; each purpose asks for all that the one before it asks for.
 *
 * "manage": be a member at all. "stand": be elected, where promotion itself mends the settings it can.
 * "lead": be open for writes now.
 */
export type Purpose = "manage" | "stand" | "lead";

/** One thing that keeps a server from being a member. */
export interface SettingMismatch {
  readonly because: string;
  readonly cure: string;
  /** What my.cnf must say below [mysqld]; null where that does not help. */
  readonly line: SettingLine | null;
}

export interface SettingLine {
  readonly name: string;
  readonly value: string;
}

/** Every reason against the purpose, empty when the server fits. */
export function whyIneligible(facts: ServerFacts, purpose: Purpose): readonly string[] {
  const reasons = settingMismatches(facts).map(({ because, cure }) => `${because}: ${cure}`);
  if (purpose !== "manage") reasons.push(...unableToStand(facts));
  if (purpose === "lead") reasons.push(...unsafeToOpen(facts));
  return reasons;
}

/** The reasons that do not affect a running primary, and that only a restart removes. */
export function needRestart(facts: ServerFacts): readonly string[] {
  const names = /^(log_(replica|slave)_updates|performance_schema.*)$/;
  return settingMismatches(facts).filter(({ line }) => names.test(line?.name ?? ""))
    .map(({ because, cure }) => `${because}: ${cure}`);
}

/**
 * Settings that must hold while a leader is open. A leader that loses its last commits in a power cut
 * would give their numbers out a second time: sets would look equal while the data differs.
 */
function unsafeToOpen(facts: ServerFacts): readonly string[] {
  const { syncBinlog, flushLogAtTrxCommit } = facts.durability;
  const reasons: string[] = [];
  if (syncBinlog !== 1) {
    reasons.push(
      `sync_binlog is ${syncBinlog} and must be 1 on a leader: SET GLOBAL sync_binlog = 1`,
    );
  }
  if (flushLogAtTrxCommit !== 1) {
    reasons.push(
      `innodb_flush_log_at_trx_commit is ${flushLogAtTrxCommit} and must be 1 on a leader: ` +
        "SET GLOBAL innodb_flush_log_at_trx_commit = 1",
    );
  }
  const source = facts.semiSyncSource;
  if (source.installed && source.waitPoint !== "AFTER_SYNC") {
    reasons.push(
      `the semi-sync wait point is ${source.waitPoint} and must be AFTER_SYNC: ` +
        `SET GLOBAL rpl_semi_sync_${source.words}_wait_point = AFTER_SYNC`,
    );
  }
  return reasons;
}

/** Everything that keeps it from being a member at all. */
export function settingMismatches(facts: ServerFacts): readonly SettingMismatch[] {
  const found: SettingMismatch[] = [];
  const online =
    ' (outside a cluster, "xenon cluster add --enable-gtid" does it without a restart)';
  if (facts.gtidMode !== "ON") found.push(mustBeOn("gtid_mode", facts.gtidMode, online));
  if (facts.enforceGtidConsistency !== "ON") {
    found.push(mustBeOn("enforce_gtid_consistency", facts.enforceGtidConsistency));
  }
  if (!facts.logBin) {
    found.push({
      because: "log_bin is OFF and must be ON",
      cure: "set log_bin in my.cnf and restart",
      line: { name: "log_bin", value: "binlog" },
    });
  }
  if (!facts.logReplicaUpdates) {
    const name = dialectOf(facts.version).variables.logReplicaUpdates;
    found.push(mustBeOn(name, "OFF", " and restart"));
  }
  if (facts.serverId === 0) {
    found.push(byHand("server_id is 0", "give every server its own in my.cnf"));
  }
  found.push(...blind(facts));
  const lacking = privilegesLacking(facts.privileges);
  if (lacking !== null) found.push(byHand(lacking.because, lacking.cure));
  if (facts.filters.length > 0) {
    const names = facts.filters.join(", ");
    found.push(byHand(`filters leave transactions out (${names})`, "remove them from my.cnf"));
  }
  if (facts.otherChannels.length > 0) {
    const names = facts.otherChannels.map((name) => `"${name}"`).join(", ");
    const because = `replication channels other than the default one exist (${names})`;
    found.push(byHand(because, "remove them"));
  }
  return found;
}

function mustBeOn(name: string, present: string, then = ""): SettingMismatch {
  return {
    because: `${name} is ${present} and must be ON`,
    cure: `set ${name}=ON in my.cnf${then}`,
    line: { name, value: "ON" },
  };
}

function byHand(because: string, cure: string): SettingMismatch {
  return { because, cure, line: null };
}

/** Our own attributes take 70 bytes of them, with some room for a later version. */
const attributesBytesMin = 128;

/** Sessions of a removed replica, and those of an earlier agent, are found in performance_schema only. */
function blind(facts: ServerFacts): readonly SettingMismatch[] {
  if (!facts.performanceSchema) {
    return [{
      because: "performance_schema is OFF and must be ON, as sessions are found there",
      cure: "set performance_schema=ON in my.cnf and restart",
      line: { name: "performance_schema", value: "ON" },
    }];
  }
  const bytes = facts.connectAttributesBytes;
  if (bytes < 0 || bytes >= attributesBytesMin) return [];
  const name = "performance_schema_session_connect_attrs_size";
  return [{
    because: `${name} is ${bytes} and must be ${attributesBytesMin} or more, as sessions of an ` +
      "earlier agent are known by their attributes",
    cure: `set ${name}=512 in my.cnf and restart`,
    line: { name, value: "512" },
  }];
}

function unableToStand(facts: ServerFacts): readonly string[] {
  const replication = facts.replication;
  const reasons: string[] = [];
  // One with nothing left to do may have been ended in the middle of a transaction that came only in part.
  if (replication !== null && applierHasFailed(replication) && !isEmpty(unapplied(facts))) {
    reasons.push(
      `the applier stopped with error ${replication.applierErrorNumber}: ` +
        "repair the replica or rebuild it",
    );
  }
  const held = [describeDelay(facts), describeHolds(facts)];
  return [...reasons, ...held.filter((reason) => reason !== null)];
}
