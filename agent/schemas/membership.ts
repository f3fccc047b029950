/** The schema of the member list, in messages and in the state file. */
import * as v from "valibot";
import { sslModes } from "../../mysql/client/transport.ts";

export const idMax = 300;
export const membersMax = 64;
/** The number of evicted members over all forced failovers. */
const formerMax = 1_000;

export const id = v.pipe(v.string(), v.minLength(1), v.maxLength(idMax));
export const count = v.pipe(v.number(), v.safeInteger(), v.minValue(0));

/** Certificates as PEM text. */
export const chainSchema = v.pipe(v.string(), v.maxLength(32_768));

export const transportSchema = v.object({
  mode: v.picklist(sslModes),
  caFile: v.nullable(id),
  pinned: v.optional(chainSchema),
});

export const upstreamSchema = v.object({
  cluster: v.nullable(id),
  addresses: v.pipe(v.array(id), v.minLength(1), v.maxLength(membersMax)),
  user: id,
  transport: transportSchema,
  sealed: v.pipe(v.string(), v.maxLength(65_536)),
  own: v.exactOptional(v.pipe(v.array(id), v.maxLength(formerMax), v.readonly())),
});

const memberSchema = v.object({
  id,
  member: id,
  kind: v.picklist(["voter", "witness", "leaving", "learner", "idle"]),
  since: v.exactOptional(count),
});
const overrideSchema = v.object({
  term: count,
  former: v.pipe(v.array(v.object({ id, since: count })), v.maxLength(formerMax)),
  shut: count,
  asynchronousByChoice: v.exactOptional(v.literal(true)),
});
export const accessReason = v.pipe(v.string(), v.maxLength(idMax));
const accessSchema = v.object({
  version: id,
  readOnly: v.boolean(),
  reason: accessReason,
  suspended: v.exactOptional(v.object({ resumes: v.boolean() })),
  upstream: v.exactOptional(upstreamSchema),
  former: v.exactOptional(upstreamSchema),
  replacedBy: v.exactOptional(id),
  diverged: v.exactOptional(accessReason),
  dump: v.exactOptional(v.picklist(["loaded", "compared"])),
  verified: v.exactOptional(
    v.object({
      result: v.picklist(["equal", "different", "incomplete"]),
      endedAt: count,
      skip: v.exactOptional(accessReason),
    }),
  ),
});
const reductionSchema = v.object({
  leader: id,
  term: count,
  k: count,
  servers: v.pipe(v.array(id), v.maxLength(membersMax), v.readonly()),
  since: count,
});
export const unloggedVersionSchema = v.object({ firstAt: count, changedAt: count });
const unloggedSchema = v.object({
  ...unloggedVersionSchema.entries,
  node: id,
  tables: v.pipe(v.array(id), v.maxLength(membersMax), v.readonly()),
  ended: v.exactOptional(v.literal(true)),
});
export const membershipSchema = v.object({
  cluster: id,
  term: v.exactOptional(count),
  epoch: count,
  members: v.pipe(v.array(memberSchema), v.maxLength(membersMax)),
  unsettled: v.exactOptional(v.boolean()),
  newVoter: v.exactOptional(id),
  vacancy: v.exactOptional(v.literal(true)),
  pairWaits: v.exactOptional(v.literal(true)),
  override: v.exactOptional(overrideSchema),
  adoptedPrimary: v.exactOptional(id),
  ownAccounts: v.exactOptional(v.literal(true)),
  access: v.exactOptional(accessSchema),
  reduced: v.exactOptional(v.nullable(reductionSchema)),
  unlogged: v.exactOptional(unloggedSchema),
});
