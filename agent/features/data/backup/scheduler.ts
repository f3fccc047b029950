/**
 * Runs on the leader and starts backups and restore drills on a replica. A scheduled backup is named after its
 * scheduled time and the repository accepts each name once, so a failover cannot duplicate it.
 */
import {
  chooseDonor,
  type DonorCandidate,
  hasTrustedDonor,
} from "../../../../backup/physical/donor.ts";
import { backupName, timeOfName } from "../../../../backup/local/directory.ts";
import { isFuture } from "../../../../backup/repository/clock_jumps.ts";
import { seriesOf } from "../../../../backup/restore/ranges.ts";
import { backoffMs } from "../../../../lib/backoff.ts";
import { serialQueue } from "../../../../lib/serial_queue.ts";
import { messageOf } from "../../../../lib/text.ts";
import type { JobSummary } from "../../../schemas/jobs.ts";
import { isRestart } from "../../../schemas/restart.ts";
import { dueRun, nextRun, type Schedule } from "../../../config/schedule.ts";
import {
  jobNames,
  type JobParams,
  type Overview,
  type RepositoryJobKind,
  type RepositoryStatus,
  type Started,
  type StartParams,
} from "../../../schemas/backup.ts";
import { contains, parse } from "../../../../mysql/gtid.ts";

export interface SchedulerOptions {
  readonly date: () => number;
  readonly schedules: () => Readonly<Record<RepositoryJobKind, Schedule>>;
  readonly members: () => Promise<readonly DonorCandidate[]>;
  /** Members of different versions cannot copy each other. */
  readonly hasMixedVersions: () => Promise<boolean>;
  /** Null if the node does not answer. */
  readonly jobsOf: (node: string) => Promise<readonly JobSummary[] | null>;
  /** Returns the number of the job. */
  readonly submit: (node: string, kind: string, params: JobParams) => Promise<number>;
  /** A job has ended, so the repository may have changed. */
  readonly ended: () => void;
  /** The last status of an earlier term, if this node has seen one. */
  readonly previous: Pick<RepositoryStatus, "overview" | "lastBackupError"> | null;
}

type Running = NonNullable<RepositoryStatus["running"]>;
type RunningJobs = ReadonlyMap<string, JobSummary>;

interface Failure {
  readonly at: number;
  readonly node: string;
  readonly message: string;
  readonly count: number;
}

const retry = { firstMs: 10_000, maxMs: 3_600_000 };
const unreachableMs = 30_000;
/** Another member may still archive the missing transactions from its own log. */
const gapGraceMs = 30_000;
const versionsEveryMs = 30_000;
const sameMemberTries = 2;
const anyDonor = { self: "", from: null };
const kinds = ["backup", "drill"] as const;

export class BackupScheduler {
  #running: (Running & { readonly heardAt: number; readonly name: string | null }) | null = null;
  readonly #failures = new Map<RepositoryJobKind, Failure>();
  /** The scheduled times that this leader has completed. */
  readonly #done = new Map<RepositoryJobKind, number>();
  readonly #failedNodes = new Set<string>();
  #gapSince: number | null = null;
  /** Gaps that keep recurring must not cause one backup after another. */
  #gapClosedAt = -Infinity;
  /** Neither must an upgraded member whose backups fail or are canceled. */
  #seriesTriedAt = -Infinity;
  /** Nor an applier that keeps failing. */
  #repairTriedAt = -Infinity;
  /** When a job last waited for an upgrade of xenon. It is not overdue before that time. */
  #waitedAt = -Infinity;
  #followsRepair = false;
  #lastKind: RepositoryJobKind | null = null;
  readonly #inTurn = serialQueue();
  /** The members as they were last seen, for their MySQL versions. */
  #polled = { at: -Infinity, members: [] as readonly DonorCandidate[] };
  readonly #options: SchedulerOptions;

  constructor(options: SchedulerOptions) {
    this.#options = options;
  }

  status(overview: Overview | null) {
    const { date, schedules } = this.#options;
    const [backup, drill] = kinds.map((kind) => this.#failures.get(kind));
    const running = this.#running;
    const afterWait = (dueAt: number | null) =>
      dueAt === null ? null : Math.max(dueAt, this.#waitedAt);
    // A drill that could not even record its result.
    const unrecorded =
      drill !== undefined && drill.at - unreachableMs > (overview?.lastDrill?.endedAt ?? 0)
        ? { endedAt: drill.at, node: drill.node, ok: false, seconds: 0, message: drill.message }
        : null;
    return {
      overview: overview === null
        ? null
        : { ...overview, lastDrill: unrecorded ?? overview.lastDrill },
      running: running === null
        ? null
        : { node: running.node, kind: running.kind, job: running.job },
      lastBackupError: backup === undefined
        ? this.#inheritedError(overview)
        : `${backup.node}: ${backup.message}`,
      nextBackupAt: nextRun(schedules().backup, date()),
      backupDueAt: overview === null
        ? null
        : afterWait(nextDue(schedules().backup, overview, date())),
      drillDueAt: overview === null
        ? null
        : afterWait(drillDue(schedules().drill, overview, date())),
    } satisfies Partial<RepositoryStatus>;
  }

  /** `overview` must be newer than the last call of `ended`. */
  async round(overview: Overview): Promise<void> {
    const now = this.#options.date();
    this.#gapSince = overview.gap === "" ? null : this.#gapSince ?? now;
    if (this.#running !== null) return await this.#watch();
    if (since(this.#polled.at, now) >= versionsEveryMs) {
      this.#polled = { at: now, members: await this.#options.members() };
    }
    for (const kind of this.#isDrillsTurn(overview, now) ? kinds.toReversed() : kinds) {
      const failure = this.#failures.get(kind);
      const retryMs = backoffMs(retry, (failure?.count ?? 0) - 1);
      const due = this.#due(kind, overview, now);
      if (due === null || since(failure?.at ?? -Infinity, now) < retryMs) continue;
      return await this.start({ kind }, overview, due).then(() => {}, () => {});
    }
  }

  /** Starts a job now. Throws if one is already running or no member can run it. */
  start(request: StartParams, overview: Overview, at: number): Promise<Started> {
    return this.#inTurn(() => this.#start(request, overview, at));
  }

  async #start({ kind, full }: StartParams, overview: Overview, at: number): Promise<Started> {
    let node = "the cluster";
    try {
      if (await this.#options.hasMixedVersions()) {
        this.#waitedAt = this.#options.date();
        throw new Busy("The members run different versions of xenon: finish the upgrade");
      }
      const members = this.#polled.members = await this.#options.members();
      if (this.#running !== null) await this.#watch();
      const jobs = await this.#runningJobs(members);
      if (this.#running === null) this.#adopt(jobs);
      if (this.#running !== null) {
        const { kind, node, job } = this.#running;
        throw new Busy(`A ${kind} is already running on ${node} as job ${job}: wait for it`);
      }
      // A backup is for the newest series in use, and a drill needs the series of the backup.
      const series = kind === "backup"
        ? newestSeries(members)
        : seriesOf(ownBackups(overview).at(-1)?.serverVersion ?? "");
      const available = availableMembers(members, jobs, series);
      const same = kind === "backup"
        ? this.#sameMembers(ofSeries(available, series), overview)
        : null;
      node = same?.node ?? this.#choose(available, series);
      const name = backupName(new Date(at));
      const params = {
        name,
        repository: overview.id,
        history: overview.history.number,
        ...full && { full },
        ...same && { donor: same.donor },
      };
      const job = await this.#options.submit(node, jobNames[kind], params);
      this.#followsRepair = kind === "backup" && this.#isRepaired(overview);
      this.#running = { node, kind, job, name, heardAt: this.#options.date() };
      return { node, job };
    } catch (error) {
      if (!(error instanceof Busy)) this.#fail(kind, node, messageOf(error));
      throw error;
    }
  }

  /** A failure in an earlier term is reported until the repository has a new backup. */
  #inheritedError(overview: Overview | null): string | null {
    const { previous } = this.#options;
    if (!previous?.lastBackupError) return null;
    const known = new Set(previous.overview?.backups.map(({ name }) => name));
    return overview?.backups.some(({ name }) => !known.has(name)) ? null : previous.lastBackupError;
  }

  /** A due drill waits for one backup only, because the next one may always be due already. */
  #isDrillsTurn(overview: Overview, now: number): boolean {
    const dueAt = this.#due("drill", overview, now);
    if (dueAt === null || this.#needsBackup(overview, now)) return false;
    return this.#lastKind === "backup" ||
      ownBackups(overview).some(({ takenAt }) => takenAt >= dueAt);
  }

  #due(kind: RepositoryJobKind, overview: Overview, now: number): number | null {
    const schedule = this.#options.schedules()[kind];
    const own = ownBackups(overview);
    const done = this.#done.get(kind) ?? 0;
    if (kind === "drill") {
      const last = latestOf([done, drilledAt(overview, now)], now);
      return own.length === 0 ? null : dueRun(schedule, last, now);
    }
    if (this.#needsBackup(overview, now)) return now;
    return dueRun(schedule, latestOf([done, ...own.map(({ name }) => timeOfName(name))], now), now);
  }

  /** Whether a backup is needed outside the schedule. */
  #needsBackup(overview: Overview, now: number): boolean {
    const newest = ownBackups(overview).at(-1);
    const isRested = (triedAt: number) => since(triedAt, now) >= retry.maxMs;
    const gap = this.#gapSince !== null && since(this.#gapSince, now) >= gapGraceMs &&
      isRested(this.#gapClosedAt);
    if (newest === undefined || newest.damaged || overview.keyReplaced || gap) return true;
    const failedAt = overview.lastDrill?.ok === false ? overview.lastDrill.endedAt : 0;
    const backedUpAt = latestOf([this.#done.get("backup") ?? 0, newest.takenAt], now);
    return (backedUpAt < failedAt && failedAt <= now) ||
      (this.#isRepaired(overview) && isRested(this.#repairTriedAt)) ||
      (this.#seriesChanged(newest.serverVersion) && isRested(this.#seriesTriedAt));
  }

  /** Whether a healthy replica has passed every transaction that a restore may fail on. */
  #isRepaired({ applierErrors = [] }: Overview): boolean {
    const failed = applierErrors.filter(({ current }) => current).map(({ gtid }) => gtid).join();
    return failed !== "" &&
      this.#polled.members.some((member) =>
        member.status?.role !== "LEADER" && chooseDonor([member], anyDonor).kind === "donor" &&
        contains(parse(member.status?.executed ?? ""), parse(failed))
      );
  }

  /** True after an upgrade of any member, or a downgrade of all. */
  #seriesChanged(backupVersion: string | undefined): boolean {
    const { members } = this.#polled;
    const series = newestSeries(members);
    if (backupVersion === undefined || series === "") return false;
    const order = compareSeries(series, seriesOf(backupVersion));
    const mayRunIt = ({ status }: DonorCandidate) =>
      status?.role !== "WITNESS" &&
      (!status?.alive || seriesOf(status.version) === seriesOf(backupVersion));
    return order > 0 || (order < 0 && !members.some(mayRunIt));
  }

  /** The running job of each member that has one. */
  async #runningJobs(members: readonly DonorCandidate[]): Promise<RunningJobs> {
    const jobs = new Map<string, JobSummary>();
    await Promise.all(
      members.filter(({ status }) => status !== null).map(async ({ id }) => {
        const job = (await this.#options.jobsOf(id))?.find(({ state }) => state === "running");
        if (job !== undefined && !job.background) jobs.set(id, job);
      }),
    );
    return jobs;
  }

  /** Takes over a job that the previous leader started. */
  #adopt(jobs: RunningJobs): void {
    for (const [node, job] of jobs) {
      const kind = kinds.find((known) => jobNames[known] === job.kind);
      if (kind === undefined) continue;
      this.#running = { node, kind, job: job.number, name: null, heardAt: this.#options.date() };
    }
  }

  /**
   * The members of the last full backup, if they are healthy replicas and do not keep failing.
   * Two servers have few equal pages, so a copy of another member needs a full backup.
   */
  #sameMembers(members: readonly DonorCandidate[], overview: Overview) {
    const last = ownBackups(overview).findLast(({ base }) => base === undefined);
    if (!last?.hasBlockHashes || last.takenBy === undefined) return null;
    const { source: donor, takenBy: node } = last;
    if ((this.#failures.get("backup")?.count ?? 0) >= sameMemberTries) return null;
    const healthy = members.filter((member) =>
      !member.status?.hasNoLeader && hasTrustedDonor([member], anyDonor.self)
    );
    const replicas = healthy.filter(({ status }) => status?.role !== "LEADER").map(({ id }) => id);
    return replicas.includes(node) && replicas.includes(donor) ? { node, donor } : null;
  }

  /** Each retry uses the next replica. The primary is used only if no replica is healthy. */
  #choose(members: readonly DonorCandidate[], series: string): string {
    const untried = members.filter(({ id, status }) =>
      !this.#failedNodes.has(id) && status?.role !== "LEADER" && !status?.damaged
    );
    let choice = chooseDonor(ofSeries(untried, series), anyDonor);
    if (choice.kind === "none") choice = chooseDonor(untried, anyDonor);
    if (choice.kind === "none") {
      this.#failedNodes.clear();
      choice = chooseDonor(members, anyDonor);
    }
    if (choice.kind === "none") throw new Error(choice.problems.join("; "));
    return choice.donor.id;
  }

  async #watch(): Promise<void> {
    const running = this.#running;
    if (running === null) return;
    const jobs = await this.#options.jobsOf(running.node);
    if (this.#running?.job !== running.job || this.#running.node !== running.node) return;
    const now = this.#options.date();
    const job = jobs?.find(({ number }) => number === running.job);
    if (job?.state === "running") this.#running = { ...running, heardAt: now };
    if (
      job?.state === "running" || (jobs === null && since(running.heardAt, now) < unreachableMs)
    ) {
      return;
    }
    this.#running = null;
    const { kind, node, name } = running;
    this.#lastKind = kind;
    // A job that an operator canceled is not retried until its next scheduled time.
    if (job?.state === "done" || job?.state === "canceled") {
      const startedAt = name === null ? 0 : timeOfName(name);
      this.#done.set(kind, job.state === "canceled" ? now : startedAt);
      if (this.#followsRepair) this.#repairTriedAt = now;
      const { members } = this.#polled;
      const upgraded = ofSeries(members, newestSeries(members)).some(({ id }) => id === node);
      if (kind === "backup" && (job.state === "canceled" || !upgraded)) this.#seriesTriedAt = now;
    }
    if (job?.state === "done") {
      this.#failures.delete(kind);
      if (kind === "backup" && this.#gapSince !== null) this.#gapClosedAt = now;
    } else this.#fail(kind, node, job?.message ?? "its agent stopped answering");
    this.#options.ended();
  }

  #fail(kind: RepositoryJobKind, node: string, message: string): void {
    const count = (this.#failures.get(kind)?.count ?? 0) + 1;
    this.#failures.set(kind, { at: this.#options.date(), node, message, count });
    this.#failedNodes.add(node);
  }
}

class Busy extends Error {}

/** After the clock has gone back, a wait ends instead of growing by the jump. */
function since(at: number, now: number): number {
  return Math.abs(now - at);
}

/** A time from a clock that was ahead must not suspend a schedule until then. */
function latestOf(times: readonly number[], now: number): number {
  return Math.max(0, ...times.filter((at) => !isFuture(at, now)));
}

/** A restart occupies the replicas only temporarily, so it is no reason to fail or to use the primary. */
function availableMembers(
  members: readonly DonorCandidate[],
  jobs: RunningJobs,
  series: string,
): readonly DonorCandidate[] {
  const [restarting] = [...jobs].find(([, job]) => isRestart(job)) ?? [];
  if (restarting === undefined) return members;
  const free = members.filter(({ id, status }) => !jobs.has(id) && status?.role !== "LEADER");
  if (chooseDonor(ofSeries(free, series), anyDonor).kind === "donor") return free;
  throw new Busy(`No replica is free while ${restarting} is running a restart: wait for it`);
}

function compareSeries(a: string, b: string): number {
  return a.localeCompare(b, "en", { numeric: true });
}

function ofSeries(members: readonly DonorCandidate[], series: string): readonly DonorCandidate[] {
  return members.filter(({ status }) => seriesOf(status?.version ?? "") === series);
}

/** Among the members that would take a backup now; empty if there is none. */
function newestSeries(members: readonly DonorCandidate[]): string {
  const usable = members.filter((member) => chooseDonor([member], anyDonor).kind === "donor");
  const replicas = usable.filter(({ status }) => status?.role !== "LEADER");
  return (replicas.length > 0 ? replicas : usable).map(({ status }) =>
    seriesOf(status?.version ?? "")
  )
    .sort(compareSeries).at(-1) ?? "";
}

export function ownBackups({ backups, history }: Pick<Overview, "backups" | "history">) {
  return backups.filter((backup) => backup.history === history.number);
}

/** The first scheduled time after the newest backup, if it has passed. */
function nextDue(schedule: Schedule, overview: Overview, now: number): number | null {
  const intact = ownBackups(overview).filter(({ damaged }) => !damaged);
  const { createdAt } = overview.history;
  const last = latestOf(intact.map(({ name }) => timeOfName(name)), now) || createdAt;
  const due = intact.length === 0 ? createdAt : nextRun(schedule, last);
  return due !== null && due <= now ? due : null;
}

/** The first scheduled time after the last drill, if it has passed. */
function drillDue(schedule: Schedule, overview: Overview, now: number): number | null {
  const due = overview.backups.length === 0 ? null : nextRun(schedule, drilledAt(overview, now));
  return due !== null && due <= now ? due : null;
}

/** Before the first drill, the schedule counts from a time that retention does not move. */
function drilledAt({ lastDrill, backups, history }: Overview, now: number): number {
  const first = Math.min(history.createdAt, backups[0]?.takenAt ?? now);
  return latestOf([lastDrill?.endedAt ?? first], now) || first;
}
