/**
 * The part of point-in-time recovery on every member but the leader. It keeps a copy of the leader's
 * status, and archives transactions that only its own binary log still has.
 */
import type { RepositorySettings } from "../../../../backup/repository/settings.ts";
import { messageOf } from "../../../../lib/text.ts";
import {
  emptySet,
  formatLine,
  type GtidSet,
  intersect,
  isEmpty,
  parse,
  subtract,
  union,
} from "../../../../mysql/gtid.ts";
import { callMs, type ServiceOptions } from "./service_options.ts";
import type { BackupStatus, Overview, RepositoryStatus } from "../../../schemas/backup.ts";
import { runInWorker } from "./worker_process.ts";

interface FollowerOptions extends Pick<ServiceOptions, "config" | "clock" | "log" | "localLog"> {
  readonly signal: AbortSignal;
  /** Called after an upload, because more may be left. */
  readonly onFilled: () => void;
}

const probeEveryMs = 3_600_000;
const probeAgainMs = 30_000;
const silenceMs = 1_800_000;

const unknownStatus = {
  overview: null,
  lagSeconds: null,
  error: null,
  lastBackupError: null,
  nextBackupAt: null,
  backupDueAt: null,
  running: null,
} as const;

export class Follower {
  /** What the leader reported last, and when. */
  #copied: { readonly status: RepositoryStatus; readonly at: number } | null = null;
  #access = { key: "", nextAt: 0, error: null as string | null };
  #mismatch: string | null = null;
  #filled: GtidSet = emptySet;
  readonly #options: FollowerOptions;

  constructor(options: FollowerOptions) {
    this.#options = options;
  }

  /** Why this member cannot use the leader's repository. */
  get accessError(): string | null {
    return this.#mismatch ?? this.#access.error;
  }

  /** The time since the leader's last report. */
  get ageMs(): number {
    return this.#options.clock.now() - (this.#copied?.at ?? -Infinity);
  }

  forget(): void {
    this.#copied = null;
  }

  /** Stores the leader's status. `location` is this member's repository. */
  copy({ repository, committed }: BackupStatus, location: string): void {
    if (repository?.location !== location) {
      this.#mismatch = `the primary's repository is ${repository?.location ?? "not configured"}: ` +
        "give all members the same [repository] section";
      this.#access = { key: "", nextAt: 0, error: null };
      this.#copied = null;
      return;
    }
    // `backup setup` configures the members one after the other.
    this.#mismatch = null;
    if (committed !== null) this.#copied = { status: repository, at: this.#options.clock.now() };
  }

  status(location: string): RepositoryStatus {
    const { clock, config } = this.#options;
    if (this.#copied?.status.location !== location) return { ...unknownStatus, location };
    const { status, at } = this.#copied;
    // The lag grows while no report arrives from the leader.
    const overdueMs = Math.max(0, clock.now() - at - config.repository.archiveIntervalMs - callMs);
    if (status.lagSeconds === null && overdueMs === 0) return status;
    return { ...status, lagSeconds: (status.lagSeconds ?? 0) + Math.round(overdueMs / 1_000) };
  }

  /** Checks the access to the repository, and archives what the leader cannot. */
  async runDuties(settings: RepositorySettings): Promise<void> {
    const overview = this.#copied?.status.overview ?? null;
    if (overview === null) return;
    await this.#probe(settings, overview);
    if (overview.wanted === "") this.#filled = emptySet;
    else if (this.#access.error === null) await this.#fill(settings, overview);
  }

  /** A member that cannot use the repository would stop archiving when it becomes the primary. */
  async #probe(
    settings: RepositorySettings,
    { id, history, missingKeys }: Overview,
  ): Promise<void> {
    const { clock } = this.#options;
    const key = JSON.stringify([settings, id, missingKeys]);
    if (key === this.#access.key && clock.now() < this.#access.nextAt) return;
    const options = { signal: this.#options.signal, silenceMs: 4 * probeAgainMs };
    const error = await runInWorker(
      settings,
      { task: "probe", params: { repository: id, history: history.number } },
      options,
    )
      .then(() => null, messageOf);
    this.#access = {
      key,
      error,
      nextAt: clock.now() + (error === null ? probeEveryMs : probeAgainMs),
    };
  }

  async #fill(settings: RepositorySettings, overview: Overview): Promise<void> {
    const log = await this.#options.localLog().catch(() => null);
    if (log === null) return;
    const logged = subtract(parse(log.executed), parse(log.purged));
    // `filled` prevents a second upload while the leader has not yet seen the first.
    const wanted = subtract(intersect(parse(overview.wanted), logged), this.#filled);
    if (isEmpty(wanted)) return;
    const { id: repository, history, purged: preceding } = overview;
    const params = {
      repository,
      history: history.number,
      wanted: formatLine(wanted),
      preceding,
      log,
    };
    const done = parse(
      await runInWorker(settings, { task: "fill", params }, {
        signal: this.#options.signal,
        silenceMs,
      }),
    );
    this.#filled = union(this.#filled, isEmpty(done) ? wanted : done);
    if (isEmpty(done)) return;
    this.#options.log.write(
      "info",
      `Archived ${formatLine(done)}, which the primary's binary log lacks`,
      {},
    );
    this.#options.onFilled();
  }
}
