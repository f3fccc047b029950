/** The storage under a repository: whole objects by key. */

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
  /** Those whose keys follow `after`, in order. Absent if the storage cannot start a listing there. */
  listAfter?(prefix: string, after: string): AsyncIterable<StoredObject>;
  /** A missing object is not an error. */
  remove(key: string): Promise<void>;
}

/** The first object of every repository. It holds the format version. */
export const markerKey = "repository.json";
