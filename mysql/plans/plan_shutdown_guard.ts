/** When a primary needs the sessions of `operations/shutdown_guard.ts`, and where they start. */
import { isLaterLog } from "../binary_log/log_file.ts";
import type { ServerFacts } from "../facts/facts.ts";
import { intersect, isEmpty, parse } from "../gtid.ts";
import { semiSyncTimeoutMs } from "./primary_settings.ts";

export interface GuardPlan {
  readonly sessions: number;
  /**
   * MySQL takes the start of a dump as an acknowledgement of everything before it, so no commit may
   * wait in an earlier file. "" selects the oldest file, which is always safe.
   */
  readonly file: string;
  readonly facts: ServerFacts;
  /** The current binary log file at the poll before `facts`. */
  readonly previousFile: string;
  /** When commits last advanced, or none waited. */
  readonly progressAt: number;
}

/** MySQL counts a dead replica for a while. Commits that wait for this long are the earlier sign. */
const stalledMs = 200;

/** The polls must not overlap, and their client counts must exclude the guard's sessions. */
export function planGuard(
  before: GuardPlan | null,
  facts: ServerFacts,
  at: number,
  expectsLoss = false,
): GuardPlan {
  const { enabled, waitNoReplica, timeoutMs, waitPoint, ...source } = facts.semiSyncSource;
  const lossless = enabled && waitNoReplica && timeoutMs === semiSyncTimeoutMs &&
    waitPoint === "AFTER_SYNC";
  // MySQL listens to a new replica only after a second, unless a session's end wakes it up.
  const stalled = before !== null && source.waitSessions > 0 &&
    before.facts.semiSyncSource.waitSessions > 0 && facts.executed === before.facts.executed &&
    source.clients <= before.facts.semiSyncSource.clients;
  const progressAt = stalled ? before.progressAt : at;
  const atRisk = expectsLoss || source.clients < source.waitForCount ||
    at - progressAt >= stalledMs;
  return {
    sessions: lossless && !facts.readOnly && atRisk ? source.waitForCount : 0,
    file: before === null ? "" : safeFile(before, facts),
    facts,
    previousFile: before?.facts.binlogEnd?.file ?? "",
    progressAt,
  };
}

/** A commit that waits in a file before `previousFile` owns its GTID in both later polls. */
function safeFile(before: GuardPlan, { owned, binlogEnd }: ServerFacts): string {
  const committed = isEmpty(intersect(parse(before.facts.owned), parse(owned)));
  const file = committed && before.previousFile || before.file;
  const wasReset = binlogEnd !== null && isLaterLog(file, binlogEnd.file);
  return wasReset ? "" : file;
}
