/** The schemas of `cluster follow` and `cluster promote`, and of the calls between two sites. */
import * as v from "valibot";
import { tokenPattern } from "./auth.ts";
import { id } from "./membership.ts";
import { followParams, lastAppliedSchema } from "./standby.ts";

/** The credentials for the agents of another cluster. `ca` is PEM text, or null without TLS. */
export const siteAccessSchema = v.object({
  token: v.pipe(v.string(), v.regex(tokenPattern)),
  ca: v.nullable(v.string()),
  /** A node with TLS may send the token without it. Absent means true: 0.4.0 stored it so. */
  cleartext: v.optional(v.boolean()),
});

export type SiteAccess = Readonly<v.InferOutput<typeof siteAccessSchema>>;

export const sourceParams = v.object({
  /** `host:port` of the server or, with `site`, of any agent. */
  address: id,
  ...v.pick(followParams, ["user", "password", "transport", "site"]).entries,
  /** Data that does not match the source may be replaced. */
  replace: v.boolean(),
  /** Only empties the cluster, for a new dump. */
  erase: v.optional(v.boolean()),
  dryRun: v.boolean(),
});

export type SourceRequest = Readonly<v.InferOutput<typeof sourceParams>>;

export const promoteParams = v.object({ force: v.boolean(), dryRun: v.boolean() });

export const promotedSchema = v.object({
  /** If false, transactions remain to be applied, and the call must be repeated. */
  done: v.boolean(),
  messages: v.array(v.string()),
  last: v.optional(lastAppliedSchema),
});

/** A deadline on the clock of one agent process. */
const ticket = v.object({ process: v.number(), until: v.number() });

export const prepareParams = v.object({ cluster: id, skip: followParams.entries.skip });

/** `left` counts the transactions of `skip` that need another call. */
export const preparedSchema = v.object({ left: v.number(), ticket });

export const savedSchema = v.object({
  saved: v.array(v.object({ gtids: v.string(), directory: v.string() })),
});

export const demoteParams = v.object({
  /** The cluster that is being promoted. */
  cluster: id,
  /** How to follow it; null after a forced promotion. */
  follow: v.nullable(v.omit(followParams, ["cluster"])),
  /** From `site.prepare`; absent after a forced promotion. */
  ticket: v.optional(ticket),
});
