/**
 * Finds the leaf pages of a key range from the non-leaf pages of a B-tree. Without the table's
 * definition, that is possible only if all keys have one length and are sorted by their bytes.
 * Pages come from the data file, and may be outdated or partly written.
 */
import { indexPageType, nextRecord, offsets } from "./page_format.ts";

/** Hexadecimal keys. `to` is not part of the range. */
export interface KeyRange {
  readonly from: string;
  readonly to: string;
}

/** The level of a leaf is 0. */
export interface TreePage extends KeyRange {
  readonly page: number;
  readonly level: number;
}

export const allKeys: KeyRange = { from: "", to: "~" };

type ReadPage = (page: number) => Promise<Uint8Array>;
type Filter = (page: TreePage) => boolean;
export type TreeWalk = AsyncIterable<TreePage & { readonly leaves: readonly TreePage[] }>;

/** The root of the clustered index follows that of the dictionary information, which 5.7 lacks. */
const rootPages = [3, 4];
const pointerBytes = 4;
/** The key of a table without a primary key, which differs between servers. */
const rowIdBytes = 6;

/** Yields each accepted non-leaf page after its children. `accept` is called in key order. */
export async function* walkClusteredIndex(read: ReadPage, accept: Filter): TreeWalk {
  for (const page of rootPages) {
    const level = levelOf(new DataView((await read(page)).buffer));
    if (level === null) continue;
    if (level > 0) yield* walk({ ...allKeys, page, level }, read, accept);
    return;
  }
}

async function* walk(parent: TreePage, read: ReadPage, accept: Filter): TreeWalk {
  const leaves = [];
  for (const child of childrenOf(parent, await read(parent.page))) {
    if (!accept(child)) continue;
    if (child.level === 0) leaves.push(child);
    else yield* walk(child, read, accept);
  }
  yield { ...parent, leaves };
}

function levelOf(view: DataView): number | null {
  return view.getUint16(offsets.type) === indexPageType ? view.getUint16(offsets.level) : null;
}

/** None if the page cannot be interpreted. */
function childrenOf(parent: TreePage, bytes: Uint8Array): TreePage[] {
  const pointers = levelOf(new DataView(bytes.buffer)) === parent.level ? pointersOf(bytes) : [];
  const children = pointers.map(({ key, page }, at) => ({
    page,
    level: parent.level - 1,
    // InnoDB does not update the first key of a level.
    from: at === 0 ? parent.from : key,
    to: pointers[at + 1]?.key ?? parent.to,
  }));
  const isSorted = children.slice(1, -1).every(({ from, to }) => from < to);
  // The parent may be newer than this page, or the page may belong to another index by now.
  return children.filter(({ from }) => isSorted && from >= parent.from && from < parent.to);
}

/** Each record has a header, a key and a page number. A record's offset is that of its key. */
function pointersOf(bytes: Uint8Array): { key: string; page: number }[] {
  const view = new DataView(bytes.buffer);
  // A completely written page repeats the low half of its LSN at its end.
  if (view.getUint32(offsets.lsn + 4) !== view.getUint32(bytes.length - 4)) return [];
  const heapTop = view.getUint16(offsets.heapTop);
  // Without the flag of the COMPACT format, and without infimum and supremum.
  const slots = view.getUint16(offsets.heapRecords) - 0x8000 - 2;
  const recordBytes = (heapTop - offsets.heap) / slots;
  if (slots < 1 || !Number.isInteger(recordBytes) || heapTop > bytes.length) return [];
  const keyBytesAt = (record: number) =>
    recordBytes - (record - offsets.heap) % recordBytes - pointerBytes;
  let record = nextRecord(view, offsets.infimum);
  const keyBytes = keyBytesAt(record);
  if (keyBytes < 1 || keyBytes === rowIdBytes) return [];
  const pointers = [];
  for (; record !== offsets.supremum; record = nextRecord(view, record)) {
    const isValid = record > offsets.heap && record < heapTop && keyBytesAt(record) === keyBytes;
    if (!isValid || pointers.length === slots) return [];
    const end = record + keyBytes;
    pointers.push({ key: bytes.subarray(record, end).toHex(), page: view.getUint32(end) });
  }
  return pointers;
}
