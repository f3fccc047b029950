/** The layout of an InnoDB index page in the COMPACT and DYNAMIC row formats. */

export const indexPageType = 17_855;

export const offsets = {
  lsn: 16,
  type: 24,
  heapTop: 40,
  /** Includes deleted records. The highest bit is not set in the REDUNDANT format. */
  heapRecords: 42,
  records: 54,
  level: 64,
  infimum: 99,
  supremum: 112,
  heap: 120,
} as const;

/** Stays within the page, because a page that is being written may contain any offset. */
export function nextRecord(page: DataView, record: number): number {
  return Math.max(2, (record + page.getUint16(record - 2)) % page.byteLength);
}
