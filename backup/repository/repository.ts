/** An open repository: records, and data that is compressed, optionally encrypted and split into parts. */
import { Buffer } from "node:buffer";
import { basename } from "node:path";
import { zstdDecompressSync } from "node:zlib";
import type * as v from "valibot";
import { pause } from "../../lib/real_clock.ts";
import { type Encrypted, keysNeeded } from "./catalog.ts";
import { DirectoryStore } from "./directory_store.ts";
import { unlessMissing } from "../../lib/files.ts";
import {
  backupSchema,
  DamagedObject,
  decodeRecord,
  encodeRecord,
  keys,
  type Marker,
  padded,
  type Part,
  WrongChecksum,
} from "./records.ts";
import {
  createMarker,
  deriveMarker,
  firstRecord,
  formatFor,
  LostMarker,
  NoRepository,
  readMarker,
} from "./marker.ts";
import { PartList, type Parts } from "./part_list.ts";
import { S3Store } from "./s3_store.ts";
import { describeLocation, type RepositorySettings } from "./settings.ts";
import { type Bytes, markerKey, type Store } from "./store.ts";
import {
  type Chunks,
  type Command,
  compress,
  copied,
  decompress,
  inParts,
  isInstalled,
  mapAhead,
  reusedBlocks,
  throughPrograms,
} from "./streams.ts";
import { createCipheriv, createDecipheriv, hkdfSync, randomBytes } from "node:crypto";
import { readUserText, whyUnreadable } from "../../lib/text_file.ts";

const partBytesMax = 16 * 2 ** 20;
const partsInFlight = 4;
/** More than the header and the first block of an age file. */
const ageStartBytes = 2 ** 17;
const probeKey = "conditional-write-test";
const probesPerHour = 6;

interface Download {
  readonly name: string;
  readonly parts: Parts;
  /** An existing directory that keeps the parts, so that another attempt does not download them again. */
  readonly cache?: string | undefined;
}

export class Repository {
  readonly store: Store;
  readonly id: string;
  readonly location: string;
  readonly keyFile: KeyFile | null;
  /** The public keys of the key file. */
  readonly recipients: readonly string[];
  /** The public keys of data whose record names none. */
  readonly firstRecipients: readonly string[];
  /** Why repository.json could not be read at the opening, with the remedy; otherwise null. */
  readonly markerProblem: string | null;
  readonly #settings: RepositorySettings;
  readonly #signal: AbortSignal | undefined;
  #marker: Marker;
  #nextTransferAt = 0;

  private constructor(
    settings: RepositorySettings,
    { store, marker, keyFile, markerProblem }:
      & Pick<Repository, "store" | "keyFile" | "markerProblem">
      & { readonly marker: Marker },
    signal?: AbortSignal,
  ) {
    this.store = store;
    this.id = marker.id;
    this.location = describeLocation(settings.location);
    this.#settings = settings;
    this.#marker = marker;
    this.markerProblem = markerProblem;
    this.keyFile = keyFile;
    this.recipients = keyFile?.recipients ?? [];
    this.firstRecipients = marker.recipient?.split("\n") ?? [];
    this.#signal = signal;
  }

  static async open(settings: RepositorySettings, options: {
    /** Initialises a location that has no repository yet, and writes a lost repository.json again. */
    readonly create?: boolean;
    /** Refuses to initialise a location without a key. */
    readonly encryptedOnly?: boolean;
    /** For callers that add no data: accepts a repository that has lost its repository.json. */
    readonly withoutMarker?: boolean;
    /** For callers that have no key and read only the catalog, which is not encrypted. */
    readonly catalogOnly?: boolean;
    /** Retries a failed S3 request for about two minutes instead of one second. */
    readonly patient?: boolean;
    readonly signal?: AbortSignal;
  } = {}): Promise<Repository> {
    const { location, keyFile: path } = settings;
    const store = location.kind === "s3"
      ? new S3Store(location, options.patient ? 10 : 3)
      : new DirectoryStore(location.path);
    const name = describeLocation(location);
    const keyFile = path === null || options.catalogOnly ? null : await KeyFile.read(path);
    const recipient = keyFile?.recipients.join("\n") ?? null;
    let marker = await readMarker(store, name);
    if (marker instanceof NoRepository && options.create) {
      if (keyFile === null && options.encryptedOnly) {
        throw new Error(
          `${name} has no repository, and a new one needs an encryption key: ` +
            `run "xenon backup setup ${name}", or mount the repository if it exists`,
        );
      }
      await createMarker(store, recipient);
      marker = await readMarker(store, name);
    }
    const markerProblem = marker instanceof LostMarker ? marker.message : null;
    if (markerProblem !== null && (options.create || options.withoutMarker)) {
      const ownKeys = async () => path === null ? [] : (await KeyFile.read(path)).recipients;
      marker = await deriveMarker(store, name, ownKeys);
    }
    if (marker instanceof Error) throw marker;
    if (!options.catalogOnly && (marker.recipient === null) !== (keyFile === null)) {
      throw new Error(
        marker.recipient === null
          ? `${name} is not encrypted: remove key-file (in backup setup, add --no-encryption), or use a new location`
          : `${name} is encrypted: set key-file to a file with the keys that xenon backup list names`,
      );
    }
    const opened = new Repository(
      settings,
      { store, marker, keyFile, markerProblem },
      options.signal,
    );
    if (markerProblem !== null && options.create) await opened.rewriteMarker();
    return opened;
  }

  /** Stores the derived repository.json, unless that would record a key that does not decrypt the data. */
  async rewriteMarker(): Promise<void> {
    const backup = await firstRecord(this.store, "backups", backupSchema);
    if (this.firstRecipients.length > 0 && backup !== null && backup.recipients === undefined) {
      const key = this.partKey(keys.backupData(backup), 0);
      const content = await this.store.get(key);
      if (content !== null) await this.assertDecrypts(key, content);
    }
    await this.write(markerKey, this.#marker);
  }

  get format(): number {
    return this.#marker.format;
  }

  get wantsDifferentials(): boolean {
    return this.#marker.differential;
  }

  /** Changes only repository.json. */
  async upgradeFormat(): Promise<void> {
    if (this.format >= formatFor(this.wantsDifferentials)) return;
    // An operator may have changed the marker since the opening.
    await this.assertPresent();
    await this.#writeMarker(this.wantsDifferentials);
  }

  async setDifferentials(differential: boolean): Promise<void> {
    await this.assertPresent();
    await this.#writeMarker(differential);
  }

  async #writeMarker(differential: boolean): Promise<void> {
    const marker = { ...this.#marker, format: formatFor(differential), differential };
    await this.write(markerKey, marker);
    this.#marker = marker;
  }

  /** False if the storage overwrites an object in spite of `ifAbsent`. */
  async hasConditionalWrites(): Promise<boolean> {
    // Such storage would keep a version for each test, so the object counts the tests of this hour.
    const hour = Math.floor(Date.now() / 3_600_000);
    const found = await this.store.get(probeKey);
    if (found === null) await this.store.put(probeKey, new Uint8Array(1), { ifAbsent: true });
    const [lastHour, count = 0] = Buffer.from(found ?? []).toString().split(" ").map(Number);
    const probes = lastHour === hour ? count : 0;
    if (probes >= probesPerHour) return false;
    const content = Buffer.from(`${hour} ${probes + 1}`);
    return !await this.store.put(probeKey, content, { ifAbsent: true });
  }

  /** Throws unless the key file decrypts all of these. */
  assertKeysFor(items: readonly Encrypted[]): void {
    const missing = keysNeeded(items, this.recipients);
    if (missing.length === 0) return;
    throw new Error(
      `Data in ${this.location} is encrypted for ${missing.join(", and for ")}: ` +
        `append the missing keys to ${this.keyFile?.path ?? "the key file"}`,
    );
  }

  async assertDecrypts(key: string, firstPart: Bytes): Promise<void> {
    const start = ReadableStream.from([firstPart.subarray(0, ageStartBytes)]);
    try {
      for await (const _ of throughPrograms(this.#decrypt(), start)) return;
    } catch {
      throw new DamagedObject(key, `needs a key that ${this.keyFile?.path} lacks`);
    }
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
    // Without conditional writes, the first read still protects a record from a later writer.
    const absent = await this.store.get(key) === null;
    if (absent && await this.store.put(key, content, { ifAbsent: true })) return true;
    // A retried request also finds the object if only the first response was lost.
    return Buffer.compare(content, await this.store.get(key) ?? new Uint8Array()) === 0;
  }

  partKey(name: string, index: number): string {
    return `${name}.zst${this.firstRecipients.length > 0 ? ".age" : ""}.${padded(index)}`;
  }

  /** Stores a stream. Concatenating the parts gives an ordinary zstd or age file. */
  async upload(name: string, input: Chunks, recipients = this.recipients): Promise<Part[]> {
    const stored = throughPrograms(encryptFor(recipients), compress(input));
    return [...await this.#putParts(name, stored)];
  }

  /** Like `upload`, but prefers the zstd program, which runs on another core. The input may reuse its buffer. */
  async uploadLarge(
    name: string,
    input: Chunks,
    onPart: (bytes: number) => void,
  ): Promise<PartList> {
    const encrypt = encryptFor(this.recipients);
    const blocks = { bytes: this.#partBytes(), reuse: false };
    const stored = await isInstalled("zstd")
      ? throughPrograms([["zstd", "--quiet"], ...encrypt], input, blocks)
      : throughPrograms(encrypt, compress(copied(input)), blocks);
    return await this.#putParts(name, stored, onPart);
  }

  /** The stream that `upload` stored. */
  download(name: string, parts: Parts): Chunks {
    return decompress(throughPrograms(this.#decrypt(), this.#getParts({ name, parts })));
  }

  /** Like `download`, for data that fits in memory. */
  async downloadSmall(name: string, parts: readonly Part[]): Promise<Bytes> {
    const chunks = await Array.fromAsync(
      throughPrograms(this.#decrypt(), this.#getParts({ name, parts })),
    );
    return new Uint8Array(zstdDecompressSync(Buffer.concat(chunks)));
  }

  /** The stream that `uploadLarge` stored, in `reusedBlocks`. `onPart` receives the size of each part that was read. */
  async *downloadLarge(download: Download, onPart: (bytes: number) => void): Chunks {
    const stored = this.#getParts(download, onPart);
    const decrypt = this.#decrypt();
    yield* await isInstalled("zstd")
      ? throughPrograms([...decrypt, ["zstd", "--decompress"]], stored, reusedBlocks)
      : inParts(decompress(throughPrograms(decrypt, stored)), reusedBlocks.bytes);
  }

  /** Reads the marker again. Throws if the repository was emptied, unmounted or replaced since it was opened. */
  async assertPresent(): Promise<void> {
    const marker = await readMarker(this.store, this.location);
    if (marker instanceof Error) throw marker;
    if (marker.id !== this.id) {
      throw new Error(`${this.location} has a new ${markerKey}, and is opened again`);
    }
    this.#marker = marker;
  }

  #decrypt(): readonly Command[] {
    return this.keyFile === null ? [] : [["age", "--decrypt", "--identity", this.keyFile.path]];
  }

  /** With a bandwidth limit, a burst is at most one second of traffic. */
  #partBytes(): number {
    return Math.ceil(Math.min(partBytesMax, this.#settings.bytesPerSecond || Infinity));
  }

  async #putParts(
    name: string,
    stored: Chunks,
    onPart?: (bytes: number) => void,
  ): Promise<PartList> {
    const put = async (content: Bytes, index: number, sha256: string) => {
      await this.#throttle(content.length);
      await this.store.put(this.partKey(name, index), content, { sha256 });
      onPart?.(content.length);
    };
    let putFirst = () => Promise.resolve();
    const uploads = mapAhead(
      inParts(stored, this.#partBytes()),
      partsInFlight,
      async (content, index) => {
        const sha256 = await checksumOf(content);
        if (index === 0) putFirst = () => put(content, 0, sha256);
        else await put(content, index, sha256);
        return { bytes: content.length, sha256 };
      },
    );
    const parts = new PartList();
    for await (const part of uploads) parts.push(part);
    // Part 0 comes last, so that a restore with stock tools never starts on an incomplete upload.
    await putFirst();
    return parts;
  }

  #getParts({ name, parts, cache }: Download, onPart?: (bytes: number) => void): Chunks {
    return mapAhead(parts, partsInFlight, async (part, index) => {
      const path = cache === undefined ? null : `${cache}/${basename(name)}.${padded(index)}`;
      let content = path === null ? null : await unlessMissing(Deno.readFile(path));
      if (content === null || await checksumOf(content) !== part.sha256) {
        content = await this.readPart(this.partKey(name, index), part);
        if (path !== null) await Deno.writeFile(path, content, { mode: 0o600 });
      }
      onPart?.(part.bytes);
      return content;
    });
  }

  async readPart(key: string, part: Part): Promise<Bytes> {
    await this.#throttle(part.bytes);
    const content = await this.store.get(key);
    if (content === null) throw new DamagedObject(key, "is missing");
    if (await checksumOf(content) === part.sha256) return content;
    throw new WrongChecksum(key);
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

/** Runs on another thread, because this one computes the checksums of a backup's files. */
async function checksumOf(part: Bytes): Promise<string> {
  return new Uint8Array(await crypto.subtle.digest("SHA-256", part)).toHex();
}

/** Names the keys and not their file, which may be replaced at any time. */
function encryptFor(recipients: readonly string[]): readonly Command[] {
  return recipients.length === 0
    ? []
    : [["age", ...recipients.flatMap((key) => ["--recipient", key])]];
}

// The age keys of a repository. Data is encrypted for every key in the file, and any one of them decrypts it.

const cipherName = "aes-256-gcm";
const nonceBytes = 12;
const tagBytes = 16;

class KeyFile {
  readonly path: string;
  /** The public keys. */
  readonly recipients: readonly string[];
  readonly #text: string;
  /** By public key. */
  readonly #indexKeys: ReadonlyMap<string, Uint8Array>;

  private constructor(path: string, text: string, recipients: readonly string[]) {
    this.path = path;
    this.#text = text;
    this.#indexKeys = new Map((text.match(/^AGE-SECRET-KEY-\S+/gm) ?? []).map((secret, index) => [
      recipients[index]!,
      new Uint8Array(hkdfSync("sha256", secret, "", "xenon statement index", 32)),
    ]));
    this.recipients = recipients;
  }

  static async read(path: string): Promise<KeyFile> {
    try {
      const text = await readUserText(path);
      const output = throughPrograms(
        [["age-keygen", "-y"]],
        ReadableStream.from([Buffer.from(text)]),
      );
      const recipients = Buffer.concat(await Array.fromAsync(output)).toString().trim().split("\n");
      return new KeyFile(path, text, recipients);
    } catch (error) {
      throw new Error(`Cannot use the key file ${path}: ${whyUnreadable(error)}`);
    }
  }

  async hasChanged(): Promise<boolean> {
    return await readUserText(this.path).catch(() => null) !== this.#text;
  }

  /**
   * Encrypts an index, once for each of `recipients` that this file has. A search decrypts thousands of them, which
   * rules out a run of age for each.
   */
  seal(content: Uint8Array, recipients: readonly string[]): readonly Uint8Array[] {
    return recipients.flatMap((recipient) => {
      const key = this.#indexKeys.get(recipient);
      const nonce = randomBytes(nonceBytes);
      if (key === undefined) return [];
      const cipher = createCipheriv(cipherName, key, nonce);
      return [Buffer.concat([nonce, cipher.update(content), cipher.final(), cipher.getAuthTag()])];
    });
  }

  /** Null if it was sealed with another key. */
  unseal(sealed: Uint8Array): Uint8Array | null {
    for (const key of this.#indexKeys.values()) {
      try {
        const cipher = createDecipheriv(cipherName, key, sealed.subarray(0, nonceBytes));
        cipher.setAuthTag(sealed.subarray(-tagBytes));
        return Buffer.concat([
          cipher.update(sealed.subarray(nonceBytes, -tagBytes)),
          cipher.final(),
        ]);
      } catch {
        // The next key may match.
      }
    }
    return null;
  }
}
