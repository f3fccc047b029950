/** The storage under a repository: whole objects by key. */
import { messageOf } from "../../lib/text.ts";

export type Bytes = Uint8Array<ArrayBuffer>;

export interface StoredObject {
  readonly key: string;
  readonly bytes: number;
  readonly modifiedAt: number;
}

export interface PutOptions {
  /** Leaves an existing object unchanged, if the storage supports conditional writes. */
  readonly ifAbsent?: boolean;
  /** Of the content, in hexadecimal, if the caller has already computed it. */
  readonly sha256?: string;
}

export interface Store {
  /** Null if the object does not exist. */
  get(key: string): Promise<Bytes | null>;
  /** Atomic and durable. False if `ifAbsent` found an object. */
  put(key: string, content: Bytes, options?: PutOptions): Promise<boolean>;
  /** All objects below a prefix that ends with a slash, in no particular order. */
  list(prefix: string): AsyncIterable<StoredObject>;
  /** A missing object is not an error. */
  remove(key: string): Promise<void>;
}

/** The first object of every repository. It holds the format version. */
export const markerKey = "repository.json";

// An empty object beside a data object marks its content as wrong. The listing that finds missing objects also
// finds the marks, and retention deletes them with their directory.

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
    return `Cannot record that ${key} is ${damaged ? "damaged" : "intact again"}: ${
      messageOf(error)
    }`;
  }
}
