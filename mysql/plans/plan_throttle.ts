/**
 * Throttles commits on the primary so that a lagging switchover candidate can catch up while
 * clients keep writing. Each commit group is delayed before its sync. Durability is unchanged, and
 * no client is refused.
 */

import type { ServerFacts } from "../facts/facts.ts";
import { type Statement, statement } from "./plan.ts";

/**
 * An unusual value, so that a restarted agent can tell its own throttle from an operator's setting.
 * It must be a multiple of ten, or early 5.7 releases hang on every commit.
 */
export const throttleMicros = 50_020;

/** Turns the throttle on or off. A delay that an operator set is left alone. */
export function throttleCommits(
  { commitDelayMicros }: Pick<ServerFacts, "commitDelayMicros">,
  wanted: boolean,
): readonly Statement[] {
  const set = "SET GLOBAL binlog_group_commit_sync_delay";
  if (wanted && commitDelayMicros === 0) {
    return [
      statement(`${set} = ${throttleMicros}`, "throttle commits while the candidate catches up"),
    ];
  }
  if (!wanted && commitDelayMicros === throttleMicros) {
    return [statement(`${set} = 0`, "stop throttling commits")];
  }
  return [];
}
