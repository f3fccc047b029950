/**
 * Point-in-time recovery in the agent. The leader archives and schedules. Every other member copies the leader's
 * status, and archives transactions that only its own binary log still has. Without a repository it does nothing.
 */
import type { LocalLog } from "../../backup/archive/archiver.ts";
import type { ArchiveHold } from "../../backup/archive/purge_hold.ts";
import type { DonorCandidate } from "../../backup/donor.ts";
import { describeLocation, type RepositorySettings } from "../../backup/repository/settings.ts";
import type { Clock } from "../../lib/clock.ts";
import { messageOf } from "../../lib/message_of.ts";
import { Periodic } from "../../lib/periodic.ts";
import {
  emptySet,
  formatLine,
  type GtidSet,
  intersect,
  isEmpty,
  parse,
  subtract,
  union,
} from "../../mysql/gtid.ts";
import type { Finding } from "../checks/registry.ts";
import type { Config } from "../config/config_shape.ts";
import { read, writeDurably } from "../host/files.ts";
import type { Log, Peers } from "../ports.ts";
import { callPeer } from "../rpc/call_peer.ts";
import { refusing, serve } from "../rpc/serve.ts";
import type { RpcMethods } from "../rpc/wire_rpc.ts";
import { LeaderArchive, type LeaderPosition } from "./leader_archive.ts";
import { repositorySettings } from "./repository_keys.ts";
import { Scheduler } from "./scheduler.ts";
import { backupWarnings } from "./warnings.ts";
import type {
  BackupStatus,
  Overview,
  RepositoryJobKind,
  RepositoryStatus,
  RepositorySummary,
  Started,
} from "./wire_backup.ts";
import { runInWorker } from "./worker_process.ts";

export interface ServiceOptions {
  readonly config: Config;
  readonly clock: Clock;
  readonly log: Log;
  readonly peers: Peers;
  /** The agent that this node follows or is; empty if there is none. */
  readonly leader: () => string;
  /** Null unless this node leads and its server is writable. */
  readonly position: () => LeaderPosition | null;
  readonly localLog: () => Promise<LocalLog>;
  readonly members: () => Promise<readonly DonorCandidate[]>;
  /** Replaces the health warnings about the repository. */
  readonly report: (findings: readonly Finding[]) => void;
}

interface Leadership {
  /** The term and the settings. A change of either starts a new leadership. */
  readonly key: string;
  readonly archive: LeaderArchive;
  readonly scheduler: Scheduler;
}

const soonMs = 500;
const callMs = 3_000;
const startMs = 15_000;
const probeEveryMs = 3_600_000;
const probeAgainMs = 30_000;
const silenceMs = 1_800_000;

export class BackupService implements AsyncDisposable {
  readonly #options: ServiceOptions;
  readonly #abort = new AbortController();
  readonly #rounds: Periodic;
  readonly #duties: Periodic;
  #leadership: Leadership | null = null;
  /** What the leader reported last, and when. */
  #copied: { readonly status: RepositoryStatus; readonly at: number } | null = null;
  #access = { key: "", nextAt: 0, error: null as string | null };
  #unconfigured = { nextAt: 0, error: null as string | null };
  #summary = { at: -Infinity, value: null as RepositorySummary | null };
  #filled: GtidSet = emptySet;
  #seenLocation: string | null = null;

  constructor(options: ServiceOptions) {
    this.#options = options;
    const { clock, config, log } = options;
    const intervalMs = () => config.repository.archiveIntervalMs;
    const onError = (error: unknown) => {
      if (!this.#abort.signal.aborted) {
        log.write("warning", `Backup repository: ${messageOf(error)}`, {});
      }
    };
    this.#rounds = new Periodic({ clock, intervalMs, onError, run: () => this.#round() });
    this.#duties = new Periodic({ clock, intervalMs, onError, run: () => this.#duty() });
  }

  start(): void {
    this.#rounds.start(0);
    this.#duties.start();
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#rounds.stop();
    this.#duties.stop();
    this.#abort.abort(new Error("The agent is stopping"));
    await this.#leadership?.archive[Symbol.asyncDispose]();
  }

  /** Answers from memory. */
  status(): BackupStatus {
    const settings = repositorySettings(this.#options.config);
    if (settings === null) return { repository: null, committed: null, accessError: null };
    const location = describeLocation(settings.location);
    const position = this.#options.position();
    const leadership = this.#leadership;
    if (position === null || leadership === null) {
      return {
        repository: this.#copiedStatus(location),
        committed: null,
        accessError: this.#access.error,
      };
    }
    const { archive, scheduler } = leadership;
    const lagSeconds = archive.lagSeconds(position);
    const repository = {
      location,
      lagSeconds,
      error: archive.error ?? archive.logError,
      ...scheduler.status(archive.overview),
    };
    return { repository, committed: position.committed, accessError: this.#unconfigured.error };
  }

  /** For the node's status; null without a repository. It is cached, because every health check asks for it. */
  summary(): RepositorySummary | null {
    const now = this.#options.clock.now();
    if (now - this.#summary.at >= soonMs) this.#summary = { at: now, value: this.#summarize() };
    return this.#summary.value;
  }

  #summarize(): RepositorySummary | null {
    const { repository } = this.status();
    if (repository === null) return null;
    const { overview, lagSeconds } = repository;
    const drill = overview?.lastDrill ?? null;
    return {
      at: Date.now(),
      lagSeconds,
      lastBackupAt: overview?.backups.findLast(({ damaged }) => !damaged)?.takenAt ?? null,
      lastDrill: drill === null
        ? null
        : { endedAt: drill.endedAt, ok: drill.ok, seconds: drill.seconds },
    };
  }

  /** Null without a repository. */
  purgeHold(): ArchiveHold | null {
    const { repository } = this.status();
    const bytesMax = this.#options.config.repository.holdMegabytes * 2 ** 20;
    return repository === null ? null : { covered: repository.overview?.covered ?? null, bytesMax };
  }

  /** The leader's status now; null if there is no leader or it does not answer. */
  async leaderStatus(): Promise<BackupStatus | null> {
    const { leader, peers, config } = this.#options;
    if (leader() === config.server.id) return this.status();
    if (leader() === "") return null;
    const answer = await callPeer(peers, leader(), {
      method: "backup.status",
      params: {},
      deadlineMs: callMs,
    });
    return "ok" in answer ? answer.ok : null;
  }

  methods(): RpcMethods {
    return serve({
      "backup.status": () => this.status(),
      "backup.start": ({ kind }) => refusing(() => this.#startJob(kind)),
    });
  }

  async #startJob(kind: RepositoryJobKind): Promise<Started> {
    const { config, leader, peers } = this.#options;
    if (repositorySettings(config) === null) throw new Error(notConfigured);
    if (leader() !== "" && leader() !== config.server.id) {
      const answer = await callPeer(peers, leader(), {
        method: "backup.start",
        params: { kind },
        deadlineMs: startMs,
      });
      if ("ok" in answer) return answer.ok;
      throw new Error(answer.failed.because);
    }
    const { archive, scheduler } = this.#leadership ?? {};
    if (archive?.error) throw new Error(archive.error);
    if (!archive?.overview || scheduler === undefined) {
      throw new Error("No primary has opened the repository yet: check xenon cluster status");
    }
    return await scheduler.start(kind, archive.overview, Date.now());
  }

  async #round(): Promise<number | void> {
    const { config, position, clock } = this.#options;
    const settings = repositorySettings(config);
    const own = settings === null ? null : position();
    const key = leadershipKey(own, settings);
    if (this.#leadership !== null && this.#leadership.key !== key) this.#resign();
    if (settings === null) {
      this.#copied = null;
      return this.#report();
    }
    const startedAt = clock.now();
    let soon = false;
    if (own === null) await this.#copyStatus();
    else soon = await (this.#leadership ??= this.#lead(key, settings)).archive.round(own);
    this.#report();
    const { overview, location } = this.status().repository ?? {};
    if (overview && location !== undefined) await this.#remember(location);
    if (soon) return 0;
    // After a failover, the new leader should not wait for a whole interval.
    if (own === null) return this.#copiedRecently() ? undefined : soonMs;
    return Math.max(0, config.repository.archiveIntervalMs - (clock.now() - startedAt));
  }

  #copiedRecently(): boolean {
    return this.#options.clock.now() - (this.#copied?.at ?? -Infinity) < soonMs;
  }

  /** Runs outside the archiving rounds, because it waits for other members and for long uploads. */
  async #duty(): Promise<void> {
    const settings = repositorySettings(this.#options.config);
    if (settings === null || this.#options.config.raft.witness) return;
    if (this.#leadership !== null) {
      const { archive, scheduler } = this.#leadership;
      // The round that is running may be stuck on the repository.
      if (leadershipKey(this.#options.position(), settings) !== this.#leadership.key) {
        return this.#resign();
      }
      this.#report();
      if (archive.current !== null) await scheduler.round(archive.current);
      return await this.#findUnconfigured();
    }
    const overview = this.#copied?.status.overview ?? null;
    if (overview === null) return;
    await this.#probe(settings, overview);
    if (overview.wanted === "") this.#filled = emptySet;
    else if (this.#access.error === null) await this.#fill(settings, overview);
  }

  #lead(key: string, settings: RepositorySettings): Leadership {
    const { config, log, localLog, members, peers } = this.#options;
    const location = describeLocation(settings.location);
    const { overview, lagSeconds } = this.#copiedStatus(location);
    const archive = new LeaderArchive({
      settings,
      log,
      localLog,
      mayCreate: async () => await this.#seen() !== location,
      policy: () => config.repository,
      inherited: { overview, lagSeconds: lagSeconds ?? 0 },
    });
    const schedule = (cron: string) => ({ cron, timeZone: config.repository.timeZone });
    const scheduler = new Scheduler({
      date: Date.now,
      schedules: () => ({
        backup: schedule(config.repository.schedule),
        drill: schedule(config.repository.drillSchedule),
      }),
      members,
      jobsOf: async (node) => {
        const answer = await callPeer(peers, node, {
          method: "jobs.list",
          params: {},
          deadlineMs: callMs,
        });
        return "ok" in answer ? answer.ok.jobs : null;
      },
      submit: async (node, kind, wish) => {
        const answer = await callPeer(peers, node, {
          method: "jobs.submit",
          params: { kind, wish },
          deadlineMs: 2 * callMs,
        });
        if ("ok" in answer) return answer.ok.number;
        throw new Error(answer.failed.because);
      },
      ended: () => {
        archive.changed();
        this.#rounds.runNow();
      },
    });
    return { key, archive, scheduler };
  }

  #resign(): void {
    void this.#leadership?.archive[Symbol.asyncDispose]();
    this.#leadership = null;
    this.#copied = null;
  }

  async #copyStatus(): Promise<void> {
    const status = await this.leaderStatus();
    if (status === null) return;
    const location = describeLocation(repositorySettings(this.#options.config)!.location);
    const { repository, committed } = status;
    if (repository?.location !== location) {
      const error = `the primary's repository is ${repository?.location ?? "not configured"}: ` +
        "give all members the same [repository] section";
      this.#access = { key: "", nextAt: 0, error };
      this.#copied = null;
    } else if (committed !== null) {
      this.#copied = { status: repository, at: this.#options.clock.now() };
    }
  }

  #copiedStatus(location: string): RepositoryStatus {
    const { clock, config } = this.#options;
    if (this.#copied?.status.location !== location) return { ...unknownStatus, location };
    const { status, at } = this.#copied;
    // The lag grows while no report arrives from the leader.
    const overdueMs = Math.max(0, clock.now() - at - config.repository.archiveIntervalMs - callMs);
    return { ...status, lagSeconds: (status.lagSeconds ?? 0) + Math.round(overdueMs / 1_000) };
  }

  /** A member that cannot use the repository would stop archiving when it becomes the primary. */
  async #probe(settings: RepositorySettings, { id }: Overview): Promise<void> {
    const { clock } = this.#options;
    const key = JSON.stringify([settings, id]);
    if (key === this.#access.key && clock.now() < this.#access.nextAt) return;
    const options = { signal: this.#abort.signal, silenceMs: 4 * probeAgainMs };
    const error = await runInWorker(
      settings,
      { task: "probe", params: { repository: id } },
      options,
    )
      .then(() => null, messageOf);
    this.#access = {
      key,
      error,
      nextAt: clock.now() + (error === null ? probeEveryMs : probeAgainMs),
    };
  }

  /** A member without [repository] cannot report that itself. */
  async #findUnconfigured(): Promise<void> {
    const { clock, members, peers } = this.#options;
    if (clock.now() < this.#unconfigured.nextAt) return;
    this.#unconfigured.nextAt = clock.now() + probeAgainMs;
    const servers = (await members()).filter(({ seen }) =>
      seen !== null && seen.role !== "WITNESS"
    );
    const lacking = await Promise.all(servers.map(async ({ id }) => {
      const answer = await callPeer(peers, id, {
        method: "backup.status",
        params: {},
        deadlineMs: callMs,
      });
      return ("ok" in answer
          ? answer.ok.repository === null
          : answer.failed.name === "methodNotFound")
        ? [id]
        : [];
    }));
    const nodes = lacking.flat().join(", ");
    this.#unconfigured.error = nodes === ""
      ? null
      : `archiving would stop after a failover to ${nodes}: ` +
        "add the [repository] section there and run xenon config reload";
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
        signal: this.#abort.signal,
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
    this.#duties.runNow();
  }

  /** A repository that has disappeared, such as an unmounted one, must not be silently created again. */
  async #seen(): Promise<string> {
    return this.#seenLocation = (await read("repository", this.#seenPath()) ?? "").trim();
  }

  async #remember(location: string): Promise<void> {
    if ((this.#seenLocation ?? await this.#seen()) === location) return;
    await writeDurably("repository", this.#seenPath(), `${location}\n`);
    this.#seenLocation = location;
  }

  #seenPath(): string {
    return `${this.#options.config.raft.stateDirectory}/repository-location`;
  }

  #report(): void {
    const { config: { repository: { archiveIntervalMs } }, report } = this.#options;
    this.#summary.at = -Infinity;
    report(backupWarnings(this.status(), { now: Date.now(), archiveIntervalMs }));
  }
}

function leadershipKey(
  position: LeaderPosition | null,
  settings: RepositorySettings | null,
): string {
  return position === null ? "" : JSON.stringify([position.cluster, position.term, settings]);
}

export const notConfigured =
  "No backup repository is configured: set url in [repository] on every member";

const unknownStatus = {
  overview: null,
  lagSeconds: null,
  error: null,
  lastBackupError: null,
  nextBackupAt: null,
  backupDueAt: null,
  running: null,
} as const;
