/** Makes a server that does not lead ready for the next failover; decisions are those of `plan_prepare.ts`. */

import type { Connection } from "../client/client.ts";
import { DatabaseError } from "../client/client_error.ts";
import { shortPoll } from "../facts/queries.ts";
import type { ServerFacts } from "../facts/facts.ts";
import { partialTransactionQuery } from "../replication/partial_transaction.ts";
import { serverLocksQuery } from "../plans/plan_blocking_sessions.ts";
import { preparePlan } from "../plans/plan_prepare.ts";
import { has } from "../capabilities.ts";
import type { StatementRunner } from "./statement_runner.ts";

export interface PreparingParts {
  readonly runner: StatementRunner;
  readonly work: Connection;
  readonly statementMs: number;
}

/** @throws {Error} with the plan's reason, or the failed statement's. */
export async function runPreparation(parts: PreparingParts, facts: ServerFacts): Promise<void> {
  const plan = preparePlan(facts);
  if (plan.kind === "refuse") throw new Error(`Cannot prepare: ${plan.because}`);
  if (plan.kind === "run") await parts.runner.run(plan.statements);
  await rehearse(parts, facts);
}

/** At the first question a server opens its tables, for some milliseconds: better now than while clients wait. */
async function rehearse(parts: PreparingParts, facts: ServerFacts): Promise<void> {
  const { runner, work, statementMs: deadlineMs } = parts;
  const questions = [shortPoll(facts), serverLocksQuery];
  if (has(facts.version, "what an applier applies")) questions.push(partialTransactionQuery);
  const run = () => Promise.all(questions.map((sql) => work.query(sql, { deadlineMs })));
  try {
    await runner.guarded(work, { what: "rehearse the questions of a failover", run });
  } catch (error) {
    // It only saves time: whoever needs an answer sees to a refusal.
    if (!(error instanceof DatabaseError)) throw error;
  }
}
