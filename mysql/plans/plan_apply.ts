/** The first steps of several plans: stop the receiver and apply the relay log. */

import {
  applierHasFailed,
  type ReplicationFacts,
  type ServerFacts,
  unapplied,
} from "../facts/facts.ts";
import { count, format, isEmpty } from "../gtid.ts";
import {
  done,
  type Plan,
  refuse,
  run,
  type Statement,
  statement,
  waitSliceSeconds,
} from "./plan.ts";
import { waitForExecuted } from "../sql/dialect.ts";
import { threadStatement } from "./statements.ts";

/** Errors from stopping the receiver on a server that has no source. */
const notConfigured = [1200, 3084];

export function stopReceiver(facts: ServerFacts): Statement {
  return { ...threadStatement(facts, "stopReceiver"), allowedErrors: notConfigured };
}

/**
 * Stops the receiver; undefined if it is stopped. The caller must then read fresh facts, because
 * the receiver may have written more before it stopped.
 */
export function planStopReceiver(facts: ServerFacts): Plan | undefined {
  if (facts.replication === null || facts.replication.receiver === "stopped") return undefined;
  return run(stopReceiver(facts));
}

/** Waits for the applier to execute everything received, in short slices that show progress. */
export function applyReceived(facts: ServerFacts): Plan | undefined {
  const missing = unapplied(facts);
  if (isEmpty(missing) || facts.replication === null) return undefined;
  const replication: ReplicationFacts = facts.replication;
  if (applierHasFailed(replication)) return refuse(applierFailed(replication));
  const what = `wait until ${count(missing)} received transactions are applied`;
  const wait = statement(waitForExecuted(format(missing), waitSliceSeconds), what, {
    deadline: "wait",
  });
  if (replication.applier === "running") return run(wait);
  return run(threadStatement(facts, "startApplier"), wait);
}

/** Describes a failed applier. The server's error may quote row data, so it is truncated. */
export function applierFailed(replication: ReplicationFacts): string {
  const text = replication.applierError.replaceAll(/\s+/g, " ").slice(0, 160);
  return `the applier stopped with error ${replication.applierErrorNumber}: "${text}"`;
}

/**
 * Before voting, a replica stops its receiver, so that it can acknowledge nothing more, and only
 * then reads its GTID set. "done" means that the given facts were read with the receiver stopped. A
 * writable server must be fenced first.
 */
export function stopForVote(facts: ServerFacts): Plan {
  if (!facts.superReadOnly || !facts.readOnly) {
    return refuse("super_read_only is OFF and must be ON before a vote: fence the server first");
  }
  if (facts.owned !== "" && facts.semiSyncSource.waitSessions > 0) {
    return refuse("commits still wait for acknowledgements: fence the server first");
  }
  return planStopReceiver(facts) ?? done;
}
