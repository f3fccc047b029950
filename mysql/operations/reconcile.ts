/** One round of an open leader's upkeep, the settings that its acknowledgements rest on first. */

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
  /** Aborted when somebody else closes the server. */
  readonly signal: AbortSignal;
  readonly wish: PrimaryGoal;
  readonly accounts: Pick<ReplicaAccounts, "knows" | "make" | "nameOf">;
  readonly events: Pick<EventScheduler, "keep" | "round">;
}

/** What a round came to. */
export interface ReconcileResult extends Round {
  /** The server confirms commits that nobody else has, and that could not be mended. */
  readonly mustClose: boolean;
}

/** Is nothing left to do, but for accounts that were not looked for? */
export function isReconciled(
  facts: ServerFacts,
  wish: PrimaryGoal,
  events: Pick<EventScheduler, "isDue">,
): boolean {
  if (reconcilePrimary(facts, wish.k).kind !== "done") return false;
  return wish.staysClosed === true ||
    !events.isDue(wish.term) && tidy(facts, wish).kind === "done";
}

/**
 * Does one round.
 *
 * @throws {Error} of the statement that failed; asked again, it goes on from there.
 */
export async function reconcile(
  parts: ReconcileParts,
  facts: ServerFacts,
): Promise<ReconcileResult> {
  const { runner, wish, accounts, events } = parts;
  const arranging = reconcilePrimary(facts, wish.k);
  if (arranging.kind === "refuse") return unsettled({ because: arranging.because });
  // The round ends there: whether an account waits for acknowledgements is for the next look to say.
  // Nothing may stand before it, as LOCK INSTANCE FOR BACKUP lets nobody make accounts for hours.
  if (arranging.kind === "run") return await arrange(parts, { plan: arranging, facts });
  if (!accounts.knows(wish.replicas)) await accounts.make(runner, { ...wish, facts });
  if (wish.staysClosed === true) return { settled: true, because: null, mustClose: false };
  const tidying = tidy(facts, wish);
  if (tidying.kind === "refuse") return unsettled({ because: tidying.because });
  if (tidying.kind === "run") {
    await runner.run(tidying.statements);
    return unsettled({});
  }
  const [account = null] = wish.replicas.map((replica) => accounts.nameOf(replica)).sort();
  await events.keep(runner, { facts, term: wish.term, account });
  return { ...events.round, mustClose: false };
}

/** The settings; where they cannot be had, the server must not stay open and confirm commits alone. */
async function arrange(
  { runner, signal, wish }: ReconcileParts,
  { plan, facts }: { readonly plan: Plan & { readonly kind: "run" }; readonly facts: ServerFacts },
): Promise<ReconcileResult> {
  try {
    await runner.run(plan.statements);
  } catch (error) {
    // A connection that broke says nothing about the server: the next round has another one.
    const isAnswer = error instanceof Error && error.cause instanceof DatabaseError &&
      (error.cause.kind === "sql" || error.cause.kind === "timeout");
    if (signal.aborted || !isAnswer || !commitsWithoutAcks(facts, wish.k)) throw error;
    const mended =
      `I close my open server, as it confirms commits that nobody else has: ${error.message}`;
    return unsettled({ mended, mustClose: true });
  }
  const all = plan.statements.map(({ what }) => what).join(", ");
  return unsettled({ mended: `Somebody changed my open server, and I put it right: ${all}` });
}

function tidy(facts: ServerFacts, { clusterUuid, term }: PrimaryGoal): Plan {
  return reconcilePlan(facts, { clusterUuid, term: BigInt(term) });
}

function unsettled(but: Partial<ReconcileResult>): ReconcileResult {
  return { settled: false, because: null, mustClose: false, ...but };
}
