/** The request and response bodies of the HTTP API. Keys may be added within /api/v1, but never changed or removed. */
import * as v from "valibot";
import { auditEntrySchema, tokenRoles } from "../schemas/auth.ts";
import { jobSummarySchema } from "../schemas/jobs.ts";
import { sampleSchema } from "../schemas/node.ts";
import { nodeStatusSchema } from "../schemas/status.ts";
import { repositoryStatusSchema } from "../schemas/backup.ts";
import { summarySchema } from "../schemas/verify.ts";
import {
  type CallResult,
  errorResult,
  isError,
  isUnreachable,
  reasonsOf,
} from "../transport/rpc/calls.ts";
import { ratingLevels, verdictNames } from "../schemas/assessment.ts";
import type { DeepReadonly } from "../../lib/json.ts";
import { upstreamStatusSchema } from "../schemas/standby.ts";

const list = <Item extends v.GenericSchema>(item: Item) => v.pipe(v.array(item), v.readonly());
const about = <Schema extends v.GenericSchema>(description: string, schema: Schema) =>
  v.pipe(schema, v.description(description));

const text = v.string();
const time = about("ISO 8601, by the clock of the node that reports it", text);
const gtids = about("A GTID set", text);
export const nodeId = about("A member's agent, as host:port", v.pipe(text, v.maxLength(300)));
const unreachable = about("Members whose data is missing from the response", list(nodeId));

export const errorSchema = v.object({
  because: text,
  next: about("What to do about it", v.optional(text)),
  details: v.optional(list(text)),
});

export const whoamiSchema = v.object({
  name: text,
  role: v.picklist(tokenRoles),
  node: about("The agent that responded", text),
});

const verdictSchema = v.object({ name: v.picklist(verdictNames), message: text });

const warningSchema = v.object({
  node: nodeId,
  name: text,
  message: text,
  fix: about("The command that resolves it; null if the message has the remedy", v.nullable(text)),
});

const problemSchema = v.object({
  title: text,
  nodes: about("Empty for the whole cluster", list(nodeId)),
  steps: list(v.object({
    nodes: list(nodeId),
    message: text,
    fix: about("The command to run, if it can run now", v.nullable(text)),
  })),
});

const jobSchema = v.object({ node: nodeId, ...jobSummarySchema.entries });

const ratingSchema = v.object({ level: v.picklist(ratingLevels), message: text });

const memberSchema = v.object({
  id: nodeId,
  answered: v.boolean(),
  error: about("Why there is no status", v.nullable(text)),
  status: v.nullable(nodeStatusSchema),
});

export const clusterSchema = v.object({
  at: time,
  node: about("The agent that responded", text),
  cluster: about("The cluster id; null before the bootstrap", v.nullable(text)),
  term: v.number(),
  verdict: verdictSchema,
  primary: about("The elected node; the verdict says whether it is writable", v.nullable(text)),
  tolerance: v.nullable(v.object({ failures: v.number(), message: text })),
  predictedDowntime: about(
    "If the primary's host failed now",
    v.nullable(v.object({ ms: v.number(), message: text })),
  ),
  outageIfPrimaryFails: v.exactOptional(
    about(
      "Present if no failover would restore writes, whatever the predicted downtime",
      v.boolean(),
    ),
  ),
  readOnly: v.nullable(v.object({ reason: text, replacedBy: v.exactOptional(text) })),
  upstream: v.exactOptional(
    about(
      "Present if the cluster is a standby",
      v.object({ ...upstreamStatusSchema.entries, replication: ratingSchema }),
    ),
  ),
  pause: v.nullable(v.object({ until: time, reason: text })),
  verification: v.exactOptional(about(
    "The last result of xenon cluster verify; absent before the first",
    v.object({ result: summarySchema.entries.result, endedAt: time, message: text }),
  )),
  vip: v.nullable(v.object({ address: text, holder: v.nullable(text) })),
  readAddress: v.exactOptional(about(
    "The virtual IP for readers; absent without one",
    v.object({ address: text, holder: v.nullable(text) }),
  )),
  tls: about("Whether the agent that responded has TLS enabled", v.boolean()),
  members: list(v.object({
    ...memberSchema.entries,
    health: ratingSchema,
    replication: v.exactOptional(about("Absent for the primary", ratingSchema)),
  })),
  warnings: list(warningSchema),
  problems: about("As in xenon status: each once, the worst first", list(problemSchema)),
  jobs: about("The running jobs of all members", list(jobSchema)),
});

export const whySchema = v.object({
  verdict: v.object({ name: text, message: text }),
  warnings: list(warningSchema),
  sections: list(v.object({ title: text, lines: list(v.object({ node: text, message: text })) })),
});

const causeSchema = v.object({ name: text, message: text });

const changeSchema = v.object({
  term: v.number(),
  at: time,
  primary: nodeId,
  previous: about("Null for the bootstrap", v.nullable(text)),
  cause: causeSchema,
  becameWritable: v.boolean(),
  writeDowntime: v.nullable(v.object({ ms: v.number(), atMost: v.boolean() })),
  votes: list(v.object({ node: nodeId, granted: text, gtids: v.nullable(text) })),
  steps: list(
    v.object({ name: text, message: text, ms: about("Since the first step", v.number()) }),
  ),
  rewound: about("Unacknowledged transactions that the previous primary rewound", text),
  ended: v.nullable(v.object({ at: time, ...causeSchema.entries })),
});

export const historySchema = v.object({
  changes: about("Newest first", list(changeSchema)),
  unreachable,
});

export const samplesSchema = v.object({
  nodes: list(v.object({ node: nodeId, samples: about("Oldest first", list(sampleSchema)) })),
  unreachable,
});

export const jobsSchema = v.object({ jobs: list(jobSchema), unreachable });

export const jobLogSchema = v.object({
  job: jobSchema,
  from: about("The number of the first line, counted from 0", v.number()),
  lines: list(text),
});

const settingValue = v.nullable(v.union([text, v.number(), v.boolean()]));

export const nodeDetailsSchema = v.object({
  ...memberSchema.entries,
  primary: v.nullable(text),
  gtids: v.nullable(v.object({
    executed: gtids,
    retrieved: gtids,
    missing: about(
      "Executed on the primary but not here; null if either is unknown",
      v.nullable(text),
    ),
    extra: about(
      "Executed here but not on the primary; null if either is unknown",
      v.nullable(text),
    ),
  })),
  errant: v.nullable(v.object({
    gtids,
    unverified: about("These block a switchover until the data is verified", text),
    diverged: v.boolean(),
    classes: list(v.object({ kind: text, gtids })),
    tables: list(text),
  })),
  settings: about(
    'The configuration of the agent without its secrets, and MySQL variables as "mysqld.NAME"',
    list(
      v.object({
        key: text,
        value: settingValue,
        primaryValue: settingValue,
        differs: v.boolean(),
      }),
    ),
  ),
  settingsCompared: about(
    "False if settings of this member or of the primary are unknown, so that more may differ",
    v.boolean(),
  ),
  log: about("The newest lines of the agent's log", list(text)),
  errors: about("The parts that could not be read, and why", list(text)),
});

export const auditSchema = v.object({
  entries: about("Oldest first", list(auditEntrySchema)),
  unreachable,
});

export const backupsSchema = v.object({
  repository: about(
    "Null if no repository is configured. Its times are milliseconds since 1970",
    v.nullable(repositoryStatusSchema),
  ),
});

export const dryRun = about("Run the checks and change nothing", v.optional(v.boolean(), false));

export const plannedTerm = about(
  "Refuse the action unless the cluster is still in this election term",
  v.optional(v.pipe(v.number(), v.safeInteger(), v.minValue(0))),
);

export const actionSchema = v.object({
  ok: about("False only if a dry run found that the action would be refused", v.boolean()),
  dryRun: v.boolean(),
  messages: list(text),
  job: about(
    "The job that was started",
    v.nullable(v.object({ node: nodeId, number: v.number() })),
  ),
  plan: v.exactOptional(about(
    "Of a dry run: keys to add to the real request, so that a change of primary refuses it",
    v.object({ term: v.number(), to: v.exactOptional(nodeId) }),
  )),
});

/** A `CallResult` under the released names of this API: "refused" is an error response, and "silent" is none. */
export const rpcAnswerSchema = v.variant("kind", [
  v.object({ kind: v.literal("answered"), result: v.unknown() }),
  v.object({
    kind: v.literal("refused"),
    because: text,
    reasons: v.exactOptional(list(text)),
    denied: v.exactOptional(v.boolean()),
    busy: v.exactOptional(v.boolean()),
    otherVersion: v.exactOptional(v.boolean()),
  }),
  v.object({
    kind: v.literal("silent"),
    because: text,
    late: v.exactOptional(v.boolean()),
    gone: v.exactOptional(v.boolean()),
  }),
]);

export function encodeRelayed(result: CallResult): Body<typeof rpcAnswerSchema> {
  if ("ok" in result) return { kind: "answered", result: result.ok };
  const { failed, failed: { kind, message } } = result;
  if (kind === "refused") return { kind: "silent", because: message, gone: true };
  if (kind === "timeout") return { kind: "silent", because: message, late: true };
  if (isUnreachable(failed)) return { kind: "silent", because: message };
  if (kind === "denied") return { kind: "refused", because: message, denied: true };
  if (isError(failed, "busy")) return { kind: "refused", because: message, busy: true };
  if (isError(failed, "version")) return { kind: "refused", because: message, otherVersion: true };
  const reasons = reasonsOf(failed);
  return { kind: "refused", because: message, ...reasons.length > 0 && { reasons } };
}

/** Of the names of errors, the API carries only "busy" and "version". */
export function decodeRelayed(body: Body<typeof rpcAnswerSchema>): CallResult {
  if (body.kind === "answered") return { ok: body.result };
  const { because: message } = body;
  if (body.kind === "silent") {
    if (body.gone) return { failed: { kind: "refused", message } };
    return { failed: { kind: body.late ? "timeout" : "unreachable", message } };
  }
  if (body.denied) return { failed: { kind: "denied", message } };
  if (body.otherVersion) return errorResult("version", message);
  return errorResult(body.busy ? "busy" : "refused", message, body.reasons);
}

export type Body<Schema extends v.GenericSchema> = DeepReadonly<v.InferOutput<Schema>>;

/**
 * The bodies that the library exports. `deno doc --lint` rejects a public type that names a schema.
 *
 * @internal
 */
interface Bodies {
  whoami: Body<typeof whoamiSchema>;
  cluster: Body<typeof clusterSchema>;
  warning: Body<typeof warningSchema>;
  why: Body<typeof whySchema>;
  history: Body<typeof historySchema>;
  job: Body<typeof jobSchema>;
  nodeDetails: Body<typeof nodeDetailsSchema>;
  backups: Body<typeof backupsSchema>;
  action: Body<typeof actionSchema>;
}

/**
 * The result of `api.whoami()`: the `name` and `role` of the token, and the `node` that responded.
 */
export type Whoami = Bodies["whoami"];

/**
 * The status of the cluster, from `api.cluster()` and `api.events()`. The main keys are:
 *
 * - `verdict`: its `name` is "writes_open" while the primary accepts writes.
 * - `primary`: the `host:port` of the elected member's agent, or null. It may not be writable.
 * - `members`: each with its `id` and its `status`, which is null if it did not respond.
 * - `tolerance`: how many `failures` the cluster can survive.
 * - `warnings` and `jobs`: each {@linkcode Warning}, and each running {@linkcode Job}.
 */
export type ClusterDocument = Bodies["cluster"];

/**
 * A problem on the member `node`. Identify it by `name`, because `message` may change between
 * releases. `fix` is the command that resolves it, or null if the message has the remedy.
 */
export type Warning = Bodies["warning"];

/**
 * The result of `api.why()`, as `xenon why` prints it: a `verdict`, the `warnings`, and `sections`
 * with a `title` and `lines` of explanation.
 */
export type Why = Bodies["why"];

/**
 * The result of `api.history()`. `changes` lists the failovers and switchovers, newest first, each
 * with its time `at`, the new `primary`, the `previous` one, the `cause` and the `writeDowntime`.
 * The records of the members in `unreachable` are missing.
 */
export type History = Bodies["history"];

export type Samples = Body<typeof samplesSchema>;

/**
 * A long operation, whose `kind` is for example "rebuild" or "backup". `node` and `number` identify
 * it for `api.job()` and `api.cancelJob()`. `state`, `step` and `progress` show how far it is, and
 * `sentence` is its last log line or its error. `incomplete` is true if its result lacks rows, or if
 * they were not checked.
 */
export type Job = Bodies["job"];

/**
 * One member, from `api.node()`. The main keys are:
 *
 * - `status`: null if the member did not respond, with the reason in `error`.
 * - `gtids`: its `executed` set, and what is `missing` or `extra` compared with the primary.
 * - `errant`: its errant transactions, and the `tables` that they changed.
 * - `settings`: each `key` with its `value` here and its `primaryValue`.
 * - `log`: the newest lines of the agent's log.
 * - `errors`: the parts that could not be read, and why.
 */
export type NodeDetails = Bodies["nodeDetails"];

/**
 * The result of `api.backups()`. `repository` is null if none is configured. Otherwise its
 * `overview` has the backups and the recoverable range, `lagSeconds` is the age of the oldest
 * transaction that is not archived, and `error` says why archiving fails. Times are milliseconds
 * since 1970.
 */
export type Backups = Bodies["backups"];

/**
 * The result of an action such as `api.switchover()`, described in `messages`. `ok` is false only
 * if a dry run found that the action would be refused; a real refusal throws an {@linkcode
 * ApiError}. If the action started a job, pass `job` to `api.job()` to follow it.
 */
export type ActionResult = Bodies["action"];
