/** Tells whether a page number stands for the same rows on two servers. */
import { createHash } from "node:crypto";
import { indexPageType, nextRecord, offsets } from "./page_format.ts";

/**
 * A short hash of the page's first key, or null if the page shows nothing. The key is cut after the
 * first byte that differs from the second key, because the transaction IDs behind it are local.
 * Encrypted, compressed and REDUNDANT pages are identified by their LSN, which is equal only if
 * they have not changed since a clone.
 */
export function fingerprint(page: Uint8Array, isCompressed = false): string | null {
  const view = new DataView(page.buffer, page.byteOffset, page.length);
  const isReadable = view.getUint16(offsets.type) === indexPageType &&
    !isCompressed && view.getInt16(offsets.heapRecords) < 0;
  if (!isReadable || view.getUint16(offsets.records) < 2) {
    const lsn = view.getBigUint64(offsets.lsn);
    return lsn === 0n ? null : hash(String(lsn));
  }
  const first = nextRecord(view, offsets.infimum);
  const second = nextRecord(view, first);
  const common = page.subarray(first).findIndex((byte, at) => byte !== page[second + at]);
  return hash(page.subarray(first, first + common + 1));
}

/** Too short to reveal a key. */
function hash(content: string | Uint8Array): string {
  return createHash("sha256").update(content).digest("hex").slice(0, 2);
}
