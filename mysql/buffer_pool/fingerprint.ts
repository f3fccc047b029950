/** Tells whether a page number stands for the same rows on two servers. */
import { createHash } from "node:crypto";

const offsets = { lsn: 16, type: 24, format: 42, records: 54, infimum: 99 };
const indexPage = 17_855;

/**
 * A short hash of the page's first key, or null if the page shows nothing. The key is cut after the
 * first byte that differs from the second key, because the transaction IDs behind it are local.
 * Encrypted, compressed and REDUNDANT pages are identified by their LSN, which is equal only if
 * they have not changed since a clone.
 */
export function fingerprint(page: Uint8Array, isCompressed = false): string | null {
  const view = new DataView(page.buffer, page.byteOffset, page.length);
  const isReadable = view.getUint16(offsets.type) === indexPage &&
    !isCompressed && view.getInt16(offsets.format) < 0;
  if (!isReadable || view.getUint16(offsets.records) < 2) {
    const lsn = view.getBigUint64(offsets.lsn);
    return lsn === 0n ? null : hash(String(lsn));
  }
  // A page that is being written may contain any offset.
  const next = (record: number) => Math.max(2, (record + view.getUint16(record - 2)) % page.length);
  const first = next(offsets.infimum);
  const second = next(first);
  const common = page.subarray(first).findIndex((byte, at) => byte !== page[second + at]);
  return hash(page.subarray(first, first + common + 1));
}

/** Too short to reveal a key. */
function hash(content: string | Uint8Array): string {
  return createHash("sha256").update(content).digest("hex").slice(0, 2);
}
