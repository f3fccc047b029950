/** Runs retention and merging for one term. It needs no successful write, so it can free a full repository. */
import { type Damage, noDamage } from "../../../../backup/repository/catalog.ts";
import type { Policy, StoredRetention } from "../../../../backup/repository/retention_record.ts";
import type { RepositorySettings } from "../../../../backup/repository/settings.ts";
import { formatTime } from "../../../../backup/restore/target.ts";
import { messageOf } from "../../../../lib/text.ts";
import type { RepositoryStatus } from "../../../schemas/backup.ts";
import { Durations } from "../../../diagnosis/checks/durations.ts";
import type { Finding } from "../../../diagnosis/registry/finding.ts";
import type { Context } from "../../context.ts";
import {
  isSamePolicy,
  type MemberPolicies,
  policyOf,
  retentionFindings,
  RetentionGuard,
} from "./retention_guard.ts";
import { runInWorker } from "./worker_process.ts";

interface LeaderRetentionOptions extends Pick<Context, "config" | "log"> {
  readonly settings: RepositorySettings;
  readonly signal: AbortSignal;
  /** A run has ended, so the repository may have changed. */
  readonly onChanged: () => void;
}

interface Target {
  readonly repository: string;
  readonly cluster: string;
  readonly history: number;
}

const everyMs = 1_800_000;
const pauseFactor = 20;
const everyMsMax = 6 * 3_600_000;
/** A change with --cluster reaches the members one by one, and the leader learns of it later. */
const settlesMs = 15_000;
const soonMs = 60_000;
const retryMs = 300_000;
const silenceMs = 6 * 3_600_000;
/** A versioned bucket keeps every copy of the record. */
const recordEveryMs = 300_000;

export class LeaderRetention {
  readonly #options: LeaderRetentionOptions;
  #guard: RetentionGuard | null = null;
  #members: MemberPolicies | null = null;
  #membersReadAt = -Infinity;
  #policy: Policy | null = null;
  readonly #durations = new Durations<string>();
  #dueAt = 0;
  #recorded = { at: -Infinity, settings: "" };
  #isClockSteady = true;
  damage: Damage = noDamage;
  outcome: RepositoryStatus["maintenance"];
  running: Promise<void> | null = null;

  constructor(options: LeaderRetentionOptions) {
    this.#options = options;
  }

  /** Continues from what the previous primary has stored. */
  resume(stored: StoredRetention): void {
    this.#guard = new RetentionGuard(this.#options.config.server.id, stored);
  }

  setMembers(members: MemberPolicies): void {
    this.#members = members;
    this.#membersReadAt = performance.now();
  }

  /** The policy in force. A change of it is applied at once. */
  updatePolicy(): Policy {
    const policy = this.#guard!.policy(policyOf(this.#options.config.repository), this.#members);
    if (!isSamePolicy(policy, this.#policy ?? policy)) this.runSoon(0);
    return this.#policy = policy;
  }

  /** By the members' settings as they were last read, which may be outdated. */
  get differences(): readonly Finding[] {
    if (this.#policy === null || this.#members === null) return [];
    const { server, repository } = this.#options.config;
    return retentionFindings(new Map([...this.#members, [server.id, repository]]), this.#policy);
  }

  /** The differences that a later reading of the members' settings has confirmed. */
  get findings(): readonly Finding[] {
    const found = this.differences;
    const since = this.#durations.update(found.map(({ message }) => message), performance.now());
    return found.filter(({ message }) => this.#membersReadAt - since(message) >= settlesMs);
  }

  runSoon(delayMs = soonMs): void {
    this.#dueAt = Math.min(this.#dueAt, performance.now() + delayMs);
  }

  /** Listing and deleting can take minutes, so they run in parallel with the archiver. */
  runIfDue(target: Target): void {
    const { settings, log, signal, onChanged } = this.#options;
    if (signal.aborted || this.running !== null || performance.now() < this.#dueAt) return;
    const params = { ...target, ...this.#begin() };
    const startedAt = performance.now();
    this.#dueAt = startedAt + everyMs;
    this.running = runInWorker(settings, { task: "maintain", params }, { signal, silenceMs })
      .then(({ damage, expired, behind, isRecorded, ...outcome }) => {
        this.outcome = outcome;
        // Listing a year of large backups takes minutes, and S3 charges for each request.
        const pauseMs = Math.min(pauseFactor * (performance.now() - startedAt), everyMsMax);
        if (this.#dueAt === startedAt + everyMs) {
          this.#dueAt = startedAt + Math.max(everyMs, pauseMs);
        }
        if (params.record !== null && !isRecorded) this.#recorded.at = -Infinity;
        if (outcome.error !== null) this.runSoon(retryMs);
        if (behind) this.runSoon();
        // The archiver may replace lost binary logs, and the next run then removes the damaged segments.
        if (damage.names.some((name) => !this.damage.names.includes(name))) this.runSoon();
        this.damage = damage;
        onChanged();
        if (expired.length > 0) {
          log.write("info", `Deleted expired backups: ${expired.join(", ")}`, {});
        }
      }, (error) => {
        this.runSoon();
        this.outcome = { ...this.outcome, error: messageOf(error) };
      }).finally(() => this.running = null);
  }

  #begin() {
    this.updatePolicy();
    const { now, policy, record } = this.#guard!.beginRun(Date.now(), performance.now());
    const isSteady = record.clock.differsForMs === 0;
    if (this.#isClockSteady && !isSteady) {
      const message = `The clock has jumped, or retention has not run for some time. For up to ` +
        `a day, retention counts from ${formatTime(Math.round(now))}, and may keep more`;
      this.#options.log.write("warning", message, {});
    }
    this.#isClockSteady = isSteady;
    const settings = JSON.stringify({ ...record, clock: isSteady });
    const isDue = settings !== this.#recorded.settings ||
      performance.now() - this.#recorded.at >= recordEveryMs;
    if (isDue) this.#recorded = { at: performance.now(), settings };
    return { policy, now, record: isDue ? record : null };
  }
}
