/** Makes a server that does not lead ready for the next failover; decisions are those of `plan_prepare.ts`. */

import type { Connection } from "./client/client.ts";
import { DatabaseError } from "./client/client_error.ts";
import type { ServerFacts } from "./facts.ts";
import { halfAppliedQuery } from "./half_applied.ts";
import { serverLocksQuery } from "./plans/plan_held_up.ts";
import { preparePlan } from "./plans/plan_prepare.ts";
import type { StatementRunner } from "./statement_runner.ts";
import { shortLook } from "./take_look.ts";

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
  for (const sql of [shortLook(facts), serverLocksQuery, halfAppliedQuery]) {
    await rehearse(parts, sql);
  }
}

/** At the first question a server opens its tables, for some milliseconds: better now than while clients wait. */
async function rehearse({ runner, work, statementMs }: PreparingParts, sql: string): Promise<void> {
  const run = () => work.query(sql, { deadlineMs: statementMs });
  try {
    await runner.guarded(work, { what: "rehearse a question of a failover", run });
  } catch (error) {
    // An older server may not know the question: whoever needs its answer sees to that.
    if (!(error instanceof DatabaseError) || error.kind !== "sql") throw error;
  }
}
