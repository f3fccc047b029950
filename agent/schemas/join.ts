/** The RPC methods behind `xenon invite`, and what a host receives for its join token. */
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
