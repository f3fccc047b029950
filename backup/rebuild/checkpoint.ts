/** The state that a rebuild stores in its job journal, and the rules for rollback and resume. */
import * as v from "valibot";
import { copyMethodNames } from "../physical/copy_method.ts";
import { locationSchema } from "../files/locations.ts";

/**
 * The phases of a rebuild. The old data is untouched through "stopping", and is complete in its
 * holding directory from "copying" on. The new data is fully in place from "starting" on. From
 * "following" on the new server may have acknowledged transactions, so rollback is impossible. In
 * "undoing" the new files are being removed, so only rollback can continue.
 */
export const phases = [
  "checking",
  "stopping",
  "movingAside",
  "copying",
  "placing",
  "starting",
  "following",
  "undoing",
] as const;

export type Phase = typeof phases[number];

const ownerSchema = v.object({ uid: v.number(), gid: v.number() });

const checkpointSchema = v.object({
  phase: v.picklist(phases),
  method: v.picklist(copyMethodNames),
  /** As it was during the checks. `CopyDonor` describes the fields. */
  donor: v.object({
    id: v.string(),
    mysql: v.object({ host: v.string(), port: v.number() }),
    version: v.string(),
    dataBytes: v.nullable(v.number()),
  }),
  /**
   * The GTID set of the primary (or, without one, of the donor) at the start. The new data must
   * contain it: a server skips events with its own server_id, so transactions that it once wrote
   * cannot arrive by replication.
   */
  wanted: v.string(),
  /** The directories whose server files are replaced. The first is the data directory. */
  locations: v.pipe(v.array(locationSchema), v.readonly()),
  /** Where this host's server keeps its binary log. */
  binaryLog: v.optional(
    v.nullable(v.object({ directory: v.string(), base: v.string(), index: v.string() })),
    null,
  ),
  /** The OS user of the server, who gets the new files. */
  owner: ownerSchema,
  /** Names of this job's holding and work directories, the same in every location. */
  holding: v.string(),
  work: v.string(),
  /** The server was running before the rebuild. */
  ran: v.boolean(),
  /** Keep the old data: configured, or it may contain transactions that were not saved. */
  keepOld: v.boolean(),
  /** `xenon join` continues after the job, so the output must not say that all is done. */
  joining: v.exactOptional(v.boolean()),
  /** For --discard-old. From "begun" on, the old data is incomplete and must never be restored. */
  discard: v.exactOptional(v.picklist(["planned", "begun"])),
  /** The node is a cluster member, so the rebuild ends by waiting for replication. */
  member: v.boolean(),
  /** The donor was suspect before or after the copy. */
  suspect: v.exactOptional(v.boolean()),
  /** The donor's record of its unlogged writes, from before the copy. */
  unlogged: v.exactOptional(v.object({
    firstAt: v.number(),
    changedAt: v.number(),
    tables: v.pipe(v.array(v.string()), v.readonly()),
    schemas: v.exactOptional(v.pipe(v.array(v.string()), v.readonly())),
  })),
  /**
   * The GTID set that the copy method reported. Null before the end of the copy, and if only a
   * started server knows it.
   */
  gtids: v.nullable(v.string()),
  /** See `Copied`. Absent before the copy has ended. */
  hasFileTables: v.exactOptional(v.boolean()),
});

export type RebuildCheckpoint = Readonly<v.InferOutput<typeof checkpointSchema>>;

/** Null for a job that had not changed anything yet. */
export function decodeCheckpoint(value: unknown): RebuildCheckpoint | null {
  return value === null ? null : v.parse(checkpointSchema, value);
}

/** What a restarted agent does with an interrupted rebuild. */
export function afterRestart(phase: Phase): "nothing" | "rollBack" | "resume" {
  switch (phase) {
    case "checking":
      return "nothing";
    // A partial copy cannot be resumed. The old data is complete and can serve again immediately.
    case "stopping":
    case "movingAside":
    case "copying":
    // Some of the new files may already be gone.
    case "undoing":
      return "rollBack";
    case "placing":
    case "starting":
    case "following":
      return "resume";
  }
}

/** What happens after a cancel or a failure; "none" means that rollback is impossible. */
export function rollbackPlan(phase: Phase): "nothing" | "rollBack" | "none" {
  if (phase === "checking") return "nothing";
  return phase === "following" ? "none" : "rollBack";
}
