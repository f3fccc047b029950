/**
 * A leader whose successor is behind slows its commits down, so that the backlog shrinks while clients still
 * write. Each group of commits waits a moment before its sync: nothing becomes less durable, and nobody is refused.
 */

import type { ServerFacts } from "../facts/facts.ts";
import { type Statement, statement } from "./plan.ts";

/**
 * No round number: by it an agent knows a brake that its former run left behind from an operator's setting. But a
 * multiple of ten: with any other, early servers of 5.7 never finish a commit again.
 */
export const throttleMicros = 50_020;

/** Puts the brake on or takes it off, where it differs. A delay of the operator's own stays as it is. */
export function throttleCommits(
  { commitDelayMicros }: Pick<ServerFacts, "commitDelayMicros">,
  wanted: boolean,
): readonly Statement[] {
  const set = "SET GLOBAL binlog_group_commit_sync_delay";
  if (wanted && commitDelayMicros === 0) {
    return [
      statement(`${set} = ${throttleMicros}`, "slow commits down while the successor catches up"),
    ];
  }
  if (!wanted && commitDelayMicros === throttleMicros) {
    return [statement(`${set} = 0`, "let commits go at full speed again")];
  }
  return [];
}
