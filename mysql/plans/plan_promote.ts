/**
 * Promotes a replica to primary, and cleans up afterwards.
 *
 * The order makes it safe. The relay log is applied first. Semi-sync is turned on and verified
 * before any replicated write. The first transaction is the empty term marker: once k replicas have
 * acknowledged it, they also have everything before it. Only then is read_only turned off. Replica
 * semi-sync is left unchanged, since it has no effect without a receiver.
 */

import { setsScheduler } from "./events.ts";
import { dialectOfFacts, ownsForeignGtid, type ServerFacts, unapplied } from "../facts/facts.ts";
import { contains, count, fromInterval, type GtidSet, isEmpty, parse, subtract } from "../gtid.ts";
import { emptyTransaction } from "../sql/empty_transaction.ts";
import { installSource, semiSync, semiSyncTimeoutMs, sourceOff } from "./primary_settings.ts";
import {
  hasStep,
  type Plan,
  refuse,
  run,
  type Statement,
  statement,
  waitSliceSeconds,
} from "./plan.ts";
import { applyReceived, planStopReceiver } from "./plan_apply.ts";
import { waitForExecuted } from "../sql/dialect.ts";
import type { Sysvars } from "../sql/sysvars.ts";
import { createAccounts, dropAccounts, givePassword } from "../accounts/replication_account.ts";
import { whyIneligible } from "../eligibility.ts";
import { plural } from "../../lib/text.ts";
import { channelWarning, readOnlyOff, superReadOnlyOff, threadStatement } from "./statements.ts";
import { corrections } from "../variables/corrections.ts";

/** One replica's replication account. All share one password. */
export interface ReplicationAccount {
  readonly user: string;
  readonly password: string;
  /** It exists on this server and is usable. */
  readonly present: boolean;
  /** It exists, whether usable or not, and is not dropped. */
  readonly exists?: boolean;
  /** See `dropAccounts`. */
  readonly drops?: boolean;
  /** This agent has set its password on this server. */
  readonly given: boolean;
  /** False for an empty password, which RETAIN CURRENT PASSWORD cannot keep. */
  readonly hasPassword: boolean;
  /** See `AccountRow`. */
  readonly native: boolean;
}

export interface PromoteGoal {
  /** The UUID of the term markers. */
  readonly clusterUuid: string;
  readonly term: bigint;
  /** Acknowledgements a commit needs; 0 means that replication is asynchronous. */
  readonly k: number;
  /** The count at the start. If `k` was lowered since, the server may still show this one. */
  readonly initialCount?: number;
  readonly leaderSysvars: Sysvars;
  /** True once leaderSysvars ran in this promotion. The facts do not show their effect. */
  readonly leaderSysvarsApplied: boolean;
  readonly replicationAccounts: readonly ReplicationAccount[];
  /** Everything but the last step: read_only stays ON. */
  readonly staysReadOnly: boolean;
  /** The cluster is read-only: super_read_only stays ON too. */
  readonly readOnly?: boolean;
  /** The applier was killed in a partly received transaction, and stops after the rollback. */
  readonly applierKilled?: boolean;
}

/** The next step of the promotion. */
export function planPromote(facts: ServerFacts, goal: PromoteGoal): Plan {
  const marker = fromInterval(goal.clusterUuid, { first: goal.term, last: goal.term });
  const marked = contains(parse(facts.executed), marker);
  if (!facts.readOnly) {
    return marked && !goal.readOnly && isPromoted(facts, goal) ? run() : refuse(
      "the server became writable outside this promotion: fence it first",
    );
  }
  const reasons = whyIneligible(facts, "stand");
  if (reasons.length > 0) return refuse(reasons.join("; "));
  const preparation = planStopReceiver(facts) ?? applyReceived(facts) ?? prepare(facts, goal) ??
    verifySafe(facts, goal);
  if (preparation) return preparation;
  if (!marked) return mark(facts, goal, marker);
  return goal.staysReadOnly ? run() : makeWritable(facts, goal);
}

export const flushBinaryLogs = "FLUSH NO_WRITE_TO_BINLOG BINARY LOGS";
/** Reading this much of a binary log takes about as long as a rotation. */
const scannedBytesMax = 2 ** 20;
/** The same if replicas were repointed before a switchover, and have had time to read. */
const scannedEarlyBytesMax = 16 * 2 ** 20;

/**
 * Runs once, before the other steps. To serve a new replica, MySQL reads from the start of the file
 * with the first transaction that it lacks, and the marker waits meanwhile: ten seconds or more for a
 * full file. After a rotation, a replica that has everything executed so far starts in an empty file.
 */
export function rotateBinaryLog(facts: ServerFacts, k: number): readonly Statement[] {
  const { enabled, clients } = facts.semiSyncSource;
  const bytesMax = clients >= k ? scannedEarlyBytesMax : scannedBytesMax;
  // A rotation would wait for the unacknowledged marker of an interrupted promotion.
  if (k === 0 || enabled || (facts.binlogEnd?.position ?? 0) <= bytesMax) return [];
  return [
    statement(flushBinaryLogs, "rotate the binary log", { deadline: "thread", mayFail: true }),
  ];
}

/**
 * Whether the plan writes the marker or makes the server writable. Earlier steps are invisible to
 * others.
 */
export function isDecisive(plan: Plan): boolean {
  return hasStep(plan, "commitEmpty") || hasStep(plan, "makeWritable");
}

/** The goal after these statements succeeded. Records that leaderSysvars need not run again. */
export function afterRun(goal: PromoteGoal, ran: readonly Statement[]): PromoteGoal {
  const last = goal.leaderSysvars.statements.at(-1);
  return last !== undefined && ran.includes(last) ? { ...goal, leaderSysvarsApplied: true } : goal;
}

/** The most markers of earlier terms that one `reconcilePlan` writes. */
const lowerMarkersMax = 32;

/**
 * Cleanup on the primary, repeated until done. Resets its old replication source, and writes
 * missing markers of earlier terms, so that an old marker can never decide an election.
 */
export function reconcilePlan(
  facts: ServerFacts,
  goal: Pick<PromoteGoal, "clusterUuid" | "term" | "readOnly">,
): Plan {
  if (facts.readOnly && !goal.readOnly) return refuse("the server is read-only");
  const left = unapplied(facts);
  if (!isEmpty(left)) {
    // Resetting the channel would discard them. A promotion never leaves this state.
    return refuse(`${count(left)} received transactions are not applied, so the source is kept`);
  }
  const statements = facts.replication === null || isRollingBack(facts)
    ? []
    : [...resetSource(facts)];
  const busy = parse(facts.owned);
  for (const number of lowerMarkersMissing(facts, goal)) {
    const marker = fromInterval(goal.clusterUuid, { first: number, last: number });
    if (contains(busy, marker)) continue;
    const what = `write the marker of term ${number}, which this server lacks`;
    statements.push(...emptyTransaction(goal.clusterUuid, number, what));
  }
  return run(...statements);
}

/** The settings and accounts, after the relay log is applied and before the marker. */
function prepare(facts: ServerFacts, goal: PromoteGoal): Plan | undefined {
  const applier = goal.applierKilled ? [] : stopApplier(facts);
  const accounts = whileSemiSyncIsOff(facts, goal);
  // The operator's replica settings may have relaxed durability. The operator's primary settings go
  // last.
  const settings = goal.leaderSysvarsApplied
    ? []
    : [...corrections(facts, "primary"), ...goal.leaderSysvars.statements];
  // A scheduler is paused only if it is on before super_read_only is turned off.
  const settingsGoFirst = settings.length > 0 && setsScheduler(goal.leaderSysvars);
  if (settingsGoFirst && accounts.includes(superReadOnlyOff)) return run(...applier, ...settings);
  const statements = [
    ...applier,
    ...accounts,
    ...semiSync(facts, goal.k),
    ...admitLogins(facts),
    ...settings,
  ];
  return statements.length === 0 ? undefined : run(...statements);
}

function stopApplier(facts: ServerFacts): readonly Statement[] {
  if (facts.replication?.applier !== "running") return [];
  // A running applier would wait for acknowledgements once semi-sync is on.
  return [threadStatement(facts, "stopReplica", "stop the applier")];
}

/** Plugins and accounts need super_read_only off; read_only stays on and keeps ordinary clients out. */
function whileSemiSyncIsOff(facts: ServerFacts, goal: PromoteGoal): readonly Statement[] {
  const statements: Statement[] = [];
  if (goal.k > 0) statements.push(...installSource(facts, "thread"));
  // Waiting commits are never released here. If one is waiting, the accounts were already created.
  const { enabled, waitSessions } = facts.semiSyncSource;
  const accounts = waitSessions > 0 || enabled && facts.owned !== ""
    ? []
    : goal.replicationAccounts;
  const missing = accounts.filter(({ present }) => !present);
  const old = accounts.filter(({ present, given }) => present && !given);
  if (missing.length > 0 && facts.semiSyncSource.enabled) {
    // Left by an interrupted run. Creating an account must not wait for replicas that need it to
    // connect.
    statements.push(sourceOff(facts));
  }
  // A rejected account (by a password policy, say) is not fatal if enough other replicas can
  // connect.
  const mayFail = accounts.length - missing.length > goal.k;
  const [first] = missing;
  const users = missing.map(({ user }) => user);
  const remains = missing.filter(({ drops }) => drops).map(({ user }) => user);
  const existing = { version: facts.version, rows: missing.filter(({ exists }) => exists) };
  statements.push(...dropAccounts(remains, { mayFail }));
  statements.push(...createAccounts(users, first?.password ?? "", existing, { mayFail }));
  statements.push(...givePassword(old, old[0]?.password ?? "", facts.version));
  if (statements.length === 0) return [];
  return [...allowSuper(facts, goal), ...statements];
}

function allowSuper(facts: ServerFacts, goal: PromoteGoal): readonly Statement[] {
  return facts.superReadOnly && !goal.readOnly ? [superReadOnlyOff] : [];
}

/** Verifies the settings as the server reports them. */
function verifySafe(facts: ServerFacts, goal: PromoteGoal): Plan | undefined {
  const reasons = [...whyIneligible(facts, "lead"), ...semiSyncUnverified(facts, goal.k)];
  return reasons.length === 0 ? undefined : refuse(reasons.join("; "));
}

function semiSyncUnverified(facts: ServerFacts, k: number): readonly string[] {
  const current = facts.semiSyncSource;
  if (k === 0) {
    return current.enabled
      ? ["source semi-sync is ON, but must be OFF because no acknowledgement is required"]
      : [];
  }
  const reasons: string[] = [];
  if (!current.enabled || !current.status) reasons.push("source semi-sync is OFF and must be ON");
  const count = k + (current.outsiders?.surplus ?? 0);
  if (current.waitForCount !== count) {
    reasons.push(
      `the semi-sync wait count is ${current.waitForCount} and must be ${count}`,
    );
  }
  if (!current.waitNoReplica || current.timeoutMs !== semiSyncTimeoutMs) {
    reasons.push(
      "semi-sync could fall back to asynchronous replication and must wait indefinitely",
    );
  }
  return reasons;
}

function mark(facts: ServerFacts, goal: PromoteGoal, marker: GtidSet): Plan {
  if (contains(parse(facts.owned), marker)) return waitForMarker(goal);
  const what = `write the marker of term ${goal.term}, acknowledged by ${goal.k}`;
  return run(...allowSuper(facts, goal), ...emptyTransaction(goal.clusterUuid, goal.term, what));
}

/** A second session that wrote the same GTID would only queue behind the first. */
function waitForMarker(goal: PromoteGoal): Plan {
  const sql = waitForExecuted(`${goal.clusterUuid}:${goal.term}`, waitSliceSeconds);
  const acknowledged = plural(goal.k, "replica acknowledges", "replicas acknowledge");
  const what = `wait until ${acknowledged} the marker of term ${goal.term}`;
  return run(statement(sql, what, { deadline: "wait" }));
}

function makeWritable(facts: ServerFacts, goal: PromoteGoal): Plan {
  return run(...allowSuper(facts, goal), ...admitLogins(facts), readOnlyOff);
}

/**
 * Replicas must be able to log in to acknowledge the marker. read_only still stops ordinary
 * clients, and their XA COMMIT waits for acknowledgements by then.
 */
export function admitLogins({ offlineMode }: ServerFacts): readonly Statement[] {
  if (!offlineMode) return [];
  return [statement("SET GLOBAL offline_mode = OFF", "turn offline_mode off")];
}

function isPromoted(facts: ServerFacts, goal: PromoteGoal): boolean {
  const counts = [goal.k, goal.initialCount ?? goal.k];
  return !facts.superReadOnly && counts.some((k) => semiSyncUnverified(facts, k).length === 0) &&
    whyIneligible(facts, "lead").length === 0 && facts.replication?.receiver !== "running" &&
    facts.replication?.receiver !== "connecting";
}

function lowerMarkersMissing(
  facts: ServerFacts,
  goal: Pick<PromoteGoal, "clusterUuid" | "term">,
): readonly bigint[] {
  if (goal.term <= 1n) return [];
  const all = fromInterval(goal.clusterUuid, { first: 1n, last: goal.term - 1n });
  const numbers: bigint[] = [];
  for (const intervals of subtract(all, parse(facts.executed)).sources.values()) {
    for (const { first, last } of intervals) {
      for (let number = first; number <= last; number++) {
        if (numbers.length === lowerMarkersMax) return numbers;
        numbers.push(number);
      }
    }
  }
  return numbers;
}

/** The killed applier still owns a GTID of another server. STOP REPLICA would block the queue. */
function isRollingBack(facts: ServerFacts): boolean {
  const { replication } = facts;
  return replication?.applier === "running" && replication.receiver === "stopped" &&
    ownsForeignGtid(facts);
}

/** Why a primary cannot stop its writes yet; null if it can. */
export function rollbackRefusal(facts: ServerFacts): string | null {
  return isRollingBack(facts)
    ? "the primary is still rolling back a partly received transaction: wait for that to finish"
    : null;
}

function resetSource(facts: ServerFacts): readonly Statement[] {
  const dialect = dialectOfFacts(facts);
  return [
    threadStatement(facts, "stopReplica"),
    statement(dialect.resetReplicaAll, "reset the old replication source", {
      deadline: "thread",
      ...channelWarning(facts),
    }),
  ];
}
