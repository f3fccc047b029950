/** How often the local server is observed. */
import { LOG_END_MS } from "../../../../raft/model/server_view.ts";
import type { Config } from "../../../config/config_shape.ts";

export interface Intervals {
  /** Between two polls of MySQL. */
  readonly pollMs: number;
  /** The same on a leader, whose heartbeats need a recent end of the binary log. */
  readonly leaderPollMs: number;
  /** Between two searches for a mysqld that does not respond. Each can run systemctl. */
  readonly searchMs: number;
  /** Whether a failover would be noticeably later if the process were checked like a replica's. */
  readonly isUrgent: boolean;
}

export const usualSearchMs = 100;
/** For a server that the agent will not start, and that may stay down for days. */
export const idleSearchMs = 1_000;

/** A timing this long is meant for a host on which the usual intervals would take most of the CPU. */
const slowTiming = { heartbeatMs: 5_000, hungMs: 30_000 };
const slow = { pollMs: 1_500, leaderPollMs: LOG_END_MS / 2, searchMs: 5_000, isUrgent: false };

export function intervalsOf({ raft: { heartbeatMs }, mysql: { hungMs } }: Config): Intervals {
  if (heartbeatMs >= slowTiming.heartbeatMs && hungMs >= slowTiming.hungMs) return slow;
  const pollMs = Math.min(heartbeatMs, 250);
  return { pollMs, leaderPollMs: pollMs, searchMs: usualSearchMs, isUrgent: true };
}
