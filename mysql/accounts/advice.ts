/** Tells an operator how to change one of xenon's accounts, which super_read_only prevents on a replica. */

/** Without IF EXISTS, the statement would stop the applier of a replica that lacks the account. */
export function alterAccount(account: string, change: string): string {
  return `ALTER USER IF EXISTS ${account} ${change}`;
}

export function accountChangeAdvice(sql: string): string {
  return `run "${sql}" on the primary; if no primary is writable or this replica does not ` +
    `replicate, ${onReadOnlyServer(sql)}`;
}

/** GRANT has no IF EXISTS, and the agent's open sessions keep their global privileges. */
export function grantAdvice(privileges: string, account: string): string {
  const sql = `GRANT ${privileges} ON *.* TO ${account}`;
  return `run "${sql}" on the primary if every member has this account, and restart this agent; ` +
    `if that statement cannot reach a read-only server, ${onReadOnlyServer(sql)}`;
}

/**
 * A running agent would fence a replica whose super_read_only is off, and end the operator's session.
 * The events of a former primary would write errant transactions.
 */
export function onReadOnlyServer(sql: string): string {
  const local = `SET sql_log_bin = 0; SET GLOBAL super_read_only = OFF; ${sql}; ` +
    "SET GLOBAL super_read_only = ON";
  return `stop its agent, set event_scheduler = OFF if it is ON, run "${local}" on it, and start both again`;
}
