/**
 * Stops a replica's receiver before a vote, and reads its executed plus retrieved GTID set. See
 * `plan_apply.ts`.
 */

import { heldSet, type ServerFacts } from "../facts/facts.ts";
import { contains, format, parse } from "../gtid.ts";
import { relayLogEmptied } from "../binary_log/relay_log.ts";
import type { StatementRunner } from "./statement_runner.ts";
import { refresh } from "../facts/read_facts.ts";
import { pause } from "../../lib/real_clock.ts";
import { freeze } from "../plans/plan_apply.ts";
import type { Executor } from "./executor.ts";

/** "writable": the server is writable and must be fenced first. */
export type FreezeResult =
  | { readonly kind: "stopped"; readonly set: string }
  | { readonly kind: "writable"; readonly because: string };

const receivedPollMs = 3;

/**
 * Waits until `until` is received, at most until `endsAt`. Then stops the receiver and reads the
 * GTID set. `lastPoll` returns the last facts that were reported to the agent.
 *
 * @throws {Error} if the set does not arrive or the receiver does not stop.
 */
export async function freezeOnce(
  executor: Executor,
  runner: StatementRunner,
  request: {
    readonly until: string;
    readonly endsAt: number;
    readonly lastPoll: () => ServerFacts | null;
  },
): Promise<FreezeResult> {
  const { sessions, log, settings: { statementMs, now } } = executor;
  const work = await sessions.get("work");
  let facts = executor.lastFacts ?? await executor.readFacts("work");
  const reported = request.lastPoll();
  const run = () => refresh({ connection: work, log }, facts, statementMs);
  const poll = () => runner.guarded(work, { what: "read the replication status", run });
  facts = await poll();
  const refused = freeze({ ...facts, replication: null });
  if (refused.kind === "refuse") return { kind: "writable", because: refused.because };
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
  if (reported !== null && relayLogEmptied(reported, facts)) {
    throw new Error("Cannot report the GTID set: the relay log was just reset outside xenon");
  }
  return { kind: "stopped", set: format(heldSet(facts)) };
}
