/** Prepares a replica for a fast failover. `plan_prepare.ts` makes the decisions. */

import { DatabaseError } from "../client/client_error.ts";
import { shortPoll } from "../facts/queries.ts";
import type { ServerFacts } from "../facts/facts.ts";
import { partialTransactionQuery } from "../replication/partial_transaction.ts";
import { serverLocksQuery } from "../plans/plan_blocking_sessions.ts";
import { preparePlan } from "../plans/plan_prepare.ts";
import { has } from "../capabilities.ts";
import type { StatementRunner } from "./statement_runner.ts";
import type { Executor } from "./executor.ts";

/**
 * Prepares a replica for a fast failover. `plan_prepare.ts` makes the decisions.
 *
 * @throws {Error} with the plan's reason, or the failed statement's.
 */
export async function runPreparation(executor: Executor, runner: StatementRunner): Promise<void> {
  const facts = await executor.readFacts("work");
  const plan = preparePlan(facts);
  if (plan.kind === "refuse") throw new Error(`Cannot prepare: ${plan.because}`);
  if (plan.kind === "run") await runner.run(plan.statements);
  await warmUp(executor, runner, facts);
}

/**
 * The first use of each query opens tables, which takes milliseconds. This does it before a
 * failover.
 */
async function warmUp(
  executor: Executor,
  runner: StatementRunner,
  facts: ServerFacts,
): Promise<void> {
  const work = await executor.sessions.get("work");
  const deadlineMs = executor.settings.statementMs;
  const queries = [shortPoll(facts), serverLocksQuery];
  if (has(facts.version, "the applier's current transaction")) {
    queries.push(partialTransactionQuery);
  }
  const run = () => Promise.all(queries.map((sql) => work.query(sql, { deadlineMs })));
  try {
    await runner.guarded(work, { what: "warm up the failover queries", run });
  } catch (error) {
    // This is only an optimization. The real query handles errors.
    if (!(error instanceof DatabaseError)) throw error;
  }
}
