/** The storage under a repository: whole objects by key. */

export type Bytes = Uint8Array<ArrayBuffer>;

export interface StoredObject {
  readonly key: string;
  readonly bytes: number;
  readonly modifiedAt: number;
  /** Its storage class, if objects of that class may have to be retrieved before they are read. */
  readonly coldClass?: string;
}

export const retrievalAdvice =
  "retrieve the data, for example with aws s3api restore-object, and wait until that has finished";

/** The object is intact, but in an archive storage class such as Glacier. */
export class ColdObject extends Error {
  override readonly name = "ColdObject";

  constructor(key: string) {
    super(
      `The repository object ${key} is in an archive storage class, such as Glacier: ${retrievalAdvice}`,
    );
  }
}

export interface PutOptions {
  /** Leaves an existing object unchanged, if the storage supports conditional writes. */
  readonly ifAbsent?: boolean;
  /** Of the content, in hexadecimal, if the caller has already computed it. */
  readonly sha256?: string;
}

export interface Store {
  /** Null if the object does not exist. May throw `ColdObject`. */
  get(key: string): Promise<Bytes | null>;
  /** Atomic and durable. False if `ifAbsent` found an object. */
  put(key: string, content: Bytes, options?: PutOptions): Promise<boolean>;
  /**
   * All objects below a prefix that ends with a slash, in no particular order. It may leave out the numbered
   * parts for which `isKnown` is true, of which a backup has up to a million.
   */
  list(prefix: string, isKnown?: (key: string) => boolean): AsyncIterable<StoredObject>;
  /** Those whose keys follow `after`, in order. Absent if the storage cannot start a listing there. */
  listAfter?(prefix: string, after: string): AsyncIterable<StoredObject>;
  /** For an object with a `coldClass`: whether `get` would throw `ColdObject`. */
  needsRetrieval?(object: StoredObject): Promise<boolean>;
  /** A missing object is not an error. */
  remove(key: string): Promise<void>;
}

/** The first object of every repository. It holds the format version. */
export const markerKey = "repository.json";
