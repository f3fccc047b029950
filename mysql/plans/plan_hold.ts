/** The statements behind "xenon mysql hold" and "release", and those that keep a replica's delay. */
import { changeOption } from "../sql/dialect.ts";
import { dialectOfFacts, type ServerFacts, unapplied } from "../facts/facts.ts";
import { isEmpty } from "../gtid.ts";
import { delaySecondsOf } from "../replication/operator_holds.ts";
import { type Statement, statement } from "./plan.ts";
import { startApplier } from "./plan_apply.ts";

const thread = { deadline: "thread" } as const;
/** No source has this account, so a receiver that uses it counts as running and receives nothing. */
const noAccount = "'xenon_no_account'";

/** Stops the applier after its current transaction. */
export function stopApplier(facts: ServerFacts): Statement {
  return statement(dialectOfFacts(facts).stopApplier, "stop the applier", thread);
}

/** Starts the applier without an UNTIL condition; only a new start clears one. */
export function resumeApplier(facts: ServerFacts): readonly Statement[] {
  const { replication } = facts;
  if (replication === null) return [];
  if (replication.until !== undefined) return [stopApplier(facts), startApplier(facts)];
  // After RESET REPLICA the applier cannot start alone. With nothing to apply, the agent starts both later.
  const waits = replication.receiver === "stopped" && isEmpty(unapplied(facts));
  return replication.applier === "running" || waits ? [] : [startApplier(facts)];
}

/** With both threads stopped, this also deletes the relay log. */
export function setDelay(facts: ServerFacts, seconds = delaySecondsOf(facts)): Statement {
  const sql = changeOption(facts.version, "DELAY", String(seconds));
  return statement(sql, `set the replication delay to ${seconds} s`, thread);
}

/**
 * Removes the delay and keeps the relay log. MySQL changes the delay only while the applier is stopped, and
 * deletes the relay log if the receiver is stopped too. After a vote the receiver must not receive anything,
 * so it runs with an account that cannot log in. It ends stopped, and the agent points it at the primary again.
 */
export function clearDelay(facts: ServerFacts): readonly Statement[] {
  if (facts.replication === null || facts.replication.delaySeconds === 0) return [];
  const dialect = dialectOfFacts(facts);
  const stopReceiver = statement(dialect.stopReceiver, "stop the receiver", thread);
  return [
    startApplier(facts),
    stopReceiver,
    statement(changeOption(facts.version, "USER", noAccount), "disconnect the receiver", thread),
    statement(dialect.startReceiver, "start the receiver", thread),
    stopApplier(facts),
    setDelay(facts, 0),
    startApplier(facts),
    stopReceiver,
  ];
}
