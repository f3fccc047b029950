/**
 * Compares one table of a primary with its replicas, while it is written to.
 *
 * The primary starts a snapshot, and each replica starts one as soon as it has caught up with that.
 * A range with equal checksums is done. Any other may have been written between the snapshots, so
 * it is divided and read again. A small range counts as different only if no write can explain it:
 * the primary committed nothing meanwhile, or the range was locked there until all snapshots had
 * started. Replication is never stopped, and nothing is written.
 */
import { formatLine, parse, union } from "../gtid.ts";
import { type Key, type KeyRange, nextRowCount } from "./checksum_sql.ts";
import {
  type Checksum,
  type ComparedServer,
  type GtidPosition,
  type LockKind,
  rangesMax,
  snapshotRangesMax,
  type TableSummary,
  type TableVersion,
} from "./compared_server.ts";
import { type Column, sameDefinition, storesRows, type TableName } from "./table.ts";

export interface Replica {
  readonly id: string;
  readonly server: ComparedServer;
}

export interface Comparison {
  readonly primary: ComparedServer;
  readonly replicas: readonly Replica[];
  /** No rows are read while a replica needs longer than this to catch up. */
  readonly maxLagMs: number;
  /** Called repeatedly while a replica lags. Throwing ends the comparison. */
  readonly onLag: (replica: string, waitedMs: number) => void;
  readonly now: () => number;
  /**
   * Makes writers wait only for the locks on a few rows. A large table is then left out if its reading
   * would block them: DDL waits for a table that is read by one query, and outside InnoDB every write does.
   */
  readonly limits?: { readonly isLarge: boolean };
}

/**
 * "missing" and "extra" refer to the whole table. "busy": writes prevented the comparison. "spared":
 * the `limits` did.
 */
export const differenceKinds = [
  "missing",
  "extra",
  "definition",
  "rows",
  "busy",
  "spared",
] as const;

export interface Difference {
  readonly replica: string;
  readonly kind: typeof differenceKinds[number];
  /** Absent if it refers to the whole table. */
  readonly range?: KeyRange & { readonly primaryRows: number; readonly replicaRows: number };
}

/** Where an interrupted comparison of a table continues. */
export interface TableCursor {
  readonly layout: string;
  readonly after: Key;
}

/** The result for one part of a table. */
export interface Chunk {
  /** The table starts here, possibly again after DDL. Its earlier results are void. */
  readonly first: boolean;
  readonly key: readonly Column[];
  readonly rows: number;
  readonly differences: readonly Difference[];
  /** Null after the last chunk. */
  readonly cursor: TableCursor | null;
  /** Why only the definition was compared. */
  readonly rowsOmitted?: string;
  /** It is a MEMORY table, whose rows a replica loses in every restart. */
  readonly inMemory?: boolean;
}

const chunkTargetMs = 500;
const firstRangeRows = 250;
/** Differences are narrowed to ranges of `narrowRows`, and after `narrowMax` of them to `wideRows`. */
const narrowRows = 100;
const narrowMax = 100;
/** Also the most rows that are locked individually. */
const wideRows = 10_000;
/** A range that grows while it is divided must not be divided forever. */
const depthMax = 16;
/** How long writes may wait for the replicas to catch up. */
const lockedWaitMs = 500;
const attemptsMax = 5;

class TableChanged extends Error {}

export async function* compareTable(
  comparison: Comparison,
  table: TableName,
  cursor: TableCursor | null = null,
): AsyncGenerator<Chunk> {
  for (let attempt = 0; attempt < attemptsMax; attempt++) {
    try {
      return yield* compareVersion(comparison, table, attempt === 0 ? cursor : null);
    } catch (error) {
      if (!(error instanceof TableChanged)) throw error;
    }
  }
  const differences = comparison.replicas.map(({ id }) => ({ replica: id, kind: "busy" } as const));
  yield { first: true, key: [], rows: 0, differences, cursor: null };
}

async function* compareVersion(
  comparison: Comparison,
  { schema, name }: TableName,
  from: TableCursor | null,
): AsyncGenerator<Chunk> {
  const { expected, replicas, differences } = await compareDefinitions(comparison, {
    schema,
    name,
  });
  const withoutRows = { first: true, key: [], rows: 0, differences, cursor: null };
  if (expected === null || replicas.length === 0) return yield withoutRows;
  const { key, engine, perServer, definition: { layout } } = expected;
  if (perServer || !storesRows(expected)) {
    const rowsOmitted = perServer
      ? "pt-table-checksum writes different rows on each server"
      : `the engine ${engine} stores no rows`;
    return yield { ...withoutRows, rowsOmitted };
  }
  const inMemory = engine === "MEMORY";
  if (comparison.limits && inMemory) {
    return yield { ...withoutRows, rowsOmitted: "every restart empties a MEMORY table" };
  }
  if (comparison.limits?.isLarge && (key.length === 0 || engine !== "InnoDB")) {
    const spared = replicas.map(({ id }) => ({ replica: id, kind: "spared" } as const));
    return yield { ...withoutRows, differences: [...differences, ...spared] };
  }
  const rows = new RowComparison({ ...comparison, replicas }, { schema, name, layout }, engine);
  let after = from?.layout === layout ? from.after : null;
  do {
    const first = after === null;
    const chunk = await rows.compareChunk(after);
    after = chunk.through;
    const all = [...first ? differences : [], ...chunk.differences];
    const cursor = after && { layout, after };
    yield { first, key, rows: chunk.rows, differences: all, cursor, ...inMemory && { inMemory } };
  } while (after !== null);
}

/** DDL is not part of a snapshot, so a difference must repeat while the primary stays the same. */
async function compareDefinitions(comparison: Comparison, table: TableName) {
  const { primary, replicas } = comparison;
  const expected = await primary.describe({ table });
  for (let attempt = 0;; attempt++) {
    const found = await Promise.all(replicas.map(({ server }) => server.describe({ table })));
    const differences = replicas.flatMap(({ id }, at): Difference[] => {
      const kind = definitionDifference(expected, found[at] ?? null);
      return kind === null ? [] : [{ replica: id, kind }];
    });
    if (
      differences.length > 0 && definitionDifference(expected, await primary.describe({ table }))
    ) {
      throw new TableChanged();
    }
    if (differences.length === 0 || attempt === attemptsMax) {
      const layout = expected?.definition.layout;
      const comparable = replicas.filter((_, at) => found[at]?.definition.layout === layout);
      return { expected, differences, replicas: comparable };
    }
    await startSnapshots(comparison, visibleGtids);
  }
}

function definitionDifference(expected: TableSummary | null, found: TableSummary | null) {
  if (expected === null) return found === null ? null : "extra";
  if (found === null) return "missing";
  return sameDefinition(expected.definition, found.definition) ? null : "definition";
}

/** Waits until no replica lags, and returns the primary's position. */
export async function startSnapshots(comparison: Comparison, required: typeof visibleGtids) {
  const { maxLagMs, onLag, now } = comparison;
  for (const began = now();;) {
    const { position, lagging } = await trySnapshots(comparison, required, maxLagMs);
    if (lagging.length === 0) return position;
    for (const { id } of lagging) onLag(id, now() - began);
  }
}

async function trySnapshots(
  { primary, replicas }: Comparison,
  required: typeof visibleGtids,
  waitMs: number,
) {
  const position = await primary.snapshot({ after: "", waitMs });
  if (position === null) throw new Error("The primary did not start a snapshot");
  const request = { after: required(position), waitMs };
  const started = await Promise.all(replicas.map(({ server }) => server.snapshot(request)));
  return { position, lagging: replicas.filter((_, at) => started[at] === null) };
}

/** A transaction releases its locks before it is added to gtid_executed. */
export function visibleGtids({ executed, owned }: GtidPosition): string {
  return owned === "" ? executed : formatLine(union(parse(executed), parse(owned)));
}

function unchanged<T>(result: T | null): T {
  if (result === null) throw new TableChanged();
  return result;
}

/** The checksums of one range on all servers. */
interface Reading {
  readonly range: KeyRange;
  readonly primaryRows: number;
  /** The replicas whose checksum is not the primary's. */
  readonly unequal: readonly (Replica & { readonly rows: number })[];
  /** No write can explain an unequal checksum. */
  readonly conclusive: boolean;
}

interface Unequal extends Reading {
  /** How many readings led to this one. */
  readonly depth: number;
  /** The same range was unequal in the previous reading. */
  readonly repeated: boolean;
}

function differs({ unequal }: Reading, replica: Replica): boolean {
  return unequal.some(({ id }) => id === replica.id);
}

class RowComparison {
  readonly #comparison: Comparison;
  readonly #table: TableVersion;
  readonly #transactional: boolean;
  #rangeRows = firstRangeRows;
  #scanMs = 0;
  #differingRanges = 0;

  constructor(comparison: Comparison, table: TableVersion, engine: string) {
    this.#comparison = comparison;
    this.#table = table;
    this.#transactional = engine === "InnoDB";
  }

  async compareChunk(after: Key | null) {
    const ranges = await this.#split({ after, through: null }, this.#rangeRows);
    const readings = await this.#read(ranges, this.#comparison.replicas);
    this.#rangeRows = nextRowCount(this.#rangeRows, this.#scanMs, chunkTargetMs);
    return {
      through: ranges.at(-1)?.through ?? null,
      rows: readings.reduce((sum, { primaryRows }) => sum + primaryRows, 0),
      differences: await this.#resolveAll(readings, 0),
    };
  }

  /** Decides on the unequal ranges in key order. Steps that affect no writer come first. */
  async #resolveAll(readings: readonly Reading[], depth: number): Promise<Difference[]> {
    const queue: Unequal[] = readings.filter(({ unequal }) => unequal.length > 0)
      .map((reading) => ({ ...reading, depth, repeated: false }));
    const differences: Difference[] = [];
    for (let next = queue[0]; next !== undefined; next = queue[0]) {
      if (this.#needsReading(next)) {
        queue.unshift(...await this.#readAgain(queue.splice(0, rangesMax)));
      } else {
        differences.push(...await this.#resolve(next));
        queue.shift();
      }
    }
    return differences;
  }

  #isSmall({ primaryRows }: Reading): boolean {
    return primaryRows <= (this.#differingRanges < narrowMax ? narrowRows : wideRows);
  }

  #needsReading(range: Unequal): boolean {
    return this.#isSmall(range) ? !range.conclusive && !range.repeated : range.depth < depthMax;
  }

  /**
   * Reads small ranges again and large ones in parts, and returns those that stay unequal. They
   * share one snapshot, because each snapshot waits for the replicas.
   */
  async #readAgain(batch: readonly Unequal[]): Promise<Unequal[]> {
    const partsEach = Math.min(rangesMax, Math.floor(snapshotRangesMax / batch.length));
    const planned: { readonly whole: Unequal; readonly parts: readonly KeyRange[] }[] = [];
    for (const whole of batch) {
      if (!this.#needsReading(whole)) planned.push({ whole, parts: [] });
      else if (this.#isSmall(whole)) planned.push({ whole, parts: [whole.range] });
      else {
        const parts = await this.#divide(whole, partsEach);
        planned.push({ whole: parts.length > 0 ? whole : { ...whole, depth: depthMax }, parts });
      }
    }
    const ranges = planned.flatMap(({ parts }) => parts);
    const replicas = this.#comparison.replicas.filter((replica) =>
      batch.some((of) => differs(of, replica))
    );
    const readings = ranges.length === 0 ? [] : await this.#read(ranges, replicas);
    return planned.flatMap(({ whole, parts }) =>
      parts.length === 0 ? [whole] : readings.splice(0, parts.length).map((reading) => ({
        ...reading,
        unequal: reading.unequal.filter((replica) => differs(whole, replica)),
        depth: whole.depth + 1,
        repeated: parts.length === 1,
      }))
    ).filter(({ unequal }) => unequal.length > 0);
  }

  /** Locks a range that writes keep unequal, trying the locks in the order of their effect. */
  async #resolve(first: Unequal): Promise<Difference[]> {
    let reading: Reading = first;
    const undecided = () => !reading.conclusive && reading.unequal.length > 0;
    const { limits } = this.#comparison;
    const rowLocks = this.#transactional && first.primaryRows <= (limits ? narrowRows : wideRows);
    const mayLock = rowLocks || limits === undefined;
    if (this.#isSmall(first) && rowLocks && undecided()) {
      reading = await this.#readLocked(reading, "rowsNoWait");
    }
    const parts = undecided() && first.depth < depthMax
      ? await this.#divide(reading, rangesMax)
      : [];
    if (parts.length > 0) {
      return await this.#resolveAll(await this.#read(parts, reading.unequal), first.depth + 1);
    }
    for (let attempt = 0; attempt < attemptsMax && mayLock && undecided(); attempt++) {
      // Writes must not be blocked for a replica that lags.
      await startSnapshots(this.#comparison, visibleGtids);
      reading = await this.#readLocked(reading, rowLocks ? "rows" : "table");
    }
    const { range, primaryRows, unequal, conclusive } = reading;
    if (unequal.length > 0) this.#differingRanges++;
    const unproven = mayLock ? "busy" : "spared";
    return unequal.map(({ id, rows: replicaRows }) => ({
      replica: id,
      kind: conclusive ? "rows" : unproven,
      range: { ...range, primaryRows, replicaRows },
    }));
  }

  /** Empty if it cannot be divided. The last part also takes rows that were inserted meanwhile. */
  async #divide({ range, primaryRows }: Reading, count: number): Promise<readonly KeyRange[]> {
    if (primaryRows <= 1) return [];
    const parts = (await this.#split(range, Math.ceil(primaryRows / count))).slice(0, count);
    if (parts.length === 1) return [];
    return parts.map((part) => part === parts.at(-1) ? { ...part, through: range.through } : part);
  }

  async #split(range: KeyRange, rows: number): Promise<readonly KeyRange[]> {
    return unchanged(await this.#comparison.primary.split({ table: this.#table, range, rows }));
  }

  async #read(ranges: readonly KeyRange[], replicas: readonly Replica[]): Promise<Reading[]> {
    const { primary, now } = this.#comparison;
    const before = await startSnapshots({ ...this.#comparison, replicas }, (at) => at.executed);
    const began = now();
    const readings = await this.#checksums(ranges, replicas);
    this.#scanMs = now() - began;
    // Without transactions, a running statement's changes are visible before it has a GTID.
    if (!this.#transactional || readings.every((reading) => reading.unequal.length === 0)) {
      return readings;
    }
    const { executed, owned } = await primary.position({});
    const conclusive = owned === "" && executed === before.executed;
    return readings.map((reading) => ({ ...reading, conclusive }));
  }

  /** Returns `previous` if the lock was not granted, or expired too early. */
  async #readLocked(previous: Reading, kind: LockKind): Promise<Reading> {
    const { primary } = this.#comparison;
    const { range, unequal: replicas } = previous;
    if (!unchanged(await primary.lock({ table: this.#table, range, kind }))) return previous;
    const servers = { ...this.#comparison, replicas };
    const { lagging } = await trySnapshots(servers, visibleGtids, lockedWaitMs);
    const read = () => this.#checksums([range], replicas);
    // Only InnoDB has snapshots. Other tables must stay locked while they are read.
    const early = this.#transactional || lagging.length > 0 ? null : await read();
    if (!await primary.unlock({}) || lagging.length > 0) return previous;
    const [reading] = early ?? await read();
    return reading === undefined ? previous : { ...reading, conclusive: true };
  }

  async #checksums(ranges: readonly KeyRange[], replicas: readonly Replica[]): Promise<Reading[]> {
    const servers = [this.#comparison.primary, ...replicas.map(({ server }) => server)];
    const request = { table: this.#table, ranges };
    const results = (await Promise.all(servers.map((server) => server.checksums(request)))).map(
      unchanged,
    );
    return ranges.map((range, at) => {
      const checksumOn = (server: number): Checksum => unchanged(results[server]?.[at] ?? null);
      const expected = checksumOn(0);
      const unequal = replicas.map((replica, index) => ({ ...replica, ...checksumOn(index + 1) }))
        .filter(({ rows, sum }) => rows !== expected.rows || sum !== expected.sum);
      return { range, primaryRows: expected.rows, unequal, conclusive: false };
    });
  }
}
