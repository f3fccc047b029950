/**
 * The operations on a running primary: reconcile it, change its wait count, and release commits
 * that are stuck.
 */
import { messageOf } from "../../lib/text.ts";
import { databaseCauseOf } from "../client/client_error.ts";
import type { LeaderScope, PrimaryGoal, Round } from "../database_types.ts";
import type { EventScheduler } from "./event_scheduler.ts";
import { isAgentChannel, type ServerFacts } from "../facts/facts.ts";
import { deadlinesMs, type Plan, run, type Statement } from "../plans/plan.ts";
import {
  commitsWithoutAcks,
  lowerCount,
  reconcilePrimary,
  semiSync,
} from "../plans/primary_settings.ts";
import { admitLogins, reconcilePlan } from "../plans/plan_promote.ts";
import type { ReplicaAccounts } from "../accounts/replica_accounts.ts";
import type { StatementRunner } from "./statement_runner.ts";
import { type ReplicaRevocation, revokeReplica } from "../accounts/revoke_replica.ts";
import { emptyTransaction, noopCommit, purposeUuid } from "../sql/empty_transaction.ts";
import { lastOf, parse, union } from "../gtid.ts";
import type { Executor } from "./executor.ts";
import {
  connectionsOf,
  connectionsQuery,
  raiseConnectionLimit,
} from "../client/connection_limit.ts";
import type { Sessions } from "../client/sessions.ts";
import { pollServer } from "../facts/read_facts.ts";
import { readOnlyOff, superReadOnlyOn } from "../plans/statements.ts";
import { corrections } from "../variables/corrections.ts";

export interface ReconcileParts {
  readonly runner: StatementRunner;
  /** Aborted by a fence. */
  readonly signal: AbortSignal;
  readonly goal: PrimaryGoal;
  readonly accounts: Pick<ReplicaAccounts, "knows" | "make" | "nameOf">;
  readonly events: Pick<EventScheduler, "keep" | "round">;
}

export interface ReconcileResult extends Round {
  /** The server commits without acknowledgements, and that could not be fixed. */
  readonly mustFence: boolean;
}

/** Whether nothing is left to do, apart from accounts, which the caller checks. */
export function isReconciled(
  facts: ServerFacts,
  goal: PrimaryGoal,
  events: Pick<EventScheduler, "isDue">,
): boolean {
  if (settingsOf(facts, goal).kind !== "done") return false;
  return goal.staysReadOnly === true ||
    (goal.readOnly || !events.isDue(goal.term)) && cleanupPlan(facts, goal).kind === "done";
}

/**
 * One reconciliation of the primary: first the semi-sync settings, then accounts, markers and
 * events.
 *
 * @throws {Error} if a statement fails; a second call continues.
 */
export async function reconcile(
  parts: ReconcileParts,
  facts: ServerFacts,
): Promise<ReconcileResult> {
  const { runner, goal, accounts, events } = parts;
  const settingsPlan = settingsOf(facts, goal);
  if (settingsPlan.kind === "refuse") return unsettled({ reason: settingsPlan.reason });
  // The round ends here: the next poll shows whether an account change could be acknowledged. This
  // must come first, because LOCK INSTANCE FOR BACKUP can block account changes for hours.
  if (settingsPlan.kind === "run") {
    return await restoreSettings(parts, { plan: settingsPlan, facts });
  }
  if (!accounts.knows(goal.replicas)) await accounts.make(runner, { ...goal, facts });
  if (goal.staysReadOnly === true) return { settled: true, reason: null, mustFence: false };
  const cleanup = cleanupPlan(facts, goal);
  if (cleanup.kind === "refuse") return unsettled({ reason: cleanup.reason });
  if (cleanup.kind === "run") {
    await runner.run(cleanup.statements);
    return unsettled({});
  }
  // Scheduled events are restored once they can write.
  if (goal.readOnly) return { settled: true, reason: null, mustFence: false };
  const [account = null] = goal.replicas.map((replica) => accounts.nameOf(replica)).sort();
  const corrected = await events.keep(runner, { facts, term: goal.term, account });
  if (corrected !== null) return unsettled({ corrected });
  return { ...events.round, mustFence: false };
}

/**
 * Restores the semi-sync settings. If that fails, a server that commits unacknowledged must be
 * fenced.
 */
async function restoreSettings(
  { runner, signal, goal }: ReconcileParts,
  { plan, facts }: { readonly plan: Plan & { readonly kind: "run" }; readonly facts: ServerFacts },
): Promise<ReconcileResult> {
  try {
    await runner.run(plan.statements);
  } catch (error) {
    // A lost connection says nothing about the server; the next round reconnects.
    const kind = databaseCauseOf(error)?.kind;
    const isAnswer = kind === "sql" || kind === "timeout";
    if (signal.aborted || !isAnswer || !commitsWithoutAcks(facts, goal.k)) throw error;
    const failure = messageOf(error);
    const corrected =
      `Fencing the primary because it commits without replica acknowledgements: ${failure}`;
    return unsettled({ corrected, mustFence: true });
  }
  const all = plan.statements.map(({ what }) => what).join(", ");
  const advice = adviceFor(facts, goal);
  return unsettled({
    corrected: `Reverted an external change to the primary's settings: ${all}; ${advice}`,
  });
}

/** What to do instead of the manual change. */
function adviceFor(facts: ServerFacts, { k, readOnly }: PrimaryGoal): string {
  if (k !== null && semiSync(facts, k).length > 0) {
    return 'to manage semi-sync by hand, use "xenon raft disablechecksemisync"';
  }
  if (!readOnly || corrections(facts, "primary").length > 0) {
    return 'a failover depends on it, so it can change only after "xenon cluster release"';
  }
  return facts.superReadOnly
    ? 'to set offline_mode, first use "xenon cluster pause"'
    : 'to allow writes, use "xenon cluster read-write"';
}

/** The statements that undo manual changes. */
function settingsOf(facts: ServerFacts, { k, readOnly, paused }: PrimaryGoal): Plan {
  const plan = reconcilePrimary(facts, k, readOnly);
  if (plan.kind !== "done" || !readOnly) return plan;
  return run(...facts.superReadOnly ? [] : [superReadOnlyOn], ...paused ? [] : admitLogins(facts));
}

function cleanupPlan(
  facts: ServerFacts,
  { clusterUuid, term, readOnly = false, hasOldChannel }: PrimaryGoal,
): Plan {
  const stays = !hasOldChannel && facts.replication !== null && !isAgentChannel(facts.replication);
  const own = stays ? { ...facts, replication: null, received: "" } : facts;
  return reconcilePlan(own, { clusterUuid, term: BigInt(term), readOnly });
}

function unsettled(changes: Partial<ReconcileResult>): ReconcileResult {
  return { settled: false, reason: null, mustFence: false, ...changes };
}

/** Restores the primary's settings, then turns read_only off. */
export async function startWrites(
  executor: Executor,
  runner: StatementRunner,
  k: number | null,
): Promise<void> {
  const facts = await executor.readFacts("work");
  const plan = reconcilePrimary(facts, k, true);
  const settings = plan.kind === "run" ? plan.statements : [];
  // Another site may have run a one-time event meanwhile. `EventScheduler` ends the pause.
  await executor.schedulerPause.begin(runner.query);
  await runner.run([...settings, ...admitLogins(facts), readOnlyOff]);
}

/** The new wait count, and a replica whose acknowledgements must no longer count. */
export interface WaitCountChange {
  readonly k: number;
  readonly revoked: ReplicaRevocation | null;
}

/** Changes the semi-sync wait count. Resolves when a commit is acknowledged under it. */
export async function changeWaitCount(
  executor: Executor,
  runner: StatementRunner,
  { k, revoked }: WaitCountChange,
  accounts: Pick<ReplicaAccounts, "sharedHasOtherPassword">,
): Promise<void> {
  const { statementMs, replication: { user } } = executor.settings;
  const facts = await executor.readFacts("work");
  const work = await executor.sessions.get("work");
  const plan = reconcilePrimary(facts, k, executor.leadsReadOnly);
  if (plan.kind === "refuse") {
    throw new Error(`Cannot set the semi-sync wait count: ${plan.reason}`);
  }
  const statements = plan.kind === "run" ? plan.statements : [];
  // Without another replica, nothing would acknowledge the revocation.
  if (k === 0) await runner.run(statements);
  if (revoked !== null) {
    const run = (statements: readonly Statement[]) => runner.run(statements);
    const hasOtherPassword = () => accounts.sharedHasOtherPassword();
    const parts = { connection: work, user, k, deadlineMs: statementMs, run, hasOtherPassword };
    await runner.guarded(work, {
      what: "revoke a replica's access",
      run: () => revokeReplica(parts, revoked),
    });
  }
  if (k > 0) await runner.run(statements);
  const purpose = purposeUuid(facts.serverUuid);
  const number = await unusedNumber(executor, purpose);
  await runner.run(emptyTransaction(purpose, number, "verify that commits are acknowledged"));
}

/**
 * A number that no earlier no-op commit has, because MySQL skips a repeated GTID without waiting for an
 * acknowledgement. One poll can miss a commit that ends between its reads of the two sets.
 */
async function unusedNumber(executor: Executor, source: string): Promise<bigint> {
  const polls = [await executor.readFacts("work"), await executor.readFacts("work")];
  const sets = polls.flatMap(({ executed, owned }) => [parse(executed), parse(owned)]);
  return lastOf(sets.reduce((all, set) => union(all, set)), source) + 1n;
}

/**
 * Lowers the wait count on a connection that is already open, because a waiting account change blocks
 * logins, and blocked clients may have taken all connections. Diagnostic queries are slow or blocked
 * for the same reasons, so it avoids their connection.
 */
export async function lowerWaitCount(
  executor: Executor,
  scope: LeaderScope,
  k: number,
): Promise<void> {
  const { sessions, log, settings: { statementMs } } = executor;
  const connection = sessions.openNow("release") ?? sessions.anyOpen() ??
    await sessions.get("release");
  const facts = await executor.outsiders.observe(() =>
    pollServer({ connection, log }, statementMs)
  );
  await using runner = executor.runner(scope);
  for (const { sql, what } of lowerCount(facts, k)) {
    const send = () => connection.query(sql, { deadlineMs: deadlinesMs.thread });
    await runner.guarded(connection, { what, run: () => sessions.stalls.during(send) });
  }
}

/** Commits an empty transaction on a new connection, unless enough are already waiting. */
export async function commitNoop(
  executor: Executor,
  unfenced: AbortSignal,
  deadlineMs: number,
): Promise<void> {
  const { sessions, log } = executor;
  const facts = await sessions.withFresh((connection) =>
    pollServer({ connection, log }, deadlineMs)
  );
  const plan = noopCommit(facts, purposeUuid(facts.serverUuid), executor.leadsReadOnly);
  if (plan.kind === "refuse") throw new Error(`Cannot run a no-op commit: ${plan.reason}`);
  const signal = AbortSignal.any([AbortSignal.timeout(deadlineMs), unfenced]);
  await using runner = executor.runner({ signal });
  if (plan.kind === "run") await runner.run(plan.statements);
}

/** Raises max_connections if it is reached. Returns the new value, or null if unchanged. */
export async function raiseConnections(
  sessions: Sessions,
  request: { readonly more: number; readonly deadlineMs: number },
): Promise<number | null> {
  const limits = { deadlineMs: request.deadlineMs };
  // Use an existing connection, since a new one might be refused.
  const connection = sessions.anyOpen() ?? await sessions.get("diagnostics");
  const [row] = await connection.query(connectionsQuery, limits);
  const connections = connectionsOf(row ?? {});
  const plan = raiseConnectionLimit(connections, request.more);
  if (plan.kind !== "run") return null;
  for (const { sql } of plan.statements) await connection.query(sql, limits);
  return connections.connectionsMax + request.more;
}
