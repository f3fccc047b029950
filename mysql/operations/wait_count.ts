/** Changes the primary's semi-sync wait count, and verifies the change with a commit. */

import { type ReplicaRevocation, revokeReplica } from "../accounts/revoke_replica.ts";
import { emptyTransaction, purposeUuid } from "../sql/empty_transaction.ts";
import { lastOf, parse, union } from "../gtid.ts";
import type { Statement } from "../plans/plan.ts";
import { reconcilePrimary } from "../plans/plan_wait_count.ts";
import type { StatementRunner } from "./statement_runner.ts";
import type { Executor } from "./executor.ts";

/** The new wait count, and a replica whose acknowledgements must no longer count. */
export interface WaitCountChange {
  readonly k: number;
  readonly cutOff: ReplicaRevocation | null;
}

/** Changes the semi-sync wait count. Resolves when a commit is acknowledged under it. */
export async function changeWaitCount(
  executor: Executor,
  runner: StatementRunner,
  { k, cutOff: revoked }: WaitCountChange,
): Promise<void> {
  const { statementMs, replication: { user } } = executor.settings;
  const facts = await executor.readFacts("work");
  const work = await executor.sessions.get("work");
  const plan = reconcilePrimary(facts, k);
  if (plan.kind === "refuse") {
    throw new Error(`Cannot set the semi-sync wait count: ${plan.because}`);
  }
  if (revoked !== null) {
    const run = (statements: readonly Statement[]) => runner.run(statements);
    const parts = { connection: work, user, k, deadlineMs: statementMs, run };
    await runner.guarded(work, {
      what: "revoke a replica's access",
      run: () => revokeReplica(parts, revoked),
    });
  }
  if (plan.kind === "run") await runner.run(plan.statements);
  const purpose = purposeUuid(facts.serverUuid);
  const number = lastOf(union(parse(facts.executed), parse(facts.owned)), purpose) + 1n;
  await runner.run(emptyTransaction(purpose, number, "verify that commits are acknowledged"));
}
