/** The state of `[publish] command` in the leader's status. */
import * as v from "valibot";

const count = v.pipe(v.number(), v.safeInteger(), v.minValue(0));

export const publishSchema = v.object({
  /** "failing" if the last attempt failed, even after an earlier success. */
  state: v.picklist(["pending", "published", "failing"]),
  term: count,
  /** Why the last attempt failed. */
  error: v.nullable(v.pipe(v.string(), v.maxLength(1_000))),
  /** From the election to the first success. */
  tookMs: v.nullable(count),
  /** Failed attempts since the agent started. */
  failures: count,
});

export type PublishStatus = Readonly<v.InferOutput<typeof publishSchema>>;
