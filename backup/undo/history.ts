/** Reads every transaction from a range on, in order: from the archive, other members and the primary. */
import {
  GtidCollector,
  gtidOf,
  holds,
  type LogFile,
  type Transaction,
} from "../../mysql/binary_log/log_file.ts";
import { readPreviousGtids } from "../../mysql/binary_log/previous_gtids.ts";
import type { Connection } from "../../mysql/client/client.ts";
import {
  contains,
  count,
  emptySet,
  formatLine,
  type GtidSet,
  intersect,
  isEmpty,
  parse,
  subtract,
  union,
} from "../../mysql/gtid.ts";
import { dialectOf } from "../../mysql/sql/dialect.ts";
import { text } from "../../mysql/sql/rows.ts";
import type { TableReader } from "../../mysql/verify/table_reader.ts";
import { precedingIn } from "../archive/find_on_server.ts";
import {
  findMemberLogs,
  isReplicated,
  type MemberLog,
  type Members,
  readMemberLog,
} from "../archive/member_logs.ts";
import { openPieces, piecesIn, recordsWith, SegmentReader } from "../archive/pieces.ts";
import { firstCommit, type LogPosition, readGtidSets, ServerLog } from "../archive/server_log.ts";
import { indexedStatements } from "../archive/statement_index.ts";
import type { Statement } from "../archive/statement_text.ts";
import { statementsMax } from "../archive/statements.ts";
import { isReadable, originOf, type Segment, unionOf } from "../repository/catalog.ts";
import { readCatalog } from "../repository/catalog_reader.ts";
import { DamagedObject } from "../repository/records.ts";
import type { Repository } from "../repository/repository.ts";
import { bytesBetween, LargeBacklog } from "./backlog.ts";
import { archivedBefore, loggedBefore, mayOverlap } from "./log_start.ts";
import { type Refuse, UndoRefusal } from "./refusal.ts";
import { leadMs, RangeMatcher, type Selection, type TimeRange } from "./selection.ts";
import { unknownSession } from "./sessions.ts";
import type { Reading } from "./surroundings.ts";

export interface HistoryOptions {
  readonly selection: Selection;
  readonly repository: Repository | null;
  readonly primary: TableReader;
  readonly connect: () => Promise<Connection>;
  readonly members: Members;
  readonly directory: string;
  readonly signal: AbortSignal;
  readonly refuse: Refuse;
}

export interface LogReader {
  /** Whether a transaction outside the range must be read for this statement. */
  needs(statement: Statement): boolean;
  read(file: LogFile, transaction: Transaction): Promise<void>;
  /** Gets the transactions that are known to precede the range, in any order. */
  readEarlier(file: LogFile, transaction: Transaction): Promise<void>;
}

/** Only a dump shows when a file begins, and each one needs a connection. */
export const timeProbesMax = 10;

export class History implements Disposable {
  readonly #options: HistoryOptions;
  readonly #query = (sql: string) => this.#options.primary.query(sql);
  #segments: readonly Segment[] = [];
  /** By history: the transactions from before archiving began. */
  #origins: ReadonlyMap<number, GtidSet> = new Map();
  /** Transactions that precede the range. */
  #start = emptySet;
  /** Those of them that are too early to show whether the mistake began before the range. */
  #skipped = emptySet;
  #beginsAt = 0;
  #reading: Reading = { startedAt: 0, now: 0, lacksLead: false };
  /** The skipped transactions, and the ones that have been read. */
  #covered = emptySet;
  /** The members whose logs could not be used. */
  #problems: readonly string[] = [];
  #log: ServerLog | null = null;
  #position: LogPosition = { file: "", offset: 0 };

  private constructor(options: HistoryOptions) {
    this.#options = options;
  }

  static async open(options: HistoryOptions): Promise<History> {
    const history = new History(options);
    history.#reading = { ...history.#reading, startedAt: await history.#now() };
    if (options.repository !== null) await history.#readCatalog(options.repository);
    await history.#findStart();
    return history;
  }

  /** The time at which the range begins, or an earlier one. */
  get beginsAt(): number {
    return this.#beginsAt;
  }

  get reading(): Reading {
    return this.#reading;
  }

  [Symbol.dispose](): void {
    this.#log?.[Symbol.dispose]();
  }

  /** Begins before the range, and reads up to the present. */
  async readAll(reader: LogReader): Promise<void> {
    const { connect, directory } = this.#options;
    this[Symbol.dispose]();
    this.#covered = this.#skipped;
    await this.#readArchive(reader);
    await this.#readMembers(reader);
    const { executed, purged } = await readGtidSets(this.#query);
    this.#reading = { ...this.#reading, lacksLead: !contains(this.#covered, purged) };
    this.#requireRead(purged);
    this.#covered = union(intersect(this.#covered, executed), purged);
    const request = { excluded: this.#covered, follows: true, directory };
    this.#log = await ServerLog.open(await connect(), request);
    await this.readNew(reader);
  }

  /**
   * Continues up to the present, and returns the number of bytes. It goes by the position, because a
   * commit releases its row locks before it appears in gtid_executed.
   */
  async readNew(reader: LogReader, bytesMax = Infinity): Promise<number> {
    const now = await this.#now();
    const { executed } = await readGtidSets(this.#query);
    const [row = {}] = await this.#query(
      dialectOf(this.#options.primary.version).showBinaryLogStatus,
    );
    const end = { file: text(row, "File"), offset: Number(text(row, "Position")) };
    if (bytesMax < Infinity && await this.#bytesUpTo(end) > bytesMax) throw new LargeBacklog();
    this.#position = end;
    const received = new GtidCollector();
    let bytes = 0;
    for await (const file of this.#log!.readTo(end)) {
      bytes += file.size;
      for (const transaction of file.transactions()) {
        received.add(transaction);
        await this.#pass(reader, file, transaction);
      }
    }
    this.#covered = union(this.#covered, received.set);
    if (!contains(this.#covered, executed)) throw gap(subtract(executed, this.#covered), []);
    this.#reading = { ...this.#reading, now };
    return bytes;
  }

  #requireRead(gtids: GtidSet): void {
    const missing = subtract(subtract(gtids, this.#covered), this.#start);
    if (isEmpty(missing)) return;
    const selected = intersect(missing, this.#selectedGtids);
    this.#options.refuse(gap(isEmpty(selected) ? missing : selected, this.#problems));
  }

  /** Empty for a time range. */
  get #selectedGtids(): GtidSet {
    const { range } = this.#options.selection;
    return "from" in range ? emptySet : range;
  }

  #pass(reader: LogReader, file: LogFile, transaction: Transaction): Promise<void> {
    const { sessions, range } = this.#options.selection;
    const named = sessions?.filter(({ server }) => transaction.source.startsWith(server)) ?? [];
    if (
      named.length > 0 && !named.some(({ id }) => id === unknownSession) &&
      isReplicated(file, transaction) && new RangeMatcher(range).covers(transaction)
    ) {
      const problem = "was read from the binary log of a replica, which lacks the sessions";
      throw new UndoRefusal("unknown", `${gtidOf(transaction)} ${problem} for --session`);
    }
    return holds(this.#start, transaction)
      ? reader.readEarlier(file, transaction)
      : reader.read(file, transaction);
  }

  async #now(): Promise<number> {
    const [row = {}] = await this.#query("SELECT @@timestamp AS now");
    return Number(row.now) * 1_000;
  }

  async #bytesUpTo(end: LogPosition): Promise<number> {
    const rows = end.file === this.#position.file ? [] : await this.#query("SHOW BINARY LOGS");
    const ends = rows.map((row) => ({
      file: text(row, "Log_name"),
      offset: Number(text(row, "File_size")),
    }));
    return bytesBetween(this.#position, end, ends);
  }

  async #readCatalog(repository: Repository): Promise<void> {
    const catalog = await readCatalog(repository);
    this.#origins = new Map(catalog.histories.map((one) => [one.number, originOf(catalog, one)]));
    this.#segments = catalog.segments.filter((one) =>
      !one.damaged && this.#origins.has(one.history) && isReadable(one, repository.recipients)
    ).sort((a, b) => b.history - a.history);
  }

  async #findStart(): Promise<void> {
    const { range } = this.#options.selection;
    const sets = await readGtidSets(this.#query);
    const files = (await this.#query("SHOW BINARY LOGS")).map((row) => text(row, "Log_name"));
    const search = (isEarlier: (before: GtidSet) => boolean | Promise<boolean>, max = Infinity) =>
      loggedBefore(files, async (file) => {
        const before = union(parse(await readPreviousGtids(this.#query, file) ?? ""), sets.purged);
        return await isEarlier(before) ? before : null;
      }, max);
    const archived = (one: Selection["range"]) =>
      archivedBefore(this.#segments, one, (segment) => this.#before(segment));
    if ("from" in range) {
      this.#beginsAt = range.from;
      let earlier = emptySet;
      const logged = await search(async (before) => {
        const startsAt = await this.#firstCommit(before);
        if (startsAt <= range.from) earlier = sets.purged;
        return startsAt < this.#near.from;
      }, timeProbesMax);
      this.#skipped = union(archived(this.#near), logged);
      this.#start = [archived(range), earlier].reduce(union, this.#skipped);
      return;
    }
    if (!contains(sets.executed, range)) {
      const unknown = formatLine(subtract(range, sets.executed));
      throw new UndoRefusal("unknown", `the primary has not executed ${unknown}`);
    }
    const isLogged = isEmpty(intersect(range, sets.purged));
    this.#beginsAt = isLogged
      ? await this.#firstCommit(subtract(sets.executed, range))
      : recordsWith(this.#segments, range).reduce((at, one) => Math.min(at, one.firstAt), Infinity);
    const unarchived = subtract(intersect(range, sets.purged), unionOf(this.#segments));
    for (const { connect, executed, gtids } of await this.#findLogs(unarchived)) {
      const at = await firstCommit(await connect(), subtract(executed, gtids));
      this.#beginsAt = Math.min(this.#beginsAt, at ?? Infinity);
    }
    const own = await search((before) => isEmpty(intersect(before, range)));
    const hasLead = !isLogged || await this.#firstCommit(own) < this.#near.from;
    const logged = hasLead ? own : await search((before) => !contains(before, own));
    this.#start = union(archived(range), own);
    this.#skipped = intersect(union(archived(this.#near), logged), this.#start);
  }

  async #firstCommit(excluded: GtidSet): Promise<number> {
    return await firstCommit(await this.#options.connect(), excluded) ?? Infinity;
  }

  /** The time before the range in which the mistake may have begun, and that of a typed end. */
  get #near(): TimeRange {
    const { range } = this.#options.selection;
    const to = "from" in range ? range.unitEnd ?? range.to : this.#beginsAt;
    return { from: this.#beginsAt - leadMs, to };
  }

  /** Ends at a gap or a damaged piece, whose transactions the primary may still have. */
  async #readArchive(reader: LogReader): Promise<void> {
    const { executed } = await readGtidSets(this.#query);
    const unread = new Set(this.#segments);
    for (let size = Infinity; unread.size < size;) {
      size = unread.size;
      for (const segment of unread) {
        const before = subtract(intersect(this.#before(segment), executed), this.#start);
        if (!contains(this.#covered, before)) continue;
        unread.delete(segment);
        const wanted = subtract(executed, this.#covered);
        // Damage before the range must not end the reading of the range.
        for (const part of [intersect(wanted, this.#start), subtract(wanted, this.#start)]) {
          await this.#readSegment(segment, part, reader).catch((error) => {
            if (!(error instanceof DamagedObject)) throw error;
          });
        }
      }
    }
  }

  async #findLogs(lacking: GtidSet): Promise<readonly MemberLog[]> {
    const { logs, problems } = await findMemberLogs(this.#options.members, this.#query, lacking);
    this.#problems = problems;
    return logs;
  }

  /** Reads what the primary has purged and the archive lacks. */
  async #readMembers(reader: LogReader): Promise<void> {
    const { purged } = await readGtidSets(this.#query);
    const lacking = subtract(purged, this.#covered);
    // The time before a single transaction is not worth asking for.
    if (count(this.#selectedGtids) === 1n && contains(this.#start, lacking)) return;
    for (const log of await this.#findLogs(lacking)) {
      await this.#findStartIn(log, purged);
      this.#requireRead(intersect(log.purged, purged));
      const gtids = subtract(log.gtids, this.#covered);
      for await (const part of readMemberLog({ ...log, gtids }, this.#options.directory)) {
        for (const one of part.transactions) await this.#pass(reader, part.file, one);
      }
      this.#covered = union(this.#covered, gtids);
      // The archive may continue where the log of a lagging member ends.
      if (!contains(union(this.#covered, this.#start), purged)) await this.#readArchive(reader);
    }
  }

  /** Adds those of `purged` that precede the range in this log. */
  async #findStartIn(log: MemberLog, purged: GtidSet): Promise<void> {
    const { range } = this.#options.selection;
    const skipped = intersect(await precedingIn(log, this.#near.from, this.#selectedGtids), purged);
    const hasStart = "from" in range
      ? (await firstCommit(await log.connect(), log.purged) ?? Infinity) <= range.from
      : isEmpty(intersect(log.purged, range));
    const earlier = hasStart ? intersect(log.purged, purged) : emptySet;
    this.#start = [skipped, earlier].reduce(union, this.#start);
    this.#covered = union(this.#covered, skipped);
  }

  async #readSegment(run: Segment, unread: GtidSet, reader: LogReader): Promise<void> {
    const { directory, signal, selection } = this.#options;
    const repository = this.#options.repository!;
    const records = new SegmentReader(repository);
    for (const segment of recordsWith([run], unread)) {
      signal.throwIfAborted();
      const wanted = subtract(intersect(segment.gtids, unread), this.#covered);
      const record = await records.read(segment);
      let sqlCount = 0;
      const isNeeded = (statement: Statement) =>
        statement.table === null && ++sqlCount >= statementsMax || reader.needs(statement);
      if (
        !mayOverlap(segment, selection.range) && !mayOverlap(segment, this.#near) &&
        indexedStatements(repository, record)?.some(isNeeded) === false
      ) {
        this.#covered = union(this.#covered, wanted);
        continue;
      }
      for await (
        const { piece, file } of openPieces(repository, piecesIn(record, wanted), directory)
      ) {
        signal.throwIfAborted();
        for (const transaction of file.transactions()) {
          if (holds(piece.gtids, transaction)) await this.#pass(reader, file, transaction);
        }
        this.#covered = union(this.#covered, piece.gtids);
      }
    }
  }

  #before({ history, before }: Segment): GtidSet {
    return union(this.#origins.get(history)!, before);
  }
}

function gap(missing: GtidSet, problems: readonly string[]): UndoRefusal {
  const unread = problems.length === 0 ? "" : `. Not read: ${problems.join(", ")}`;
  return new UndoRefusal(
    "gap",
    "all transactions since its start must be read, but neither the archive nor the binary log " +
      `of any member has ${formatLine(missing)}${unread}`,
  );
}
