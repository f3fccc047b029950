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

/** The sizes of the objects in a directory, by key. Marked objects are left out, as if they were missing. */
export async function usableSizes(
  store: Store,
  directory: string,
): Promise<ReadonlyMap<string, number>> {
  const stored = await Array.fromAsync(store.list(directory));
  const present = new Set(stored.map(({ key }) => key));
  return new Map(
    stored.filter(({ key }) => !present.has(markOf(key))).map(({ key, bytes }) => [key, bytes]),
  );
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
