/** The RPC methods behind `mysql rotate` and `cluster set`, and what a member stores for them. */
import * as v from "valibot";
import type { DeepReadonly } from "../../lib/json.ts";

export const rotatedAccounts = ["admin", "replication"] as const;

export const passwordStepParams = v.object({
  account: v.picklist(rotatedAccounts),
  step: v.picklist(["check", "accept", "use", "apply", "finish"]),
  password: v.pipe(v.string(), v.regex(/^[!-~]{16,32}$/)),
  /** The members that take part. */
  members: v.array(v.string()),
  /** For "finish": the result of "apply". */
  executed: v.optional(v.string(), ""),
});

export const passwordStepSchema = v.object({
  /** From "check", except on a witness. */
  login: v.optional(v.object({ accounts: v.string(), hasPassword: v.boolean() })),
  /** From "apply": a GTID set that contains the change. */
  executed: v.optional(v.string(), ""),
  /** From "finish": the server has not applied the change yet. */
  behind: v.optional(v.boolean(), false),
});

const variables = v.record(v.string(), v.string());
const revision = v.pipe(v.number(), v.safeInteger(), v.minValue(0));

export const readParams = v.object({
  refresh: v.optional(v.boolean(), false),
  /** A refresh also reports the values of these. */
  names: v.optional(v.array(v.string())),
});

export const checkParams = v.object({ variables });

export const writeParams = v.object({
  variables,
  revision,
  /** The revision that the command has read. */
  previous: revision,
  /** These are set even if only the server's value has changed. */
  named: v.array(v.string()),
  /** The server gets the values first. If one fails, all are undone and the list is not stored. */
  trial: v.optional(v.boolean(), false),
});

export const memberVariablesSchema = v.object({
  /** The cluster's list, as far as this member knows it. */
  variables,
  revision,
  /** The values of the listed variables and of those that change results; null without a server. */
  running: v.nullable(variables),
  /** The variables that wait for a restart. */
  pending: v.array(v.string()),
  /** Why a variable does not have its value. */
  problems: variables,
  /** Those of them whose value the server has undone, and does not try again. */
  undone: v.exactOptional(v.array(v.string())),
});

export type MemberVariables = v.InferOutput<typeof memberVariablesSchema>;

/** See `ResultValues`. */
const resultValues = {
  values: variables,
  zone: v.object({ offsets: v.string(), now: v.string(), host: v.exactOptional(v.string()) }),
};

export const resultsSchema = v.object({ ...resultValues, isPrimary: v.boolean() });

/** What a voter knows about the variables that a new primary takes over. */
export const inheritanceSchema = v.object({
  cluster: v.string(),
  /** The last reading of its own server. `run` identifies the mysqld process. */
  own: v.nullable(v.object({ ...resultValues, serverUuid: v.string(), run: v.string() })),
  primary: v.nullable(v.object({ ...resultValues, id: v.string() })),
  /** What an operator has changed here, and not on the primary. */
  changed: v.pipe(v.array(v.string()), v.readonly()),
  /** For each variable that was set in this run, the value at the start; null if it is unknown. */
  atStart: v.record(v.string(), v.nullable(v.string())),
  /** The value of time_zone that was set in place of the last primary's. */
  substitute: v.exactOptional(v.nullable(v.string())),
});

export type Inheritance = DeepReadonly<v.InferOutput<typeof inheritanceSchema>>;

/** `stored` is the value for the next start; null if the operator's option files decide it. */
const values = v.object({ running: v.string(), stored: v.nullable(v.string()) });

/** A variable that this agent has set on its server. */
export const appliedSchema = v.object({
  /** Null after a reset, until the server restarts. */
  value: v.nullable(v.string()),
  serverUuid: v.string(),
  /** The mysqld process at that time. */
  incarnation: v.string(),
  before: values,
  after: values,
  /** The stored value to return to if the server does not start. */
  lastStarted: v.nullable(v.string()),
  /** The change has begun, and the server may have either value. */
  incomplete: v.exactOptional(v.boolean()),
  /** The server started with this value, but was unusable. The next start withdraws it. */
  unusable: v.exactOptional(v.boolean()),
  /** "withdrawn" if the server did not start with it, or was unusable. */
  state: v.picklist(["active", "pending", "withdrawn"]),
});

export type AppliedVariable = Readonly<v.InferOutput<typeof appliedSchema>>;
