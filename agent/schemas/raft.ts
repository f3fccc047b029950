/**
 * Schemas of the Raft messages and of the durable state. They have the released names, which this
 * file translates to and from those of `raft/`.
 */
import * as v from "valibot";
import type { Envelope } from "../../raft/model/message.ts";
import { STATE_CHARACTERS_MAX } from "./envelope.ts";
import {
  count,
  id,
  idMax,
  membershipSchema,
  membersMax,
  unloggedVersionSchema,
} from "./membership.ts";
import { raftFields } from "./previous_release.ts";
import { RPC_TEXT_CHARACTERS_MAX } from "./rpc.ts";
import type { Durable } from "../../raft/model/types.ts";
import { isRecord } from "../../lib/json.ts";

/** A node refuses messages of a later version. */
const RAFT_VERSION = 1;

/** The released name of each field that `raft/` names differently. */
const releasedFields = {
  bootstrap: "founding",
  caughtUp: "inStep",
  coordinator: "founder",
  healthWarning: "trouble",
  ineligible: "unfit",
  ineligibleName: "unfitName",
  position: "held",
  transfer: "handover",
  transferGranted: "consented",
  vipReleased: "released",
  writable: "opened",
};

/** The same for the kinds of messages. */
const releasedKinds = {
  bootstrapCancel: "foundingRelease",
  bootstrapReserve: "foundingPromise",
  bootstrapStart: "foundingGo",
  bootstrapStore: "foundingStore",
  inventory: "survey",
  inventoryReply: "surveyReply",
  transferGrant: "consent",
};

const toReleased = new Map(Object.entries({ ...releasedFields, ...releasedKinds }));
const fromReleased = new Map([...toReleased].map(([name, released]) => [released, name]));

/** The fields that contain more fields to translate. A heartbeat's `base.position` keeps its name. */
const nested = new Set(["message", "vote", "bootstrap", "founding"]);

function translate(value: unknown, names: ReadonlyMap<string, string>): unknown {
  if (!isRecord(value)) return value;
  const translated: Record<string, unknown> = {};
  for (const key in value) {
    const field = value[key];
    if (key === "kind") translated[key] = names.get(String(field)) ?? field;
    else translated[names.get(key) ?? key] = nested.has(key) ? translate(field, names) : field;
  }
  return translated;
}

const text = v.pipe(v.string(), v.maxLength(RPC_TEXT_CHARACTERS_MAX));
/** Anything that fits into the state file must be readable again. */
const stored = v.pipe(v.string(), v.maxLength(STATE_CHARACTERS_MAX));
const number = v.pipe(v.number(), v.finite());
const reason = v.nullable(text);
/** Absent if there is no reason, or it has only a text. */
const reasonName = v.exactOptional(id);

const unappliedMs = v.exactOptional(count);
const suspect = v.exactOptional(v.boolean());
const reachable = v.exactOptional(v.boolean());
const unrouted = v.exactOptional(v.boolean());
const objectsDiffer = v.exactOptional(v.boolean());
const priority = v.exactOptional(count);
const zone = v.exactOptional(text);
const warning = v.nullable(id);
const sourceSchema = v.object({ id, host: id, port: count });
const lastLeaderSchema = v.nullable(v.object({ term: count, id }));
const checked = v.pipe(v.array(v.object({ term: count, id, origin: text })), v.readonly());
const starts = v.exactOptional(
  v.pipe(v.array(v.object({ term: count, origin: text, own: text })), v.readonly()),
);
const bootstrapSchema = v.object({
  cluster: id,
  founder: id,
  members: v.pipe(v.array(id), v.maxLength(membersMax)),
});
const incarnationSchema = v.nullable(v.object({ boot: id, process: id }));
const forgetsSchema = v.object({ process: v.nullable(stored), host: v.nullable(stored) });

const pauseNumbers = { number: count, reason: v.pipe(v.string(), v.maxLength(idMax)) };
const pauseNotice = v.exactOptional(v.object({ ...pauseNumbers, leftMs: number }));

/** The files of early releases lack the fields that have a default. */
const storedDurableSchema = v.object({
  term: count,
  votedFor: v.nullable(id),
  membership: v.nullable(membershipSchema),
  member: id,
  promised: stored,
  committed: v.exactOptional(stored),
  heard: v.exactOptional(stored),
  lastLeader: lastLeaderSchema,
  checked: v.optional(checked, []),
  starts,
  resigned: count,
  resumable: v.exactOptional(v.object({ term: count, attempts: count })),
  promotingTerm: v.exactOptional(count),
  disabled: v.boolean(),
  pause: v.optional(v.nullable(v.object({ ...pauseNumbers, until: number })), null),
  uncertain: v.nullable(stored),
  bound: v.exactOptional(stored),
  rebuilding: v.exactOptional(v.literal(true)),
  incarnation: incarnationSchema,
  forgets: v.optional(forgetsSchema, { process: null, host: null }),
  relayLog: v.optional(v.nullable(v.object({ name: stored, file: count })), null),
  origin: stored,
  resetOrigin: v.exactOptional(stored),
  binlogClosed: v.exactOptional(v.literal(true)),
  reverted: v.exactOptional(v.object({ transactions: stored, wasWritable: v.boolean() })),
  reused: v.exactOptional(stored),
  asynchronousTerm: v.exactOptional(count),
  loweredTerm: v.exactOptional(count),
  founding: v.nullable(
    v.object({ ...bootstrapSchema.entries, founder: v.optional(id, "an unknown node") }),
  ),
});

/** Reads the state that survives a restart. */
export const durableSchema = v.pipe(
  storedDurableSchema,
  v.transform((durable) => translate(durable, fromReleased) as Durable),
);

export function encodeDurable(durable: Durable): unknown {
  return translate(durable, toReleased);
}

const handoverSchema = v.nullable(v.object({
  candidate: sourceSchema,
  repointed: v.pipe(v.array(id), v.maxLength(membersMax)),
}));

const voteReplySchema = v.object({
  kind: v.literal("voteReply"),
  term: count,
  granted: v.picklist(["yes", "conditional", "no"]),
  refused: reason,
  refusedName: reasonName,
  termOfVoter: count,
  held: text,
  membership: v.nullable(membershipSchema),
  canTakeOver: v.exactOptional(v.boolean()),
  leaderSilentMs: v.nullable(number),
});

const messageSchema = v.variant("kind", [
  v.object({
    kind: v.literal("heartbeat"),
    term: count,
    membership: membershipSchema,
    source: sourceSchema,
    sentAt: number,
    base: v.object({ position: text, origin: text }),
    loaded: text,
    skip: v.exactOptional(text),
    committed: v.exactOptional(text),
    record: v.exactOptional(text),
    starts,
    logEnd: reason,
    opened: v.boolean(),
    interim: v.exactOptional(v.boolean()),
    first: v.exactOptional(v.array(id)),
    forHeld: v.exactOptional(
      v.object({ spare: v.boolean(), purged: text, counted: v.exactOptional(v.array(id)) }),
    ),
    handover: handoverSchema,
    pause: pauseNotice,
  }),
  v.object({
    kind: v.literal("heartbeatReply"),
    term: count,
    sentAt: number,
    listTerm: count,
    epoch: count,
    unsettled: v.exactOptional(v.boolean()),
    reduced: v.exactOptional(v.literal(true)),
    inPair: v.exactOptional(v.literal(true)),
    origin: v.exactOptional(text),
    // Without a default, a leader would take an agent that is too old for a dead one, and resign.
    minAcknowledgements: v.optional(count, membersMax),
    heard: v.exactOptional(text),
    evidence: v.exactOptional(text),
    resigned: v.exactOptional(v.object({ term: count, executed: v.exactOptional(text) })),
    refused: reason,
    refusedName: reasonName,
    held: text,
    errant: v.boolean(),
    errantSet: v.exactOptional(text),
    emptied: v.exactOptional(v.boolean()),
    unlogged: v.exactOptional(unloggedVersionSchema),
    unfit: reason,
    unfitName: reasonName,
    receivingFrom: reason,
    inStep: v.boolean(),
    unapplied: count,
    unappliedMs,
    applyingMs: number,
    pollAgeMs: v.exactOptional(number),
    serverDown: v.exactOptional(v.boolean()),
    sourceUnreachable: v.exactOptional(v.boolean()),
    repointing: v.exactOptional(v.boolean()),
    canTakeOver: v.exactOptional(v.boolean()),
    trouble: warning,
    acknowledges: v.boolean(),
    purged: text,
    source: sourceSchema,
    priority,
    suspect,
    reachable,
    unrouted,
    objectsDiffer,
    zone,
    pause: pauseNotice,
  }),
  v.object({
    kind: v.literal("preVote"),
    origin: v.exactOptional(text),
    term: count,
    membership: membershipSchema,
    held: text,
    errantSet: v.exactOptional(text),
    checked,
    unapplied: count,
    priority,
    suspect,
    reachable,
    unrouted,
    objectsDiffer,
    zone,
    pause: pauseNotice,
  }),
  v.object({
    kind: v.literal("preVoteReply"),
    term: count,
    refused: reason,
    refusedName: reasonName,
    termOfVoter: count,
    membership: v.nullable(membershipSchema),
    committed: v.exactOptional(text),
    restarted: v.exactOptional(v.boolean()),
    heard: v.exactOptional(text),
    evidence: v.exactOptional(text),
    pause: pauseNotice,
  }),
  v.object({
    kind: v.literal("vote"),
    suspect,
    unrouted,
    objectsDiffer,
    term: count,
    consented: v.boolean(),
    membership: membershipSchema,
    held: text,
    errant: v.boolean(),
    errantSet: v.exactOptional(text),
    lastLeader: lastLeaderSchema,
    checked,
    source: sourceSchema,
  }),
  voteReplySchema,
  v.object({
    kind: v.literal("resign"),
    term: count,
    reverted: v.exactOptional(v.literal(true)),
    executed: v.exactOptional(text),
  }),
  v.object({
    kind: v.literal("resignReply"),
    term: count,
    held: text,
    unapplied: count,
    unappliedMs,
    priority,
    suspect,
    reachable,
    unrouted,
    objectsDiffer,
    zone,
    trouble: warning,
    unfit: reason,
    unfitName: reasonName,
  }),
  v.object({
    kind: v.literal("consent"),
    term: count,
    until: text,
    vote: v.nullable(voteReplySchema),
    released: v.boolean(),
  }),
  v.object({ kind: v.literal("takeover"), term: count }),
  v.object({ kind: v.literal("foundingPromise"), founding: bootstrapSchema }),
  v.object({ kind: v.literal("foundingRelease"), cluster: id }),
  v.object({
    kind: v.literal("foundingStore"),
    membership: membershipSchema,
    begun: v.boolean(),
  }),
  v.object({ kind: v.literal("foundingGo"), cluster: id, first: id }),
  v.object({ kind: v.literal("survey"), invitation: v.exactOptional(membershipSchema) }),
  v.object({
    kind: v.literal("surveyReply"),
    term: count,
    membership: v.nullable(membershipSchema),
    leader: v.nullable(id),
    leaderSilentMs: v.nullable(number),
    lastLeader: lastLeaderSchema,
    checked,
    held: text,
    errantSet: v.exactOptional(text),
    required: v.exactOptional(text),
    promised: text,
    bound: v.exactOptional(text),
    committed: v.exactOptional(text),
    heard: v.exactOptional(text),
    uncertain: v.boolean(),
    unlogged: v.exactOptional(unloggedVersionSchema),
    ready: v.boolean(),
    votes: v.boolean(),
    reducible: v.exactOptional(v.literal(true)),
    crashing: v.exactOptional(v.boolean()),
    blocked: v.exactOptional(v.boolean()),
    unfit: reason,
    unfitName: reasonName,
  }),
  v.object({
    kind: v.literal("override"),
    membership: membershipSchema,
    before: v.object({ term: v.exactOptional(count), epoch: count }),
  }),
  v.object({
    kind: v.literal("verdict"),
    refused: reason,
    refusedName: reasonName,
    held: text,
    member: id,
    membership: v.nullable(membershipSchema),
    founding: v.nullable(bootstrapSchema),
  }),
]);

const envelopeSchema = v.object({
  version: count,
  cluster: v.nullable(id),
  from: id,
  member: id,
  to: id,
  message: messageSchema,
});

export type Decoded =
  | { readonly kind: "decoded"; readonly envelope: Envelope }
  | { readonly kind: "refused"; readonly reason: string };

export function encodeEnvelope(envelope: Envelope): unknown {
  const message = { ...envelope.message, ...raftFields[envelope.message.kind] };
  return translate({ version: RAFT_VERSION, ...envelope, message }, toReleased);
}

export function decodeEnvelope(value: unknown): Decoded {
  const version = (value as { readonly version?: unknown } | null)?.version;
  if (typeof version === "number" && version > RAFT_VERSION) {
    const reason =
      `The sender uses protocol version ${version}, but this node supports only version ${RAFT_VERSION}`;
    return { kind: "refused", reason };
  }
  const result = v.safeParse(envelopeSchema, value);
  if (result.success) {
    // The brands of ids and positions exist only in the types.
    return { kind: "decoded", envelope: translate(result.output, fromReleased) as Envelope };
  }
  const issue = result.issues[0];
  const path = v.getDotPath(issue) ?? "the message";
  const wanted = issue.expected ?? "something else";
  const reason = `Cannot read the message: "${path}" is ${issue.received}, expected ${wanted}`;
  return { kind: "refused", reason };
}
