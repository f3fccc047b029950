/** The requests and checkpoints of `mysql restart` and `cluster restart`, and a member's checks. */
import * as v from "valibot";
import type { DeepReadonly } from "../../lib/json.ts";
import { membersMax } from "./status.ts";

export const restartKinds = { server: "restart", cluster: "cluster-restart" } as const;

export function isRestart({ kind }: { readonly kind: string }): boolean {
  return kind === restartKinds.server || kind === restartKinds.cluster;
}

const flag = v.optional(v.boolean(), false);
const ids = v.pipe(v.array(v.string()), v.maxLength(membersMax));

export const serverRequestSchema = v.object({
  /** Runs the `[mysql] upgrade-command` of the host while its server is stopped. */
  upgrade: flag,
  /** Accepts that writes stop during a restart. */
  force: flag,
  /** The node whose cluster restart requested this one. */
  coordinator: v.optional(v.nullable(v.string()), null),
});

export type ServerRestartRequest = Readonly<v.InferOutput<typeof serverRequestSchema>>;

export const clusterRequestSchema = v.object({
  ...v.omit(serverRequestSchema, ["coordinator"]).entries,
  /** Restarts only the members with a pending restart. */
  pending: flag,
  skip: v.optional(ids, []),
  /** False skips warming the buffer pool of the new primary. */
  warm: v.exactOptional(v.boolean()),
});

export type ClusterRestartRequest = DeepReadonly<v.InferOutput<typeof clusterRequestSchema>>;

/** The checkpoint of one server's restart. */
export const phaseSchema = v.nullish(v.picklist(["check", "stop", "upgrade", "start"]), "check");

export type RestartPhase = v.InferOutput<typeof phaseSchema>;

/** The checkpoint of a cluster restart. */
export const progressSchema = v.object({
  /** Milliseconds since 1970. */
  savedAt: v.number(),
  upgrade: v.boolean(),
  remaining: ids,
  restarted: ids,
  /** Another member restarts in its own job, and the coordinator's server within this one. */
  current: v.nullable(v.union([
    v.object({ node: v.string(), job: v.number() }),
    v.object({ node: v.string(), phase: phaseSchema }),
  ])),
  finished: v.boolean(),
});

export type RestartProgress = DeepReadonly<v.InferOutput<typeof progressSchema>>;

export const inspectParams = v.object({ upgrade: flag });

/** What the clients of this server use, and the next MySQL series has removed. */
export const removalsSchema = v.array(v.object({ name: v.string(), message: v.string() }));

export const inspectionSchema = v.object({
  /** Why the server must not be restarted, each with its fix. */
  problems: v.array(v.string()),
  /** As `mysqld.pendingRestart` in the status, but checked during this call. */
  pending: v.array(v.string()),
  /** The last cluster restart that this node coordinated. */
  last: v.nullable(progressSchema),
});

export type RestartInspection = DeepReadonly<v.InferOutput<typeof inspectionSchema>>;
