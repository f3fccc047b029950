/** The primary's page list, and what a replica has measured against it. */
import * as v from "valibot";

const count = v.pipe(v.number(), v.safeInteger(), v.minValue(0));

export const pagesParams = v.object({
  /** The capacity of the caller's buffer pool. */
  poolBytes: count,
  /** Another replica's request may have produced a list already. */
  ageMsMax: count,
  /** `next` of the previous result. */
  from: count,
});

/** One bitmap of `mysql/buffer_pool/page_set.ts`. */
const segmentSchema = v.object({
  /** "database/table.ibd", because tablespace IDs differ between servers. */
  name: v.string(),
  firstPage: v.pipe(count, v.maxValue(2 ** 32 - 1)),
  /** Base64. */
  bits: v.pipe(v.string(), v.maxLength(11_000)),
  samples: v.array(v.object({ page: count, fingerprint: v.string() })),
});

export type Segment = v.InferOutput<typeof segmentSchema>;

export const pagesSchema = v.object({ segments: v.array(segmentSchema), next: v.nullable(count) });

export const rangesParams = v.object({ poolBytes: count, name: v.string(), from: v.string() });

/** Ranges of the primary key in ascending order, and the primary's pages that hold them. */
export const rangesSchema = v.object({
  ranges: v.array(v.object({ from: v.string(), to: v.string() })),
  pages: v.array(count),
  next: v.nullable(v.string()),
});

export type KeyRanges = v.InferOutput<typeof rangesSchema>;

export const measurementSchema = v.object({
  /** The primary's most recently used pages, as far as they fit into this buffer pool. */
  listedBytes: count,
  /** Those of them that this server could load, but has not cached. */
  missingBytes: count,
  /** An estimate of those whose rows were not located here, and may or may not be cached. */
  unmatchedBytes: count,
  measuredAt: v.string(),
});

export type Measurement = Readonly<v.InferOutput<typeof measurementSchema>>;

export const progressSchema = v.object({
  running: v.boolean(),
  measurement: v.nullable(measurementSchema),
  loadedBytes: count,
  /** Why it is waiting, or why it ended early. */
  reason: v.nullable(v.string()),
});

export type Progress = v.InferOutput<typeof progressSchema>;
