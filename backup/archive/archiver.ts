/**
 * Copies committed transactions from the local binary log into the repository. The leader runs it; another member
 * does only for transactions that the leader's log lacks. Two archivers at once merely store duplicates.
 */
import { isDeepStrictEqual } from "node:util";
import {
  compare,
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
import {
  type Catalog,
  coveredBy,
  type Damage,
  lineageOf,
  originOf,
  segmentOf,
  withDamage,
} from "../repository/catalog.ts";
import { CatalogReader } from "../repository/catalog_reader.ts";
import { type History, keys, padded, type SegmentRecord } from "../repository/records.ts";
import type { Repository } from "../repository/repository.ts";
import { messageOf } from "../../lib/message_of.ts";
import {
  changeTimes,
  type ObservedSettings,
  type ServerSettings,
  settingsAt,
} from "../server_settings.ts";
import { chooseHistory } from "./choose_history.ts";
import { LogFile } from "./log_file.ts";
import { contentOf, type Cut, LogCutter } from "./log_cutter.ts";

/** The local server, read after the committed set. */
export interface LocalLog {
  readonly paths: readonly string[];
  readonly executed: string;
  readonly purged: string;
  /** Absent until the server has answered. */
  readonly server?: ObservedSettings | undefined;
  /** Why the files cannot be listed. */
  readonly error?: string;
}

export interface ArchiveRound {
  readonly cluster: string;
  readonly forcedTerm: number;
  /** What the leader has committed. Nothing outside this set is archived, so a rewound transaction never is. */
  readonly committed: string;
  readonly log: LocalLog;
  readonly damage: Damage;
  /** Reads the catalog again, because another process has changed it. */
  readonly refresh: boolean;
}

export interface RoundResult {
  readonly catalog: Catalog;
  readonly history: History;
  readonly covered: GtidSet;
  /** Committed and not archived, and absent from this server's binary log. */
  readonly unavailable: GtidSet;
  /** What the server has purged, and what precedes the readable part of its binary log. */
  readonly purged: string;
  /** The round ran out of time, and the next one should start at once. */
  readonly behind: boolean;
  /** Why the local binary log cannot be read. The repository is usable, so backups continue. */
  readonly logError: string | null;
}

interface Work {
  readonly history: number;
  readonly committed: GtidSet;
  readonly wanted: GtidSet;
  readonly log: LocalLog;
}

interface Progress {
  readonly done: GtidSet;
  readonly behind: boolean;
  readonly logError?: string;
}

const piecesPerSegment = 200;
const roundMs = 2_000;

export class Archiver {
  readonly #repository: Repository;
  readonly #reader: CatalogReader;
  readonly #cutter = new LogCutter();
  #catalog: Catalog | null = null;
  #open: SegmentRecord | null = null;
  #proposed: string | null = null;

  constructor(repository: Repository) {
    this.#repository = repository;
    this.#reader = new CatalogReader(repository);
  }

  /** One round on the leader. Null if a new history must first be confirmed by another round. */
  async round(round: ArchiveRound): Promise<RoundResult | null> {
    const stale = round.refresh || this.#catalog === null;
    const listed = stale ? await this.#refresh() : this.#catalog!;
    const committed = parse(round.committed);
    const history = await this.#history(listed, {
      ...round,
      committed,
      executed: parse(round.log.executed),
    });
    if (history === null) return null;
    if (round.damage.names.includes(this.#open?.name ?? "")) this.#open = null;
    const catalog = () => withDamage(this.#catalog!, round.damage);
    const covered = coveredBy(lineageOf(catalog(), history));
    const wanted = subtract(committed, covered);
    const work = { history: history.number, committed, wanted, log: round.log };
    const { done, behind, logError = null, log } = await this.#archiveReadable(work);
    // A transaction that the server is still committing is neither executed nor lost.
    const left = intersect(
      subtract(wanted, done),
      parse(behind || logError !== null ? log.purged : log.executed),
    );
    return {
      catalog: catalog(),
      history,
      covered: union(covered, done),
      unavailable: left,
      purged: log.purged,
      behind,
      logError,
    };
  }

  /**
   * Archives transactions that the leader cannot, and returns those that it stored.
   *
   * @param preceding what the leader has purged. It keeps this server's errant transactions out of the order.
   */
  async fill(
    gap: { readonly history: number; readonly wanted: string; readonly preceding: string },
    log: LocalLog,
  ): Promise<GtidSet> {
    await this.#refresh();
    const wanted = parse(gap.wanted);
    const committed = union(parse(gap.preceding), wanted);
    return (await this.#archiveReadable({ history: gap.history, committed, wanted, log })).done;
  }

  async #refresh(): Promise<Catalog> {
    await this.#repository.assertPresent();
    const catalog = this.#catalog = await this.#reader.read();
    if (!catalog.segments.some(({ name }) => name === this.#open?.name)) this.#open = null;
    return catalog;
  }

  async #history(
    catalog: Catalog,
    position: Parameters<typeof chooseHistory>[1],
  ): Promise<History | null> {
    const unreadable = catalog.unreadable.find((key) => key.includes("/histories/"));
    if (unreadable !== undefined) {
      throw new Error(`The repository object ${unreadable} is damaged: use a new location`);
    }
    const choice = chooseHistory(catalog, position, Date.now());
    if (choice.kind === "foreign") {
      throw new Error(
        `${this.#repository.location} belongs to the cluster ${choice.cluster}: ` +
          "give each cluster its own directory or prefix",
      );
    }
    const { history } = choice;
    const proposal = choice.kind === "start" ? `${history.number} ${history.reason}` : null;
    // A leader that was just replaced also lacks archived transactions. Only the real leader still has a
    // committed set after the catalog was read, so the next round decides.
    const confirmed = proposal === this.#proposed || history.reason === "first";
    this.#proposed = proposal;
    if (choice.kind === "continue") return history;
    if (!confirmed) return null;
    const created = await this.#repository.writeOnce(keys.history(history.number), history);
    await this.#refresh();
    return created ? history : null;
  }

  /** An older file that is deleted or encrypted becomes a gap, and does not hold up the later ones. */
  async #archiveReadable(work: Work): Promise<Progress & { readonly log: LocalLog }> {
    const first = await this.#archive(work);
    const log = first.logError === undefined ? null : afterUnreadable(work.log);
    if (log === null) return { ...first, log: work.log };
    const rest = await this.#archive({ ...work, wanted: subtract(work.wanted, first.done), log });
    return { ...rest, done: union(first.done, rest.done), log };
  }

  async #archive({ history, committed, wanted, log }: Work): Promise<Progress> {
    if (log.error !== undefined) return { done: emptySet, behind: false, logError: log.error };
    const available = subtract(intersect(wanted, parse(log.executed)), parse(log.purged));
    const catalog = this.#catalog!;
    const line = catalog.histories.find(({ number }) => number === history);
    if (line === undefined) throw new Error(`The repository has no history ${history}`);
    const recorded = subtract(committed, originOf(catalog, line));
    const endsAt = performance.now() + roundMs;
    let left = available;
    while (performance.now() < endsAt) {
      let cut: Cut | null;
      try {
        cut = this.#cutter.next(log.paths, left, changeTimes(log.server));
      } catch (error) {
        return { done: subtract(available, left), behind: false, logError: messageOf(error) };
      }
      if (cut === null) return { done: subtract(available, left), behind: false };
      // A rebuilt server's first file does not list the transactions of its copy as previous ones.
      const before = intersect(union(cut.before, parse(log.purged)), recorded);
      const previous = this.#open ??
        lineageOf(catalog, line).segments.findLast(({ gtids }) =>
          !isEmpty(intersect(gtids, before))
        );
      const server = settingsAt(cut.firstAt, log.server, previous?.server);
      await this.#store(history, { ...cut, before }, server);
      left = subtract(left, cut.gtids);
    }
    return { done: subtract(available, left), behind: !isEmpty(left) };
  }

  async #store(history: number, cut: Cut, server: ServerSettings | undefined): Promise<void> {
    if (!isDeepStrictEqual(server, this.#open?.server)) this.#open = null;
    const segment = { ...this.#segmentFor(history, cut.before), server };
    // After a failure the segment is closed, because its record may or may not have been written.
    this.#open = null;
    const key = keys.piece(segment, segment.pieces.length);
    const parts = await this.#repository.upload(key, contentOf(cut));
    const { firstAt, lastAt } = cut;
    const piece = {
      gtids: formatLine(cut.gtids),
      firstAt,
      lastAt,
      bytes: cut.end - cut.start,
      parts,
    };
    const record = { ...segment, pieces: [...segment.pieces, piece] };
    await this.#repository.write(keys.segment(record), record);
    this.#open = record;
    const others = this.#catalog!.segments.filter(({ name }) => name !== record.name);
    this.#catalog = { ...this.#catalog!, segments: [...others, segmentOf(record)] };
  }

  #segmentFor(history: number, before: GtidSet): SegmentRecord {
    const open = this.#open;
    if (open !== null && open.history === history && open.pieces.length < piecesPerSegment) {
      const summary = segmentOf(open);
      if (compare(before, union(summary.before, summary.gtids)) === "equal") return open;
    }
    // The number of earlier transactions sorts the segments for a restore with stock tools.
    const name = `${padded(count(before), 15)}-${crypto.randomUUID().slice(0, 8)}`;
    return { name, history, before: formatLine(before), pieces: [] };
  }
}

/** The log as if everything up to its last unreadable file were purged; null if that leaves no file, or all. */
function afterUnreadable(log: LocalLog): LocalLog | null {
  const previous = log.paths.map((path) => {
    try {
      using file = new LogFile(path);
      return file.previous;
    } catch {
      // The caller has this error already.
      return null;
    }
  });
  const next = previous.lastIndexOf(null) + 1;
  const before = previous[next];
  if (next === 0 || !before) return null;
  const purged = formatLine(union(parse(log.purged), before));
  return { ...log, paths: log.paths.slice(next), purged };
}
