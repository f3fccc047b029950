/** The calls that compare and copy objects: everything in a server except the rows of its tables. */
import * as v from "valibot";
import type { DeepReadonly } from "../../lib/json.ts";
import { differenceStates } from "../../mysql/objects/compare.ts";
import { kinds } from "../../mysql/objects/kinds.ts";
import { bucketCount } from "../../mysql/objects/source.ts";

/** The most objects that one call copies. */
export const copiedMax = 40;
/** The time limit for reading one kind, during which other replicas may be reading too. */
export const readMs = 300_000;

const kind = v.picklist(kinds);
const key = v.array(v.string());
const state = v.picklist(differenceStates);
const natural = v.pipe(v.number(), v.integer(), v.minValue(0));

export const identitySchema = v.object({
  version: v.string(),
  /** The accounts that the agent uses, as `user@host`. */
  accounts: v.array(v.string()),
  /** The authentication plugins that are loaded. */
  plugins: v.array(v.string()),
});

export type Identity = DeepReadonly<v.InferOutput<typeof identitySchema>>;

export const readParams = v.object({
  primary: identitySchema,
  replica: identitySchema,
  kind,
  buckets: v.nullable(v.pipe(v.array(natural), v.minLength(1), v.maxLength(bucketCount))),
  after: v.string(),
  withoutIndexes: v.exactOptional(v.boolean()),
});

export const readingSchema = v.object({
  entries: v.array(
    v.object({ id: v.string(), bucket: natural, count: natural, checksum: natural }),
  ),
  executed: v.string(),
});

export const compareParams = v.object({
  /**
   * "all" compares every kind now, and "quick" those that take little time. "successor" adds to these
   * the kinds that would prevent a switchover. "soon" compares every kind, but limits how often slow
   * ones are read. "none" only waits for the running comparison.
   */
  start: v.picklist(["all", "quick", "successor", "soon", "none"]),
  /** After this time the result so far is returned, and the comparison continues. */
  waitMs: natural,
  /** The kinds of which a copy to this member has just failed. */
  refused: v.exactOptional(v.array(v.string())),
});

export type Start = v.InferOutput<typeof compareParams>["start"];

export const reportSchema = v.object({
  /** Null unless the member is a running replica. */
  primary: v.nullable(v.string()),
  running: v.boolean(),
  /** The kinds that a switchover needs, and that have not been compared since it asked. */
  awaited: v.exactOptional(v.array(kind)),
  sameSeries: v.boolean(),
  results: v.array(v.object({
    kind,
    differences: v.array(v.object({
      key,
      state,
      setOnPrimary: v.exactOptional(v.boolean()),
      onlyIndexes: v.exactOptional(v.boolean()),
      /** `doctor --fix` has failed to create it. */
      refused: v.exactOptional(v.boolean()),
    })),
    partial: v.boolean(),
    /** Why the last attempt failed. The differences are then those of an earlier one. */
    failure: v.nullable(v.string()),
  })),
  /** What differed before the primary or the server changed, in kinds not compared since. */
  earlier: v.exactOptional(
    v.array(v.object({ primary: v.string(), kind, state, objects: v.string() })),
  ),
});

export type ObjectReport = DeepReadonly<v.InferOutput<typeof reportSchema>>;

export const defineParams = v.object({ kind, keys: v.pipe(v.array(key), v.maxLength(copiedMax)) });
export const definedSchema = v.object({ statements: v.array(v.string()), executed: v.string() });
export const copyParams = v.object({ ...defineParams.entries, from: v.string() });
