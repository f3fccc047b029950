/**
 * Remedies for a primary with stuck commits: a no-op commit, and more connections for locked-out
 * replicas.
 */

import { noopCommit, purposeUuid } from "../sql/empty_transaction.ts";
import {
  connectionsOf,
  connectionsQuery,
  raiseConnectionLimit,
} from "../plans/plan_connections.ts";
import type { Sessions } from "../client/sessions.ts";
import { pollServer } from "../facts/read_facts.ts";
import type { Executor } from "./executor.ts";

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
  const plan = noopCommit(facts, purposeUuid(facts.serverUuid));
  if (plan.kind === "refuse") throw new Error(`Cannot run a no-op commit: ${plan.because}`);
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
  const connection = await sessions.get("look");
  const [row] = await connection.query(connectionsQuery, limits);
  const seen = connectionsOf(row ?? {});
  const plan = raiseConnectionLimit(seen, request.more);
  if (plan.kind !== "run") return null;
  for (const { sql } of plan.statements) await connection.query(sql, limits);
  return seen.connectionsMax + request.more;
}
