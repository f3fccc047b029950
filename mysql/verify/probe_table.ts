/**
 * Looks for rows in which one server differs from another, a part of a table at a time. Unlike
 * `compareTable` it runs unasked, so it takes no locks, and cannot decide on rows that keep changing.
 *
 * Each reading waits until every server has the primary's transactions. A logged write therefore
 * cannot keep a range unequal through several readings without changing one of its checksums.
 */
import { type KeyRange, nextRowCount } from "./checksum_sql.ts";
import { type TableCursor, visibleGtids } from "./compare_table.ts";
import {
  type ComparedServer,
  rangesMax,
  type TableSummary,
  type TableVersion,
} from "./compared_server.ts";
import { sameColumns, storesRows, type TableName } from "./table.ts";

export interface Probe {
  readonly own: ComparedServer;
  readonly others: readonly ComparedServer[];
  /** `own` or one of `others`. */
  readonly primary: ComparedServer;
  /** False if another term has begun since `primary` was chosen. */
  readonly hasSamePrimary: () => Promise<boolean>;
  /** Whether the table on `own` has more rows than this. */
  readonly exceeds: (table: TableName, rows: number) => Promise<boolean>;
  readonly now: () => number;
  /**
   * Further columns or other types on another server are no difference, because a rolling schema
   * change begins on the replicas. That server's rows are then not compared.
   */
  readonly allowsAlteredTables?: boolean;
}

export interface ProbeCursor extends TableCursor {
  readonly rangeRows: number;
}

/** "done": no difference was found. "unsuitable": the table cannot be read in parts. */
export type ProbeResult = "differs" | "done" | "unsuitable" | ProbeCursor;

/** A row that alternates between two values is unlikely to give this many identical readings. */
const readingsNeeded = 12;
const catchUpMs = 2_000;
const firstRangeRows = 250;
const partTargetMs = 500;
const keylessRowsMax = 100_000;
/** How often a range that is being written is divided, to find rows that are not. */
const depthMax = 2;

/** Starts a snapshot on each server that catches up with the primary in time, and returns those. */
export async function caughtUp(primary: ComparedServer, servers: readonly ComparedServer[]) {
  const request = { after: visibleGtids(await primary.position({})), waitMs: catchUpMs };
  const started = await Promise.all(servers.map((server) => server.snapshot(request)));
  return servers.filter((_, at) => started[at] !== null);
}

/** Reads the part after `cursor`. Throws if a server lags, or the table or the primary changes. */
export async function probeTable(
  probe: Probe,
  name: TableName,
  cursor: ProbeCursor | null,
): Promise<ProbeResult> {
  const found = await probe.own.describe({ table: name });
  // A restart empties a MEMORY table.
  if (found === null || !storesRows(found) || found.engine === "MEMORY") return "done";
  if (found.perServer) return "done";
  const { layout } = found.definition;
  const tables = await readTables(probe, name);
  const layouts = tables.map(layoutOf);
  const others = probe.others.filter((_, at) => layouts[at + 1] === layout);
  const lacksColumns = (other: TableSummary | null) =>
    probe.allowsAlteredTables
      ? other === null || !new Set(found.columnNames).isSubsetOf(new Set(other.columnNames))
      : !sameColumns(layoutOf(other), layout);
  if (tables.some(lacksColumns) && await probe.exceeds(name, 0)) {
    const readLayouts = async () => (await readTables(probe, name)).map(layoutOf);
    const lasts = layouts[0] === layout && await repeats(layouts, readLayouts);
    if (!lasts) throw new Error(tableChanged);
    return await confirmed(probe);
  }
  if (others.length === 0) return await probe.exceeds(name, 0) ? "unsuitable" : "done";
  if (found.key.length === 0 && await probe.exceeds(name, keylessRowsMax)) return "unsuitable";
  const table = { ...name, layout };
  const comparable = { ...probe, others };
  const { after = null, rangeRows = firstRangeRows } = cursor?.layout === layout ? cursor : {};
  const began = probe.now();
  const ranges = await split(probe, table, { after, through: null }, rangeRows);
  if (await anyDiffers(comparable, table, ranges, 0)) return await confirmed(probe);
  const through = ranges.at(-1)?.through ?? null;
  if (through === null) return "done";
  const next = nextRowCount(rangeRows, probe.now() - began, partTargetMs);
  return { layout, after: through, rangeRows: Math.max(firstRangeRows, next) };
}

const tableChanged = "the table was altered during the comparison";

/** No reading waits for the commits of a later primary, so only some servers may have had them. */
async function confirmed({ hasSamePrimary }: Probe): Promise<"differs"> {
  if (!await hasSamePrimary()) throw new Error("the primary changed during the comparison");
  return "differs";
}

/** One value for each server, starting with `own`. */
type Reading = readonly string[];

function isUnequal([own, ...others]: Reading): boolean {
  return others.some((other) => other !== own);
}

async function repeats(first: Reading, read: () => Promise<Reading>): Promise<boolean> {
  for (let count = 1; count < readingsNeeded; count++) {
    if ((await read()).join() !== first.join()) return false;
  }
  return true;
}

async function anyDiffers(
  probe: Probe,
  table: TableVersion,
  ranges: readonly KeyRange[],
  depth: number,
): Promise<boolean> {
  const unequal = (await readRanges(probe, table, ranges)).filter(({ sums }) => isUnequal(sums));
  for (const { range, rows, sums } of unequal) {
    let latest: Reading = sums;
    const read = async () => latest = (await readRanges(probe, table, [range]))[0]!.sums;
    if (await repeats(sums, read)) return true;
    if (!isUnequal(latest) || depth === depthMax || rows <= 1) continue;
    const parts = await split(probe, table, range, Math.ceil(rows / (rangesMax - 1)));
    if (parts.length > 1 && await anyDiffers(probe, table, parts, depth + 1)) return true;
  }
  return false;
}

async function split({ own }: Probe, table: TableVersion, range: KeyRange, rows: number) {
  const ranges = await own.split({ table, range, rows });
  if (ranges === null) throw new Error(tableChanged);
  return ranges;
}

async function readEach<T>(probe: Probe, read: (server: ComparedServer) => Promise<T>) {
  const servers = [probe.own, ...probe.others];
  const ready = await caughtUp(probe.primary, servers);
  if (ready.length < servers.length) throw new Error("a replica lags");
  return await Promise.all(servers.map(read));
}

function readTables(probe: Probe, table: TableName) {
  return readEach(probe, (server) => server.describe({ table }));
}

function layoutOf(table: TableSummary | null): string {
  return table?.definition.layout ?? "";
}

async function readRanges(probe: Probe, table: TableVersion, ranges: readonly KeyRange[]) {
  const results = await readEach(probe, async (server) => {
    const checksums = await server.checksums({ table, ranges });
    if (checksums === null) throw new Error(tableChanged);
    return checksums;
  });
  return ranges.map((range, at) => {
    const checksums = results.map((ofServer) => ofServer[at]!);
    const sums = checksums.map(({ rows, sum }) => `${rows} ${sum}`);
    return { range, rows: checksums[0]!.rows, sums };
  });
}
