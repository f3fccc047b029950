/** Reads and creates repository.json, and derives its content from the other objects if it is lost. */
import type * as v from "valibot";
import {
  backupSchema,
  DamagedObject,
  decodeRecord,
  encodeRecord,
  formatVersion,
  historySchema,
  leaseSchema,
  type Marker,
  markerSchema,
  sha256Of,
} from "./records.ts";
import { markerKey, type Store } from "./store.ts";

export class NoRepository extends Error {
  override readonly name = "NoRepository";

  constructor(location: string) {
    super(
      `${location} has no ${markerKey}: check the address, and that a shared directory is mounted; ` +
        '"xenon backup setup" creates a new repository',
    );
  }
}

/** The location has a catalog, but no usable marker. */
export class LostMarker extends Error {
  override readonly name = "LostMarker";

  constructor(location: string, state: "missing" | "damaged") {
    super(
      `${markerKey} is ${state} in ${location}, whose backups can still be restored: ` +
        'run "xenon backup verify" for this repository, which writes that file again',
    );
  }
}

/** Returns the error that describes a location without a usable marker. */
export async function readMarker(
  store: Store,
  location: string,
): Promise<Marker | NoRepository | LostMarker> {
  const content = await store.get(markerKey);
  if (content === null) {
    for await (const _ of store.list("catalog/")) return new LostMarker(location, "missing");
    return new NoRepository(location);
  }
  // The version is read first, because a later format may change everything else.
  const format = Number(/"format":\s*(\d+)/.exec(new TextDecoder().decode(content))?.[1]);
  if (format > formatVersion) {
    throw new Error(
      `${location} has format ${format} and this xenon reads format ${formatVersion}: upgrade xenon`,
    );
  }
  try {
    return decodeRecord(markerSchema, markerKey, content);
  } catch (error) {
    for await (const _ of store.list("catalog/")) return new LostMarker(location, "damaged");
    throw error;
  }
}

/** The format that this version writes. The previous release takes differential backups in any format 3. */
export function formatFor(differential: boolean): number {
  return differential ? formatVersion : 2;
}

export async function createMarker(store: Store, recipient: string | null): Promise<void> {
  const marker: Marker = {
    format: formatVersion,
    id: crypto.randomUUID(),
    recipient,
    differential: true,
  };
  await store.put(markerKey, encodeRecord(marker), { ifAbsent: true });
}

/**
 * Every process derives the same ID, so an interrupted restore can continue. `ownKeys` returns the
 * public keys of the key file, which are needed only if no record names any, as in format 1.
 */
export async function deriveMarker(
  store: Store,
  location: string,
  ownKeys: () => Promise<readonly string[]>,
): Promise<Marker> {
  const id = sha256Of(JSON.stringify(await firstRecord(store, "histories", historySchema)));
  const isEncrypted = await hasEncryptedData(store);
  // A full backup has block hashes only if differential backups were on.
  const newestFull = await firstRecord(store, "backups", backupSchema, { descending: true });
  const differential = newestFull?.hashes !== undefined;
  const common = { format: formatFor(differential), id, differential };
  if (isEncrypted === false) return { ...common, recipient: null };
  const record = await firstRecord(store, "backups", backupSchema) ??
    await firstRecord(store, "leases", leaseSchema);
  const recipients = record?.recipients ?? await ownKeys();
  if (isEncrypted && recipients.length === 0) {
    throw new Error(`${location} is encrypted and has no usable ${markerKey}: add --key-file`);
  }
  return { ...common, recipient: recipients.join("\n") || null };
}

/** Null if there is no data yet. */
async function hasEncryptedData(store: Store): Promise<boolean | null> {
  for (const prefix of ["backups/", "binlog/"]) {
    for await (const { key } of store.list(prefix)) {
      const part = /\.zst(\.age)?\.\d{6}$/.exec(key);
      if (part !== null) return part[1] !== undefined;
    }
  }
  return null;
}

/** The first readable one by name; null if there is none. */
export async function firstRecord<Schema extends v.GenericSchema>(
  store: Store,
  kind: string,
  schema: Schema,
  { descending = false } = {},
): Promise<v.InferOutput<Schema> | null> {
  const keys = await Array.fromAsync(store.list(`catalog/${kind}/`), ({ key }) => key);
  for (const key of descending ? keys.sort().reverse() : keys.sort()) {
    const content = await store.get(key);
    try {
      if (content !== null) return decodeRecord(schema, key, content);
    } catch (error) {
      if (!(error instanceof DamagedObject)) throw error;
    }
  }
  return null;
}
