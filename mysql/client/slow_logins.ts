/**
 * Handles delayed logins. With skip_name_resolve=OFF (the default) and an unresponsive DNS server,
 * MySQL takes up to 30 s to send each greeting. During an account change it sends none.
 */

import { dialectOfFacts, type ServerFacts } from "../facts/facts.ts";
import { type Plan, run, statement } from "../plans/plan.ts";
import { integer, type Query, text } from "../sql/rows.ts";
import { threadStatement } from "../plans/statements.ts";

/** Up to three DNS servers, each tried twice for 5 s. */
export const lookupMsMax = 30_000;

/** A login must be able to outlast a slow DNS lookup, or the delays of a busy host. */
export const loginMsMax = lookupMsMax + 10_000;

/** Turning the variable off ends the wait, but needs a session. */
function sourceOffAdvice(variable: string): string {
  return `run SET GLOBAL ${variable} = OFF in a session that is already open, or else restart ` +
    "MySQL with that setting";
}

export const accountChangeAdvice =
  "an account change such as CREATE USER blocks all logins while it waits for semi-sync, as on a " +
  "replica with the source side on. If so, " +
  sourceOffAdvice("rpl_semi_sync_source_enabled");

/** For a login without a greeting. `skipsNames`: skip_name_resolve is known to be ON. */
export function slowLoginAdvice(skipsNames: boolean): string {
  const lookups = "it may be waiting for DNS lookups: set skip_name_resolve=ON in its my.cnf; or ";
  return `unless it is overloaded, ${skipsNames ? "" : lookups}${accountChangeAdvice}`;
}

/** The cause of a login that hangs on this server, if its applier waits for semi-sync; else null. */
export function waitingApplier(facts: ServerFacts): string | null {
  if (facts.replication?.applier !== "running") return null;
  if (facts.semiSyncSource.waitSessions === 0) return null;
  const { enabled } = dialectOfFacts(facts).semiSyncSource;
  return `new logins hang, because ${enabled} is ON on this replica, so its applier waits for ` +
    `an acknowledgement in an account change: ${sourceOffAdvice(enabled)}`;
}

/** An account change that need not wait holds its lock for milliseconds. */
const lockedSecondsMin = 3;

const loginId = `IF(STATE = 'login' AND TIME <= ${lookupMsMax / 1_000}, ID, NULL)`;
const loginsQuery = "SELECT " +
  `IFNULL(MIN(${loginId}), 0) AS oldest, IFNULL(MAX(${loginId}), 0) AS newest, ` +
  `COUNT(IF(STATE = 'Waiting for acl cache lock' AND TIME >= ${lockedSecondsMin}, 1, NULL)) ` +
  "AS locked, GROUP_CONCAT(DISTINCT IF(STATE LIKE 'Sending%', USER, NULL)) AS readers " +
  "FROM information_schema.PROCESSLIST " +
  "WHERE USER = 'unauthenticated user' OR COMMAND = 'Binlog Dump GTID'";

/** What the logins in progress mean for commits that wait for an acknowledgement. */
export interface PendingLogins {
  /** A client, probably a replica, is in a slow login. */
  readonly replicasLoggingIn: boolean;
  /** An account change blocks all logins, and waits for a replica that has yet to log in. */
  readonly deadlocked: boolean;
  /** A member is still being sent the binary log. */
  readonly sendsBinlog?: true;
}

interface Counts {
  /** The highest ID of a connection that is logging in, or 0. */
  readonly newest: number;
  readonly slow: boolean;
  readonly locked: number;
  readonly sending: boolean;
}

const noCounts: Counts = { newest: 0, slow: false, locked: 0, sending: false };

/** Counts the logins in the background, and only while commits wait and none completes. */
export class PendingLoginCheck {
  readonly #query: Query;
  readonly #isMember: (user: string) => boolean;
  /** The counts since commits began to wait at this GTID set. */
  #stall: { readonly executed: string; counts: Counts } | null = null;
  #reading: Promise<void> | null = null;

  constructor(
    query: Query,
    isMember: (user: string) => boolean,
  ) {
    this.#query = query;
    this.#isMember = isMember;
  }

  /** Called for each poll. Returns the last counts that have arrived. */
  next(
    { executed, semiSyncSource }: Pick<ServerFacts, "executed" | "semiSyncSource">,
  ): PendingLogins {
    const { waitSessions, clients, waitForCount } = semiSyncSource;
    const stall = this.#stall;
    if (waitSessions === 0 || stall?.executed !== executed) {
      this.#stall = waitSessions === 0 ? null : { executed, counts: noCounts };
      return { replicasLoggingIn: false, deadlocked: false };
    }
    this.#reading ??= this.#read(stall.counts).catch(() => noCounts).then((counts) => {
      stall.counts = counts;
      this.#reading = null;
    });
    const { slow, locked, sending } = stall.counts;
    return {
      replicasLoggingIn: slow,
      deadlocked: locked > 0 && clients < waitForCount,
      ...sending && { sendsBinlog: true },
    };
  }

  /**
   * A login is slow if it began before the previous query. Clients and failing receivers log in all
   * the time, and must not delay the resignation of a leader without replicas.
   */
  async #read(previous: Counts): Promise<Counts> {
    const [row = {}] = await this.#query(loginsQuery);
    const oldest = integer(row, "oldest");
    return {
      newest: integer(row, "newest"),
      slow: oldest > 0 && oldest <= previous.newest,
      locked: integer(row, "locked"),
      sending: text(row, "readers", "").split(",").some(this.#isMember),
    };
  }
}

/** CR_SERVER_LOST, which a receiver reports if the source's greeting times out. */
const serverLost = 2013;
const netTimeoutSeconds = 2 * lookupMsMax / 1_000;

/**
 * A receiver aborts its login after replica_net_timeout, which the agent keeps short, and would
 * retry forever. This plan raises the timeout and restarts the receiver. Null if the source is not
 * slow.
 */
export function waitLonger(facts: ServerFacts): Plan | null {
  const { replication } = facts;
  if (replication?.receiver !== "connecting") return null;
  const { receiverErrorNumber, receiverError } = replication;
  const unanswered = receiverErrorNumber === serverLost &&
    /initial communication packet/.test(receiverError);
  if (!unanswered) return null;
  const { variables } = dialectOfFacts(facts);
  const longer = `SET GLOBAL ${variables.replicaNetTimeout} = ${netTimeoutSeconds}`;
  const what = "raise replica_net_timeout for a source with slow DNS lookups";
  return run(
    statement(longer, what, { kind: "raiseNetTimeout" }),
    threadStatement(facts, "stopReceiver"),
    threadStatement(facts, "startReceiver"),
  );
}
