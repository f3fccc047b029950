/** The requirements for a server to be a member, to be elected, and to be a writable primary. */

import { applierHasFailed, type ServerFacts, unapplied } from "./facts/facts.ts";
import { isEmpty } from "./gtid.ts";
import { describeDelay, describeHolds } from "./replication/operator_holds.ts";
import { privilegesLacking } from "./accounts/privileges.ts";
import { polledValues, unsafeVariables } from "./variables/corrections.ts";

/**
 * Each purpose includes the previous one. "manage": be a member. "stand": run for election;
 * promotion corrects some settings later. "lead": accept writes now.
 */
export type Purpose = "manage" | "stand" | "lead";

/** An unmet requirement. It has the shape of a check result in agent/features/monitoring/checks/. */
export interface SettingMismatch {
  readonly message: string;
  readonly fix: string;
  /** The my.cnf line that fixes it, if there is one. */
  readonly line: SettingLine | null;
}

export interface SettingLine {
  readonly name: string;
  readonly value: string;
}

/** Each reason includes its fix. Empty if the server is eligible. */
export function whyIneligible(facts: ServerFacts, purpose: Purpose): readonly string[] {
  return [
    ...settingMismatches(facts).map(describe),
    ...purpose === "manage" ? oversizedHistory(facts).map(describe) : electionBlockers(facts),
    ...purpose === "lead" ? unsafeForWrites(facts) : [],
  ];
}

/** Half of what a message between agents can carry. */
const gtidCharactersMax = 512 * 1024;

/** Prevents joining. An existing member only gets a warning, because it must still be able to fail over. */
export function oversizedHistory({ executed }: ServerFacts): readonly SettingMismatch[] {
  if (executed.length <= gtidCharactersMax) return [];
  return [manual(
    `gtid_executed has ${executed.length} characters, and xenon supports ${gtidCharactersMax} ` +
      "(about 10,000 server UUIDs); at twice that size, elections fail",
    "fill its gaps with empty transactions, or stop writes and reset the GTID history on all servers",
  )];
}

/** The reasons that do not affect a running primary, and that only a restart removes. */
export function needRestart(facts: ServerFacts): readonly string[] {
  return startMismatches(facts).map(describe);
}

export function startMismatches(facts: ServerFacts): readonly SettingMismatch[] {
  const names = /^(log_(replica|slave)_updates|performance_schema.*)$/;
  return settingMismatches(facts).filter(({ line }) => names.test(line?.name ?? ""));
}

/** Whether a setting keeps InnoDB from writing, so that the server cannot replicate until a restart. */
export function refusesWrites(facts: ServerFacts): boolean {
  return unsafeVariables(facts).some(({ name }) =>
    name === "innodb_force_recovery" || name === "innodb_read_only"
  );
}

function describe({ message, fix }: SettingMismatch): string {
  return `${message}: ${fix}`;
}

/** The unmet requirements for membership. */
export function settingMismatches(facts: ServerFacts): readonly SettingMismatch[] {
  return [...requiredVariables(facts), ...otherRequirements(facts)];
}

function requiredVariables(facts: ServerFacts): readonly SettingMismatch[] {
  return unsafeVariables(facts).filter(({ entry }) => entry.class === "refused")
    .map(({ name, entry: { value = "", safe, fix }, problem }) => ({
      message: safe === undefined && value === "ON"
        ? `${name} is ${polledValues(facts).get(name)} and must be ON`
        : problem ?? "",
      fix: fix ?? restartAdvice(name, value),
      // As an option, log_bin takes a file name.
      line: { name, value: name === "log_bin" ? "binlog" : value },
    }));
}

function restartAdvice(name: string, value: string): string {
  const alternative = name === "performance_schema"
    ? ", or lower its sizes if it lacked memory,"
    : "";
  return `set ${name}=${value} in my.cnf${alternative} and restart`;
}

function* otherRequirements(facts: ServerFacts): Iterable<SettingMismatch> {
  if (facts.serverId === 0) yield manual("server_id is 0", "set a unique server_id in my.cnf");
  if (facts.binlogClosed) {
    yield manual(
      "MySQL has closed its binary log after an error, so replicas and the archive lack later commits",
      "correct the cause that its error log names, and restart MySQL",
    );
  }
  const lacking = privilegesLacking(facts.privileges);
  if (lacking !== null) yield manual(lacking.reason, lacking.remedy);
  yield* filtered(facts);
  const channels = facts.otherChannels.map((name) => `"${name}"`).join(", ");
  if (channels === "") return;
  yield manual(
    `replication channels other than the default one exist (${channels})`,
    'remove them; to replicate from outside the cluster, run "xenon cluster follow"',
  );
}

export function filtered({ filters }: ServerFacts): readonly SettingMismatch[] {
  const message = `replication filters skip transactions (${filters.join(", ")})`;
  return filters.length === 0 ? [] : [manual(message, "remove them from my.cnf and restart")];
}

function manual(message: string, fix: string): SettingMismatch {
  return { message, fix, line: null };
}

function* electionBlockers(facts: ServerFacts): Iterable<string> {
  const { replication } = facts;
  // A failed applier with nothing left to apply may have been killed during a partial transaction.
  if (replication !== null && applierHasFailed(replication) && !isEmpty(unapplied(facts))) {
    const error = replication.applierErrorNumber;
    yield `the applier stopped with error ${error}: repair the replica or rebuild it`;
  }
  yield* [describeDelay(facts), describeHolds(facts)].filter((reason) => reason !== null);
}

/**
 * A primary that loses its last commits in a power failure would reuse their GTIDs, and GTID sets
 * would then be equal while the data differs.
 */
function* unsafeForWrites({ durability, semiSyncSource: source }: ServerFacts): Iterable<string> {
  const { syncBinlog: sync_binlog, flushLogAtTrxCommit: innodb_flush_log_at_trx_commit } =
    durability;
  for (const [name, value] of Object.entries({ sync_binlog, innodb_flush_log_at_trx_commit })) {
    if (value !== 1) yield `${name} is ${value} and must be 1 on a primary: SET GLOBAL ${name} = 1`;
  }
  if (source.installed && source.waitPoint !== "AFTER_SYNC") {
    yield `the semi-sync wait point is ${source.waitPoint} and must be AFTER_SYNC: ` +
      `SET GLOBAL rpl_semi_sync_${source.spelling}_wait_point = AFTER_SYNC`;
  }
}
