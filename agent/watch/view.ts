/** Facts about the server, reduced to what the protocol needs. Pure: one look in, one view out. */
import { isLaterLog } from "../../mysql/binary_log/name.ts";
import { applierHasFailed, type ServerFacts, unapplied } from "../../mysql/facts/facts.ts";
import { count, type GtidSet } from "../../mysql/gtid.ts";
import { relayLogFile, relayLogLost } from "../../mysql/binary_log/relay_log.ts";
import type { Setting } from "../../mysql/sql/sysvars.ts";
import { whyIneligible } from "../../mysql/eligibility.ts";
import type { Reason } from "../../raft/reason.ts";
import { reasonMessage } from "../../raft/reason_messages.ts";
import {
  type Incarnation,
  LOG_END_MS,
  type Position,
  type RelayLog,
  type ServerView,
} from "../../raft/types.ts";
import type { ServerIdentity } from "../ports.ts";
import { gtidPositions, position } from "../positions.ts";
import type { Unhealthy } from "./poll_failure.ts";

/** The protocol's word for one life of the server. */
export function incarnationOf(identity: ServerIdentity | null): Incarnation | null {
  if (identity === null) return null;
  return { boot: identity.bootId, process: `${identity.pid}/${identity.startTime}` };
}

/** What the agent adds to a look. */
export interface ViewContext {
  readonly incarnation: Incarnation | null;
  /** GTIDs that were born here while this node did not lead. */
  readonly errant: string;
  readonly inStep: boolean;
  /** The receiver still runs, and its source takes no connections. */
  readonly sourceLost: boolean;
  /** Commits have waited for their acknowledgement without any progress. */
  readonly blocked: boolean;
  /** When the look began. */
  readonly at: number;
  /** A reason of the agent's own against leading; null when there is none. */
  readonly unfit: Reason | null;
  /** The view before this one. */
  readonly before: Pick<ServerView, "applying">;
}

/** The view of a server that answered. */
export function viewOf(facts: ServerFacts, context: ViewContext): ServerView {
  const { replication } = facts;
  const reasons = whyIneligible(facts, "stand");
  const left = unapplied(facts);
  return {
    health: context.blocked ? "blocked" : "alive",
    incarnation: context.incarnation,
    held: heldOf(facts, context.errant),
    errant: context.errant !== "",
    origin: facts.serverUuid,
    purged: position(facts.purged),
    open: !facts.superReadOnly,
    writable: acceptsWrites(facts),
    unfit: reasons.length === 0
      ? context.unfit
      : [...reasons, ...(context.unfit === null ? [] : [reasonMessage(context.unfit)])].join("; "),
    receivingFrom: replication?.receiver === "running" && !context.sourceLost
      ? `${replication.sourceHost}:${replication.sourcePort}`
      : null,
    logEnd: facts.binlogEnd === null ? null : `${facts.binlogEnd.file}:${facts.binlogEnd.position}`,
    logEndAt: context.at,
    inStep: context.inStep,
    unapplied: Number(count(left)),
    applying: applyingNow(left, context),
    trouble: null,
    received: position(facts.received),
    relayLog: relayLogOf(facts),
    relayLogLost: relayLogLost(facts),
    startForgot: facts.durability.relayLogRecovery
      ? "relay_log_recovery=ON throws received transactions away"
      : null,
    processRestartForgets: processForgets(facts),
    hostRestartForgets: processForgets(facts) ?? hostForgets(facts),
  };
}

function relayLogOf(facts: ServerFacts): RelayLog | null {
  const file = relayLogFile(facts);
  return file === null ? null : { name: facts.relayLogBase, file };
}

/** Later transactions may be applied before it, so only the first one tells that the applier is held up. */
function applyingNow(left: GtidSet, { before, at }: ViewContext): ServerView["applying"] {
  const [first] = left.sources;
  if (first === undefined) return null;
  const transaction = `${first[0]}:${first[1][0]?.first}`;
  return before.applying?.transaction === transaction
    ? before.applying
    : { transaction, since: at };
}

/** Can clients log in and write here? */
export function acceptsWrites(
  { superReadOnly, readOnly, offlineMode }: Pick<
    ServerFacts,
    "superReadOnly" | "readOnly" | "offlineMode"
  >,
): boolean {
  return !superReadOnly && !readOnly && !offlineMode;
}

/** executed ∪ received, without what is known to be errant. */
export function heldOf(facts: ServerFacts, errant: string): Position {
  const all = gtidPositions.union(position(facts.executed), position(facts.received));
  return errant === "" ? all : gtidPositions.subtract(all, position(errant));
}

/** The view of a server that did not answer, or whose process is gone. */
export function unreachableView(
  before: ServerView,
  health: Unhealthy,
  because: string,
): ServerView {
  return {
    ...before,
    health: health === "slow" ? "hung" : health,
    slow: health === "slow",
    open: false,
    writable: false,
    unfit: because,
    receivingFrom: null,
    logEnd: null,
    inStep: false,
    unapplied: 0,
    applying: null,
    trouble: null,
  };
}

function processForgets(facts: ServerFacts): string | null {
  if (facts.durability.flushLogAtTrxCommit !== 0) return null;
  return "innodb_flush_log_at_trx_commit=0 loses what was applied";
}

function hostForgets(facts: ServerFacts): string | null {
  const { syncRelayLog, syncBinlog, flushLogAtTrxCommit } = facts.durability;
  if (syncRelayLog !== 1) return `sync_relay_log=${syncRelayLog} loses received transactions`;
  // The relay log drops what was applied, so that it may be in no file any more.
  if (syncBinlog !== 1) return `sync_binlog=${syncBinlog} loses what was applied`;
  if (flushLogAtTrxCommit !== 1) {
    return `innodb_flush_log_at_trx_commit=${flushLogAtTrxCommit} loses what was applied`;
  }
  return null;
}

/** What a crash of its host costs a server that follows with these settings; null for nothing. */
export function settingsForget(settings: readonly Setting[]): string | null {
  const loose = settings.find(({ name, value }) =>
    name === "sync_relay_log" && value !== "1" ||
    name === "sync_binlog" && value !== "1" && value !== "DEFAULT"
  );
  return loose === undefined ? null : `slave-sysvars has ${loose.name}=${loose.value}`;
}

/** They are set at the start of replication, which acknowledges before the next look tells of them. */
export function withSettings(view: ServerView, host: string | null): ServerView {
  return { ...view, hostRestartForgets: view.hostRestartForgets ?? host };
}

/** What the question "do commits wait without progress?" remembers from look to look. */
export interface WaitMemory {
  readonly since: number | null;
  readonly executed: string;
}

/** Every commit waits a moment; only this long without a single one getting through counts. */
const blockedMs = 1_000;

/** Has the source half of semi-sync held all commits up for a second? */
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

/** What the question "in step with the leader?" remembers from look to look. */
export interface StepMemory {
  /** Since when the receiver has been seen running against one source, without a gap. */
  readonly runningSince: number | null;
  readonly source: string;
}

/** Where a leader's binary log ended, and when this node heard it. */
export interface LeaderEnd {
  readonly logEnd: string | null;
  readonly heardAt: number;
}

/**
 * In step: the applier works, and the receiver read up to an end of the leader's binary log that was looked up after the
 * receiver had connected. The leader's executed set would not do: it leaves out commits that wait.
 */
export function watchStep(
  memory: StepMemory,
  facts: ServerFacts,
  seen: { readonly at: number; readonly end: LeaderEnd | null },
): { readonly memory: StepMemory; readonly inStep: boolean } {
  const { replication } = facts;
  if (
    replication === null || replication.receiver !== "running" || applierHasFailed(replication)
  ) {
    return { memory: { runningSince: null, source: "" }, inStep: false };
  }
  const source = `${replication.sourceHost}:${replication.sourcePort}`;
  const since = memory.source === source ? memory.runningSince ?? seen.at : seen.at;
  const next: StepMemory = { runningSince: since, source };
  const { end } = seen;
  if (end === null || end.logEnd === null || end.heardAt < since + LOG_END_MS) {
    return { memory: next, inStep: false };
  }
  const read = [replication.sourceLogFile, replication.readSourceLogPosition] as const;
  return { memory: next, inStep: reaches(read, end.logEnd) };
}

/** Is this place of a binary log at its `end`? */
export function reaches(read: readonly [string, number], end: string): boolean {
  const colon = end.lastIndexOf(":");
  const [file, offset] = [end.slice(0, colon), Number(end.slice(colon + 1))];
  if (read[0] === file) return read[1] >= offset;
  return isLaterLog(read[0], file);
}
