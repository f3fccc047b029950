/** Parameters and results of the RPC methods for jobs: rebuild, backup and restore. */
import * as v from "valibot";
import type { Decoded } from "./released_keys.ts";

/** Only an operator cancels a job. */
export const jobStates = ["running", "done", "failed", "canceled"] as const;

/** The oldest lines of a job are dropped first. */
export const jobLinesMax = 500;
/** In characters. */
export const jobLineLengthMax = 2_000;
/** The number of finished jobs that are kept. */
export const jobsKeptMax = 20;
/** Dry runs are counted separately, so that they displace no real job. */
export const dryRunsKeptMax = 5;

const text = v.pipe(v.string(), v.maxLength(jobLineLengthMax + 10));
const count = v.pipe(v.number(), v.safeInteger(), v.minValue(0));
const amount = v.pipe(v.number(), v.finite(), v.minValue(0));

/** Null values are not known yet. */
const jobProgressSchema = v.object({
  bytesDone: amount,
  bytesTotal: v.nullable(amount),
  bytesPerSecond: amount,
  etaSeconds: v.nullable(amount),
});

export const jobSummarySchema = v.object({
  /** Numbered from 1 on this node. */
  number: v.pipe(v.number(), v.safeInteger(), v.minValue(1)),
  /** For example "rebuild", "backup" or "restore". */
  kind: text,
  state: v.picklist(jobStates),
  /** The current step; empty before the first. */
  step: text,
  /** radondb/xenon's value for the Backup column: NONE, BACKUPING, APPLYLOGGING or CANCELED. */
  word: text,
  /** ISO 8601 in UTC. The previous release sends its local time, without a zone. */
  startedAt: text,
  endedAt: v.nullable(text),
  /** The last log line, or the error. */
  sentence: text,
  progress: v.nullable(jobProgressSchema),
  /** The result lacks rows, or they were not checked. Absent otherwise. */
  incomplete: v.exactOptional(v.boolean()),
  /** It has started by itself, and no other job waits for it. Absent otherwise. */
  background: v.exactOptional(v.boolean()),
  /** It only runs the checks. Absent otherwise. */
  dryRun: v.exactOptional(v.boolean()),
});

export type JobProgress = Readonly<v.InferOutput<typeof jobProgressSchema>>;
export type JobSummary = Decoded<Readonly<v.InferOutput<typeof jobSummarySchema>>>;

export const jobListSchema = v.object({
  jobs: v.pipe(v.array(jobSummarySchema), v.maxLength(100)),
});

export const jobPageSchema = v.object({
  job: jobSummarySchema,
  /** Number of the first line in `lines`, counted from 0 over the whole job. */
  from: count,
  lines: v.pipe(v.array(text), v.maxLength(jobLinesMax)),
  /** The numbers of the lines that only `xenon jobs follow` prints. Absent if none. */
  details: v.exactOptional(v.pipe(v.array(count), v.maxLength(jobLinesMax))),
});

/** A part of a job's log. `from` shows whether older lines were dropped. */
export type JobPage = Decoded<Readonly<v.InferOutput<typeof jobPageSchema>>>;

export const jobNumberSchema = v.object({ number: count });

const jobNumber = v.pipe(v.number(), v.safeInteger(), v.minValue(1));
/** Each kind of job checks its own request, whose released key is `wish`. */
export const submitParams = v.pipe(
  v.object({
    kind: v.pipe(v.string(), v.maxLength(32)),
    wish: v.optional(v.unknown(), {}),
  }),
  v.transform(({ kind, wish: request }) => ({ kind, request })),
);

export function encodeSubmitParams(kind: string, request: unknown) {
  return { kind, wish: request };
}

/** A null `number` means the newest job. */
export const readParams = v.object({ number: v.nullable(jobNumber), from: count });
/** A null `number` means the running job. */
export const cancelParams = v.object({ number: v.nullable(jobNumber) });

export const CLONE_USER = "xenon_clone";
