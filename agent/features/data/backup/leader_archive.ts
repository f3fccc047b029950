/** The leader's part of archiving for one term: it drives the worker, measures the lag and applies retention. */
import type { LocalLog } from "../../../../backup/archive/archiver.ts";
import { leaseMsMin } from "../../../../backup/repository/ownership.ts";
import type { RepositorySettings } from "../../../../backup/repository/settings.ts";
import { messageOf } from "../../../../lib/text.ts";
import { contains, formatLine, intersect, isEmpty, parse, union } from "../../../../mysql/gtid.ts";
import type { Overview, RepositoryStatus } from "../../../schemas/backup.ts";
import { LeaderRetention } from "./leader_retention.ts";
import { ownBackups } from "./scheduler.ts";
import { runInWorker, WorkerProcess } from "./worker_process.ts";
import { committedPosition } from "../../../../raft/data/committed.ts";
import type { State } from "../../../../raft/model/state.ts";
import { gtidPositions } from "../../../schemas/positions.ts";
import { recordedSettings } from "../../../operations/backup/recorded_settings.ts";
import type { Context } from "../../context.ts";

/** What the leader has committed. */
export interface LeaderPosition {
  readonly cluster: string;
  readonly term: number;
  readonly forcedTerm: number;
  readonly committed: string;
}

export interface LeaderArchiveOptions extends Pick<Context, "config" | "log"> {
  readonly settings: RepositorySettings;
  readonly localLog: () => Promise<LocalLog>;
  /** False once this host has seen a repository at the location. */
  readonly mayCreate: () => Promise<boolean>;

  /** The state that the previous leader reported. */
  readonly inherited: Pick<RepositoryStatus, "overview" | "lagSeconds">;
}

const restartHint =
  ". To start an empty repository there, delete repository-location in meta-datadir";
const refreshEveryMs = 60_000;
/** Nothing is archived while the catalog is listed, which takes seconds if it is large. */
const refreshShareMax = 0.05;
const refreshEveryMsMax = 300_000;
/** One round may upload a transaction of several gigabytes. */
const roundSilenceMs = 1_800_000;
const checkEveryMs = 300_000;
/** Listing a large backup takes seconds, and S3 charges for each request. */
const checkShareMax = 0.01;

export class LeaderArchive implements AsyncDisposable {
  readonly #options: LeaderArchiveOptions;
  readonly #abort = new AbortController();
  #worker: WorkerProcess | null = null;
  #refreshAt = -Infinity;
  /** Null until the repository has been read in this term. */
  #known: { readonly repository: string; readonly history: number | null } | null = null;
  /** Searched for once, even if the archive cannot be read there. */
  #lastUnapplied = "";
  /** When the newest committed set that is completely archived was read. */
  #caughtUpAt: number;
  /** Counts changes by other processes; `overview` is current if it has seen them all. */
  #changes = { made: 1, seen: 0 };
  #checkAt = performance.now() + checkEveryMs;
  #check: Promise<string | null> | null = null;
  overview: Overview | null;
  /** Why the repository cannot be used. */
  error: string | null = null;
  /** Why the binary log cannot be read. */
  logError: string | null = null;
  readonly retention: LeaderRetention;

  constructor(options: LeaderArchiveOptions) {
    this.#options = options;
    const onChanged = () => void this.#changes.made++;
    this.retention = new LeaderRetention({ ...options, signal: this.#abort.signal, onChanged });
    this.overview = options.inherited.overview;
    this.#caughtUpAt = performance.now() - 1_000 * (options.inherited.lagSeconds ?? 0);
  }

  /** Null while the overview may be outdated. */
  get current(): Overview | null {
    return this.error === null && this.#changes.seen === this.#changes.made ? this.overview : null;
  }

  lagSeconds({ committed }: LeaderPosition): number {
    const { covered = "", wanted = "" } = this.overview ?? {};
    // A gap is reported as such, and does not count as lag.
    if (contains(union(parse(covered), parse(wanted)), parse(committed))) {
      this.#caughtUpAt = performance.now();
    }
    return Math.round((performance.now() - this.#caughtUpAt) / 100) / 10;
  }

  /** A backup or drill has ended. */
  changed(): void {
    this.#changes.made++;
    this.retention.runSoon(0);
  }

  /** A restore applies the same transactions to a replica's data, so it may stop where this replica did. */
  async recordApplierError(node: string, unapplied: string): Promise<void> {
    if (this.current === null) return;
    const { id, history, covered, applierErrors = [] } = this.current;
    const archived = intersect(parse(unapplied), parse(covered));
    const known = [...applierErrors.map(({ gtid }) => gtid), this.#lastUnapplied].filter(Boolean);
    if (isEmpty(archived) || known.some((gtids) => contains(archived, parse(gtids)))) return;
    const params = { repository: id, history: history.number, node, unapplied };
    const options = { signal: this.#abort.signal, silenceMs: roundSilenceMs };
    await runInWorker(this.#options.settings, { task: "applierError", params }, options);
    this.#lastUnapplied = formatLine(archived);
    this.#changes.made++;
  }

  /**
   * A missing object of the newest backup, or null. Retention then searches for all damage, which
   * raises the warning and starts a backup. Concurrent calls share one listing.
   */
  checkNewestBackup(): Promise<string | null> {
    return this.#check ??= this.#findMissing().finally(() => this.#check = null);
  }

  async #findMissing(): Promise<string | null> {
    const { overview } = this;
    const newest = overview && ownBackups(overview).at(-1);
    if (!newest) return null;
    const params = { repository: overview.id, name: newest.name, base: newest.base };
    const options = { signal: this.#abort.signal, silenceMs: roundSilenceMs };
    const startedAt = performance.now();
    const task = { task: "findMissing", params } as const;
    const missing = await runInWorker(this.#options.settings, task, options).finally(() => {
      const sparingMs = (performance.now() - startedAt) / checkShareMax;
      this.#checkAt = startedAt + Math.max(checkEveryMs, sparingMs);
    });
    if (missing !== null && !newest.damaged) this.retention.runSoon(0);
    return missing;
  }

  /** True if the next round should start soon. */
  async round(position: LeaderPosition): Promise<boolean> {
    const startedAt = performance.now();
    const { made, seen } = this.#changes;
    // While a gap exists, another member may be filling it.
    const refresh = made !== seen || this.overview?.gap !== "" || startedAt > this.#refreshAt;
    this.lagSeconds(position);
    try {
      const { config, localLog, mayCreate } = this.#options;
      const create = await mayCreate();
      if (this.#known === null) await this.#resumeRetention(position.cluster, create);
      const repository = { ...config.repository, ...this.retention.updatePolicy() };
      const log = await localLog();
      const round = {
        ...position,
        log,
        leaseMs: Math.max(leaseMsMin, 3 * this.#options.config.repository.archiveIntervalMs),
        settings: recordedSettings({
          mysql: config.mysql,
          replication: config.replication,
          repository,
        }),
        damage: this.retention.damage,
        refresh,
        create,
      };
      const options = { signal: this.#abort.signal, silenceMs: roundSilenceMs };
      const result = await this.#usableWorker().call("archive", round, options);
      if (this.error !== null && this.retention.outcome?.error) this.retention.runSoon(0);
      this.error = null;
      if (result === null) return true;
      const { behind, logError, hasLostObjects, ...overview } = result;
      if (hasLostObjects) this.retention.runSoon(0);
      this.logError = logError;
      this.overview = overview;
      this.#changes.seen = made;
      const sparingMs = Math.min(
        refreshEveryMsMax,
        (performance.now() - startedAt) / refreshShareMax,
      );
      if (refresh) this.#refreshAt = startedAt + Math.max(refreshEveryMs, sparingMs);
      if (!behind && logError === null) this.#caughtUpAt = Math.max(this.#caughtUpAt, startedAt);
      this.#known = { repository: overview.id, history: overview.history.number };
      this.#maintainIfDue(position);
      // The rounds report a repository that cannot be read.
      if (startedAt > this.#checkAt) this.checkNewestBackup().catch(() => {});
      return behind;
    } catch (error) {
      const vanished = error instanceof Error && error.name === "NoRepository";
      this.error = messageOf(error) + (vanished ? restartHint : "");
      // The repository may be full.
      if (!vanished) this.#maintainIfDue(position);
      return false;
    }
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#abort.abort(new Error("This node no longer leads"));
    await Promise.all([this.#worker?.[Symbol.asyncDispose](), this.retention.running]);
  }

  #maintainIfDue({ cluster }: LeaderPosition): void {
    const { repository = "", history = null } = this.#known ?? {};
    if (history !== null) this.retention.runIfDue({ repository, cluster, history });
  }

  /** Precedes the first round, which replaces the previous primary's settings in the lease. */
  async #resumeRetention(cluster: string, create: boolean): Promise<void> {
    const options = { signal: this.#abort.signal, silenceMs: roundSilenceMs };
    const { id, ...stored } = await this.#usableWorker()
      .call("readRetention", { cluster, create }, options);
    this.retention.resume(stored);
    this.#known = { repository: id, history: stored.history };
  }

  #usableWorker(): WorkerProcess {
    this.#abort.signal.throwIfAborted();
    if (this.#worker?.usable) return this.#worker;
    void this.#worker?.[Symbol.asyncDispose]();
    return this.#worker = new WorkerProcess(this.#options.settings);
  }
}

/**
 * The GTID set that is safe to archive: what the leader has committed, and no failover can rewind.
 * Null unless this node leads and its server is writable.
 */
export function leaderPosition(state: State): LeaderPosition | null {
  const { membership, term } = state.durable;
  const committed = committedPosition({ positions: gtidPositions }, state);
  if (committed === null || membership === null) return null;
  const { cluster, override } = membership;
  return { cluster, term, forcedTerm: override?.term ?? 0, committed };
}
