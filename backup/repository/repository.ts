/** An open repository: records, and data that is compressed, optionally encrypted and split into parts. */
import { Buffer } from "node:buffer";
import type * as v from "valibot";
import { pause } from "../../lib/real_clock.ts";
import { DirectoryStore } from "./directory_store.ts";
import {
  DamagedObject,
  decodeRecord,
  encodeRecord,
  formatVersion,
  type Marker,
  markerSchema,
  padded,
  type Part,
  sha256Of,
} from "./records.ts";
import { S3Store } from "./s3_store.ts";
import { describeLocation, type RepositorySettings } from "./settings.ts";
import { type Bytes, markerKey, type Store } from "./store.ts";
import {
  type Chunks,
  type Command,
  compress,
  decompress,
  inParts,
  isInstalled,
  mapAhead,
  throughPrograms,
} from "./streams.ts";

export interface OpenOptions {
  /** Initialises a location that has no repository yet. */
  readonly create?: boolean;
  /** For callers that have no key and read only the catalog, which is not encrypted. */
  readonly catalogOnly?: boolean;
  /** Retries a failed S3 request for about two minutes instead of one second. */
  readonly patient?: boolean;
  readonly signal?: AbortSignal;
}

export class NoRepository extends Error {
  override readonly name = "NoRepository";
}

const partBytesMax = 16 * 2 ** 20;
const partsInFlight = 3;

export class Repository {
  readonly store: Store;
  readonly id: string;
  readonly location: string;
  readonly #settings: RepositorySettings;
  readonly #encrypted: boolean;
  readonly #signal: AbortSignal | undefined;
  #nextTransferAt = 0;

  private constructor(
    settings: RepositorySettings,
    { store, marker }: { readonly store: Store; readonly marker: Marker },
    signal?: AbortSignal,
  ) {
    this.store = store;
    this.id = marker.id;
    this.location = describeLocation(settings.location);
    this.#settings = settings;
    this.#encrypted = marker.recipient !== null;
    this.#signal = signal;
  }

  static async open(settings: RepositorySettings, options: OpenOptions = {}): Promise<Repository> {
    const { location, keyFile } = settings;
    const store = location.kind === "s3"
      ? new S3Store(location, options.patient ? 10 : 3)
      : new DirectoryStore(location.path);
    const name = describeLocation(location);
    const recipient = keyFile === null || options.catalogOnly ? null : await recipientOf(keyFile);
    let content = await store.get(markerKey);
    if (content === null && options.create) content = await create(store, recipient);
    if (content === null) throw noRepository(name);
    const marker = decodeMarker(content, name);
    if (!options.catalogOnly && marker.recipient !== recipient) {
      throw new Error(
        marker.recipient === null
          ? `${name} is not encrypted: remove key-file, or use a new location`
          : `${name} is encrypted for ${marker.recipient}: set key-file to the file with that key`,
      );
    }
    return new Repository(settings, { store, marker }, options.signal);
  }

  /** Null if the record does not exist. */
  async read<Schema extends v.GenericSchema>(
    schema: Schema,
    key: string,
  ): Promise<v.InferOutput<Schema> | null> {
    const content = await this.store.get(key);
    return content === null ? null : decodeRecord(schema, key, content);
  }

  async require<Schema extends v.GenericSchema>(
    schema: Schema,
    key: string,
  ): Promise<v.InferOutput<Schema>> {
    const record = await this.read(schema, key);
    if (record === null) throw new DamagedObject(key, "is missing");
    return record;
  }

  async write(key: string, record: object): Promise<void> {
    await this.store.put(key, encodeRecord(record));
  }

  /** False if another writer has created the record first. */
  async writeOnce(key: string, record: object): Promise<boolean> {
    const content = encodeRecord(record);
    if (await this.store.put(key, content, { ifAbsent: true })) return true;
    // A retried request also finds the object if only the first response was lost.
    return Buffer.from(content).equals(await this.store.get(key) ?? new Uint8Array());
  }

  partKey(name: string, index: number): string {
    return `${name}.zst${this.#encrypted ? ".age" : ""}.${padded(index)}`;
  }

  /** Stores a stream. Concatenating the parts gives an ordinary zstd or age file. */
  upload(name: string, input: Chunks): Promise<Part[]> {
    return this.#putParts(name, throughPrograms(this.#age("--encrypt"), compress(input)));
  }

  /** Stores the output of a program. With the zstd program installed, only compressed data passes through xenon. */
  async uploadOutput(
    name: string,
    command: Command,
    onPart: (bytes: number) => void,
  ): Promise<Part[]> {
    const encrypt = this.#age("--encrypt");
    const stored = await isInstalled("zstd")
      ? throughPrograms([command, ["zstd", "--quiet"], ...encrypt])
      : throughPrograms(encrypt, compress(throughPrograms([command])));
    return await this.#putParts(name, stored, onPart);
  }

  /** The stream that `upload` stored. */
  download(name: string, parts: readonly Part[]): Chunks {
    return decompress(throughPrograms(this.#age("--decrypt"), this.#getParts(name, parts)));
  }

  /** Feeds stored data to a program. `onPart` receives the size of each part that was read. */
  async downloadInto(
    command: Command,
    { name, parts }: { readonly name: string; readonly parts: readonly Part[] },
    onPart: (bytes: number) => void,
  ): Promise<void> {
    const [stored, decrypt] = [this.#getParts(name, parts, onPart), this.#age("--decrypt")];
    await Array.fromAsync(
      await isInstalled("zstd")
        ? throughPrograms([...decrypt, ["zstd", "--decompress"], command], stored)
        : throughPrograms([command], decompress(throughPrograms(decrypt, stored))),
    );
  }

  /** Throws if the repository was emptied or unmounted since it was opened. */
  async assertPresent(): Promise<void> {
    if (await this.store.get(markerKey) === null) throw noRepository(this.location);
  }

  #age(mode: "--encrypt" | "--decrypt"): readonly Command[] {
    const { keyFile } = this.#settings;
    return keyFile === null ? [] : [["age", mode, "--identity", keyFile]];
  }

  async #putParts(name: string, stored: Chunks, onPart?: (bytes: number) => void): Promise<Part[]> {
    const { bytesPerSecond } = this.#settings;
    // With a bandwidth limit, a burst is at most one second of traffic.
    const size = Math.ceil(Math.min(partBytesMax, bytesPerSecond || Infinity));
    const put = async (content: Bytes, index: number, sha256: string) => {
      await this.#throttle(content.length);
      await this.store.put(this.partKey(name, index), content, { sha256 });
      onPart?.(content.length);
    };
    let putFirst = () => Promise.resolve();
    const parts = await Array.fromAsync(
      mapAhead(inParts(stored, size), partsInFlight, async (content, index) => {
        const sha256 = sha256Of(content);
        if (index === 0) putFirst = () => put(content, 0, sha256);
        else await put(content, index, sha256);
        return { bytes: content.length, sha256 };
      }),
    );
    // Part 0 comes last, so that a restore with stock tools never starts on an incomplete upload.
    await putFirst();
    return parts;
  }

  #getParts(name: string, parts: readonly Part[], onPart?: (bytes: number) => void): Chunks {
    return mapAhead(parts, partsInFlight, async (part, index) => {
      const content = await this.readPart(this.partKey(name, index), part);
      onPart?.(part.bytes);
      return content;
    });
  }

  async readPart(key: string, part: Part): Promise<Bytes> {
    await this.#throttle(part.bytes);
    const content = await this.store.get(key);
    if (content === null) throw new DamagedObject(key, "is missing");
    if (sha256Of(content) === part.sha256) return content;
    throw new DamagedObject(key, "is damaged: its checksum is wrong");
  }

  async #throttle(bytes: number): Promise<void> {
    this.#signal?.throwIfAborted();
    const { bytesPerSecond } = this.#settings;
    if (bytesPerSecond === 0) return;
    const now = performance.now();
    const startAt = Math.max(now, this.#nextTransferAt);
    this.#nextTransferAt = startAt + 1_000 * bytes / bytesPerSecond;
    await pause(startAt - now);
  }
}

function noRepository(location: string): NoRepository {
  return new NoRepository(
    `${location} has no ${markerKey}: check the address, and that a shared directory is mounted`,
  );
}

async function create(store: Store, recipient: string | null): Promise<Bytes | null> {
  for await (const { key } of store.list("catalog/")) {
    throw new DamagedObject(markerKey, `is missing although ${key} exists: use a new location`);
  }
  const marker: Marker = { format: formatVersion, id: crypto.randomUUID(), recipient };
  await store.put(markerKey, encodeRecord(marker), { ifAbsent: true });
  return await store.get(markerKey);
}

function decodeMarker(content: Bytes, location: string): Marker {
  // The version is read first, because a later format may change everything else.
  const format = Number(/"format":\s*(\d+)/.exec(new TextDecoder().decode(content))?.[1]);
  if (format > formatVersion) {
    throw new Error(
      `${location} has format ${format} and this xenon reads format ${formatVersion}: upgrade xenon`,
    );
  }
  return decodeRecord(markerSchema, markerKey, content);
}

async function recipientOf(keyFile: string): Promise<string> {
  const output = await Array.fromAsync(throughPrograms([["age-keygen", "-y", keyFile]])).catch(
    (error: Error) => {
      throw new Error(`Cannot use the key file ${keyFile}: ${error.message}`);
    },
  );
  return Buffer.concat(output).toString().trim();
}
