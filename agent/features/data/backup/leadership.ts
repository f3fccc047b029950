/** The leader's part of point-in-time recovery during one term: the archive and the schedule. */
import type { RepositorySettings } from "../../../../backup/repository/settings.ts";
import { callEach } from "../../../transport/rpc/calls.ts";
import { LeaderArchive, type LeaderArchiveOptions, type LeaderPosition } from "./leader_archive.ts";
import { BackupScheduler, type SchedulerOptions } from "./scheduler.ts";
import { callMs, type ServiceOptions } from "./service_options.ts";
import { encodeSubmitParams } from "../../../schemas/jobs.ts";
import type { DonorCandidate } from "../../../../backup/physical/donor.ts";
import { callOrNull, callOrThrow, hasMixedVersions } from "../../peer_calls.ts";

interface LeadershipStart
  extends Pick<LeaderArchiveOptions, "settings" | "inherited" | "mayCreate"> {
  /** From `leadershipKey`. */
  readonly key: string;
  readonly previous: SchedulerOptions["previous"];
  readonly onJobEnded: () => void;
}

const checkMembersEveryMs = 30_000;

/** Changes with the term and the settings. Either starts a new leadership. */
export function leadershipKey(
  position: LeaderPosition | null,
  settings: RepositorySettings | null,
): string {
  return position === null ? "" : JSON.stringify([position.cluster, position.term, settings]);
}

export class Leadership {
  readonly key: string;
  readonly archive: LeaderArchive;
  readonly scheduler: BackupScheduler;
  readonly #options: ServiceOptions;
  #memberCheck = { nextAt: 0, error: null as string | null };

  constructor(options: ServiceOptions, { key, previous, onJobEnded, ...start }: LeadershipStart) {
    const { config, members, peers } = this.#options = options;
    this.key = key;
    this.archive = new LeaderArchive({ ...options, ...start });
    const schedule = (cron: string) => ({ cron, timeZone: config.repository.timeZone });
    const jobCallMs = Math.max(callMs, config.rpc.requestMs);
    this.scheduler = new BackupScheduler({
      date: Date.now,
      schedules: () => ({
        backup: schedule(config.repository.schedule),
        drill: schedule(config.repository.drillSchedule),
      }),
      members,
      hasMixedVersions: () => hasMixedVersions({ peers, self: config.server.id }),
      previous,
      jobsOf: async (node) => {
        const call = { method: "jobs.list", params: {}, deadlineMs: jobCallMs } as const;
        return (await callOrNull(peers, node, call))?.jobs ?? null;
      },
      submit: async (node, kind, request) => {
        const call = { params: encodeSubmitParams(kind, request), deadlineMs: 2 * jobCallMs };
        return (await callOrThrow(peers, node, { method: "jobs.submit", ...call })).number;
      },
      ended: () => {
        this.archive.changed();
        onJobEnded();
      },
    });
  }

  /** Names the members that could not archive after a failover. */
  get accessError(): string | null {
    return this.#memberCheck.error;
  }

  /** Starts the jobs that are due. */
  async runDuties(): Promise<void> {
    if (this.archive.current !== null) await this.scheduler.round(this.archive.current);
    const { clock, degraded, members } = this.#options;
    // A difference in retention must be confirmed, and its warning should end as soon as it does.
    const due = clock.now() >= this.#memberCheck.nextAt ||
      this.archive.retention.differences.length > 0;
    if (!due && !degraded()) return;
    const all = await members();
    if (due) await this.#checkMembers(all);
    for (const { id, status } of all) {
      // A member that has lost rows fails on sound transactions.
      if (status?.unapplied && !status.awaitsRepair) {
        await this.archive.recordApplierError(id, status.unapplied);
      }
    }
  }

  /** Finds members without [repository], which cannot report that themselves, or with another retention. */
  async #checkMembers(members: readonly DonorCandidate[]): Promise<void> {
    const { clock, peers } = this.#options;
    this.#memberCheck.nextAt = clock.now() + checkMembersEveryMs;
    const servers = members.filter(({ status }) => status?.role !== "WITNESS");
    const call = { method: "backup.status", params: {}, deadlineMs: callMs } as const;
    const answers = await callEach(peers, servers.map(({ id }) => id), call);
    const retentions = answers.map((answer) => {
      const isConfigured = "ok" in answer && answer.ok.repository !== null;
      return [answer.id, isConfigured ? answer.ok.retention ?? null : null] as const;
    });
    if (answers.length > 0) this.archive.retention.setMembers(new Map(retentions));
    const nodes = answers.filter((answer) => "ok" in answer && answer.ok.repository === null)
      .map(({ id }) => id).join(", ");
    this.#memberCheck.error = nodes === ""
      ? null
      : `archiving would stop after a failover to ${nodes}: ` +
        "add the [repository] section there and run xenon config reload";
  }
}
