/**
 * MySQL counts an acknowledgement from any semi-sync session, but an election sees only the voters. The
 * primary therefore waits for one more acknowledgement for each _outsider_: a session that is not a voter's own.
 *
 * MySQL keeps the last acknowledgement of a session that has ended. The count falls only when the voters
 * have every commit that was waiting then, because a lower count would confirm those at once.
 */
import { serversOf } from "../model/quorum.ts";
import type { ServerView } from "../model/server_view.ts";
import type { Leader } from "../model/state.ts";
import {
  type Config,
  EMPTY_POSITION,
  type Millis,
  type NodeId,
  type Position,
} from "../model/types.ts";
import { connected, hasAnswered, isCaughtUp, replicates } from "../roles/peer_status.ts";

/** A semi-sync dump session of the primary. */
export interface Dump {
  readonly id: number;
  readonly user: string;
  readonly host: string;
  /** "" if the replica did not announce one. */
  readonly serverUuid: string;
  /** The member whose replication account it uses. */
  readonly accountOf: NodeId | null;
  /** It has not been sent the whole binary log. */
  readonly isBehind: boolean;
}

export interface PrimaryPoll {
  readonly begunAt: Millis;
  /** The acknowledgements that a commit needs from voters. */
  readonly k: number;
  /** The server's wait count; 0 while semi-sync is off. */
  readonly waitForCount: number;
  readonly executed: Position;
  readonly owned: Position;
  readonly commitsWait: boolean;
}

/** The commits that were in the binary log at `since`, and whether `k` voters have received them. */
interface Backlog {
  readonly since: Millis;
  /** Null until a poll has begun after `since`. */
  readonly owned: Position | null;
  readonly caughtUpSince: Millis | null;
  readonly isReceived: boolean;
}

interface Session extends Dump {
  readonly since: Millis;
  /** "presumed": it looks like a voter's, who has not confirmed it. "lagging": an outsider that is not counted. */
  readonly kind: "own" | "presumed" | "outsider" | "lagging";
}

export interface Outsiders {
  readonly sessions: readonly Session[];
  /** Outsiders that have left, but whose acknowledgements may still count. */
  readonly departed: readonly { readonly key: string; readonly backlog: Backlog }[];
  /** Commits wait, and `executed` has not grown. */
  readonly stall: { readonly executed: Position; readonly backlog: Backlog } | null;
  /** The logins of outsiders that have delayed commits. */
  readonly slow: readonly string[];
  /** The logins of sessions that have passed for a voter's. */
  readonly clones: readonly string[];
}

/** The periods, in election timeouts. */
const periods = {
  /** Until a voter's reply shows its new connection. */
  report: 2 / 3,
  /** How long commits that the voters have may wait for an outsider. */
  stall: 1 / 3,
  /** Voters that have been caught up for this long have the whole binary log from before. */
  caughtUp: 4,
};

/** Twice the usual interval of the polls. */
const latePollMs = 500;

/** At the start of a leadership. The previous agent may have raised the count for sessions that have ended. */
export function firstOutsiders({ waitForCount, k, begunAt }: PrimaryPoll): Outsiders {
  const backlog = backlogAt(begunAt);
  const departed = Array.from({ length: Math.max(0, waitForCount - k) }, () => ({
    key: inherited,
    backlog,
  }));
  return { sessions: [], departed, stall: null, slow: [], clones: [] };
}

const inherited = "";

/** How many acknowledgements commits wait for in addition to `k`. */
export function surplusOf({ sessions, departed }: Outsiders): number {
  return countedKeys(sessions).size + departed.length;
}

/** Whether the sessions can change in a way that neither the server's count nor the replies show. */
export function isUndecided({ sessions }: Outsiders): boolean {
  return sessions.some(({ kind }) => kind !== "own");
}

export function isOutsider({ kind }: Pick<Session, "kind">): boolean {
  return kind === "outsider" || kind === "lagging";
}

/** Takes a list of the sessions that was read before `at`. */
export function withDumps(
  config: Config,
  state: Leader,
  memory: Outsiders,
  { dumps, at }: { readonly dumps: readonly Dump[]; readonly at: Millis },
): Outsiders {
  const sessions = dumps.map((dump): Session => {
    const before = memory.sessions.find(({ id }) => id === dump.id);
    const session = { kind: "presumed", since: at, ...before, ...dump } as const;
    const id = voterOf(config, state, dump, dumps);
    const kind = id === undefined
      ? "outsider"
      : claimOf(config, state, memory, session, { id, at });
    const isNew = before?.kind !== "outsider";
    const lags = kind === "outsider" && isNew && isFarBehind(memory, dump);
    return { ...session, kind: lags ? "lagging" : kind };
  });
  const present = countedKeys(sessions);
  const had = countedKeys(memory.sessions);
  const left = [...had.difference(present)].map((key) => ({ key, backlog: backlogAt(at) }));
  // Each new outsider stands for one that the previous agent has counted.
  const known = memory.departed.filter(({ key }) => key !== inherited && !present.has(key));
  const unknown = memory.departed.filter(({ key }) => key === inherited)
    .slice(present.difference(had).size);
  const posing = sessions.filter((one) => isOutsider(one) && voterOf(config, state, one, dumps));
  const clones = [...new Set([...memory.clones, ...posing.map(loginOf)])];
  return { ...memory, sessions, departed: [...unknown, ...known, ...left], clones };
}

/** The voter whose server this session appears to be. MySQL keeps one session for each server_uuid. */
function voterOf(
  config: Config,
  { durable: { membership }, replies }: Leader,
  dump: Dump,
  all: readonly Dump[],
): NodeId | undefined {
  return (membership === null ? [] : serversOf(membership)).find((id) => {
    if (id === config.id || id === membership?.newVoter) return false;
    const newest = all.filter(({ accountOf }) => accountOf === id)
      .toSorted((one, other) => other.id - one.id)[0];
    const origin = replies[id]?.origin;
    if (origin !== undefined) return dump.serverUuid === origin;
    return dump.accountOf === id && dump.serverUuid === newest?.serverUuid;
  });
}

/** A clone has the account and the server_uuid of a voter, so only that voter's reply can tell them apart. */
function claimOf(
  config: Config,
  state: Leader,
  { clones }: Outsiders,
  session: Session,
  voter: { readonly id: NodeId; readonly at: Millis },
): Session["kind"] {
  // A session that the voter has lost since then acknowledges nothing.
  if (session.kind === "own") return "own";
  const reply = state.replies[voter.id];
  if (!reply) return "presumed";
  // A poll from before the session began says nothing about it.
  if (reply.pollAgeMs !== undefined && reply.sentAt - reply.pollAgeMs < session.since) {
    return session.kind === "outsider" ? "outsider" : "presumed";
  }
  const denies = !replicates(config, state, voter.id);
  // A reply without an age can be that of a poll up to `latePollMs` old.
  const reportMs = Math.max(periods.report * config.electionMs, latePollMs);
  if (reply.sentAt >= session.since + reportMs) return denies ? "outsider" : "own";
  const isKnown = clones.includes(loginOf(session)) && hasAnswered(config, state, voter);
  return denies && isKnown ? "outsider" : "presumed";
}

/** For a voter's reply. A slow server soon counts as hung, which ends the doubt; a refused login does not. */
export function pollAgeField(
  { health, logEndAt }: ServerView,
  at: Millis,
): { readonly pollAgeMs?: Millis } {
  // An agent that cannot log in knows nothing about its server, which may still replicate.
  if (health === "unknown") return { pollAgeMs: Number.MAX_SAFE_INTEGER };
  const pollAgeMs = Math.round(at - logEndAt);
  const isLate = Number.isFinite(pollAgeMs) && pollAgeMs >= latePollMs;
  return health === "alive" && isLate ? { pollAgeMs } : {};
}

/**
 * An outsider that has delayed commits reconnects at once, and would delay them until it has caught up.
 * It cannot acknowledge before that, unless the commits wait for the voters too.
 */
function isFarBehind({ slow, stall }: Outsiders, dump: Dump): boolean {
  const waitsForVoters = stall !== null && stall.backlog.owned !== null &&
    !stall.backlog.isReceived;
  return dump.isBehind && slow.includes(loginOf(dump)) && !waitsForVoters;
}

/** Takes a poll. Returns the sessions to end, because only they keep commits waiting. */
export function withPoll(
  config: Config,
  state: Leader,
  memory: Outsiders,
  poll: PrimaryPoll,
): readonly [Outsiders, readonly Dump[]] {
  const { executed, begunAt: at } = poll;
  const departed = memory.departed
    .map(({ key, backlog }) => ({ key, backlog: progress(config, state, backlog, poll) }))
    .filter(({ backlog }) => !backlog.isReceived);
  if (!poll.commitsWait) return [{ ...memory, departed, stall: null }, []];
  const backlog = memory.stall?.executed === executed
    ? progress(config, state, memory.stall.backlog, poll)
    : backlogAt(at);
  const isDue = backlog.isReceived && at - backlog.since >= periods.stall * config.electionMs;
  const ended = isDue ? memory.sessions.filter(({ kind }) => kind === "outsider") : [];
  const stall = { executed, backlog: ended.length > 0 ? { ...backlog, since: at } : backlog };
  const slow = [...new Set([...memory.slow, ...ended.map(loginOf)])];
  return [{ ...memory, departed, stall, slow }, ended];
}

function backlogAt(since: Millis): Backlog {
  return { since, owned: null, caughtUpSince: null, isReceived: false };
}

function progress(config: Config, state: Leader, backlog: Backlog, poll: PrimaryPoll): Backlog {
  const { contains, subtract } = config.positions;
  const { begunAt: at, k } = poll;
  if (backlog.isReceived || at <= backlog.since) return backlog;
  const owned = backlog.owned ?? poll.owned;
  const waiting = subtract(owned, poll.executed);
  const voters = connected(config, state, at);
  const having = voters.filter((id) => contains(state.replies[id]!.position, waiting));
  // A standby's applier also owns GTIDs that are not in the binary log yet.
  const caughtUp = voters.filter((id) => isCaughtUp(config, state, { id, at }));
  const caughtUpSince = caughtUp.length >= k ? backlog.caughtUpSince ?? at : null;
  const isReceived = waiting === EMPTY_POSITION || having.length >= k ||
    at - (caughtUpSince ?? at) >= periods.caughtUp * config.electionMs;
  return { ...backlog, owned, caughtUpSince, isReceived };
}

/** The acknowledgements of one server count once, also while its previous session has not ended. */
function countedKeys(sessions: readonly Session[]): ReadonlySet<string> {
  return new Set(
    sessions.filter(({ kind }) => kind === "outsider")
      .map(({ id, serverUuid }) => serverUuid || String(id)),
  );
}

function loginOf({ user, host }: Dump): string {
  return `${user}@${host}`;
}
