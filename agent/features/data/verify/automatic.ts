/**
 * The verifications that no operator starts: on the schedule, and for a member whose rows have never
 * been compared. They are background jobs, so any other job displaces them, and they continue later.
 */
import { alignedDelayMs, Periodic } from "../../../../lib/periodic.ts";
import { messageOf } from "../../../../lib/text.ts";
import { nextRun } from "../../../config/schedule.ts";
import { gatherCluster, statusesOf } from "../../../diagnosis/cluster/gather.ts";
import { newestJobs } from "../../../operations/routine_jobs.ts";
import { obstacleOf, primaryOf } from "../../../operations/verify/members.ts";
import { haveSameVersion } from "../../../operations/versions.ts";
import { createCluster } from "../../../transport/rpc/agents.ts";
import type { AgentContext } from "../../context.ts";
import { callOrNull } from "../../peer_calls.ts";
import type { Jobs } from "../../process/jobs/jobs.ts";
import { callMs } from "./job.ts";

export interface AutomaticOptions
  extends
    Pick<AgentContext, "self" | "config" | "clock" | "date" | "log" | "node" | "peers" | "store"> {
  readonly jobs: () => Pick<Jobs, "current" | "submit">;
}

/** "pointless": there is no replica to compare. */
type Attempt = "started" | "later" | "pointless";

const everyMs = 1_000;
const attemptEveryMs = 5_000;
/** A scheduled run that cannot start within this time is left out, to keep it out of busy hours. */
const windowMs = 6 * 3_600_000;
/** The operator who has displaced a run often starts another job. */
const resumeMs = 30_000;
/** A member asks again if a run has ended without its result, after ever longer times. */
const askAgainMs = 15_000;
const askAgainMsMax = 7 * 86_400_000;
/** A run would only wait for a member with more unapplied transactions. */
const backlogMax = 1_000;

export class AutomaticVerification implements Disposable {
  readonly #options: AutomaticOptions;
  readonly #tasks: readonly Periodic[];
  #next: { readonly key: string; readonly at: number | null } | null = null;
  #dueAt: number | null = null;
  #displaced: { readonly resume: number | null; readonly at: number } | null = null;
  #attemptAt = -Infinity;
  #asking = { at: -Infinity, runs: 0 };

  constructor(options: AutomaticOptions) {
    const { clock, log } = this.#options = options;
    const onError = (error: unknown) =>
      log.write("warning", `Cannot start the automatic verification: ${messageOf(error)}`, {});
    const task = { clock, onError, intervalMs: () => alignedDelayMs(clock, everyMs) };
    this.#tasks = [() => this.#startIfDue(), () => this.#ask()]
      .map((run) => new Periodic({ ...task, run }).start());
  }

  [Symbol.dispose](): void {
    for (const task of this.#tasks) task.stop();
  }

  /** `resume` is the job whose checkpoint the next run continues, or null. */
  displaced(resume: number | null): void {
    this.#displaced = { resume, at: this.#options.date() };
  }

  /** Starts a run on this node, unless one is running or the cluster is not ready for it. */
  async start(): Promise<Attempt> {
    const { peers, self, jobs, date } = this.#options;
    const isFree = () =>
      jobs().current === null && Math.abs(date() - (this.#displaced?.at ?? -Infinity)) >= resumeMs;
    if (!isFree()) return "later";
    const gathered = await gatherCluster(createCluster(peers, self), callMs);
    const primary = primaryOf(gathered);
    const statuses = statusesOf(gathered.nodes);
    if (primary === null || !haveSameVersion(statuses)) return "later";
    const replicas = gathered.nodes.filter(({ id }) => ![primary.id, primary.witness].includes(id));
    if (replicas.length === 0) return "pointless";
    if (replicas.every((node) => obstacleOf(node) !== null)) return "later";
    const newest = await newestJobs(peers, statuses.map(({ id }) => id));
    if (newest.some(({ kind, state }) => kind === "verify" && state === "running")) {
      this.#dueAt = null;
      return "later";
    }
    if (!isFree()) return "later";
    const resume = this.#displaced?.resume ?? null;
    await jobs().submit("verify", { background: true, resume });
    this.#dueAt = this.#displaced = null;
    return "started";
  }

  async #startIfDue(): Promise<void> {
    const { clock, date, log, node, store } = this.#options;
    const now = date();
    const scheduled = this.#passedTime(now);
    if (scheduled !== null && node()?.isPrimary()) this.#dueAt = scheduled;
    if (this.#dueAt !== null && now - this.#dueAt > windowMs) {
      this.#dueAt = null;
      log.write("info", "The scheduled verification could not start in time, and is left out", {});
    }
    const { partial = true, upstream, endedAt = 0 } = store.current.memory.verification ?? {};
    if (!partial && !upstream && endedAt > (this.#displaced?.at ?? 0)) this.#displaced = null;
    const isDue = this.#dueAt !== null || this.#displaced !== null;
    if (!isDue || clock.now() < this.#attemptAt) return;
    this.#attemptAt = clock.now() + attemptEveryMs;
    if (await this.start() === "pointless") this.#dueAt = this.#displaced = null;
  }

  /** The scheduled time, once. Times before this agent's start or a change of the schedule never count. */
  #passedTime(now: number): number | null {
    const { schedule: cron, timeZone } = this.#options.config.verify;
    const key = `${cron} ${timeZone}`;
    const at = this.#next?.key === key ? this.#next.at : undefined;
    if (at === null || (at !== undefined && now < at)) return null;
    this.#next = { key, at: nextRun({ cron, timeZone }, now) };
    return at ?? null;
  }

  /** The member keeps the request, so that it outlasts the primary. */
  async #ask(): Promise<void> {
    const { clock, node, peers, self, store } = this.#options;
    const running = node();
    const { awaitsComparison } = store.current.memory;
    if (running === null || !awaitsComparison || awaitsComparison !== running.facts?.serverUuid) {
      this.#asking = { at: -Infinity, runs: 0 };
      return;
    }
    const leader = running.leader()?.leader;
    if (leader === undefined || clock.now() < this.#asking.at) return;
    const { caughtUp, unapplied } = running.state.server;
    const isReady = leader === self || (caughtUp && unapplied <= backlogMax);
    if (!isReady || obstacleOf({ id: self, ok: running.status() }) !== null) return;
    const call = { method: "verify.request", params: {}, deadlineMs: 3 * callMs } as const;
    const started = (await callOrNull(peers, leader, call))?.started ?? false;
    const { runs } = this.#asking;
    const waitMs = started ? Math.min(askAgainMs * 4 ** runs, askAgainMsMax) : attemptEveryMs;
    this.#asking = { at: clock.now() + waitMs, runs: runs + Number(started) };
  }
}
