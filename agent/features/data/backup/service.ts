/**
 * Point-in-time recovery in the agent: runs the leader's or the follower's part, and serves their status.
 * Without a repository it does nothing.
 */
import type { ArchiveHold } from "../../../../backup/archive/purge_hold.ts";
import {
  describeLocation,
  type RepositorySettings,
} from "../../../../backup/repository/settings.ts";
import { reminders, type Waiter } from "../../../../lib/long_work.ts";
import { messageOf } from "../../../../lib/text.ts";
import { Periodic } from "../../../../lib/periodic.ts";
import { read, writeDurably } from "../../../host/files.ts";
import { refusing, serve } from "../../../transport/rpc/serve.ts";
import type { Params, Result } from "../../../schemas/methods.ts";
import type { RpcMethods } from "../../../schemas/rpc.ts";
import { checkAccess } from "./access_check.ts";
import { Follower } from "./follower.ts";
import { Leadership, leadershipKey } from "./leadership.ts";
import { notConfigured, repositorySettings } from "../../../config/config_shape.ts";
import { callMs, type ServiceOptions } from "./service_options.ts";
import { policyOf } from "./retention_guard.ts";
import { backupWarnings } from "./warnings.ts";
import type {
  BackupStatus,
  RepositoryStatus,
  RepositorySummary,
  Started,
  StartParams,
} from "../../../schemas/backup.ts";
import { callOrNull, callOrThrow } from "../../peer_calls.ts";
import type { AgentContext } from "../../context.ts";
import { rebuildOptions } from "../rebuild/service.ts";
import { localLogReader } from "./local_log.ts";
import { repositoryJobs } from "./repository_jobs.ts";
import { leaderPosition } from "./leader_archive.ts";

const soonMs = 500;
const testReminderMs = 10_000;
const startMs = 15_000;

export class BackupService implements AsyncDisposable {
  readonly #options: ServiceOptions;
  readonly #abort = new AbortController();
  readonly #rounds: Periodic;
  readonly #duties: Periodic;
  readonly #follower: Follower;
  #leadership: Leadership | null = null;
  #summary = { at: -Infinity, value: null as RepositorySummary | null };
  #knownLocation: string | null = null;
  /** The last status from any leader. It is kept when this node resigns, because it may be elected again. */
  #reported: RepositoryStatus | null = null;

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
    const onFilled = () => this.#duties.runNow();
    this.#follower = new Follower({ ...options, signal: this.#abort.signal, onFilled });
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
    if (
      position === null || leadership === null ||
      leadership.key !== leadershipKey(position, settings)
    ) {
      return {
        repository: this.#follower.status(location),
        committed: null,
        accessError: this.#follower.accessError,
      };
    }
    const { archive, scheduler } = leadership;
    const lagSeconds = archive.lagSeconds(position);
    const repository = {
      location,
      lagSeconds,
      error: archive.error ?? archive.logError,
      maintenance: archive.retention.outcome,
      ...scheduler.status(archive.overview),
    };
    return { repository, committed: position.committed, accessError: leadership.accessError };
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
      ...overview === null && { unknown: true },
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
    const call = { method: "backup.status", params: {}, deadlineMs: callMs } as const;
    return await callOrNull(peers, leader(), call);
  }

  methods(): RpcMethods {
    return serve({
      "backup.status": async (params) => {
        if (params?.refresh && !this.summary()?.lastBackupAt) {
          for (const task of [this.#rounds, this.#duties]) task.runNow();
        }
        return {
          ...params?.checkNewest && {
            missingObject: await this.#leadership?.archive.checkNewestBackup() ?? null,
          },
          ...this.status(),
          retention: policyOf(this.#options.config.repository),
        };
      },
      "backup.test": (params, run) => refusing(() => this.#test(params, run)),
      "backup.start": (params) => refusing(() => this.#startJob(params)),
    });
  }

  async #test(
    params: Params<"backup.test">,
    { signal, report }: Waiter,
  ): Promise<Result<"backup.test">> {
    const { config, clock } = this.#options;
    using _reminders = reminders(
      clock,
      testReminderMs,
      (seconds) =>
        report(`${config.server.id} has been waiting for the repository for ${seconds} s`),
    );
    const stop = AbortSignal.any([signal, this.#abort.signal]);
    const { repository, location } = await checkAccess(config, params, stop);
    const own = [this.status().repository?.location, await this.#readLocation()];
    return { repository, isInUse: own.every((name) => name === location) };
  }

  async #startJob(params: StartParams): Promise<Started> {
    const { config, leader, peers } = this.#options;
    if (repositorySettings(config) === null) throw new Error(notConfigured);
    if (leader() !== "" && leader() !== config.server.id) {
      const call = { method: "backup.start", params, deadlineMs: startMs } as const;
      return await callOrThrow(peers, leader(), call);
    }
    const { archive, scheduler } = this.#leadership ?? {};
    if (archive?.error) throw new Error(archive.error);
    if (!archive?.overview || scheduler === undefined) {
      throw new Error("No primary has opened the repository yet: check xenon cluster status");
    }
    return await scheduler.start(params, archive.overview, Date.now());
  }

  async #round(): Promise<number | void> {
    const { config, position, clock } = this.#options;
    const settings = repositorySettings(config);
    const own = settings === null ? null : position();
    const key = leadershipKey(own, settings);
    if (this.#leadership !== null && this.#leadership.key !== key) this.#resign();
    if (settings === null) {
      this.#follower.forget();
      return this.#report();
    }
    const startedAt = clock.now();
    let soon = false;
    if (own === null) await this.#copyStatus(settings);
    else soon = await (this.#leadership ??= this.#lead(key, settings)).archive.round(own);
    this.#report();
    const { overview, location, error } = this.status().repository ?? {};
    // After a failed round the overview is an old one, and the operator may have deleted the file.
    const hasFailed = own !== null && error !== null;
    if (overview && !hasFailed && location !== undefined) await this.#remember(location);
    if (soon) return 0;
    // After a failover, the new leader should not wait for a whole interval.
    if (own === null) return this.#follower.ageMs < soonMs ? undefined : soonMs;
    return Math.max(0, config.repository.archiveIntervalMs - (clock.now() - startedAt));
  }

  /** Runs outside the archiving rounds, because it waits for other members and for long uploads. */
  async #duty(): Promise<void> {
    const settings = repositorySettings(this.#options.config);
    if (settings === null || this.#options.config.raft.witness) return;
    if (this.#leadership === null) return await this.#follower.runDuties(settings);
    // The round that is running may be stuck on the repository.
    if (leadershipKey(this.#options.position(), settings) !== this.#leadership.key) {
      return this.#resign();
    }
    this.#report();
    await this.#leadership.runDuties();
  }

  #lead(key: string, settings: RepositorySettings): Leadership {
    const location = describeLocation(settings.location);
    return new Leadership(this.#options, {
      key,
      settings,
      inherited: this.#follower.status(location),
      previous: this.#reported?.location === location ? this.#reported : null,
      mayCreate: async () => await this.#readLocation() !== location,
      onJobEnded: () => this.#rounds.runNow(),
    });
  }

  async #copyStatus({ location }: RepositorySettings): Promise<void> {
    const status = await this.leaderStatus();
    if (status !== null) this.#follower.copy(status, describeLocation(location));
  }

  #resign(): void {
    void this.#leadership?.archive[Symbol.asyncDispose]();
    this.#leadership = null;
    this.#follower.forget();
  }

  /** A repository that has disappeared, such as an unmounted one, must not be silently created again. */
  async #readLocation(): Promise<string> {
    return this.#knownLocation = (await read("repository", this.#locationPath()) ?? "").trim();
  }

  async #remember(location: string): Promise<void> {
    if ((this.#knownLocation ?? await this.#readLocation()) === location) return;
    await writeDurably("repository", this.#locationPath(), `${location}\n`);
    this.#knownLocation = location;
  }

  #locationPath(): string {
    return `${this.#options.config.raft.stateDirectory}/repository-location`;
  }

  #report(): void {
    const { config: { repository: { archiveIntervalMs } }, report } = this.#options;
    this.#summary.at = -Infinity;
    const status = this.status();
    if (status.repository?.overview) this.#reported = status.repository;
    report([
      ...backupWarnings(status, { now: Date.now(), archiveIntervalMs }),
      ...this.#leadership?.archive.retention.findings ?? [],
    ]);
  }
}

/** Connects point-in-time recovery to the node, its server and its jobs. */
export function openRepository(context: AgentContext) {
  const { node } = context;
  const service = new BackupService({
    ...context,
    leader: () => node()?.status().leader ?? "",
    position: () => {
      const state = node()?.state;
      return state === undefined ? null : leaderPosition(state);
    },
    degraded: () => (node()?.status().tolerance.reasons.length ?? 0) > 0,
    localLog: localLogReader(context),
    members: async () => (await rebuildOptions(context).host.cluster(null)).members,
    report: (findings) => node()?.reportFindings("repository", findings),
  });
  const kinds = repositoryJobs({ ...context, leaderStatus: () => service.leaderStatus() });
  return { service, kinds };
}
