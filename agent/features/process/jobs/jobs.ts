/**
 * Long-running work such as a rebuild. Jobs run one at a time, are journaled, can be cancelled at
 * every step, and report output and progress to commands. They run in the agent, so a lost terminal
 * does not affect them.
 *
 * If the agent stops during a job, the next agent process runs the job again from its last
 * checkpoint. The job then continues or rolls back, and reports which.
 *
 * A background job prevents no other one: it is canceled when another is submitted.
 */
import type { CopyProgress, LineKind } from "../../../../backup/physical/copy_method.ts";
import type { Json } from "../../../../lib/json.ts";
import type { JobJournal, JobRecord } from "./job_journal.ts";
import { advance, type Meter, shown } from "../../../operations/backup/job_meter.ts";
import type { Clock, JobView, Log } from "../../../ports.ts";
import {
  dryRunsKeptMax,
  jobLineLengthMax,
  jobLinesMax,
  type JobPage,
  jobsKeptMax,
  type JobSummary,
} from "../../../schemas/jobs.ts";
import { isRestart } from "../../../schemas/restart.ts";
import { messageOf, truncate } from "../../../../lib/text.ts";
import type { JobTask } from "../../../../backup/job/ports.ts";
import { refusing, serve } from "../../../transport/rpc/serve.ts";
import type { RpcMethods } from "../../../schemas/rpc.ts";

const interrupts = {
  canceled: "An operator canceled the job",
  displaced: "Interrupted for another job; it continues afterwards",
  agentIsStopping: "The agent is stopping",
};

/** Why a job's signal was aborted. */
class JobInterrupt extends Error {
  override readonly name = "JobInterrupt";
  constructor(readonly why: keyof typeof interrupts) {
    super(interrupts[why]);
  }
}

/** One kind of job. */
export interface JobKind {
  /** Decodes a request. If it throws, no job is started. */
  readonly accept: (request: unknown) => Json;
  /** Runs the job and resolves with its final message. */
  readonly run: (task: JobTask) => Promise<string>;
}

export interface JobsOptions {
  readonly journal: JobJournal;
  readonly clock: Clock;
  readonly log: Log;
  /** ISO 8601 in UTC, for display only. */
  readonly date: () => string;
  readonly kinds: Readonly<Record<string, JobKind>>;
}

interface Running {
  readonly abort: AbortController;
  readonly ended: Promise<void>;
}

/** The jobs of one agent. */
export class Jobs {
  readonly #options: JobsOptions;
  #records: readonly JobRecord[];
  #running: Running | null = null;
  #meter: Meter | null = null;
  #bytesDone = 0;

  private constructor(options: JobsOptions, records: readonly JobRecord[]) {
    this.#options = options;
    this.#records = records;
  }

  /** Reads the journal. `resume` continues an unfinished job. */
  static async open(options: JobsOptions): Promise<Jobs> {
    const records = (await options.journal.read()).map((record) => ({
      ...record,
      startedAt: withZone(record.startedAt),
      endedAt: record.endedAt && withZone(record.endedAt),
    }));
    return new Jobs(options, records);
  }

  /** The running job, or one that an earlier agent process left unfinished; otherwise null. */
  get current(): JobSummary | null {
    const record = this.#unfinished;
    return record === undefined ? null : this.#summary(record);
  }

  /** How the jobs affect the node. */
  get view(): JobView {
    const running = this.#unfinished;
    // Status shows this error in the Backup column, so only backups, restores and rebuilds count.
    const ended = this.#records.findLast((record) =>
      record.state !== "running" && !isDryRun(record) &&
      !["verify", "follow"].includes(record.kind) &&
      !isRestart(record)
    );
    return {
      backupState: running?.backupState ?? "NONE",
      lastError: ended?.state === "failed" ? ended.message : "",
      controlReason: running?.controlReason ?? this.#stuck?.controlReason ?? null,
      lockReason: holdOf(running ?? this.#stuck),
      lastBackup: this.#lastBackup(),
      ...ended?.kind === "rebuild" && ended.state === "done" && { rebuilt: true },
      ...running && !isBackground(running) && { isRunning: true },
    };
  }

  get #unfinished(): JobRecord | undefined {
    return this.#records.findLast(({ state }) => state === "running");
  }

  /** A failed job that could not roll back, and so still controls the server. */
  get #stuck(): JobRecord | undefined {
    return this.#records.findLast(({ state, controlReason }) =>
      state !== "running" && controlReason !== null
    );
  }

  /** The latest verified backup on this host. */
  #lastBackup(): JobView["lastBackup"] {
    const record = this.#records.findLast(({ kind, state }) =>
      kind === "backup" && state === "done"
    );
    return record === undefined ? null : { endedAt: record.endedAt ?? "", message: record.message };
  }

  /**
   * Resumes an unfinished job. A job that could not roll back is retried too, because the operator
   * who restarted the agent may have fixed the cause.
   */
  resume(): void {
    const record = this.#unfinished ?? this.#stuck;
    if (record === undefined || this.#running !== null) return;
    const again: JobRecord = { ...record, state: "running", endedAt: null };
    this.#replace(again);
    this.#start(again, true);
  }

  /** Starts a job and returns its number once it is in the journal. */
  async submit(kind: string, request: unknown): Promise<number> {
    const { kinds, date } = this.#options;
    const found = Object.hasOwn(kinds, kind) ? kinds[kind] : undefined;
    if (found === undefined) throw new Error(`Unknown job kind ${JSON.stringify(kind)}`);
    if (!this.current?.background) this.#refuseSecond();
    const accepted = found.accept(request);
    if (this.current?.background && !isBackground({ request: accepted })) {
      this.#running?.abort.abort(new JobInterrupt("displaced"));
      await this.#running?.ended;
    }
    this.#refuseSecond();
    const record: JobRecord = {
      number: (this.#records.at(-1)?.number ?? 0) + 1,
      kind,
      request: accepted,
      state: "running",
      step: "",
      backupState: "NONE",
      checkpoint: null,
      controlReason: null,
      startedAt: date(),
      endedAt: null,
      message: "",
      linesDropped: 0,
      lines: [],
    };
    this.#records = [...this.#records, record];
    try {
      await this.#options.journal.write(record);
    } catch (error) {
      this.#records = this.#records.filter(({ number }) => number !== record.number);
      throw error;
    }
    this.#start(record, false);
    return record.number;
  }

  /** Newest first, with or without dry runs. */
  list({ dryRuns } = { dryRuns: true }): readonly JobSummary[] {
    return this.#records.filter((record) => dryRuns || !isDryRun(record))
      .map((record) => this.#summary(record)).reverse();
  }

  /** A job's output from line `from` on. A null `number` means the latest job. */
  read(number: number | null, from: number): JobPage {
    const record = this.#find(number);
    const skipped = Math.max(0, from - record.linesDropped);
    return {
      job: this.#summary(record),
      from: record.linesDropped + Math.min(skipped, record.lines.length),
      lines: record.lines.slice(skipped),
      ...record.details && { details: record.details },
    };
  }

  /** A job's last checkpoint, which is kept after its end. */
  checkpoint(number: number): unknown {
    return this.#find(number).checkpoint;
  }

  /** Asks the running job to stop and roll back. It ends asynchronously. */
  cancel(number: number | null): number {
    const record = number === null ? this.#unfinished : this.#find(number);
    if (record === undefined) {
      throw new Error("Cannot cancel: no job is running on this node: see xenon jobs");
    }
    if (record.state !== "running") {
      throw new Error(`Cannot cancel job ${record.number} because it is already ${record.state}`);
    }
    this.#replace({ ...record, backupState: "CANCELED" });
    this.#running?.abort.abort(new JobInterrupt("canceled"));
    return record.number;
  }

  /** Stops the job for an agent shutdown. It stays in the journal for the next process. */
  async stop(): Promise<void> {
    this.#running?.abort.abort(new JobInterrupt("agentIsStopping"));
    await this.#running?.ended;
  }

  #refuseSecond(): void {
    const stuck = this.#stuck;
    if (stuck !== undefined) throw new Error(`Cannot start another job: ${stuckAt(stuck)}`);
    const running = this.current;
    if (running === null) return;
    throw new Error(
      `Cannot start another job while job ${running.number} (${running.kind}) is running: follow it with ` +
        `"xenon jobs follow", or cancel it with "xenon jobs cancel"`,
    );
  }

  #start(record: JobRecord, resumed: boolean): void {
    const abort = new AbortController();
    this.#meter = null;
    this.#bytesDone = 0;
    const ended = this.#run(record, { resumed, signal: abort.signal });
    this.#running = { abort, ended };
  }

  async #run(
    { number, kind, request, checkpoint }: JobRecord,
    { resumed, signal }: { readonly resumed: boolean; readonly signal: AbortSignal },
  ): Promise<void> {
    const task: JobTask = {
      number,
      request,
      checkpoint,
      resumed,
      signal,
      agentIsStopping: () => interruptOf(signal) === "agentIsStopping",
      report: (line, kind) => this.#addLine(number, line, kind),
      progress: (progress) => this.#progress(progress),
      save: async ({ step, checkpoint, backupState = "NONE", controlReason = null }) => {
        const canceled = interruptOf(signal) === "canceled";
        // Each step has its own transfer rate.
        if (step !== this.#find(number).step) this.#meter = null;
        await this.#change(number, {
          step,
          checkpoint,
          controlReason,
          backupState: canceled ? "CANCELED" : backupState,
        });
      },
    };
    try {
      const run = this.#options.kinds[kind]?.run;
      if (run === undefined) throw new Error(`This version does not know the job kind "${kind}"`);
      const message = await run(task);
      await this.#end(number, { state: "done", message, controlReason: null });
    } catch (error) {
      if (interruptOf(signal) === "agentIsStopping") return;
      const state = interruptOf(signal) === null ? "failed" : "canceled";
      // A complete rollback clears `controlReason`, so a remaining value means that the rollback failed.
      const { controlReason } = this.#find(number);
      await this.#end(number, { state, message: messageOf(error), controlReason });
    } finally {
      // The end is visible before it is written, so the next job may already have started.
      if (this.#running?.abort.signal === signal) this.#running = null;
    }
  }

  async #end(
    number: number,
    { state, message, controlReason }: Pick<JobRecord, "state" | "message" | "controlReason">,
  ): Promise<void> {
    const { date, log } = this.#options;
    // The result is also the last output line, and is truncated like one.
    this.#addLine(number, message);
    const endedAt = date();
    // Update the record in memory first, so that the job is not reported as running during the
    // write.
    const end = { state, endedAt, backupState: "NONE", controlReason };
    const written = this.#change(number, end);
    try {
      await written;
      await this.#forgetOld();
    } catch (error) {
      log.write("error", `Cannot record the end of job ${number}: ${String(error)}`, {});
    }
  }

  async #forgetOld(): Promise<void> {
    const old = [
      ...this.#records.filter((record) => !isDryRun(record)).slice(0, -jobsKeptMax),
      ...this.#records.filter(isDryRun).slice(0, -dryRunsKeptMax),
    ];
    this.#records = this.#records.filter((record) => !old.includes(record));
    for (const { number } of old) await this.#options.journal.forget(number);
  }

  #addLine(number: number, text: string, kind: LineKind = "main"): void {
    const record = this.#find(number);
    const line = truncate(text, jobLineLengthMax);
    const lines = [...record.lines, line];
    const dropped = Math.max(0, lines.length - jobLinesMax);
    const linesDropped = record.linesDropped + dropped;
    const details = [...record.details ?? []];
    if (kind === "detail") details.push(record.linesDropped + record.lines.length);
    this.#replace({
      ...record,
      message: line,
      lines: lines.slice(dropped),
      linesDropped,
      ...details.length > 0 && { details: details.filter((at) => at >= linesDropped) },
      ...kind === "incomplete" && { incomplete: true },
    });
    this.#options.log.write("info", line, { job: number, kind: record.kind });
  }

  #progress(progress: CopyProgress): void {
    this.#meter = advance(this.#meter, progress, this.#options.clock.now());
    this.#bytesDone = progress.bytesDone;
  }

  #change(number: number, change: Partial<JobRecord>): Promise<void> {
    const record = { ...this.#find(number), ...change };
    this.#replace(record);
    return this.#options.journal.write(record);
  }

  #replace(record: JobRecord): void {
    this.#records = this.#records.map((stored) =>
      stored.number === record.number ? record : stored
    );
  }

  #find(number: number | null): JobRecord {
    const record = number === null
      ? this.#records.at(-1)
      : this.#records.find((stored) => stored.number === number);
    if (record !== undefined) return record;
    const which = number === null ? "a job" : `job ${number}`;
    throw new Error(`Cannot find ${which} on this node: run xenon jobs to list them`);
  }

  #summary(record: JobRecord): JobSummary {
    const { number, kind, state, step, backupState, startedAt, endedAt, message } = record;
    const meter = state === "running" ? this.#meter : null;
    return {
      number,
      kind,
      state,
      step,
      word: backupState,
      startedAt,
      endedAt,
      message,
      progress: meter && shown(meter, this.#bytesDone),
      ...record.incomplete && { incomplete: true },
      ...isBackground(record) && { background: true },
      ...isDryRun(record) && { dryRun: true },
    };
  }
}

/** Releases up to 0.9.0 stored this host's local time, such as "2026-11-23 15:58:33". */
function withZone(time: string): string {
  const ms = /^[\d-]+ [\d:]+$/.test(time) ? Date.parse(time.replace(" ", "T")) : NaN;
  return Number.isNaN(ms) ? time : new Date(ms).toISOString();
}

function isDryRun({ request }: JobRecord): boolean {
  return (request as { readonly dryRun?: unknown } | null)?.dryRun === true;
}

function isBackground({ request }: Pick<JobRecord, "request">): boolean {
  return (request as { readonly background?: unknown } | null)?.background === true;
}

/** Whether a background job must end because another job was submitted. */
export function isDisplaced(signal: AbortSignal): boolean {
  return interruptOf(signal) === "displaced";
}

/** Which job controls the server, and how to end it. A rebuild controls it from its first check. */
function holdOf(record: JobRecord | undefined): string | null {
  if (record === undefined) return null;
  const { number, kind, state, controlReason } = record;
  if (state !== "running") return stuckAt(record);
  const replaces = ["rebuild", "restore"].includes(kind) && !isDryRun(record);
  if (controlReason === null && !replaces) return null;
  return `job ${number} (${kind}) controls the server: follow it with "xenon jobs follow ${number}", or ` +
    `cancel it with "xenon jobs cancel ${number}"`;
}

function stuckAt({ number, kind }: JobRecord): string {
  return `job ${number} (${kind}) could not be rolled back: follow the instructions in "xenon jobs follow ${number}" ` +
    "and restart the agent";
}

/** Why a job's signal was aborted, or null. */
function interruptOf(signal: AbortSignal): keyof typeof interrupts | null {
  if (!signal.aborted) return null;
  return signal.reason instanceof JobInterrupt ? signal.reason.why : "canceled";
}

/** `jobs.submit`, `jobs.list`, `jobs.read` and `jobs.cancel`. */
export function jobMethods(jobs: Jobs): RpcMethods {
  return serve({
    "jobs.submit": ({ kind, request }) =>
      refusing(async () => ({ number: await jobs.submit(kind, request) })),
    "jobs.list": () => ({ jobs: jobs.list() }),
    "jobs.read": ({ number, from }) => refusing(() => jobs.read(number, from)),
    "jobs.cancel": ({ number }) => refusing(() => ({ number: jobs.cancel(number) })),
  });
}
