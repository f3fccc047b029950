/**
 * One reconciliation of the primary: first the semi-sync settings, then accounts, markers and
 * events.
 */

import { DatabaseError } from "../client/client_error.ts";
import type { PrimaryGoal, Round } from "../database_types.ts";
import type { EventScheduler } from "./event_scheduler.ts";
import type { ServerFacts } from "../facts/facts.ts";
import type { Plan } from "../plans/plan.ts";
import { commitsWithoutAcks, reconcilePrimary } from "../plans/plan_wait_count.ts";
import { reconcilePlan } from "../plans/plan_promote.ts";
import type { ReplicaAccounts } from "../accounts/replica_accounts.ts";
import type { StatementRunner } from "./statement_runner.ts";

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
  readonly mustClose: boolean;
}

/** Whether nothing is left to do, apart from accounts, which the caller checks. */
export function isReconciled(
  facts: ServerFacts,
  goal: PrimaryGoal,
  events: Pick<EventScheduler, "isDue">,
): boolean {
  if (reconcilePrimary(facts, goal.k).kind !== "done") return false;
  return goal.staysClosed === true ||
    !events.isDue(goal.term) && cleanupPlan(facts, goal).kind === "done";
}

/** @throws {Error} if a statement fails; a second call continues. */
export async function reconcile(
  parts: ReconcileParts,
  facts: ServerFacts,
): Promise<ReconcileResult> {
  const { runner, goal, accounts, events } = parts;
  const settingsPlan = reconcilePrimary(facts, goal.k);
  if (settingsPlan.kind === "refuse") return unsettled({ because: settingsPlan.because });
  // The round ends here: the next poll shows whether an account change could be acknowledged. This
  // must come first, because LOCK INSTANCE FOR BACKUP can block account changes for hours.
  if (settingsPlan.kind === "run") {
    return await restoreSettings(parts, { plan: settingsPlan, facts });
  }
  if (!accounts.knows(goal.replicas)) await accounts.make(runner, { ...goal, facts });
  if (goal.staysClosed === true) return { settled: true, because: null, mustClose: false };
  const cleanup = cleanupPlan(facts, goal);
  if (cleanup.kind === "refuse") return unsettled({ because: cleanup.because });
  if (cleanup.kind === "run") {
    await runner.run(cleanup.statements);
    return unsettled({});
  }
  const [account = null] = goal.replicas.map((replica) => accounts.nameOf(replica)).sort();
  await events.keep(runner, { facts, term: goal.term, account });
  return { ...events.round, mustClose: false };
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
    const isAnswer = error instanceof Error && error.cause instanceof DatabaseError &&
      (error.cause.kind === "sql" || error.cause.kind === "timeout");
    if (signal.aborted || !isAnswer || !commitsWithoutAcks(facts, goal.k)) throw error;
    const corrected =
      `Fencing the primary because it commits without replica acknowledgements: ${error.message}`;
    return unsettled({ corrected, mustClose: true });
  }
  const all = plan.statements.map(({ what }) => what).join(", ");
  return unsettled({ corrected: `Reverted an external change to the primary's settings: ${all}` });
}

function cleanupPlan(facts: ServerFacts, { clusterUuid, term }: PrimaryGoal): Plan {
  return reconcilePlan(facts, { clusterUuid, term: BigInt(term) });
}

function unsettled(changes: Partial<ReconcileResult>): ReconcileResult {
  return { settled: false, because: null, mustClose: false, ...changes };
}
