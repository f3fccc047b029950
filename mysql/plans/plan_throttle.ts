/**
 * Throttles the primary's commits, so that replicas can catch up while clients still write. Each
 * group of commits waits before its sync: durability is unchanged, and no write is rejected.
 */
import type { ServerFacts } from "../facts/facts.ts";
import { type Statement, statement } from "./plan.ts";

/** The delay during a switchover, and the longest one. */
export const throttleMicros = 50_020;

/**
 * The only delays that the agent sets. They are not round, so that it can distinguish one that an
 * earlier agent process left behind from an operator's setting. They are multiples of ten, because
 * with any other value early 5.7 servers never finish a commit.
 */
export const throttleSteps: readonly number[] = [
  ...[0, 520, 1_020, 2_020, 3_020, 4_520, 6_520, 9_520, 14_020, 21_020, 32_020],
  throttleMicros,
];

export function isOperatorDelay(micros: number): boolean {
  return !throttleSteps.includes(micros);
}

/** Sets one of `throttleSteps`, unless an operator has set a delay. */
export function throttleCommits(
  { commitDelayMicros }: Pick<ServerFacts, "commitDelayMicros">,
  micros: number,
): readonly Statement[] {
  if (commitDelayMicros === micros || isOperatorDelay(commitDelayMicros)) return [];
  const what = micros === 0 ? "stop throttling commits" : "throttle commits";
  return [statement(`SET GLOBAL binlog_group_commit_sync_delay = ${micros}`, what)];
}
