/**
 * Stops a replica's receiver before a vote, and reads its executed plus retrieved GTID set. See
 * `plan_apply.ts`.
 */

import type { BinaryLogEnd } from "../binary_log/position.ts";
import type { Connection } from "../client/client.ts";
import { heldSet, type ServerFacts } from "../facts/facts.ts";
import { contains, format, parse } from "../gtid.ts";
import { relayLogEmptied } from "../binary_log/relay_log.ts";
import type { StatementRunner } from "./statement_runner.ts";
import { refresh } from "../facts/read_facts.ts";
import { pause } from "../../lib/real_clock.ts";
import { freeze } from "../plans/plan_apply.ts";

export interface FreezeParts {
  readonly runner: StatementRunner;
  readonly work: Connection;
  readonly log: BinaryLogEnd;
  /** The facts that a partial refresh starts from. */
  readonly base: ServerFacts;
  /** The last facts reported to the agent. */
  readonly told: ServerFacts | null;
  readonly statementMs: number;
  /** Monotonic milliseconds. */
  readonly now: () => number;
}

/** "open": the server is writable and must be fenced first. */
export type FreezeResult =
  | { readonly kind: "held"; readonly set: string }
  | { readonly kind: "open"; readonly because: string };

const receivedPollMs = 3;

/**
 * Waits until `until` is received, at most until `endsAt`. Then stops the receiver and reads the
 * GTID set.
 *
 * @throws {Error} if the set does not arrive or the receiver does not stop.
 */
export async function freezeOnce(
  { runner, work, log, base, told, statementMs, now }: FreezeParts,
  request: { readonly until: string; readonly endsAt: number },
): Promise<FreezeResult> {
  let facts = base;
  const run = () => refresh({ connection: work, log }, facts, statementMs);
  const poll = () => runner.guarded(work, { what: "read the replication status", run });
  facts = await poll();
  const refused = freeze({ ...facts, replication: null });
  if (refused.kind === "refuse") return { kind: "open", because: refused.because };
  const until = parse(request.until);
  while (!contains(heldSet(facts), until)) {
    const receiver = facts.replication?.receiver ?? "stopped";
    if (receiver === "stopped" || now() >= request.endsAt) {
      const why = receiver === "stopped" ? "the receiver is stopped" : "timed out";
      throw new Error(`Cannot receive up to "${request.until.slice(0, 200)}": ${why}`);
    }
    await pause(receivedPollMs);
    facts = await poll();
  }
  const plan = freeze(facts);
  if (plan.kind === "run") {
    await runner.run(plan.statements);
    facts = await poll();
  }
  if (freeze(facts).kind !== "done") {
    throw new Error("Cannot stop the receiver: it is still running");
  }
  // The next poll reports this, and the agent then votes as an uncertain voter.
  if (told !== null && relayLogEmptied(told, facts)) {
    throw new Error("Cannot report the GTID set: the relay log was just reset outside xenon");
  }
  return { kind: "held", set: format(heldSet(facts)) };
}
