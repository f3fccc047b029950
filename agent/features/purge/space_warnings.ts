/** Warns that binary logs will fill their disk. */
import { formatDuration } from "../../../raft/reason_messages.ts";
import type { Finding } from "../../base/schemas/checks.ts";

const [minuteMs, hourMs, dayMs] = [60_000, 3_600_000, 86_400_000];
const common = { name: "binlog_space", countsAt: Infinity } as const;

export function keptForMember(id: string | null, leftMs: number): readonly Finding[] {
  if (id === null || leftMs > 7 * dayMs) return [];
  const message = leftMs === 0
    ? `the disk of the binary logs is about to fill, so the oldest are no longer kept for ${id}, which may need a rebuild`
    : `binary logs can be kept for ${id} for ${about(leftMs)} more, after which it needs a rebuild`;
  // That member has its own advice.
  if (leftMs > dayMs) return [{ ...common, message, severity: "note" }];
  return [{ ...common, message, fix: "start or rebuild that member, or add disk space" }];
}

/** MySQL or a script may still remove files, so this looks only one day ahead. */
export function notPurged(leftMs: number): readonly Finding[] {
  if (leftMs > dayMs) return [];
  const when = leftMs === 0 ? "soon" : `in ${about(leftMs)}`;
  const message =
    `binary logs may fill their disk ${when}, and xenon does not purge them on this node`;
  const command = "xenon raft enablepurgebinlog";
  return [{ ...common, message, command, fix: `add disk space, or run "${command}" there` }];
}

function about(ms: number): string {
  const unitMs = ms > hourMs ? hourMs : minuteMs;
  return `about ${formatDuration(Math.max(1, Math.floor(ms / unitMs)) * unitMs)}`;
}
