/** The line about point-in-time recovery in `xenon cluster status` and `xenon doctor`. */
import type { NodeStatus } from "../../agent/base/schemas/status.ts";
import { formatDuration } from "../../raft/reason_messages.ts";

/** Empty without a repository. */
export function repositoryLines(status: NodeStatus | null): readonly string[] {
  if (status?.repository === undefined) return [];
  const { at, lagSeconds, lastBackupAt, lastDrill } = status.repository;
  const age = (time: number) => `${formatDuration(Math.max(0, at - time))} ago`;
  const drill = lastDrill === null
    ? "none"
    : `${lastDrill.ok ? "passed" : "FAILED"} ${age(lastDrill.endedAt)}`;
  return [
    `Last backup: ${lastBackupAt === null ? "none" : age(lastBackupAt)}; ` +
    `archive lag: ${
      lagSeconds === null ? "unknown" : `${lagSeconds} s`
    }; last restore drill: ${drill}`,
  ];
}
