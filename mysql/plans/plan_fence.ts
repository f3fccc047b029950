/**
 * The decisions of a fence, which makes a primary read-only without confirming any unreplicated
 * commit.
 *
 * A fence is safe because of its order. It first requests super_read_only, which blocks new commits
 * while pending. It then kills every client session, so that none can receive a commit
 * confirmation. Only then does it turn semi-sync off, which releases the waiting commits and lets
 * the request complete. In any other order, unreplicated commits would be confirmed to clients.
 */
import { plural } from "../../lib/text.ts";
import { integer, type Row, text } from "../sql/rows.ts";

/** One row of SHOW PROCESSLIST, which unlike performance_schema shows killed sessions. */
export interface Session {
  readonly id: number;
  readonly user: string;
  readonly host: string;
  readonly command: string;
}

/** A row of SHOW PROCESSLIST. */
export function sessionOf(row: Row): Session {
  return {
    id: integer(row, "Id"),
    user: text(row, "User", ""),
    host: text(row, "Host", ""),
    command: text(row, "Command", ""),
  };
}

/** The additional columns that a fence needs. */
export interface FenceSession extends Session {
  readonly state: string;
  /**
   * The current statement. For a plugin session, such as the X Protocol's, it starts with "PLUGIN".
   */
  readonly info: string;
}

export function fenceSessionOf(row: Row): FenceSession {
  return { ...sessionOf(row), state: text(row, "State", ""), info: text(row, "Info", "") };
}

/** One poll of a server being fenced. Everything else is read after `superReadOnly`. */
export interface FenceFacts {
  /** `@@super_read_only`, which already reads 1 while the request is pending. */
  readonly superReadOnly: boolean;
  readonly readOnly: boolean;
  /** The state of this fence's SET super_read_only. A failed request counts as "none". */
  readonly request: "none" | "pending" | "completed";
  /** The session that runs the request. */
  readonly requestId?: number;
  readonly sessions: readonly FenceSession[];
  /** The list came from performance_schema, so it omits kills and plugin sessions. */
  readonly listIncomplete?: boolean;
  /** Sessions whose KILL returned, or was answered with "unknown thread" (1094). */
  readonly killedIds: ReadonlySet<number>;
  readonly agentConnectionIds: ReadonlySet<number>;
  readonly semiSyncSourceEnabled: boolean;
  /** `gtid_owned` without the applier's GTIDs. Not empty while a commit is waiting. */
  readonly owned: string;
  /**
   * One of them originated here. The others are term markers, which every later primary writes too.
   */
  readonly hasLocalCommit?: boolean;
  /** How many prepared XA transactions XA RECOVER lists. */
  readonly xaPending: number;
  /** The server was not a primary, and its applier is in a transaction that need not be waited for. */
  readonly applierBusy?: boolean;
}

/**
 * What happens to commits that wait for an acknowledgement. "released": semi-sync is turned off and
 * they commit locally, which is irreversible. "killed": the server is killed, so that they can be
 * rewound from the binary log and rolled back at the next start.
 */
export type Waiting = "released" | "killed";

/**
 * How far a fence has come. "writesBlocked": no new commit can start. "sessionsClosed": in addition,
 * super_read_only has taken effect, and no client can receive the result of an earlier commit.
 */
export type FenceStage = "started" | "writesBlocked" | "sessionsClosed";

/** The state that a fence carries between polls. */
export interface FenceMemory {
  /** The client sessions in the first list after super_read_only read 1; null before that. */
  readonly olderIds: ReadonlySet<number> | null;
  /** The request was seen waiting for the locks that block new commits. */
  readonly requestWaits?: boolean;
  /** A session was turning read_only or super_read_only off. */
  readonly reopens?: boolean;
}

export type FenceAction =
  /** Switch SHOW PROCESSLIST to the thread manager's complete list, then poll again. */
  | { readonly kind: "listFully" }
  /** On a separate connection, because it may block. */
  | { readonly kind: "requestSuperReadOnly" }
  | { readonly kind: "kill"; readonly ids: readonly number[] }
  | { readonly kind: "semiSyncOff" }
  /** Poll again. */
  | { readonly kind: "wait"; readonly reason: string }
  /**
   * The server is read-only with no waiting commit, so its GTID set is final. If `admitClients` is
   * false, prepared XA transactions exist, and offline_mode must keep clients out until they are
   * resolved. On a replica, the request may still be pending; see `waitsOnlyForApplier`.
   */
  | { readonly kind: "done"; readonly admitClients: boolean }
  /** SQL cannot fence this server safely. */
  | { readonly kind: "unsafe"; readonly reason: string };

/** The next actions, in order, and the new memory. */
export interface FenceStep {
  readonly memory: FenceMemory;
  readonly actions: readonly FenceAction[];
}

/** A new list after this many, so that blocked writers do not wait behind thousands of idle sessions. */
const idleKillsMax = 100;

/** The initial memory. */
export const fenceStart: FenceMemory = { olderIds: null };

/** The next actions of a hard fence. */
export function fence(
  memory: FenceMemory,
  facts: FenceFacts,
  waiting: Waiting = "released",
): FenceStep {
  if (facts.listIncomplete === true) {
    return { memory: fenceStart, actions: [{ kind: "listFully" }] };
  }
  const clients = clientSessions(facts);
  const requestWaits = waitsForLocks(facts);
  // Such a statement can complete despite a KILL, also between the reading of the flags and the list.
  const reopens = clients.some(({ info }) => makesWritable.test(info));
  // The request must be this fence's own: another session's could be killed, resetting
  // super_read_only.
  const writesBlocked = facts.request !== "none" && !reopens && memory.reopens !== true &&
    (facts.superReadOnly || (requestWaits && memory.requestWaits === true));
  const seenIds = memory.olderIds ?? new Set(clients.map(({ id }) => id));
  // If the variable falls back to 0, new commits may have started, so the list is taken again.
  const olderIds = writesBlocked ? seenIds : null;
  const actions: FenceAction[] = [];
  const undone = facts.request === "completed" && !facts.superReadOnly;
  if (facts.request === "none" || undone) actions.push({ kind: "requestSuperReadOnly" });
  const living = clients.filter((session) => !isKilled(session, facts));
  const next = olderIds === null || living.some(({ id }) => olderIds.has(id))
    ? null
    : afterKills(facts, clients.filter(({ id }) => olderIds.has(id)), waiting);
  // Operators must be able to log in during a long rollback. If the request is killed meanwhile, only
  // semi-sync keeps those sessions from committing.
  const admits = next?.kind === "wait" && facts.semiSyncSourceEnabled;
  const unwanted = admits ? living.filter(({ state }) => lockState.test(state)) : living;
  if (unwanted.length > 0) {
    // Running statements go first, because they may be what slows the server down.
    const idle = unwanted.filter(isIdle).map(({ id }) => id).sort((one, other) => one - other);
    const running = unwanted.filter((session) => !isIdle(session)).map(({ id }) => id);
    actions.push({
      kind: "kill",
      ids: [...running, ...next === null ? idle.slice(0, idleKillsMax) : idle],
    });
  }
  if (next !== null || actions.length === 0) actions.push(next ?? waitForReadOnly);
  return { memory: { olderIds, requestWaits, reopens }, actions };
}

/** `memory` is the result of `fence` for the same poll. */
export function stageOf({ olderIds }: FenceMemory, facts: FenceFacts): FenceStage {
  if (olderIds === null) return "started";
  const mayConfirm = (session: FenceSession) =>
    olderIds.has(session.id) && (!isKilled(session, facts) || isBusyPlugin(session));
  // A shutdown cancels a pending request.
  return !isReadOnly(facts) || facts.xaPending > 0 || facts.sessions.some(mayConfirm)
    ? "writesBlocked"
    : "sessionsClosed";
}

/** `older` are the killed sessions from before super_read_only that have not ended yet. */
function afterKills(facts: FenceFacts, older: readonly FenceSession[], waiting: Waiting) {
  const releases = waiting === "released" && facts.owned !== "";
  const keepsSemiSync = facts.semiSyncSourceEnabled && !releases;
  if (older.length === 0 && waitsOnlyForApplier(facts)) {
    return { kind: "done", admitClients: facts.xaPending === 0 } as const;
  }
  return xProtocolAction(older, facts) ??
    (keepsSemiSync ? rewindAction(older, facts, waiting) : null) ??
    finalAction(facts);
}

/** The pending request keeps new sessions from writing, and the applier may never finish without a vote. */
function waitsOnlyForApplier(facts: FenceFacts): boolean {
  return facts.applierBusy === true && waitsForLocks(facts) && facts.owned === "" &&
    !facts.semiSyncSourceEnabled;
}

/**
 * With replica_preserve_commit_order, one worker can hold the commit lock while it waits for another,
 * which waits behind the request. MySQL detects that deadlock only from 8.0.23 on.
 */
export function isDeadlockedWithApplier(
  sessions: readonly FenceSession[],
  requestId: number,
): boolean {
  const request = sessions.find(({ id }) => id === requestId);
  return request?.state === "Waiting for commit lock" && hasBlockedWorker(sessions) &&
    sessions.some(({ state }) => state === "Waiting for preceding transaction to commit");
}

/** Whether a worker of the applier waits behind a pending request. */
export function hasBlockedWorker(sessions: readonly FenceSession[]): boolean {
  return sessions.some((session) => isSystem(session) && lockState.test(session.state));
}

/** The client sessions whose writes wait behind a pending request. */
export function blockedWriters(
  facts: Pick<FenceFacts, "sessions" | "agentConnectionIds">,
): readonly number[] {
  return clientSessions(facts).filter(({ state }) => lockState.test(state)).map(({ id }) => id);
}

function isIdle({ command }: Session): boolean {
  return command === "Sleep";
}

/**
 * If read_only was already ON, super_read_only reads OFF until the request completes. The lock that
 * the request waits for also blocks new writes, but only a later list is sure to contain all
 * earlier sessions.
 */
function waitsForLocks({ request, requestId, sessions }: FenceFacts): boolean {
  return request === "pending" &&
    sessions.some(({ id, state }) => id === requestId && lockState.test(state));
}

/** Such as `SET GLOBAL super_read_only = OFF`. */
const makesWritable = /^SET\b.*\b(super_)?read_only *= *(OFF|0)/i;
const lockState = /^Waiting for (global read|commit) lock/;

/** The statements of a fence, identical in every version. */
export const fenceSql = {
  /**
   * The first assignment normally sets both. It does nothing on a server that has turned read_only off
   * during its start: that one accepts writes, although super_read_only reads ON.
   */
  requestSuperReadOnly: "SET GLOBAL super_read_only = ON, GLOBAL read_only = ON",
  kill: (id: number) => `KILL CONNECTION ${id}`,
  /** Must run before `sessions`. */
  look: "SELECT @@GLOBAL.super_read_only AS super_read_only, @@GLOBAL.read_only AS read_only, " +
    "@@GLOBAL.gtid_owned AS gtid_owned, @@GLOBAL.server_uuid AS server_uuid",
  sessions: "SHOW PROCESSLIST",
  listFully: "SET GLOBAL performance_schema_show_processlist = OFF",
  xaRecover: "XA RECOVER",
} as const;

/** The sessions on which a client could receive a commit confirmation. */
export function clientSessions<One extends Session>(
  facts: { readonly sessions: readonly One[]; readonly agentConnectionIds: ReadonlySet<number> },
): readonly One[] {
  return facts.sessions.filter((session) =>
    !isSystem(session) && !session.command.startsWith("Binlog Dump") &&
    !facts.agentConnectionIds.has(session.id)
  );
}

/** Replication threads and the event scheduler. A client named "system user" would have a host. */
export function isSystem({ user, host, command }: Session): boolean {
  if (command === "Daemon") return true;
  return user === "system user" && (host === "" || host === "connecting host");
}

/**
 * `@@gtid_owned`, or "" if only appliers own GTIDs, since they keep running on a read-only server.
 * Each GTID is followed by "#" and the session ID.
 */
export function ownedByClients(owned: string, sessions: readonly Session[]): string {
  const appliers = new Set(sessions.filter(isSystem).map(({ id }) => id));
  const holders = ownersOf(owned);
  return holders.length > 0 && holders.every((id) => appliers.has(id)) ? "" : owned;
}

function ownersOf(owned: string): readonly number[] {
  return [...owned.matchAll(/#(\d+)/g)].map(([, id]) => Number(id));
}

function isKilled(session: Session, facts: FenceFacts): boolean {
  return session.command === "Killed" || facts.killedIds.has(session.id);
}

/**
 * KILL closes a normal session's socket, but an X Protocol client still receives its statement's
 * result. A commit keeps waiting for its acknowledgement despite the KILL, and would be confirmed
 * once semi-sync is off. Any other statement is aborted by the KILL.
 */
function xProtocolAction(older: readonly FenceSession[], facts: FenceFacts): FenceAction | null {
  if (!facts.semiSyncSourceEnabled) return null;
  const working = older.filter(isBusyPlugin);
  if (working.some(({ state }) => commitState.test(state))) {
    return {
      kind: "unsafe",
      reason: "an X Protocol client is waiting in a commit, and KILL does not close its connection",
    };
  }
  if (working.length === 0) return null;
  return { kind: "wait", reason: "a killed X Protocol statement is still running" };
}

/** Waiting for its own acknowledgement, or behind a commit that does. */
const commitState = /semi-?sync|commit/i;

function isBusyPlugin(session: FenceSession): boolean {
  return session.info.startsWith("PLUGIN") && !isIdlePlugin(session);
}

/** An idle plugin session stays listed for 0.5 s after its KILL. */
function isIdlePlugin({ command, state, info }: FenceSession): boolean {
  return info === "PLUGIN" && (command === "Sleep" || command === "Killed") && state === "";
}

const waitForReadOnly: FenceAction = {
  kind: "wait",
  reason: "super_read_only is not ON yet",
};

/**
 * With semi-sync off, waiting commits would become errant transactions and the server could not
 * rejoin without a rebuild. A killed statement may still reach its commit.
 */
function rewindAction(
  older: readonly FenceSession[],
  facts: FenceFacts,
  waiting: Waiting,
): FenceAction | null {
  // On a standby, the applier of the upstream channel commits in place of clients. Any other session
  // that waits under read_only, without a GTID of this server, is writing a term marker.
  const waits = (session: FenceSession) =>
    /semi-?sync/i.test(session.state) && (isSystem(session) || !facts.readOnly);
  if (facts.hasLocalCommit === true || facts.sessions.some(waits)) {
    if (waiting === "released") return null;
    return {
      kind: "unsafe",
      reason:
        "unacknowledged commits are waiting, and they can be rewound only if mysqld is killed",
    };
  }
  // Once super_read_only has taken effect, they can only roll back.
  if (isReadOnly(facts) && facts.owned === "") return null;
  const markers = facts.readOnly ? ownersOf(facts.owned) : [];
  const running =
    older.filter((session) => !isIdlePlugin(session) && !markers.includes(session.id)).length;
  if (running === 0) return null;
  const sessions = plural(running, "killed session is", "killed sessions are");
  return { kind: "wait", reason: `${sessions} rolling back` };
}

/** The last steps, once no session from before super_read_only can receive a confirmation. */
function finalAction(facts: FenceFacts): FenceAction {
  if (facts.semiSyncSourceEnabled && facts.xaPending > 0) {
    return {
      kind: "unsafe",
      reason: `${plural(facts.xaPending, "prepared XA transaction")} could still be committed, ` +
        "because XA COMMIT ignores super_read_only",
    };
  }
  if (facts.semiSyncSourceEnabled) return { kind: "semiSyncOff" };
  if (isReadOnly(facts) && facts.owned === "") {
    return { kind: "done", admitClients: facts.xaPending === 0 };
  }
  return { kind: "wait", reason: "super_read_only is waiting for the last commits or rollbacks" };
}

/** While the request is pending only super_read_only reads ON; read_only follows on completion. */
function isReadOnly(
  facts: Pick<FenceFacts, "request" | "superReadOnly" | "readOnly">,
): boolean {
  return facts.request === "completed" && facts.superReadOnly && facts.readOnly;
}

/** The next action of a switchover's demotion. */
export type DemoteAction =
  | { readonly kind: "requestSuperReadOnly" }
  | { readonly kind: "wait"; readonly reason: string }
  | { readonly kind: "done" }
  /** Run `planUndoDemote`; the primary stays the primary. */
  | { readonly kind: "giveUp"; readonly reason: string };

/** A demotion kills no session, so it needs no session list. */
export type DemoteFacts = Pick<
  FenceFacts,
  "superReadOnly" | "readOnly" | "request" | "owned" | "xaPending"
>;

/**
 * The decisions for the graceful demotion in a switchover, and for undoing it.
 *
 * The next action of a demotion. No write is killed: waiting commits get their acknowledgements,
 * and new writes block behind the request. A following `fence` then only has to disconnect the
 * clients.
 */
export function planDemote(facts: DemoteFacts, outOfTime: boolean): DemoteAction {
  if (facts.xaPending > 0) return { kind: "giveUp", reason: xaPendingReason(facts.xaPending) };
  if (isReadOnly(facts) && facts.owned === "") return { kind: "done" };
  const reason = facts.owned === ""
    ? "SET super_read_only has not completed"
    : "commits have not completed";
  if (outOfTime) return { kind: "giveUp", reason };
  if (facts.request === "none") return { kind: "requestSuperReadOnly" };
  return { kind: "wait", reason };
}

export function xaPendingReason(count: number): string {
  return `${plural(count, "prepared XA transaction is", "prepared XA transactions are")} pending`;
}

/** The next action for undoing a demotion. Allowed only before leadership is transferred. */
export type UndoDemoteAction =
  /** Kill the session that runs the request, then poll again. */
  | { readonly kind: "killRequest" }
  | { readonly kind: "run"; readonly sql: string }
  | { readonly kind: "done" };

/**
 * Kills a pending request first; otherwise it could take effect after the server is writable again.
 */
export function planUndoDemote(
  facts: Pick<FenceFacts, "superReadOnly" | "readOnly" | "request">,
): UndoDemoteAction {
  if (facts.request === "pending") return { kind: "killRequest" };
  if (facts.superReadOnly) return { kind: "run", sql: "SET GLOBAL super_read_only = OFF" };
  if (facts.readOnly) return { kind: "run", sql: "SET GLOBAL read_only = OFF" };
  return { kind: "done" };
}
