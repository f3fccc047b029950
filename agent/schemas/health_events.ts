/** What a node stores for the webhook events about the cluster's health. */
import * as v from "valibot";

const eventSchema = v.object({
  type: v.picklist(["tolerance_reduced", "tolerance_restored", "backup_failing", "backup_resumed"]),
  /** Unix milliseconds. */
  at: v.number(),
  cluster: v.string(),
  term: v.number(),
  /** The name of the reason or health warning. */
  name: v.string(),
  text: v.string(),
});

export const healthRecordSchema = v.object({
  /** The conditions that some primary has reported, and that have not ended. */
  open: v.pipe(v.array(v.picklist(["tolerance", "backup"])), v.readonly()),
  /** The last events that this node has to deliver, oldest first. */
  events: v.pipe(v.array(eventSchema), v.readonly()),
});

export type HealthEvent = v.InferOutput<typeof eventSchema>;
export type HealthRecord = v.InferOutput<typeof healthRecordSchema>;
