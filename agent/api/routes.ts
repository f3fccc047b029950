/** The routes of the HTTP API. The server, the OpenAPI document and the client are all derived from this table. */
import * as v from "valibot";
import { auditEntriesMax, type TokenRole } from "../schemas/auth.ts";
import * as schemas from "./schemas.ts";
import { jobKindSchema } from "../schemas/backup.ts";
import { pauseMsMax } from "../schemas/cluster.ts";

export const apiPrefix = "/api/v1";

export interface RouteDefinition {
  readonly method: "GET" | "POST";
  /** Below `apiPrefix`; "{name}" takes that entry of the input. */
  readonly path: string;
  readonly role: TokenRole;
  /** True if a request is written to the audit log. */
  readonly changes: boolean;
  readonly summary: string;
  /** The path parameters, plus the query of a GET or the JSON body of a POST. */
  readonly input: v.StrictObjectSchema<v.ObjectEntries, undefined>;
  readonly result: v.GenericSchema;
  /** The response is a stream of server-sent events, each with one `result`. */
  readonly stream?: boolean;
}

const { nodeId: node, dryRun, plannedTerm: term } = schemas;
/** Unknown keys are refused: a misspelled "dryRun" must not make the change. */
const input = v.strictObject;
const integer = (min: number, max: number) =>
  v.pipe(v.number(), v.integer(), v.minValue(min), v.maxValue(max));
const force = v.optional(v.boolean(), false);
const jobNumber = integer(1, Number.MAX_SAFE_INTEGER);

const read = { method: "GET", role: "viewer", changes: false } as const;
const action = {
  method: "POST",
  role: "operator",
  changes: true,
  result: schemas.actionSchema,
} as const;

export const routes = {
  whoami: {
    ...read,
    path: "/whoami",
    summary: "The name and role of the token",
    input: input({}),
    result: schemas.whoamiSchema,
  },
  cluster: {
    ...read,
    path: "/cluster",
    summary: "The status of the cluster and every member",
    input: input({}),
    result: schemas.clusterSchema,
  },
  events: {
    ...read,
    path: "/events",
    summary: "The cluster status on every change, and at least once a second",
    input: input({}),
    result: schemas.clusterSchema,
    stream: true,
  },
  why: {
    ...read,
    path: "/why",
    summary: "An explanation of the cluster's state, or of one node's",
    input: input({ node: v.optional(node) }),
    result: schemas.whySchema,
  },
  history: {
    ...read,
    path: "/history",
    summary: "Past failovers and switchovers",
    input: input({}),
    result: schemas.historySchema,
  },
  samples: {
    ...read,
    path: "/samples",
    summary: "Each member's replication lag and transaction rate over the last 30 minutes",
    input: input({}),
    result: schemas.samplesSchema,
  },
  node: {
    ...read,
    path: "/nodes/{node}",
    summary: "One member's GTID sets, errant transactions, settings and log",
    input: input({ node, logLines: v.optional(integer(0, 1_000), 100) }),
    result: schemas.nodeDetailsSchema,
  },
  jobs: {
    ...read,
    path: "/jobs",
    summary: "The running and recent jobs of all members",
    input: input({}),
    result: schemas.jobsSchema,
  },
  job: {
    ...read,
    path: "/nodes/{node}/jobs/{number}",
    summary: "One job with its log",
    input: input({
      node,
      number: jobNumber,
      from: v.optional(integer(0, Number.MAX_SAFE_INTEGER), 0),
    }),
    result: schemas.jobLogSchema,
  },
  backups: {
    ...read,
    path: "/backups",
    summary: "The backup repository: backups, recoverable range and last drill",
    input: input({}),
    result: schemas.backupsSchema,
  },
  audit: {
    ...read,
    role: "operator",
    path: "/audit",
    summary: "The audit log of all members",
    input: input({
      kind: v.optional(v.picklist(["all", "changes", "denied"]), "all"),
      since: v.optional(v.pipe(v.string(), v.isoTimestamp())),
      limit: v.optional(integer(1, auditEntriesMax), 100),
    }),
    result: schemas.auditSchema,
  },
  switchover: {
    ...action,
    path: "/switchover",
    summary: "Promote a replica, by default the best candidate",
    input: input({ to: v.optional(node), force, term, dryRun }),
  },
  pause: {
    ...action,
    path: "/pause",
    summary: "Pause automatic failovers",
    input: input({
      seconds: v.optional(integer(1, pauseMsMax / 1_000), 3_600),
      reason: v.optional(v.pipe(v.string(), v.maxLength(200)), ""),
      dryRun,
    }),
  },
  resume: {
    ...action,
    path: "/resume",
    summary: "End a pause or a cooldown",
    input: input({ dryRun }),
  },
  rebuild: {
    ...action,
    path: "/rebuild",
    summary: "Start a job that replaces a replica's data with a donor's",
    input: input({ node, from: v.optional(node), force, term, dryRun }),
  },
  backup: {
    ...action,
    path: "/backup",
    summary: "Start a backup to the repository, or a restore drill",
    input: input({
      kind: v.optional(jobKindSchema, "backup"),
      full: v.optional(v.boolean()),
      dryRun,
    }),
  },
  cancelJob: {
    ...action,
    path: "/nodes/{node}/jobs/{number}/cancel",
    summary: "Cancel a running job",
    input: input({ node, number: jobNumber }),
  },
  rpc: {
    method: "POST",
    // The RPC method decides about the role and the audit log.
    role: "viewer",
    changes: false,
    path: "/rpc",
    summary:
      "Relay a call of the xenon command to a member; the methods are not a stable interface",
    input: input({
      node,
      method: v.pipe(v.string(), v.maxLength(256)),
      params: v.optional(v.record(v.string(), v.unknown()), {}),
      deadlineMs: v.optional(v.pipe(v.number(), v.minValue(1))),
      version: v.optional(v.pipe(v.string(), v.maxLength(256))),
    }),
    result: schemas.rpcAnswerSchema,
  },
} as const satisfies Record<string, RouteDefinition>;

/** @internal */
export type RouteName = keyof typeof routes;
/**
 * The input as a client sends it.
 *
 * @internal
 */
export type RouteInput<Name extends RouteName> = v.InferInput<typeof routes[Name]["input"]>;
/** As the handler receives it, with defaults filled in. */
export type RouteParams<Name extends RouteName> = v.InferOutput<typeof routes[Name]["input"]>;

/** @internal */
export type RouteResult<Name extends RouteName> = schemas.Body<typeof routes[Name]["result"]>;

/** The names in braces in a route's path. */
export function pathParameters({ path }: RouteDefinition): readonly string[] {
  return path.split("/").filter((part) => part.startsWith("{")).map((part) => part.slice(1, -1));
}
