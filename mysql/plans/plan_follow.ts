/**
 * Configures a replica: the receiver reads from the primary, and acknowledges only if the node is a
 * voter.
 *
 * Received but unapplied transactions are never discarded by accident. Changing the source deletes
 * the relay log if the applier is stopped, so it is done only while the applier runs or when
 * nothing is left to apply. Before the source changes, stopping the receiver ends a statement list,
 * so that the caller can record the retrieved set.
 *
 * A thread that an operator stopped is never started, and a delayed replica keeps its delay.
 */

import { whyNoPassword } from "../accounts/replication_account.ts";
import { addressProblem, changeSource, type SourceAddress } from "../sql/dialect.ts";
import {
  applierHasFailed,
  applierMayResume,
  dialectOfFacts,
  type ReplicationFacts,
  type ServerFacts,
  unapplied,
} from "../facts/facts.ts";
import { isEmpty } from "../gtid.ts";
import { sourceOff } from "./primary_settings.ts";
import { type Plan, pollAgain, refuse, run, type Statement, statement } from "./plan.ts";
import { applierFailed, applyReceived, planStopReceiver, stopReceiver } from "./plan_apply.ts";
import { setDelay } from "./plan_hold.ts";
import { delaySecondsOf, isApplierHeld, isReceiverHeld } from "../replication/operator_holds.ts";
import { loginWasRejected } from "../replication/receiver_errors.ts";
import { relayLogLost } from "../binary_log/relay_log.ts";
import { formatAddress } from "../../lib/text.ts";
import {
  channelWarning,
  installPlugin,
  superReadOnlyOffNow,
  superReadOnlyOn,
  threadStatement,
} from "./statements.ts";

/** The source's heartbeat period, well below replica_net_timeout (plan_prepare.ts). */
const heartbeatSeconds = 1;

/** The desired replication settings. */
export interface FollowGoal {
  readonly source: SourceAddress;
  /** Whether this node's receiver may acknowledge: true for voters only. */
  readonly acknowledge: boolean;
  /** Reconfigure the channel even if the address is unchanged, as after a password change. */
  readonly renew?: boolean;
  /** The receiver cannot connect until it stops verifying the source. */
  readonly cannotVerify?: boolean;
  /**
   * True for an uncertain voter: no election relies on its relay log, so an unreadable one is
   * deleted and fetched again.
   */
  readonly mayForget?: boolean;
  /** Retry an applier that stopped on a transient error: disk space, memory or a lock. */
  readonly mayResume?: boolean;
  /** An operator's STOP may be ending the receiver, so it is not restarted to make it acknowledge. */
  readonly mayBeStopping?: boolean;
  /** Set when the source can send the unapplied relay log again; see `raft/data/held.ts`. */
  readonly replaceRelayLog?: "diverged" | "needed" | null;
}

/** The remaining steps. Called on every poll; a healthy replica needs none. */
export function follow(facts: ServerFacts, goal: FollowGoal): Plan {
  if (!facts.superReadOnly || !facts.readOnly) {
    return refuse(
      "super_read_only must be ON before replication starts: fence the server first",
    );
  }
  if (facts.semiSyncSource.waitSessions > 0) {
    return refuse("commits still wait for acknowledgements: fence the server first");
  }
  if (facts.upstream !== undefined) return refuse("the upstream channel is not removed yet");
  // Check this before a running receiver is stopped.
  const problem = addressProblem(facts.version, goal.source);
  if (problem !== null) return refuse(`the primary's address is not usable: ${problem}`);
  const altered = whyNoPassword(goal.source.password);
  if (altered !== null) return refuse(`replication.passwd: ${altered}`);
  const replication = facts.replication;
  const settings = replicaSettings(facts, goal.acknowledge);
  if (isReceiverHeld(facts)) {
    // The channel stays as it is. An operator who starts the receiver finds the right settings.
    const resumes = replication !== null && !applierHasFailed(replication);
    return run(...settings, ...resumes ? startStopped(facts, replication) : []);
  }
  if (replication === null) {
    return run(...settings, pointFirst(facts, goal.source), startAll(facts));
  }
  if (goal.mayForget === true && relayLogLost(facts) !== null) return resetRelayLog(facts);
  const resumes = goal.mayResume === true && !isApplierHeld(facts) && applierMayResume(replication);
  if (applierHasFailed(replication) && !resumes) {
    return followWithoutApplier(facts, replication, { goal, settings });
  }
  if (!usesSource(replication, goal) && !keepsChannel(facts, replication, goal)) {
    return point(facts, replication, { goal, settings });
  }
  if (acknowledgesWrongly(facts, goal.acknowledge)) return restartReceiver(facts, goal, settings);
  return run(...settings, ...startStopped(facts, replication));
}

/**
 * A failed applier stays stopped, but the receiver can still acknowledge. Its source changes only if
 * writes need that, or if no relay log would be lost.
 */
function followWithoutApplier(
  facts: ServerFacts,
  replication: ReplicationFacts,
  by: { readonly goal: FollowGoal; readonly settings: readonly Statement[] },
): Plan {
  const { goal, settings } = by;
  if (usesSource(replication, goal) || keepsChannel(facts, replication, goal)) {
    if (acknowledgesWrongly(facts, goal.acknowledge)) return restartReceiver(facts, goal, settings);
    return run(
      ...settings,
      ...replication.receiver === "stopped" ? [threadStatement(facts, "startReceiver")] : [],
    );
  }
  if (isEmpty(unapplied(facts)) && relayLogLost(facts) === null) {
    return point(facts, replication, by);
  }
  if (goal.replaceRelayLog !== "needed") return refuse(applierFailed(replication));
  return planStopReceiver(facts) ?? discardRelayLog(facts, "needed");
}

/**
 * Ends the statement list, so that the next poll decides how to continue with an empty relay log.
 */
function resetRelayLog(facts: ServerFacts): Plan {
  const { resetReplica } = dialectOfFacts(facts);
  return run(
    threadStatement(facts, "stopReplica"),
    statement(resetReplica, "delete the unreadable relay log", { deadline: "thread" }),
    ...delaySecondsOf(facts) === 0 ? [] : [setDelay(facts)],
  );
}

/** For a forced failover: gives up what a failed applier has not applied, after saving it. */
export function giveUpRelayLog(facts: ServerFacts): readonly Statement[] {
  const { resetReplica } = dialectOfFacts(facts);
  const reset = statement(resetReplica, "delete the relay log", { deadline: "thread" });
  return [threadStatement(facts, "stopReplica"), { ...reset, relayLog: "onlyCopy" }];
}

const discarded = {
  diverged:
    "Deleting the relay log because it has unacknowledged transactions that the primary lacks; " +
    "the rest is fetched again",
  needed:
    "Deleting the relay log and fetching it again from the primary, because this replica must " +
    "connect with other settings; the applier stays stopped",
} as const;

/** Deletes the relay log, for the source to send it again. Both threads end stopped. */
export function discardRelayLog(facts: ServerFacts, why: keyof typeof discarded): Plan {
  if (isEmpty(unapplied(facts))) return run();
  return run(
    threadStatement(facts, "stopReplica"),
    {
      ...setDelay(facts),
      what: "delete the relay log",
      warning: discarded[why],
      relayLog: why === "needed" ? "resent" : "saved",
    },
  );
}

/** The replica settings that differ. They are set before the receiver starts. */
function replicaSettings(facts: ServerFacts, acknowledge: boolean): readonly Statement[] {
  const dialect = dialectOfFacts(facts);
  const statements: Statement[] = [];
  const plugin = dialect.semiSyncReplica;
  const missing = acknowledge && !facts.semiSyncReplica.installed;
  if (missing) statements.push(superReadOnlyOffNow, installPlugin(plugin), superReadOnlyOn);
  if (facts.semiSyncSource.enabled) statements.push(sourceOff(facts));
  if (
    missing || (facts.semiSyncReplica.installed && facts.semiSyncReplica.enabled !== acknowledge)
  ) {
    const value = acknowledge ? "ON" : "OFF";
    const what = `${acknowledge ? "enable" : "disable"} semi-sync acknowledgements`;
    statements.push(statement(`SET GLOBAL ${plugin.enabled} = ${value}`, what));
  }
  return statements;
}

/** `enabled` is what the next receiver will do, `status` what the running one does. */
function acknowledgesWrongly(facts: ServerFacts, acknowledge: boolean): boolean {
  return facts.replication?.receiver === "running" && facts.semiSyncReplica.status !== acknowledge;
}

/**
 * A connected receiver ignores a change of the semi-sync setting. It is started again in the same
 * statement list, because an operator's STOP leaves no trace while it is stopped.
 */
function restartReceiver(
  facts: ServerFacts,
  goal: FollowGoal,
  settings: readonly Statement[],
): Plan {
  if (goal.acknowledge && goal.mayBeStopping === true) return pollAgain;
  return run(stopReceiver(facts), ...settings, threadStatement(facts, "startReceiver"));
}

/** Whether the receiver reads from `source`, or will in a moment, as after a change of its settings. */
export function receivesOrRestarts(
  facts: ServerFacts,
  source: Pick<SourceAddress, "host" | "port">,
): boolean {
  const { replication } = facts;
  return replication?.sourceHost === source.host && replication.sourcePort === source.port &&
    replication.receiverErrorNumber === 0 && replication.relayLogSpace !== 0 &&
    !isReceiverHeld(facts);
}

function usesSource(replication: ReplicationFacts, goal: FollowGoal): boolean {
  const { host, port, user } = goal.source;
  return replication.sourceHost === host && replication.sourcePort === port &&
    replication.user === user && replication.autoPosition && goal.renew !== true;
}

/**
 * With a held or failed applier, the channel keeps its account and TLS settings until the source rejects
 * them. A change deletes the relay log, which an unreachable source may never send again.
 */
function keepsChannel(
  facts: ServerFacts,
  replication: ReplicationFacts,
  goal: FollowGoal,
): boolean {
  const { sourceHost, sourcePort } = replication;
  const sameSource = sourceHost === goal.source.host && sourcePort === goal.source.port;
  const stopped = isApplierHeld(facts) || applierHasFailed(replication);
  const isRejected = goal.cannotVerify === true || loginWasRejected(replication);
  return sameSource && stopped && !isEmpty(unapplied(facts)) && !isRejected;
}

const keepsRelayLog =
  "the receiver stays stopped while the applier is held, because changing the " +
  'source would delete the relay log: "xenon mysql release" resumes replication';

/** Points an existing channel at another source, step by step. */
function point(
  facts: ServerFacts,
  replication: ReplicationFacts,
  by: { readonly goal: FollowGoal; readonly settings: readonly Statement[] },
): Plan {
  const stop = planStopReceiver(facts);
  if (stop !== undefined) return stop;
  const drained = isEmpty(unapplied(facts));
  if (isApplierHeld(facts) && !drained) {
    // Even a running applier may reach its UNTIL at any moment, and the change would then delete
    // the relay log.
    if (by.goal.replaceRelayLog !== "needed") return refuse(keepsRelayLog);
    return discardRelayLog(facts, "needed");
  }
  if (!replication.autoPosition) return pointFromFilePosition(facts, replication, by);
  if (replication.applier === "stopped" && !drained) {
    return run(threadStatement(facts, "startApplier"));
  }
  return run(
    ...by.settings,
    changeSourceStatement(facts, withoutAutoPosition(by.goal.source)),
    startAll(facts),
  );
}

/** Auto-position cannot be turned on while the applier runs, so the relay log is applied first. */
function pointFromFilePosition(
  facts: ServerFacts,
  replication: ReplicationFacts,
  by: { readonly goal: FollowGoal; readonly settings: readonly Statement[] },
): Plan {
  // A delayed replica fetches its relay log again, since applying it would take as long as the
  // delay.
  const waiting = replication.delaySeconds > 0 ? undefined : applyReceived(facts);
  if (waiting !== undefined) return waiting;
  if (replication.applier === "running") {
    return run(threadStatement(facts, "stopReplica", "stop the applier"));
  }
  const change = { ...pointFirst(facts, by.goal.source), relayLog: "saved" } as const;
  return run(...by.settings, change, startAll(facts));
}

function pointFirst(facts: ServerFacts, source: SourceAddress): Statement {
  return changeSourceStatement(facts, {
    ...source,
    autoPosition: true,
    delaySeconds: delaySecondsOf(facts),
  });
}

/** The server rejects this clause while the applier runs. The channel keeps its setting. */
function withoutAutoPosition(source: SourceAddress): SourceAddress {
  const { autoPosition: _, ...rest } = source;
  return rest;
}

function changeSourceStatement(facts: ServerFacts, source: SourceAddress): Statement {
  const what = `point the receiver at ${formatAddress(source.host, source.port)}`;
  const withHeartbeat = { ...source, heartbeatPeriodSeconds: heartbeatSeconds };
  const stays = facts.replication?.sourceHost === source.host &&
    facts.replication.sourcePort === source.port;
  return statement(changeSource(dialectOfFacts(facts), withHeartbeat), what, {
    ...stays ? {} : channelWarning(facts),
    kind: "changeSource",
    deadline: "thread",
    secret: true,
  });
}

/** An applier that ran at the poll is not started, because an operator may have stopped it since. */
function startAll(facts: ServerFacts): Statement {
  const leavesApplier = isApplierHeld(facts) || facts.replication?.applier === "running";
  return threadStatement(facts, leavesApplier ? "startReceiver" : "startReplica");
}

function startStopped(facts: ServerFacts, replication: ReplicationFacts): readonly Statement[] {
  const receiver = replication.receiver === "stopped" && !isReceiverHeld(facts);
  const applier = replication.applier === "stopped" && !isApplierHeld(facts) &&
    facts.operator?.paused !== true;
  // The receiver first: after RESET REPLICA or a crash of the host, the applier may not start alone.
  return [
    ...receiver ? [threadStatement(facts, "startReceiver")] : [],
    ...applier ? [threadStatement(facts, "startApplier")] : [],
  ];
}
