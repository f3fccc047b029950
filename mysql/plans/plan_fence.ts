/**
 * Closing a server, as decisions over what is seen: the hard fence and the gentle close of a switchover.
 *
 * The order of the fence is what keeps a promise: super_read_only is requested first, and while it is
 * pending no new write commits. Then every client session is killed, so that none is told "committed".
 * Only then semi-sync goes off, which lets the waiting commits end and the request complete. The other way
 * round, unreplicated commits would be acknowledged.
 */
import { plural } from "../../lib/plural.ts";

/** One row of SHOW PROCESSLIST. That statement shows kills, performance_schema does not. */
export interface Session {
  readonly id: number;
  readonly user: string;
  readonly host: string;
  readonly command: string;
}

/** What a fence sees of a session besides. */
export interface FenceSession extends Session {
  readonly state: string;
  /** Its statement. That of a plugin's session, such as one of the X Protocol, has "PLUGIN" in front. */
  readonly info: string;
}

/** One look at a server that is being closed, all read after `superReadOnly`. */
export interface FenceFacts {
  /** `@@super_read_only`: 1 also while the request hangs. Must be read before the sessions are. */
  readonly superReadOnly: boolean;
  readonly readOnly: boolean;
  /** The request of this fence: not sent, hanging, or ended. An ended one that failed counts as "none". */
  readonly request: "none" | "pending" | "completed";
  /** The session that holds the request. */
  readonly requestId?: number;
  readonly sessions: readonly FenceSession[];
  /** True where performance_schema gave that list: it tells neither kills nor sessions of plugins. */
  readonly listLacks?: boolean;
  /** Sessions whose KILL returned, or was answered with "unknown thread" (1094). */
  readonly killedIds: ReadonlySet<number>;
  readonly agentConnectionIds: ReadonlySet<number>;
  readonly semiSyncSourceEnabled: boolean;
  /** GTIDs that sessions hold, without those of replication: not empty while a commit waits. */
  readonly owned: string;
  /** Is one of them a GTID of this server? Others are markers of terms, which every later leader writes too. */
  readonly ownsOwn?: boolean;
  /** How many prepared XA transactions XA RECOVER lists. */
  readonly xaPending: number;
}

/**
 * What becomes of commits that wait for an acknowledgement. released: semi-sync goes off, and they are
 * committed here, which nobody can undo. killed: the server ends with them, and its next start rolls back
 * what was cut off its binary log before.
 */
export type Waiting = "released" | "killed";

/** What a fence remembers from one look to the next. */
export interface FenceMemory {
  /** Sessions of the first list that was read after super_read_only read 1; null before. */
  readonly olderIds: ReadonlySet<number> | null;
  /** Whether the request was seen waiting for the locks that keep new commits out. */
  readonly requestWaits?: boolean;
}

/** One thing a fence does next, in order. */
export type FenceAction =
  /** SHOW PROCESSLIST must come from the server itself; then look again. */
  | { readonly kind: "listFully" }
  /** On a connection of its own, as it may hang. */
  | { readonly kind: "requestSuperReadOnly" }
  | { readonly kind: "kill"; readonly ids: readonly number[] }
  | { readonly kind: "semiSyncOff" }
  /** Nothing to do but look again. */
  | { readonly kind: "wait"; readonly because: string }
  /**
   * Closed, nobody waits: the server's position is true from here on. Where `admitClients` is false, prepared
   * XA transactions wait for somebody: offline_mode must keep clients out until they are resolved.
   */
  | { readonly kind: "done"; readonly admitClients: boolean }
  /** SQL cannot close this server: SIGKILL, and no clients until an operator resolved it. */
  | { readonly kind: "mustKillServer"; readonly because: string };

/** What the fence does next, and what it must remember. */
export interface FenceStep {
  readonly memory: FenceMemory;
  readonly actions: readonly FenceAction[];
}

/** The memory of a fence that has seen nothing. */
export const fenceStart: FenceMemory = { olderIds: null };

/** The next actions of a hard fence. */
export function fence(
  memory: FenceMemory,
  seen: FenceFacts,
  waiting: Waiting = "released",
): FenceStep {
  if (seen.listLacks === true) return { memory: fenceStart, actions: [{ kind: "listFully" }] };
  const clients = clientSessions(seen);
  const requestWaits = waitsForLocks(seen);
  // The request must be ours: another's may be cut off, and its super_read_only would read 0 again.
  const reading = seen.request !== "none" &&
    (seen.superReadOnly || (requestWaits && memory.requestWaits === true));
  const seenIds = memory.olderIds ?? new Set(clients.map(({ id }) => id));
  // Where the reading falls back to 0 new commits may have begun, so the count starts again.
  const olderIds = reading ? seenIds : null;
  const actions: FenceAction[] = [];
  if (seen.request === "none") actions.push({ kind: "requestSuperReadOnly" });
  const living = clients.filter((session) => !isKilled(session, seen));
  if (living.length > 0) actions.push({ kind: "kill", ids: living.map(({ id }) => id) });
  const older = living.filter(({ id }) => olderIds === null || olderIds.has(id));
  if (olderIds !== null && older.length === 0) {
    const staying = clients.filter(({ id }) => olderIds.has(id));
    actions.push(
      stillHearing(staying, seen) ?? leavesCommits(seen, { clients, staying, waiting }) ??
        ending(seen),
    );
  } else if (actions.length === 0) actions.push(waitForReading);
  return { memory: { olderIds, requestWaits }, actions };
}

/**
 * Where read_only was ON before, super_read_only reads OFF until its request is through. The lock that this
 * waits for keeps new writes out as well, but only a list that is read later has everybody who came before.
 */
function waitsForLocks({ request, requestId, sessions }: FenceFacts): boolean {
  return request === "pending" &&
    sessions.some(({ id, state }) => id === requestId && lockState.test(state));
}

const lockState = /^Waiting for (global read|commit) lock/;

/** One thing a planned close does next. */
export type DemoteAction =
  | { readonly kind: "requestSuperReadOnly" }
  | { readonly kind: "wait"; readonly because: string }
  | { readonly kind: "done" }
  /** Run `reopen`: the old leader stays the leader. */
  | { readonly kind: "giveUp"; readonly because: string };

/** What a planned close looks at: it decides about no session. */
export type DemoteFacts = Pick<
  FenceFacts,
  "superReadOnly" | "readOnly" | "request" | "owned" | "xaPending"
>;

/**
 * The next action of a planned close: no write is killed, commits that wait get their acknowledgements, new
 * writes wait behind the request. When it is done, `fence` has nothing left but to throw the clients out.
 */
export function planDemote(seen: DemoteFacts, outOfTime: boolean): DemoteAction {
  if (seen.xaPending > 0) {
    const pending = plural(
      seen.xaPending,
      "prepared XA transaction is",
      "prepared XA transactions are",
    );
    return { kind: "giveUp", because: `${pending} pending` };
  }
  if (isClosed(seen) && seen.owned === "") return { kind: "done" };
  const because = "commits that wait for their acknowledgement hold the close up";
  if (outOfTime) return { kind: "giveUp", because };
  if (seen.request === "none") return { kind: "requestSuperReadOnly" };
  return { kind: "wait", because };
}

/** What a given-up planned close does next. Only before the point of no return. */
export type UndoDemoteAction =
  /** KILL of the connection that holds the request; then look again. */
  | { readonly kind: "killRequest" }
  | { readonly kind: "run"; readonly sql: string }
  | { readonly kind: "done" };

/** Takes a planned close back: first the request that hangs, else it would land after the opening. */
export function planUndoDemote(
  seen: Pick<FenceFacts, "superReadOnly" | "readOnly" | "request">,
): UndoDemoteAction {
  if (seen.request === "pending") return { kind: "killRequest" };
  if (seen.superReadOnly) return { kind: "run", sql: "SET GLOBAL super_read_only = OFF" };
  if (seen.readOnly) return { kind: "run", sql: "SET GLOBAL read_only = OFF" };
  return { kind: "done" };
}

/** The statements of a fence; they have the same words in every version. */
export const fenceSql = {
  requestSuperReadOnly: "SET GLOBAL super_read_only = ON",
  kill: (id: number) => `KILL CONNECTION ${id}`,
  /** Run these two in this order: the reading must be older than the list. */
  look: "SELECT @@GLOBAL.super_read_only AS super_read_only, @@GLOBAL.read_only AS read_only, " +
    "@@GLOBAL.gtid_owned AS gtid_owned, @@GLOBAL.server_uuid AS server_uuid",
  sessions: "SHOW PROCESSLIST",
  listFully: "SET GLOBAL performance_schema_show_processlist = OFF",
  xaRecover: "XA RECOVER",
} as const;

/** Sessions that a client might hear an acknowledgement on. */
export function clientSessions<One extends Session>(
  seen: { readonly sessions: readonly One[]; readonly agentConnectionIds: ReadonlySet<number> },
): readonly One[] {
  return seen.sessions.filter((session) =>
    !isSystem(session) && !session.command.startsWith("Binlog Dump") &&
    !seen.agentConnectionIds.has(session.id)
  );
}

/** Threads of replication and the event scheduler. A client might be called so, but would have a host. */
export function isSystem({ user, host, command }: Session): boolean {
  if (command === "Daemon") return true;
  return user === "system user" && (host === "" || host === "connecting host");
}

/**
 * `@@gtid_owned` without what only the applier holds, which goes on in a closed server. Behind each GTID stands
 * "#" with the session.
 */
export function ownedByClients(owned: string, sessions: readonly Session[]): string {
  const appliers = new Set(sessions.filter(isSystem).map(({ id }) => id));
  const holders = [...owned.matchAll(/#(\d+)/g)].map(([, id]) => Number(id));
  return holders.length > 0 && holders.every((id) => appliers.has(id)) ? "" : owned;
}

function isKilled(session: Session, seen: FenceFacts): boolean {
  return session.command === "Killed" || seen.killedIds.has(session.id);
}

/**
 * A KILL closes the socket of a session, but not that of a plugin: a client over the X Protocol goes on to
 * hear how its statement ended. One that commits waits for its acknowledgement in spite of the KILL, and
 * without semi-sync would hear "committed". Any other statement ends by the KILL.
 */
function stillHearing(older: readonly FenceSession[], seen: FenceFacts): FenceAction | null {
  if (!seen.semiSyncSourceEnabled) return null;
  const working = older.filter(pluginWorks);
  if (working.some(({ state }) => commitState.test(state))) {
    return {
      kind: "mustKillServer",
      because: "a client over the X Protocol waits in a commit, and its KILL does not close its " +
        "connection",
    };
  }
  if (working.length === 0) return null;
  return { kind: "wait", because: "a statement over the X Protocol ends by its KILL" };
}

/** Waiting for its own acknowledgement, or behind a commit that does. */
const commitState = /semi-?sync|commit/i;

function pluginWorks(session: FenceSession): boolean {
  return session.info.startsWith("PLUGIN") && !pluginIdles(session);
}

/** After its KILL it stays in the list for half a second, which is longer than a fence has. */
function pluginIdles({ command, state, info }: FenceSession): boolean {
  return info === "PLUGIN" && (command === "Sleep" || command === "Killed") && state === "";
}

const waitForReading: FenceAction = {
  kind: "wait",
  because: "super_read_only does not read ON yet",
};

/**
 * Without semi-sync what waits is committed here, and this server alone has it: it would never follow again.
 * A killed statement may still get as far as its commit.
 */
function leavesCommits(
  { semiSyncSourceEnabled, ownsOwn = false }: FenceFacts,
  by: {
    readonly clients: readonly FenceSession[];
    readonly staying: readonly FenceSession[];
    readonly waiting: Waiting;
  },
): FenceAction | null {
  if (!semiSyncSourceEnabled || by.waiting === "released") return null;
  if (ownsOwn || by.clients.some(({ state }) => commitState.test(state))) {
    return {
      kind: "mustKillServer",
      because: "commits wait that nobody acknowledged, and only its end lets them be taken back",
    };
  }
  return by.staying.every(pluginIdles)
    ? null
    : { kind: "wait", because: "killed statements end, or wait in their commits" };
}

/** No session that is older than the closed reading can hear an acknowledgement any more. */
function ending(seen: FenceFacts): FenceAction {
  if (seen.semiSyncSourceEnabled && seen.xaPending > 0) {
    return {
      kind: "mustKillServer",
      because: `${plural(seen.xaPending, "prepared XA transaction")} could still be committed, ` +
        "as XA COMMIT ignores super_read_only",
    };
  }
  if (seen.semiSyncSourceEnabled) return { kind: "semiSyncOff" };
  if (isClosed(seen) && seen.owned === "") {
    return { kind: "done", admitClients: seen.xaPending === 0 };
  }
  return { kind: "wait", because: "the last commits end before super_read_only completes" };
}

/** While the request hangs only super_read_only reads ON; read_only follows when it completes. */
function isClosed(seen: Pick<FenceFacts, "request" | "superReadOnly" | "readOnly">): boolean {
  return seen.request === "completed" && seen.superReadOnly && seen.readOnly;
}
