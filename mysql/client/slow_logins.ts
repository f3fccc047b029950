/**
 * Logins that a server answers late, because it looks up the name of whoever knocks (skip_name_resolve=OFF,
 * MySQL's default) and no name server answers: up to 30 s before its first word, each time anew.
 */

import type { Connection } from "./client.ts";
import { dialectOfFacts, type ServerFacts } from "../facts/facts.ts";
import { type Plan, run, statement } from "../plans/plan.ts";
import { integer } from "../sql/rows.ts";

/** A name server is asked twice for 5 s, and there may be three of them. */
export const lookupMsMax = 30_000;

export const slowLoginAdvice =
  "it may be looking up names that no name server knows: write skip_name_resolve=ON into its my.cnf";

/** A session that waits for a lock of the account tables has another state. */
const enteringQuery = "SELECT COUNT(*) AS entering FROM information_schema.PROCESSLIST " +
  `WHERE USER = 'unauthenticated user' AND STATE = 'login' AND TIME <= ${lookupMsMax / 1_000}`;

/** Do commits wait, and somebody for this server's first word, as replicas do then? */
export async function replicasCanLogIn(
  { semiSyncSource }: Pick<ServerFacts, "semiSyncSource">,
  connection: Connection,
  deadlineMs: number,
): Promise<boolean> {
  if (semiSyncSource.waitSessions === 0) return false;
  const [row = {}] = await connection.query(enteringQuery, { deadlineMs });
  return integer(row, "entering") > 0;
}

/** CR_SERVER_LOST of a receiver, while it waits for the first word of its source. */
const serverLost = 2013;
const waitingLonger = "wait longer for a source that looks up names";
const netTimeoutSeconds = 2 * lookupMsMax / 1_000;

/**
 * A receiver gives a login up after replica_net_timeout, which the agent keeps short, and then begins anew
 * for ever. It reads the setting when it starts. Null where its source is not slow.
 */
export function waitLonger(facts: ServerFacts): Plan | null {
  const { replication } = facts;
  if (replication?.receiver !== "connecting") return null;
  const { receiverErrorNumber, receiverError } = replication;
  const unanswered = receiverErrorNumber === serverLost &&
    /initial communication packet/.test(receiverError);
  if (!unanswered) return null;
  const { variables, stopReceiver, startReceiver } = dialectOfFacts(facts);
  const longer = `SET GLOBAL ${variables.replicaNetTimeout} = ${netTimeoutSeconds}`;
  const thread = { deadline: "thread" } as const;
  return run(
    statement(longer, waitingLonger),
    statement(stopReceiver, "stop the receiver", thread),
    statement(startReceiver, "start the receiver", thread),
  );
}

/** Is this a plan of `waitLonger`? */
export function isLonger(plan: Plan): boolean {
  return plan.kind === "run" && plan.statements[0]?.what === waitingLonger;
}
