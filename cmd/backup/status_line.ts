/** The line about point-in-time recovery below `xenon cluster status`. */
import type { RepositorySummary } from "../../agent/backup/wire_backup.ts";
import { formatTime } from "../../backup/recovery/target.ts";

export function repositoryLine({ lagSeconds, lastBackupAt, lastDrill }: RepositorySummary): string {
  const time = (at: number) => formatTime(1_000 * Math.floor(at / 1_000));
  const drill = lastDrill === null
    ? "none"
    : `${lastDrill.ok ? "passed" : "FAILED"} at ${time(lastDrill.endedAt)}`;
  return `Last backup: ${lastBackupAt === null ? "none" : time(lastBackupAt)}; ` +
    `archive lag: ${
      lagSeconds === null ? "unknown" : `${lagSeconds} s`
    }; last restore drill: ${drill}`;
}
