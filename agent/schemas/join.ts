/** The RPC methods behind `xenon invite`, what a host receives for its token, and its progress. */
import * as v from "valibot";
import { membersMax } from "./membership.ts";

export const inviteMsMax = 86_400_000;

const nodes = v.pipe(v.array(v.string()), v.maxLength(membersMax));

export const inviteParams = v.object({
  /** The command chooses the tokens' secrets, because only parameters are encrypted without TLS. */
  secrets: v.record(v.string(), v.pipe(v.string(), v.regex(/^[0-9a-f]{32}$/))),
  /** Includes the hosts that need no token because their agents already run. */
  nodes,
  /** Withdraws the invitations of all other hosts. */
  exclusive: v.boolean(),
  forMs: v.pipe(v.number(), v.minValue(1), v.maxValue(inviteMsMax)),
});

/** `caHash` is null while TLS is off. */
export const invitedSchema = v.object({ expiresAt: v.number(), caHash: v.nullable(v.string()) });

export const statusSchema = v.object({
  /** The hosts with which this node is to start a cluster. */
  invited: v.array(v.string()),
  hasCaKey: v.boolean(),
});

export const grantSchema = v.object({
  /** By `section.key`. */
  settings: v.record(v.string(), v.union([v.string(), v.number(), v.boolean()])),
  /** The contents of files, by the setting that names each. */
  files: v.record(v.string(), v.string()),
  /** `key` is null if the issuer does not have the key of a CA that xenon created. */
  ca: v.nullable(v.object({ cert: v.string(), key: v.nullable(v.string()) })),
  members: v.array(v.string()),
  /** The issuer's clock, in milliseconds since 1970. */
  date: v.number(),
});

export type Grant = v.InferOutput<typeof grantSchema>;

/**
 * `join.json`: what an unfinished `xenon join` has decided and cannot read from the cluster again.
 * Every release has written this format. Unknown keys, such as `serverless` of 0.9.0, are ignored.
 */
export const joinStateSchema = v.partial(v.object({
  /** Lets this host redeem its token again. Present only until the configuration is written. */
  privateKey: v.string(),
  /**
   * Where to ask for the cluster: the token's issuer first, then the members at that time. Present
   * exactly if `prepared` is. Without both, the host is a member that has no join to finish.
   */
  contacts: v.array(v.string()),
  /** The cluster's MySQL account and its password file. Present while the agent uses another. */
  login: v.object({ user: v.string(), file: v.string() }),
  /** False until the host has passed doctor's checks. Until then, this join has changed no member. */
  prepared: v.boolean(),
  /**
   * The member whose place this host takes. It is cleared between that member's removal and this
   * host's addition, so if it is this host's address, the member list has only the old entry.
   */
  replace: v.string(),
  /** The replaced member was idle, so this host becomes idle too. Outlasts `replace`. */
  idle: v.boolean(),
  /**
   * Present while a copy is due, and only if `prepared` is true. A rebuild that started after this
   * time, in milliseconds since 1970, is that copy.
   */
  copyAfter: v.number(),
  /** A copy has finished, so `--discard-data` is fulfilled. Set when `copyAfter` is cleared. */
  copied: v.boolean(),
  /** The hosts that start the cluster together, including this one. Absent if it had started. */
  founders: v.array(v.string()),
}));

export type JoinState = Readonly<v.InferOutput<typeof joinStateSchema>>;
