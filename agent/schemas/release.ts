/** What `xenon cluster release` and the agents exchange, and what an agent stores of a release. */
import * as v from "valibot";

const address = v.object({ host: v.string(), port: v.number() });

/** Decided once, before anything changes. Every member stores it, so that any of them can repeat the command. */
export const releasePlanSchema = v.object({
  cluster: v.string(),
  term: v.number(),
  members: v.array(v.string()),
  /** The primary's agent, and the primary's replication address. */
  primary: v.string(),
  source: address,
  /** The replication account that remains; it has the configured replication password. */
  user: v.string(),
  createsAccount: v.boolean(),
  /** Whether the primary keeps the semi-sync settings of its option files. */
  semiSync: v.boolean(),
});

export type ReleasePlan = v.InferOutput<typeof releasePlanSchema>;

export const releaseRecordSchema = v.object({
  plan: releasePlanSchema,
  /** `Durable.member` of the state that the release wrote. The record is ignored if the state differs. */
  member: v.string(),
  finished: v.boolean(),
  /** The voters when this node left. A record that 0.3.0 stored lacks them. */
  voters: v.exactOptional(v.array(v.string())),
  /** This node had the read address when it left, and keeps it. */
  keepsReadAddress: v.exactOptional(v.boolean()),
});

export type ReleaseRecord = v.InferOutput<typeof releaseRecordSchema>;

export const inspectionSchema = v.object({
  /** Null unless the node has left its cluster by a release. */
  released: v.nullable(releaseRecordSchema),
  /** Null outside a cluster. */
  member: v.nullable(v.object({
    cluster: v.string(),
    term: v.number(),
    members: v.array(v.string()),
    /** "" if none is known. */
    leader: v.string(),
    /** Why this node cannot leave now; null if it can. */
    blocker: v.nullable(v.string()),
  })),
  witness: v.boolean(),
  source: address,
});

export type Inspection = v.InferOutput<typeof inspectionSchema>;

export const probeParamsSchema = v.object({ source: address, primary: v.string() });

export const probeSchema = v.object({
  /** Why the server cannot be released; null if it can. */
  blocker: v.nullable(v.string()),
  /** `replication.user` of the configuration. */
  user: v.string(),
  /** "usable": this node can replicate from the primary with it and the configured password. */
  account: v.picklist(["absent", "usable", "other"]),
  semiSync: v.object({ waitCount: v.number(), acknowledges: v.boolean() }),
});

export type Probe = v.InferOutput<typeof probeSchema>;

export const planParamsSchema = v.object({ plan: releasePlanSchema });

export const stepParamsSchema = v.object({
  plan: releasePlanSchema,
  step: v.picklist(["primary", "replica", "cleanup"]),
  dryRun: v.boolean(),
});

export type StepParams = v.InferOutput<typeof stepParamsSchema>;

export const changeReportSchema = v.object({
  /** What was changed, or would be in a dry run. */
  changes: v.array(v.string()),
  /** What is left to the operator. */
  manual: v.array(v.string()),
});

export type ChangeReport = v.InferOutput<typeof changeReportSchema>;
