/** Which binary logs are kept for replicas and readers outside the cluster, whose positions are unknown. */
import type { BinaryLog } from "./plan_purge.ts";

/** The file system of the binary logs. */
export interface DiskSpace {
  readonly freeBytes: number;
  readonly totalBytes: number;
}

export interface RetentionFacts {
  /** Oldest first. */
  readonly logs: readonly (Pick<BinaryLog, "bytes"> & { readonly ageMs: number })[];
  readonly retentionMs: number;
  /** Null if unknown. */
  readonly disk: DiskSpace | null;
}

/** Counts of files, from the oldest. */
export interface Retention {
  /** Older than the retention. */
  readonly expired: number;
  /** Those, and as many younger ones as it takes to have enough free space. */
  readonly removable: number;
}

/** Well above the limit of `disk_nearly_full`, because a purge takes two rounds. */
const reserveShare = 0.1;
const reserveBytesMax = 100 * 2 ** 30;

export function planRetention({ logs, retentionMs, disk }: RetentionFacts): Retention {
  const young = logs.findIndex(({ ageMs }) => ageMs < retentionMs);
  const expired = young < 0 ? logs.length : young;
  if (disk === null) return { expired, removable: expired };
  let missing = Math.min(reserveShare * disk.totalBytes, reserveBytesMax) - disk.freeBytes;
  let needed = 0;
  for (const { bytes } of logs) {
    if (missing <= 0) break;
    missing -= bytes;
    needed++;
  }
  return { expired, removable: Math.max(expired, needed) };
}
