/** Summarizes the records of a repository, and builds the catalog from these summaries. */
import type * as v from "valibot";
import { contains, type GtidSet, intersect, isEmpty, parse } from "../../mysql/gtid.ts";
import type { ServerSettings } from "../temporary/server_settings.ts";
import {
  type Backup,
  type BackupSummary,
  type Catalog,
  entriesMax,
  isFull,
  splitSuperseded,
  summarizeBackup,
} from "./catalog.ts";
import type { Row, Version } from "./catalog_index.ts";
import { PackedRows } from "./packed_rows.ts";
import {
  backupSchema,
  type Claim,
  claimSchema,
  decodeRecord,
  type Drill,
  drillSchema,
  type History,
  historySchema,
  keys,
  type Lease,
  leaseSchema,
  segmentSchema,
} from "./records.ts";
import {
  RunBuilder,
  type Segment,
  segmentOf,
  type SegmentSummary,
  splitByNames,
  splitRun,
  summarizeSegment,
} from "./segments.ts";
import { SetSharer } from "./shared_sets.ts";

/** The newest segments still grow, or are about to be merged. */
const separateSegments = 100;

/** Null for a kind of record that this version does not know. Throws `DamagedObject`. */
export function summarize([key, bytes, modifiedAt]: Version, content: Uint8Array): Row | null {
  const decode = <Schema extends v.GenericSchema>(schema: Schema) =>
    decodeRecord(schema, key, content);
  const row = ({ server, ...summary }: { readonly [field: string]: unknown }): Row => [
    key,
    bytes,
    modifiedAt,
    summary,
    JSON.stringify(server) ?? "",
  ];
  const [kind] = kindAndName(key);
  if (kind === "binlog") return row(summarizeSegment(decode(segmentSchema)));
  if (kind === "backups" || kind === "differentials") {
    return row(summarizeBackup(decode(backupSchema)));
  }
  if (kind === "histories") return row(decode(historySchema));
  if (kind === "leases") return row(decode(leaseSchema));
  if (kind === "claim") return row(decode(claimSchema));
  return kind === "drills" ? row(decode(drillSchema)) : null;
}

function kindAndName(key: string): readonly string[] {
  return key.replace(/\.json$/, "").split("/").slice(1);
}

export class CatalogBuilder {
  /** The summaries that stay valid for as long as the listing shows the same version. */
  readonly rows = new PackedRows<Row>();
  readonly #listing: PackedRows<Version>;
  readonly #reviver: Reviver;
  readonly #runs: RunBuilder;
  readonly #histories: History[] = [];
  readonly #backups: Backup[] = [];
  readonly #leases: Lease[] = [];
  readonly #drills: Catalog["drills"][number][] = [];
  /** The names of the segments that a merged one replaces. */
  readonly #sources = new Set<string>();
  #claim: Claim | null = null;
  #segmentsLeft: number;

  /** `firstRecipients` are the keys of data whose record names none. */
  constructor(listing: PackedRows<Version>, firstRecipients: readonly string[]) {
    this.#listing = listing;
    this.#reviver = new Reviver(firstRecipients);
    this.#runs = new RunBuilder(this.#reviver.sourceOf(this.rows));
    this.#segmentsLeft = listing.slice().filter(([key]) => key.startsWith("catalog/binlog/"))
      .reduce((count) => count + 1, 0);
  }

  /** In the order of the keys. */
  add(row: Row): void {
    const [key, , , summary] = row;
    const [kind, name = ""] = kindAndName(key);
    // These two change without growing, which a listing may not show.
    if (kind === "leases") return void this.#leases.push(summary as Lease);
    if (kind === "claim") return void (this.#claim = summary as Claim);
    if (kind === "binlog") this.#addSegment(this.#reviver.segment(row));
    else if (kind === "histories") this.#histories.push(summary as History);
    else if (kind === "drills") this.#drills.push({ ...summary as Drill, name });
    else this.#backups.push(this.#reviver.backup(row));
    this.rows.push(row);
    if (this.#runs.segments.length + this.#backups.length <= entriesMax.read) return;
    throw new Error(
      `The catalog has more than ${entriesMax.read} backups and runs of binary logs, which is more than ` +
        "xenon can read: move the oldest files of catalog/binlog/ out of the repository, " +
        "which gives up the binary logs that they list",
    );
  }

  build(unreadable: readonly string[]): Catalog {
    const backups = uniqueBackups(this.#backups);
    let segments = splitByNames(this.#runs.segments, this.#sources, { keepsRuns: false });
    for (const { gtids } of backups) segments = splitAt(segments, gtids);
    for (const { start } of this.#histories) segments = splitAt(segments, parse(start));
    return {
      histories: this.#histories,
      backups,
      ...splitSuperseded(segments),
      leases: this.#leases,
      claim: this.#claim,
      drills: this.#drills,
      unreadable,
    };
  }

  #addSegment(segment: Segment): void {
    const { history, merged } = segment;
    const from = merged?.from.filter((name) => this.#listing.find(keys.segment({ history, name })));
    for (const name of from ?? []) this.#sources.add(name);
    const isSeparate = this.#segmentsLeft-- <= separateSegments || Boolean(from?.length);
    if (isSeparate) this.#runs.endRun();
    this.#runs.add(
      { ...segment, merged: merged && { at: merged.at, from: from! } },
      this.rows.length,
    );
    if (isSeparate) this.#runs.endRun();
  }
}

/** Turns summaries into backups and segments that share their equal settings and GTID intervals. */
class Reviver {
  readonly #firstRecipients: readonly string[];
  readonly #servers = new Map<string, ServerSettings>();
  readonly #sets = new SetSharer();

  constructor(firstRecipients: readonly string[]) {
    this.#firstRecipients = firstRecipients;
  }

  sourceOf(rows: PackedRows<Row>) {
    return (start: number, end: number) => rows.slice(start, end).map((row) => this.segment(row));
  }

  segment(row: Row): Segment {
    const segment = segmentOf(this.#complete<SegmentSummary>(row));
    return { ...segment, before: this.#sets.share(segment.before) };
  }

  backup(row: Row): Backup {
    const summary = this.#complete<BackupSummary>(row);
    return { ...summary, gtids: this.#sets.share(parse(summary.gtids)), damaged: false };
  }

  #complete<Summary extends SegmentSummary | BackupSummary>([, , , summary, text]: Row) {
    if (text !== "" && !this.#servers.has(text)) this.#servers.set(text, JSON.parse(text));
    const { recipients = this.#firstRecipients } = summary as Summary;
    return { ...summary as Summary, recipients, server: this.#servers.get(text) };
  }
}

/** Retention and histories keep or drop whole segments, so no run reaches across a backup or the start of a history. */
function splitAt(segments: readonly Segment[], set: GtidSet): readonly Segment[] {
  const kindOf = ({ gtids }: Segment) => {
    if (contains(set, gtids)) return "before";
    return isEmpty(intersect(gtids, set)) ? "after" : "across";
  };
  return segments.flatMap((segment) =>
    segment.run && kindOf(segment) === "across" ? splitRun(segment, kindOf) : segment
  );
}

/** By name. If two members have stored one scheduled backup in different kinds, the full one counts. */
function uniqueBackups(backups: readonly Backup[]): readonly Backup[] {
  const full = new Set(backups.filter(isFull).map(({ name }) => name));
  return backups.filter((backup) => isFull(backup) || !full.has(backup.name))
    .sort((a, b) => a.name < b.name ? -1 : 1);
}
