/**
 * The records and object names of a large repository, as xenon 0.7.0 writes them. They are computed on
 * demand, and the data exists only in listings, apart from the last piece.
 * `growth_records_test.ts` compares them with those of a real run.
 */
import { Buffer } from "node:buffer";
import { deflateRawSync, zstdCompressSync } from "node:zlib";
import { backupName } from "../../backup/local/directory.ts";
import { padded, sha256Of } from "../../backup/repository/records.ts";
import { emptySet, formatLine, type GtidSet, parse, union } from "../../mysql/gtid.ts";
import { namesWhere } from "../../mysql/variables/table.ts";
import { logHeader, transaction, uuid as lastUuid } from "./synthetic_primary.ts";

export interface Shape {
  readonly days: number;
  /** Of the binary log. */
  readonly records: number;
  readonly piecesPerRecord: number;
  readonly pieceBytes: number;
  /** Each record changes 200 of them, and every 1,000th record all. */
  readonly tables: number;
  /** Each has a new server UUID, and follows an election that failed. */
  readonly primaries: number;
  /** Backups are daily. One a week is full, and the others store 2% of it. */
  readonly backupBytes: number;
  readonly monthlyBackups: number;
}

const busy = { piecesPerRecord: 16, tables: 200, primaries: 1, monthlyBackups: 0 };

export const shapes = {
  /** 1 MB/s, with a piece every 5 s. */
  week: { ...busy, days: 7, records: 7_560, pieceBytes: 5e6, backupBytes: 1e8 },
  /** 10 MB/s, with two pieces every 5 s. */
  tables: { ...busy, days: 35, records: 75_600, pieceBytes: 25e6, backupBytes: 1e8, tables: 1e5 },
  /** The data does not compress. */
  terabytes: {
    ...busy,
    days: 14,
    records: 1_512,
    pieceBytes: 5e6,
    backupBytes: 10 * 2 ** 40,
    monthlyBackups: 12,
  },
  idle: {
    ...busy,
    days: 365,
    records: 1_000,
    piecesPerRecord: 1,
    pieceBytes: 1e4,
    primaries: 1_000,
    backupBytes: 1e7,
  },
} as const satisfies Record<string, Shape>;

export interface Identity {
  readonly cluster: string;
  /** The transactions from before archiving began. */
  readonly origin: string;
  readonly serverVersion: string;
}

/** Objects whose keys are in order. */
export interface Section {
  readonly length: number;
  key(at: number): string;
  bytes(at: number): number;
  /** Absent or null for data that exists only in listings. */
  content?(at: number): Uint8Array | null;
}

export const dayMs = 86_400_000;
const partBytes = 2 ** 24;
const transactionBytes = 1_000;
const compression = 4;
const tablesPerRecord = 200;
const markerUuid = "cccccccc-0000-4000-8000-000000000000";
const anyChecksum = sha256Of("");

export class GeneratedRecords {
  readonly shape: Shape;
  readonly identity: Identity;
  readonly endedAt = Date.now();
  /** In the order of their keys. */
  readonly sections: readonly Section[];
  readonly #perPiece: number;
  /** The transactions before each primary's first one. */
  readonly #inherited: GtidSet[] = [emptySet];
  readonly #indexes = new Map<number, string>();
  readonly #lastPiece: Uint8Array;

  constructor(shape: Shape, identity: Identity) {
    this.shape = shape;
    this.identity = identity;
    this.#perPiece = Math.ceil(shape.pieceBytes / transactionBytes);
    for (let term = 1; term < shape.primaries; term++) {
      this.#inherited.push(this.#setIn(term - 1, this.#firstRecordOf(term)));
    }
    const last = this.lastNumber;
    const log = [logHeader(last - 1), transaction(last, this.endedAt, "DROP TABLE shop.orders")];
    this.#lastPiece = zstdCompressSync(Buffer.concat(log));
    const backups = this.#backups();
    const ofRecords = (kind: string) => backups.filter(({ key }) => key.includes(kind)).map(single);
    this.sections = [
      ...backups.flatMap(({ data }) => data),
      this.#pieces(),
      ...ofRecords("/backups/"),
      this.#segments(),
      ...ofRecords("/differentials/"),
      single({ key: "catalog/histories/000001.json", text: () => this.#history() }),
      single({ key: "repository.json", text: () => textOf(marker) }),
    ];
  }

  /** Of the last transaction, which the UUID of `synthetic_primary.ts` has. */
  get lastNumber(): number {
    return this.#numberAt(this.shape.primaries - 1, this.shape.records);
  }

  /** They precede the oldest daily backup, so retention deletes them. */
  get needlessRecords(): number {
    return Math.min(150, Math.floor(this.shape.records / this.shape.days / 2));
  }

  /** The set after this many records, with the origin. */
  executed(records = this.shape.records): GtidSet {
    return union(parse(this.identity.origin), this.#before(records));
  }

  timeOf(records: number): number {
    return this.endedAt - (1 - records / this.shape.records) * this.shape.days * dayMs;
  }

  #history(): string {
    const { cluster, origin: start } = this.identity;
    const createdAt = Math.round(this.timeOf(-this.#expiredRecords()));
    const first = { number: 1, cluster, forcedTerm: 0, parent: null, start, reason: "first" };
    return textOf({ ...first, createdAt });
  }

  /** Those that preceded the oldest one, since the first monthly backup. */
  #expiredRecords(): number {
    const { monthlyBackups, records, days } = this.shape;
    return Math.ceil(31 * monthlyBackups * records / days) + 1;
  }

  #termOf(record: number): number {
    const { primaries, records } = this.shape;
    return Math.min(primaries - 1, Math.floor(Math.max(0, record) * primaries / records));
  }

  #firstRecordOf(term: number): number {
    const { primaries, records } = this.shape;
    return term === 0 ? -this.#expiredRecords() : Math.ceil(term * records / primaries);
  }

  #uuidOf(term: number): string {
    if (term === this.shape.primaries - 1) return lastUuid;
    return `${sha256Of(String(term)).slice(0, 8)}${lastUuid.slice(8)}`;
  }

  #numberAt(term: number, record: number): number {
    return (record - this.#firstRecordOf(term)) * this.shape.piecesPerRecord * this.#perPiece;
  }

  #markerOf(term: number): string {
    return term === 0 ? "" : `${markerUuid}:${2 * term}`;
  }

  #setIn(term: number, record: number): GtidSet {
    const last = this.#numberAt(term, record);
    const own = last === 0 ? "" : `${this.#markerOf(term)},${this.#uuidOf(term)}:1-${last}`;
    return union(this.#inherited[term]!, parse(own));
  }

  #before(record: number): GtidSet {
    return this.#setIn(this.#termOf(record), record);
  }

  #nameOf(record: number): string {
    const earlier = (record + this.#expiredRecords()) * this.shape.piecesPerRecord * this.#perPiece;
    return `${padded(earlier + Math.max(0, this.#termOf(record) - 1), 15)}-0a1b2c3d`;
  }

  #storedBytes(piece: number): number {
    const { records, piecesPerRecord, pieceBytes } = this.shape;
    if (piece === records * piecesPerRecord - 1) return this.#lastPiece.length;
    return Math.ceil(pieceBytes / compression) + piece % 1_000;
  }

  #pieces(): Section {
    const { records, piecesPerRecord } = this.shape;
    const length = records * piecesPerRecord;
    return {
      length,
      key: (at) => {
        const name = this.#nameOf(Math.floor(at / piecesPerRecord));
        return `binlog/000001/${name}/${padded(at % piecesPerRecord, 3)}.zst.000000`;
      },
      bytes: (at) => this.#storedBytes(at),
      content: (at) => at === length - 1 ? this.#lastPiece : null,
    };
  }

  #segments(): Section {
    const sizes = new Uint32Array(this.shape.records);
    return {
      length: sizes.length,
      key: (at) => `catalog/binlog/000001/${this.#nameOf(at)}.json`,
      bytes: (at) => sizes[at] ||= JSON.stringify(this.#segment(at)).length + checksumCharacters,
      content: (at) => Buffer.from(textOf(this.#segment(at))),
    };
  }

  #segment(record: number): object {
    const { piecesPerRecord, pieceBytes, records } = this.shape;
    const term = this.#termOf(record);
    const pieces = Array.from({ length: piecesPerRecord }, (_, at) => {
      const first = this.#numberAt(term, record) + at * this.#perPiece + 1;
      const own = `${this.#uuidOf(term)}:${first}-${first + this.#perPiece - 1}`;
      const piece = record * piecesPerRecord + at;
      const isLast = piece === records * piecesPerRecord - 1;
      const sha256 = isLast ? sha256Of(this.#lastPiece) : anyChecksum;
      return {
        gtids: first === 1 ? formatLine(parse(`${this.#markerOf(term)},${own}`)) : own,
        firstAt: Math.round(this.timeOf(piece / piecesPerRecord)) + 0.501,
        lastAt: Math.round(this.timeOf((piece + 1) / piecesPerRecord)) + (isLast ? 0 : 0.001),
        bytes: pieceBytes,
        parts: [{ bytes: this.#storedBytes(piece), sha256 }],
      };
    });
    return {
      name: this.#nameOf(record),
      history: 1,
      before: formatLine(this.#before(record)),
      pieces,
      server: serverOf(piecesPerRecord === 1 ? record : term),
      recipients: [],
      statements: [this.#indexOf(record)],
      // The archive of an idle cluster has been merged.
      ...piecesPerRecord === 1 && { merged: { at: this.timeOf(record + 1), from: [] } },
    };
  }

  #indexOf(record: number): string {
    const { tables, records } = this.shape;
    const isLast = record === records - 1;
    const first = isLast ? -2 : record * tablesPerRecord % tables;
    const isAll = record % 1_000 === 999 && !isLast;
    return this.#indexes.getOrInsertComputed(isAll ? -1 : first, () => {
      const statements = Array.from({ length: isAll ? tables : tablesPerRecord }, (_, at) => {
        const number = isAll || isLast ? at : first + at;
        const database = `tenant_${Math.floor(number / 100)}`;
        const table = `table_${number % 100}`;
        return { text: `INSERT rows in ${database}.${table}`, table, database, rowsMax: at % 7 };
      });
      const drop = { text: "DROP TABLE shop.orders", table: null, database: "", rowsMax: null };
      return deflateRawSync(JSON.stringify(isLast ? [...statements, drop] : statements)).toBase64();
    });
  }

  /** Oldest first. */
  #backups() {
    const { days, records, monthlyBackups } = this.shape;
    const recordOf = (day: number) => Math.floor(day * records / days) + this.needlessRecords;
    const nameOf = (day: number) => backupName(new Date(this.timeOf(recordOf(day))));
    const monthly = Array.from({ length: monthlyBackups }, (_, at) => 31 * (at - monthlyBackups));
    return [...monthly, ...Array(days).keys()].map((day) => {
      const base = day < 0 || day % 7 === 0 ? undefined : nameOf(day - day % 7);
      return this.#backup(recordOf(day), nameOf(day), base);
    });
  }

  #backup(record: number, name: string, base: string | undefined) {
    const { backupBytes: bytes } = this.shape;
    const directory = base === undefined ? `${name}.0a1b2c3d` : `${name}.diff-0a1b2c3d`;
    const stream = (file: string, share: number): Section => ({
      length: Math.ceil(share * bytes / partBytes),
      key: (at) => `backups/${directory}/${file}.zst.${padded(at)}`,
      bytes: () => partBytes,
    });
    const reservation = {
      length: 1,
      key: () => `backups/${directory}/base.${base}`,
      bytes: () => 0,
    };
    const data = base === undefined ? stream("data.tar", 1) : stream("changes", 0.02);
    const hashes = base === undefined ? stream("hashes", 0.002) : undefined;
    const partsOf = ({ length }: Section) =>
      Array(length).fill({ bytes: partBytes, sha256: anyChecksum });
    const text = () =>
      textOf({
        name,
        history: 1,
        directory,
        base,
        fullReason: base === undefined ? "the last full backup is a week old" : undefined,
        gtids: formatLine(this.executed(record)),
        takenAt: Math.round(this.timeOf(record)),
        source: "10.0.0.2:8801",
        method: "clone",
        serverVersion: this.identity.serverVersion,
        settings: null,
        server: serverOf(0),
        recipients: [],
        bytes,
        parts: partsOf(data),
        hashes: hashes && partsOf(hashes),
        monthly: record < 0 || undefined,
      });
    const key = `catalog/${base === undefined ? "backups" : "differentials"}/${name}.json`;
    return { key, text, data: hashes ? [data, hashes] : [reservation, data] };
  }
}

const marker = { format: 3, id: "generated", recipient: null, differential: true };
const checksumCharacters = textOf({ a: 1 }).length - JSON.stringify({ a: 1 }).length;
const variables = Object.fromEntries(
  namesWhere(({ replayed }) => replayed).toSorted().map((name) => [name, "default"]),
);

/** Three members take turns, and have different persisted settings. */
function serverOf(turn: number) {
  const persisted = { max_connections: String(1_000 + turn % 3) };
  return { variables, persisted, plugins: [], systemTimeZone: "" };
}

/** The encoding of xenon 0.7.0, which does not depend on that of this version. */
export function textOf(record: object): string {
  const json = JSON.stringify(record);
  return `${json.slice(0, -1)},"checksum":"${sha256Of(json)}"}\n`;
}

function single({ key, text }: { readonly key: string; readonly text: () => string }): Section {
  let bytes: number | undefined;
  return {
    length: 1,
    key: () => key,
    bytes: () => bytes ??= text().length,
    content: () => Buffer.from(text()),
  };
}
