/**
 * The JSON records of a repository, and the keys of all objects. Data counts only once a record lists it, so
 * an interrupted upload is never mistaken for a backup. Times are milliseconds since 1970.
 *
 *     repository.json                           format version, first encryption keys
 *     catalog/histories/000001.json
 *     catalog/backups/NAME.json                 backups/NAME.RANDOM/data.tar.zst[.age].000000 ...
 *                                               backups/NAME.RANDOM/hashes.zst[.age].000000 ...
 *     catalog/differentials/NAME.json           backups/NAME.diff-RANDOM/changes.zst[.age].000000 ...
 *                                               backups/NAME.diff-RANDOM/base.NAME
 *     catalog/binlog/000001/SEGMENT.json        binlog/000001/SEGMENT/000.zst[.age].000000 ...
 *     catalog/drills/NAME.json
 *     catalog/leases/CLUSTER.json               leases/CLUSTER/000.json ...
 *     catalog/claim.json
 *     index/RANDOM.summaries                    summaries of the records
 *     .../damaged.OBJECT.mark                   beside a data object whose checksum is wrong
 */
import { Buffer } from "node:buffer";
import { createHash } from "node:crypto";
import * as v from "valibot";
import { copyMethodNames } from "../physical/copy_method.ts";
import { settingsSchema } from "../physical/fixed_settings.ts";
import { excludedSchema } from "../local/manifest.ts";
import { serverSettingsSchema } from "../temporary/server_settings.ts";
import { PartList, partsSchema } from "./part_list.ts";
import type { Bytes } from "./store.ts";

/**
 * The newest format that this version reads. All formats have the same layout: 2 added owners, key
 * rotation and merged segments, and 3 differential backups.
 */
export const formatVersion = 3;

const count = v.pipe(v.number(), v.safeInteger(), v.minValue(0));
const time = v.pipe(v.number(), v.finite());
const name = v.pipe(v.string(), v.regex(/^\w[\w.-]*$/));
const partsOfBackup = v.union([v.instance(PartList), partsSchema]);
/** The public keys that data is encrypted for. Without this field, they are those of the marker. */
const recipients = v.optional(v.pipe(v.array(v.string()), v.readonly()));

export const markerSchema = v.object({
  /** A program whose `formatVersion` is lower refuses the repository. */
  format: count,
  /** A UUID. It tells this repository from another one at the same location. */
  id: v.string(),
  /** The public keys at the creation, one per line; null without encryption. */
  recipient: v.nullable(v.string()),
  /** Differential backups are on. */
  differential: v.optional(v.boolean(), false),
});

export const historyReasons = ["first", "restore", "forced_failover", "lost_transactions"] as const;

/** A history (a timeline). A new one starts when the cluster continues from an earlier state of its data. */
export const historySchema = v.object({
  /** Counts from 1, and names the record. */
  number: count,
  /** The ID of the cluster that began it. */
  cluster: v.string(),
  /** The term of the cluster's last forced failover; 0 if there was none. */
  forcedTerm: count,
  /** The number of the history that it continues, or null. */
  parent: v.nullable(count),
  /** The transactions shared with the parent, or those that existed before archiving began. */
  start: v.string(),
  reason: v.picklist(historyReasons),
  createdAt: time,
});

/** A piece is a complete binary log: the header of its source file and whole transactions. */
const pieceSchema = v.object({
  /** Exactly its transactions. */
  gtids: v.string(),
  /** The earliest and the latest commit time in it. */
  firstAt: time,
  lastAt: time,
  bytes: count,
  parts: partsSchema,
});

/** A segment lists pieces that follow each other without a gap. Only one process ever writes it. */
export const segmentSchema = v.object({
  name,
  /** The number of the history that has its transactions. */
  history: count,
  /** The transactions that precede the first piece, except those of `originOf`. */
  before: v.string(),
  /** The settings with which all its transactions ran. Absent in older records. */
  server: v.optional(serverSettingsSchema),
  recipients,
  /** The segments that it replaces. */
  merged: v.optional(v.object({ at: time, from: v.array(name) })),
  /** Its statement index in base64, encrypted once for each key. Absent while it grows. */
  statements: v.optional(v.array(v.string())),
  pieces: v.array(pieceSchema),
});

export const backupSchema = v.object({
  name,
  /** The number of the history whose binary logs continue it. */
  history: count,
  /** Its directory below backups/. */
  directory: name,
  /** The full backup that a differential one needs. */
  base: v.optional(name),
  /** Why it is not a differential backup. */
  fullReason: v.optional(v.string()),
  /** It remains only as a monthly backup, so the binary logs after it have expired. */
  monthly: v.optional(v.boolean()),
  /** The GTID set of its data. */
  gtids: v.string(),
  /** The end of the copy. The data is from this time or slightly earlier. */
  takenAt: time,
  /** `host:port` of the agent whose server was copied. */
  source: v.string(),
  /** The member that ran the job. Without the clone plugin, that is not the source. */
  takenBy: v.optional(v.string()),
  /** Of a source that copied itself. A rebuild changes it. */
  serverUuid: v.optional(v.string()),
  method: v.picklist(copyMethodNames),
  /** Such as "8.4.3". */
  serverVersion: v.string(),
  /** What a server must have to start on it, such as the page size; null if unknown. */
  settings: v.nullable(settingsSchema),
  /** Absent in older records. */
  server: v.optional(serverSettingsSchema),
  excluded: v.optional(excludedSchema),
  recipients,
  /** Uncompressed. */
  bytes: count,
  parts: partsOfBackup,
  /** The block hashes of a full backup. A restore does not need them. */
  hashes: v.optional(partsOfBackup),
});

/** The result of one restore drill. */
export const drillSchema = v.object({
  endedAt: time,
  /** The member that ran it. */
  node: v.string(),
  ok: v.boolean(),
  /** Its duration. */
  seconds: v.number(),
  message: v.string(),
  /** It has passed without comparing all rows. */
  incomplete: v.optional(v.boolean()),
  /** The backup that it started from, or its base if that is `unreadable`. */
  backup: v.optional(name),
  /** The full backup that it also read, if it started from a differential one. */
  base: v.optional(name),
  /** No drill ran: the applier of `node` stopped at `limit`, as a replay would. */
  applier: v.optional(v.boolean()),
  /** That backup's objects have wrong content. */
  unreadable: v.optional(v.boolean()),
  /** The replay succeeded, and gave other rows than `node` had. */
  differs: v.optional(v.boolean()),
  /** The transactions that did not restore correctly, and the last time that does not need them. */
  limit: v.optional(v.object({ gtids: v.string(), at: time })),
});

/** The primary's agent rewrites this while it archives. */
export const leaseSchema = v.object({
  cluster: name,
  renewedAt: time,
  /** The lease ends this long after its last renewal. */
  durationMs: count,
  recipients,
  /** At this time the primary had only these transactions, and those of `originOf`. */
  position: v.optional(v.object({ at: time, history: count, gtids: v.string() })),
  /** Of the agents, by key. */
  settings: v.optional(v.record(v.string(), v.union([v.string(), v.number(), v.boolean()]))),
  /** For a cluster that waits for admission: when the owner had last been seen at its arrival. */
  ownerSeenAt: v.optional(time),
  /** The `renewedAt` of the record in the catalog, and the number of renewals after it. */
  renewals: v.optional(v.object({ since: time, count })),
});

/**
 * An operator's choice of the owner. `dismissed` are the other clusters that the repository knew at
 * that time.
 */
export const claimSchema = v.object({ cluster: name, at: time, dismissed: v.array(v.string()) });

export type Lease = Readonly<v.InferOutput<typeof leaseSchema>>;
export type Claim = Readonly<v.InferOutput<typeof claimSchema>>;
export type Marker = Readonly<v.InferOutput<typeof markerSchema>>;
export type History = Readonly<v.InferOutput<typeof historySchema>>;
export type Piece = Readonly<v.InferOutput<typeof pieceSchema>>;
export type Part = Piece["parts"][number];
export type SegmentRecord = Readonly<v.InferOutput<typeof segmentSchema>>;
export type BackupRecord = Readonly<v.InferOutput<typeof backupSchema>>;
export type Drill = Readonly<v.InferOutput<typeof drillSchema>>;

type SegmentName = Pick<SegmentRecord, "history" | "name">;

export const keys = {
  history: (number: number) => `catalog/histories/${padded(number)}.json`,
  backup: (name: string) => `catalog/backups/${name}.json`,
  differential: (name: string) => `catalog/differentials/${name}.json`,
  backupRecord: ({ name, base }: Pick<BackupRecord, "name" | "base">): string =>
    base === undefined ? keys.backup(name) : keys.differential(name),
  segment: ({ history, name }: SegmentName) => `catalog/binlog/${padded(history)}/${name}.json`,
  drill: (name: string) => `catalog/drills/${name}.json`,
  lease: (cluster: string) => `catalog/leases/${cluster}.json`,
  renewals: (cluster: string) => `leases/${cluster}/`,
  renewal: (cluster: string, index: number): string =>
    `${keys.renewals(cluster)}${padded(index, 3)}.json`,
  claim: "catalog/claim.json",
  backupDirectory: ({ directory }: Pick<BackupRecord, "directory">) => `backups/${directory}/`,
  segmentDirectory: ({ history, name }: SegmentName) => `binlog/${padded(history)}/${name}/`,
  backupData: (backup: Pick<BackupRecord, "directory" | "base">): string =>
    keys.backupDirectory(backup) + (backup.base === undefined ? "data.tar" : "changes"),
  blockHashes: (backup: Pick<BackupRecord, "directory">): string =>
    `${keys.backupDirectory(backup)}hashes`,
  /** An empty object that names the base before the record exists. */
  baseReservation: (backup: { readonly directory: string; readonly base: string }): string =>
    `${keys.backupDirectory(backup)}base.${backup.base}`,
  /** An empty object that exists while a restore uses the backup. */
  restoreReservation: (backup: Pick<BackupRecord, "directory">, id: string): string =>
    `${keys.backupDirectory(backup)}restore.${id}`,
  piece: (segment: SegmentName, index: number): string =>
    `${keys.segmentDirectory(segment)}${padded(index, 3)}`,
};

/** True for a part of a backup's data or of a binary log, unlike block hashes, marks and reservations. */
export function isRestoredPart(key: string): boolean {
  return /\/(data\.tar|changes|\d+)\.zst(\.age)?\.\d+$/.test(key);
}

export function padded(number: number | bigint, digits = 6): string {
  return String(number).padStart(digits, "0");
}

export function sha256Of(content: Uint8Array | string): string {
  return createHash("sha256").update(content).digest("hex");
}

/** An object whose content is wrong or absent, as opposed to a repository that cannot be reached. */
export class DamagedObject extends Error {
  override readonly name = "DamagedObject";

  constructor(readonly key: string, problem: string) {
    super(`The repository object ${key} ${problem}`);
  }
}

export class WrongChecksum extends DamagedObject {
  constructor(key: string) {
    super(key, "is damaged: its checksum is wrong");
  }
}

/** The JSON of the record, with the checksum of that JSON as its last field. */
export function encodeRecord(record: object): Bytes {
  const fields = Object.entries(record).filter(([, value]) => value !== undefined);
  const chunks = fields.flatMap(([name, value], index) => [
    Buffer.from(`${index === 0 ? "{" : ","}${JSON.stringify(name)}:`),
    ...value instanceof PartList ? value.json() : [Buffer.from(JSON.stringify(value))],
  ]);
  return Buffer.concat([...chunks, endingOf(chunks)]);
}

/** What follows the last field of a record. */
function endingOf(chunks: readonly Uint8Array[]): Buffer {
  const hash = chunks.reduce((hash, chunk) => hash.update(chunk), createHash("sha256"));
  return Buffer.from(`,"checksum":"${hash.update("}").digest("hex")}"}\n`);
}

const endingBytes = endingOf([]).length;
/** A record that a tool has reformatted is parsed as a whole. */
const reformattedBytesMax = 2 ** 22;

export function decodeRecord<Schema extends v.GenericSchema>(
  schema: Schema,
  key: string,
  content: Uint8Array,
): v.InferOutput<Schema> {
  const bytes = Buffer.from(content.buffer, content.byteOffset, content.length);
  const fields = bytes.subarray(0, -endingBytes);
  try {
    if (endingOf([fields]).equals(bytes.subarray(-endingBytes))) {
      const isBackup = Object.is(schema, backupSchema);
      return v.parse(schema, isBackup ? parseBackup(fields) : JSON.parse(`${fields}}`));
    }
    if (bytes.length <= reformattedBytesMax) {
      const { checksum, ...record } = JSON.parse(new TextDecoder().decode(bytes));
      if (checksum === sha256Of(JSON.stringify(record))) return v.parse(schema, record);
    }
  } catch {
    // Reported below, like a wrong checksum.
  }
  throw new DamagedObject(key, "is damaged: its checksum or structure is wrong");
}

/** Takes the lists of parts out of the text before it is parsed. No nested field has their names and an array. */
function parseBackup(fields: Buffer): object {
  const arrays = ["parts", "hashes"].map((name) => {
    const opening = `,"${name}":[`;
    return { name, at: fields.indexOf(opening), skipped: opening.length };
  }).filter(({ at }) => at >= 0).sort((a, b) => a.at - b.at);
  const lists: Record<string, PartList> = {};
  let text = "";
  let offset = 0;
  for (const { name, at, skipped } of arrays) {
    const end = fields.indexOf("]", at);
    lists[name] = PartList.parse(fields.subarray(at + skipped, end));
    text += fields.subarray(offset, at);
    offset = end + 1;
  }
  return { ...JSON.parse(`${text}${fields.subarray(offset)}}`), ...lists };
}
