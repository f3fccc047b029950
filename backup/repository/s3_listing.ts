/**
 * Reads a response of ListObjectsV2. A large repository has thousands of pages, and a document tree
 * for each would take most of the time of a command.
 */
import { parseXml } from "@rgrove/parse-xml";
import type { StoredObject } from "./store.ts";

export interface ListedPage {
  readonly objects: readonly StoredObject[];
  /** The token of the next page; null on the last one. */
  readonly next: string | null;
}

export const tieringClass = "INTELLIGENT_TIERING";
/** Its optional archive tiers take objects that nothing has read for at least this long. */
const tieringMs = 90 * 86_400_000;

/** Null if the text is no complete listing. `root` is removed from the keys. */
export function readListing(xml: string, root: string, now = 0): ListedPage | null {
  if (!xml.includes("</ListBucketResult>")) return null;
  const objects = xml.split("<Contents>").slice(1).map((entry) => {
    const object = {
      // A plain substring would keep the whole page in memory.
      key: ` ${field(entry, "Key")}`.slice(1 + root.length),
      bytes: Number(field(entry, "Size")),
      modifiedAt: Date.parse(field(entry, "LastModified")),
    };
    const name = field(entry, "StorageClass");
    const isCold = name === tieringClass
      ? now - object.modifiedAt > tieringMs
      : /^\w{0,20}(GLACIER|ARCHIVE)$/i.test(name);
    return isCold ? { ...object, coldClass: name } : object;
  });
  const isTruncated = field(xml, "IsTruncated") === "true";
  return { objects, next: isTruncated ? field(xml, "NextContinuationToken") : null };
}

/** The text of the first element with this name. */
function field(xml: string, name: string): string {
  const start = xml.indexOf(`<${name}>`);
  if (start < 0) return "";
  const text = xml.slice(start + name.length + 2, xml.indexOf(`</${name}>`, start));
  return /[&<]/.test(text) ? parseXml(`<a>${text}</a>`).root!.text : text;
}
