/**
 * The messages of a slow method, whose work (a run) may outlast the call that starts it.
 *
 *     copy.size {run: true}
 *       -> {run: {id: "7c1e", seen: 0, messages: []}}
 *     run.follow {method: "copy.size", run: "7c1e", seen: 0}
 *       -> {run: {id: "7c1e", seen: 1, messages: ["db2:8801 has been measuring its data for 20 s"]}}
 *     run.follow {method: "copy.size", run: "7c1e", seen: 1}
 *       -> {bytes: 4096}
 *
 * Any answer other than a page is the method's own result or error. Without `run`, a slow method is
 * called like any other.
 */
import * as v from "valibot";
import { isRecord } from "../../lib/json.ts";

/** How long an agent waits for the end of a run before it answers with a page. */
export const pageMs = 1_000;
/** A run that nobody has asked for within this time is canceled, and its result is dropped. */
export const abandonedMs = 30_000;
/** The error of a run that has ended because it was canceled. */
export const canceledText = "the caller has stopped waiting";

const count = v.pipe(v.number(), v.safeInteger(), v.minValue(0));

/** Random, so that only its caller can read or cancel a run. */
const runId = v.pipe(v.string(), v.minLength(1), v.maxLength(64));

export const followParams = v.object({
  /** A token needs the role of this method. */
  method: v.string(),
  run: runId,
  /** From the last page that has arrived. */
  seen: count,
  cancel: v.exactOptional(v.boolean()),
});

const pageSchema = v.object({
  run: v.object({
    id: runId,
    /** The number of messages so far, of which `messages` are those that the caller has not seen. */
    seen: count,
    messages: v.array(v.string()),
    /** The amount of work done, in the method's own unit. */
    progress: v.exactOptional(v.number()),
    /** Present if the run has succeeded, and the caller has not seen all messages. */
    end: v.exactOptional(v.object({ result: v.unknown() })),
  }),
});

export type Page = v.InferOutput<typeof pageSchema>["run"];

/** Null if the answer is the method's result, which must not have the key `run`. */
export function pageOf(answer: unknown): Page | null {
  return v.is(pageSchema, answer) ? answer.run : null;
}

/** The method that a call runs or follows. */
export function subjectOf(method: string, params: unknown): string {
  return method === "run.follow" && isRecord(params) ? String(params.method) : method;
}
