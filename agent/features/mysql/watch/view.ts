/** Reduces a poll of the server to the `ServerView` that the Raft core needs. Pure. */
import { countsOfVoters } from "../../../../mysql/replication/acknowledgers.ts";
import { isLaterLog } from "../../../../mysql/binary_log/log_file.ts";
import {
  applierHasFailed,
  type LogPosition,
  ownsForeignGtid,
  type ServerFacts,
  unapplied,
} from "../../../../mysql/facts/facts.ts";
import { count, type GtidSet } from "../../../../mysql/gtid.ts";
import { relayLogFile, relayLogLost } from "../../../../mysql/binary_log/relay_log.ts";
import type { Setting } from "../../../../mysql/sql/sysvars.ts";
import { whyIneligible } from "../../../../mysql/eligibility.ts";
import { delaySecondsOf, describeHolds } from "../../../../mysql/replication/operator_holds.ts";
import type { Cause, Reason } from "../../../../raft/model/reason.ts";
import { reasonMessage } from "../../../../raft/model/reason_messages.ts";
import type { Incarnation, Position, RelayLog } from "../../../../raft/model/types.ts";
import { gtidPositions, position } from "../../../schemas/positions.ts";
import type { Unhealthy } from "./poll_failure.ts";
import { semiSyncTimeoutMs } from "../../../../mysql/plans/primary_settings.ts";
import type { ServerProcess } from "../../../../mysql/server/server_process.ts";
import { LOG_END_MS, type ServerView } from "../../../../raft/model/server_view.ts";

/** The Raft core's identifier for a mysqld process. */
export function incarnationOf(identity: ServerProcess | null): Incarnation | null {
  if (identity === null) return null;
  return { boot: identity.bootId, process: `${identity.pid}/${identity.startTime}` };
}

/** What the agent knows in addition to the poll. */
export interface ViewContext {
  readonly incarnation: Incarnation | null;
  /** GTIDs that originated here while this server was not the primary. */
  readonly errant: string;
  readonly caughtUp: boolean;
  /** The receiver is running, but its source is unreachable. */
  readonly sourceLost: boolean;
  /** Commits have been waiting for acknowledgements without any progress. */
  readonly blocked: boolean;
  /** When the poll began. */
  readonly at: number;
  /** The agent's own reason why the node is ineligible, or null. */
  readonly ineligible: Reason | null;
  /** The previous view. */
  readonly before: Pick<ServerView, "applying" | "sourceUnreachable" | "triedSource">;
}

/** The view of a server that responded. */
export function serverViewOf(facts: ServerFacts, context: ViewContext): ServerView {
  const { replication } = facts;
  const left = unapplied(facts);
  const source = replication && `${replication.sourceHost}:${replication.sourcePort}`;
  const tried = replication?.receiver !== "stopped" || replication.receiverErrorNumber !== 0;
  const { before } = context;
  const wasUnreachable = before.sourceUnreachable === true && before.triedSource === source;
  return {
    health: context.blocked ? "blocked" : "alive",
    incarnation: context.incarnation,
    position: positionFromFacts(facts, context.errant),
    errant: context.errant !== "",
    owned: position(facts.owned),
    origin: facts.serverUuid,
    purged: position(facts.purged),
    superWritable: !facts.superReadOnly,
    writable: acceptsWrites(facts),
    ineligible: ineligibility(facts, context.ineligible),
    receivingFrom: replication?.receiver === "running" && !context.sourceLost ? source : null,
    triedSource: tried ? source : null,
    sourceUnreachable: context.sourceLost || cannotConnect(facts, wasUnreachable),
    logEnd: facts.binlogEnd === null ? null : `${facts.binlogEnd.file}:${facts.binlogEnd.position}`,
    logEndAt: context.at,
    caughtUp: context.caughtUp,
    unapplied: Number(count(left)),
    waitsFor: acknowledgementsAwaited(facts),
    semiSyncClients: countsOfVoters(facts.semiSyncSource).clients,
    binlogClosed: facts.binlogClosed === true,
    applying: applyingNow(left, context),
    inTransaction: ownsForeignGtid(facts),
    healthWarning: null,
    received: position(facts.received),
    relayLog: relayLogOf(facts),
    relayLogLost: relayLogLost(facts),
    relayLogDiscarded: facts.durability.relayLogRecovery
      ? "relay_log_recovery=ON discards received transactions"
      : null,
    processRestartForgets: processForgets(facts),
    hostRestartForgets: processForgets(facts) ?? hostForgets(facts),
  };
}

/** CR_CONN_HOST_ERROR. A failed name lookup or login has another number, and says nothing about the port. */
const connectionFailed = 2003;

/**
 * Whether the receiver cannot open a TCP connection to its source. An attempt without an error may be a
 * slow login, or its packets may be dropped, so the previous result for that source remains.
 */
function cannotConnect({ replication }: ServerFacts, wasUnreachable: boolean): boolean {
  if (replication?.receiver !== "connecting") return false;
  const error = replication.receiverErrorNumber;
  return error === 0 ? wasUnreachable : error === connectionFailed;
}

/** The Raft core recognizes a replica that does not apply by the reason's name; see `raft/data/held.ts`. */
function ineligibility(facts: ServerFacts, own: Reason | null): Cause | null {
  const causes = [...whyIneligible(facts, "stand"), ...own === null ? [] : [own]];
  const [first] = causes;
  if (first === undefined) return null;
  const reason = causes.length === 1 ? first : causes.map(reasonMessage).join("; ");
  if (describeHolds(facts) !== null) return { name: "replication_held", cause: reason };
  const { replication } = facts;
  if (replication !== null && applierHasFailed(replication) && relayLogLost(facts) === null) {
    return { name: "applier_failed", cause: reason };
  }
  // A delay counts as harmless for the failure tolerance, so it must be the only obstacle.
  const seconds = delaySecondsOf(facts);
  return seconds > 0 && causes.length === 1 ? { name: "replica_delayed", seconds } : reason;
}

/** The semi-sync wait count; 0 unless semi-sync is lossless and has no timeout. */
function acknowledgementsAwaited({ semiSyncSource: source }: ServerFacts): number {
  const lossless = source.enabled && source.status && source.waitPoint === "AFTER_SYNC" &&
    source.waitNoReplica && source.timeoutMs === semiSyncTimeoutMs;
  return lossless ? countsOfVoters(source).waitForCount : 0;
}

function relayLogOf(facts: ServerFacts): RelayLog | null {
  const file = relayLogFile(facts);
  return file === null ? null : { name: facts.relayLogBase, file };
}

/**
 * Tracks the first unapplied transaction, because a parallel applier can finish later ones while it
 * is stuck.
 */
function applyingNow(left: GtidSet, { before, at }: ViewContext): ServerView["applying"] {
  const [first] = left.sources;
  if (first === undefined) return null;
  const transaction = `${first[0]}:${first[1][0]?.first}`;
  return before.applying?.transaction === transaction
    ? before.applying
    : { transaction, since: at };
}

/** Whether clients can log in and write. */
export function acceptsWrites(
  { superReadOnly, readOnly, offlineMode }: Pick<
    ServerFacts,
    "superReadOnly" | "readOnly" | "offlineMode"
  >,
): boolean {
  return !superReadOnly && !readOnly && !offlineMode;
}

/** Executed and received transactions, without known errant ones. */
export function positionFromFacts(facts: ServerFacts, errant: string): Position {
  const all = gtidPositions.union(position(facts.executed), position(facts.received));
  return errant === "" ? all : gtidPositions.subtract(all, position(errant));
}

/** The view of a server that did not respond or is not running. */
export function unreachableView(
  before: ServerView,
  health: Unhealthy,
  reason: ServerView["ineligible"],
): ServerView {
  return {
    ...before,
    health: health === "slow" || health === "shuttingDown" ? "hung" : health,
    shuttingDown: health === "shuttingDown",
    slow: health === "slow",
    superWritable: false,
    writable: false,
    ineligible: reason,
    receivingFrom: null,
    logEnd: null,
    caughtUp: false,
    unapplied: 0,
    waitsFor: 0,
    binlogClosed: false,
    applying: null,
    healthWarning: null,
  };
}

function processForgets(facts: ServerFacts): string | null {
  if (facts.durability.flushLogAtTrxCommit !== 0) return null;
  return "innodb_flush_log_at_trx_commit=0 loses applied transactions";
}

function hostForgets(facts: ServerFacts): string | null {
  const { syncRelayLog, syncBinlog, flushLogAtTrxCommit } = facts.durability;
  if (syncRelayLog !== 1) return `sync_relay_log=${syncRelayLog} loses received transactions`;
  // Applied transactions are purged from the relay log, so they may then be in no file.
  if (syncBinlog !== 1) return `sync_binlog=${syncBinlog} loses applied transactions`;
  if (flushLogAtTrxCommit !== 1) {
    return `innodb_flush_log_at_trx_commit=${flushLogAtTrxCommit} loses applied transactions`;
  }
  return null;
}

/** Why a host crash would lose transactions on a replica with these settings, or null. */
function settingsForget(settings: readonly Setting[]): string | null {
  const loose = settings.find(({ name, value }) =>
    name === "sync_relay_log" && value !== "1" ||
    name === "sync_binlog" && value !== "1" && value !== "DEFAULT"
  );
  return loose === undefined ? null : `slave-sysvars has ${loose.name}=${loose.value}`;
}

/** What other parts of the agent conclude from a poll. */
export type Assessments = Pick<
  ServerView,
  | "acknowledged"
  | "unacknowledged"
  | "crashing"
  | "errant"
  | "errants"
  | "healthWarning"
  | "reachable"
  | "vipDownSince"
  | "objectsDiffer"
  | "unrouted"
  | "suspect"
  | "startedEmpty"
  | "unlogged"
  | "comparing"
  | "unappliedMs"
  | "unmanagedAcknowledger"
>;

/**
 * The view as the Raft core receives it. The configured replica settings take effect when
 * replication starts, before a poll can show them.
 */
export function completeView(
  view: ServerView,
  replicaSettings: readonly Setting[],
  assessments: Assessments,
): ServerView {
  const hostRestartForgets = view.hostRestartForgets ?? settingsForget(replicaSettings);
  const { unacknowledged } = assessments;
  return {
    ...view,
    ...assessments,
    hostRestartForgets,
    ...unacknowledged && { waitsFor: 0 },
    ...unacknowledged?.continues &&
      { ineligible: view.ineligible ?? { name: "commits_unacknowledged" } },
  };
}

/** State kept between polls to detect blocked commits. */
export interface WaitMemory {
  readonly since: number | null;
  readonly executed: string;
}

/** Every commit waits briefly. Commits count as blocked only if none completes for this long. */
export const blockedMs = 1_000;

/** Whether semi-sync has blocked all commits for a second. */
export function watchWaiting(
  memory: WaitMemory,
  facts: ServerFacts,
  at: number,
): { readonly memory: WaitMemory; readonly blocked: boolean } {
  const { executed, semiSyncSource } = facts;
  if (semiSyncSource.waitSessions === 0) {
    return { memory: { since: null, executed }, blocked: false };
  }
  const since = memory.since === null || memory.executed !== executed ? at : memory.since;
  return { memory: { since, executed }, blocked: at - since >= blockedMs };
}

/** State kept between polls to decide whether the replica has caught up. */
export interface CatchUpMemory {
  /** Since when the receiver has been running continuously against one source. */
  readonly runningSince: number | null;
  readonly source: string;
}

/** The end of the primary's binary log, and when this node heard of it. */
export interface LeaderEnd {
  readonly logEnd: string | null;
  readonly heardAt: number;
}

/**
 * A replica has caught up if its applier works and its receiver has reached an end of the primary's
 * binary log that was read after the receiver connected. The primary's executed GTID set cannot be
 * used, because it omits waiting commits.
 */
export function watchCatchUp(
  memory: CatchUpMemory,
  facts: ServerFacts,
  poll: { readonly at: number; readonly end: LeaderEnd | null },
): { readonly memory: CatchUpMemory; readonly caughtUp: boolean } {
  const { replication } = facts;
  if (
    replication === null || replication.receiver !== "running" || applierHasFailed(replication)
  ) {
    return { memory: { runningSince: null, source: "" }, caughtUp: false };
  }
  const source = `${replication.sourceHost}:${replication.sourcePort}`;
  const since = memory.source === source ? memory.runningSince ?? poll.at : poll.at;
  const next: CatchUpMemory = { runningSince: since, source };
  const { end } = poll;
  if (end === null || end.logEnd === null || end.heardAt < since + LOG_END_MS) {
    return { memory: next, caughtUp: false };
  }
  return { memory: next, caughtUp: reaches(replication.read, end.logEnd) };
}

/** Whether a binary log position is at or after `end`. */
export function reaches(read: LogPosition, end: string): boolean {
  const colon = end.lastIndexOf(":");
  const file = end.slice(0, colon);
  const offset = Number(end.slice(colon + 1));
  if (read.file === file) return read.position >= offset;
  return isLaterLog(read.file, file);
}
