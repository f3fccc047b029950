/**
 * An empty object beside a data object marks its content as wrong. The listing that finds missing objects also
 * finds the marks, and retention deletes them with their directory.
 */
import { messageOf } from "../../lib/text.ts";
import type { Store } from "./store.ts";

/** The name matches none of the patterns that a restore with stock tools uses. */
export function markOf(key: string): string {
  return key.replace(/[^/]+$/, "damaged.$&.mark");
}

const markPattern = /damaged\.([^/]+)\.mark$/;
/** The last digits of a part's number are its position in an array, which is outside the JavaScript heap. */
const slotDigits = 3;
const present = 1;
const marked = 2;

/** The numbered parts that a directory holds, and their marks. */
export class ListedParts {
  readonly #groups = new Map<
    string,
    { readonly bytes: Float64Array; readonly flags: Uint8Array }
  >();

  static async of(store: Store, directory: string): Promise<ListedParts> {
    const listed = new ListedParts();
    for await (const { key, bytes } of store.list(directory)) {
      const part = key.replace(markPattern, "$1");
      if (!/\.\d{6,}$/.test(part)) continue;
      const group = listed.#groups.getOrInsertComputed(part.slice(0, -slotDigits), () => ({
        bytes: new Float64Array(10 ** slotDigits),
        flags: new Uint8Array(10 ** slotDigits),
      }));
      const slot = Number(part.slice(-slotDigits));
      group.flags[slot]! |= part === key ? present : marked;
      if (part === key) group.bytes[slot] = bytes;
    }
    return listed;
  }

  get(
    key: string,
  ): { readonly isPresent: boolean; readonly isMarked: boolean; readonly bytes: number } {
    const group = this.#groups.get(key.slice(0, -slotDigits));
    const slot = Number(key.slice(-slotDigits));
    const flags = group?.flags[slot] ?? 0;
    const bytes = group?.bytes[slot] ?? 0;
    return { isPresent: (flags & present) !== 0, isMarked: (flags & marked) !== 0, bytes };
  }

  /** False if the object is missing, truncated or marked. */
  isUsable(key: string, part: { readonly bytes: number }): boolean {
    const { isPresent, isMarked, bytes } = this.get(key);
    return isPresent && !isMarked && bytes === part.bytes;
  }
}

/** Returns a warning on failure, because a verification must also work with read-only access. */
export async function setMark(store: Store, key: string, damaged: boolean): Promise<string | null> {
  try {
    if (damaged) await store.put(markOf(key), new Uint8Array());
    else await store.remove(markOf(key));
    return null;
  } catch (error) {
    const failure = messageOf(error);
    return `Cannot record that ${key} is ${damaged ? "damaged" : "intact again"}: ${failure}`;
  }
}
