/**
 * The one record in which an agent tells operators and other agents how its node is, and its
 * decoder. A command sees this record and never the state of the protocol.
 */
import * as v from "valibot";
import { RPC_TEXT_CHARACTERS_MAX } from "../rpc/wire_rpc.ts";
import { readerSchema } from "./readers.ts";

/** What an agent's own loop is, in the operator's words. */
export const roles = [
  "LEADER",
  "FOLLOWER",
  "CANDIDATE",
  "IDLE",
  "INVALID",
  "LEARNER",
  "WITNESS",
] as const;

export type Role = typeof roles[number];

/** The server process as its supervisor sees it. */
const mysqldStates = ["RUNNING", "NOTRUNNING"] as const;

/** Longest list of nodes a record may carry. */
export const membersMax = 64;
const nameLengthMax = 300;

const text = v.pipe(v.string(), v.maxLength(RPC_TEXT_CHARACTERS_MAX));
const name = v.pipe(v.string(), v.maxLength(nameLengthMax));
const names = v.pipe(v.array(name), v.maxLength(membersMax), v.readonly());
const count = v.pipe(v.number(), v.safeInteger(), v.minValue(0));
const seconds = v.pipe(v.number(), v.finite(), v.minValue(0));

const troublesMax = 64;
/** Names are texts: a newer agent may know more of them. */
const troubles = v.pipe(
  v.array(v.object({ name, sentence: text })),
  v.maxLength(troublesMax),
  v.readonly(),
);

const reasonsMax = 64;
/** Each has facts of its own. */
const reasons = v.pipe(v.array(v.looseObject({ name })), v.maxLength(reasonsMax), v.readonly());

/** `node` is the voter that could not help in a failover; null where it is about the whole. */
const marginReasons = v.pipe(
  v.array(v.object({ name, node: v.nullable(name) })),
  v.maxLength(reasonsMax),
  v.readonly(),
);

const settingsMax = 64;
const settings = v.pipe(
  v.array(v.object({ name, value: name })),
  v.maxLength(settingsMax),
  v.readonly(),
);

const mysqlSchema = v.object({
  state: v.picklist(["ALIVE", "DEAD"]),
  /** What the server is now, not what xenon last asked for; empty while unknown. */
  option: v.picklist(["READONLY", "READWRITE", ""]),
  /** GTID sets in MySQL's text form. */
  executed: text,
  received: text,
  receiverRunning: v.boolean(),
  applierRunning: v.boolean(),
  /** Whole seconds in text, empty while unknown, as SHOW REPLICA STATUS gives it. */
  secondsBehind: name,
  lastError: text,
  sourceLogFile: name,
  sourceLogPosition: count,
  /** "host:port" of the MySQL server, not of the agent. */
  endpoint: name,
  serverUuid: name,
  version: name,
  semiSync: v.object({ source: v.boolean(), replica: v.boolean(), k: count, clients: count }),
});

const countersSchema = v.object({
  leaderPromotes: count,
  leaderDegrades: count,
  leaderGetHeartbeats: count,
  leaderGetVotes: count,
  candidatePromotes: count,
  candidateDegrades: count,
  stateUptimeSeconds: seconds,
});

export const nodeStatusSchema = v.object({
  version: v.literal(1),
  /** "host:port" of the agent. */
  id: name,
  /** The cluster's id, null before the node has joined one. */
  cluster: v.nullable(name),
  role: v.picklist(roles),
  term: count,
  epoch: count,
  /** Id of the leader this node follows, empty while unknown. */
  leader: name,
  voters: names,
  idle: names,
  witness: v.nullable(name),
  /** Every member in the stored order, which is the row order of all tables. */
  members: names,
  /** n voters, q heard by an election, k acknowledgements a commit waits for. */
  quorum: v.object({ n: count, q: count, k: count }),
  /** How many more losses leave a lossless failover possible, the sentence that says so, and why not more. */
  margin: v.object({ losses: count, sentence: text, reasons: v.optional(marginReasons, []) }),
  /** How long writes would be away if the leader's host died now; null where nobody knows. */
  away: v.optional(v.nullable(v.object({ ms: seconds, sentence: text })), null),
  /** What the node did in its last cycle and why not more. */
  sentence: text,
  /** What stands behind it, the outermost reason first; agents before it do not say. See `reason.ts`. */
  reasons: v.optional(reasons, []),
  /** `[raft] priority`; agents before it do not say. */
  priority: v.optional(count, 100),
  /** `[raft] zone`, empty for none; agents before it do not say. */
  zone: v.optional(name, ""),
  /** The last word about a pause of failovers, null before the first; agents before it do not say. */
  pause: v.exactOptional(v.nullable(v.object({
    /** Later words have higher ones. */
    number: count,
    /** 0 when it is over. */
    leftMs: seconds,
    /** By the clock of that host. */
    until: name,
    reason: text,
  }))),
  /** Patience of a leader with its server, see `cooldown.ts`; null on others, and agents before it do not say. */
  cooldown: v.exactOptional(v.nullable(v.object({
    leftMs: seconds,
    until: name,
    patienceMs: seconds,
    sentence: text,
  }))),
  /** What the leader was ordered to do, and why it did not; agents before it do not say. */
  switchover: v.exactOptional(v.nullable(v.object({
    at: name,
    /** Null leaves the choice to the leader. */
    to: v.nullable(name),
    refused: v.nullable(text),
  }))),
  /** Why this node could not lead now; null where it could, and from agents before it. */
  unfit: v.optional(v.nullable(v.object({ sentence: text, reasons })), null),
  /** Transactions that only this server has, and that comparisons leave out. */
  errant: v.optional(text, ""),
  /** What would spoil the next failover here; agents before it do not know. See `trouble.ts`. */
  troubles: v.optional(troubles, []),
  /** Replicas and other binary log readers that are not members; absent if there are none. */
  readers: v.exactOptional(v.pipe(v.array(readerSchema), v.readonly())),
  mysqld: v.object({
    running: v.picklist(mysqldStates),
    monitor: v.picklist(["ON", "OFF"]),
    /** It starts again, and votes as before when it answers; agents before it do not say. */
    restarting: v.exactOptional(v.boolean()),
  }),
  backup: v.object({
    state: name,
    lastError: text,
    /** The newest verified backup on this host: when and what. Agents before it do not say. */
    last: v.optional(v.nullable(v.object({ endedAt: name, sentence: text })), null),
  }),
  mysql: mysqlSchema,
  uptimeSeconds: seconds,
  counters: countersSchema,
  /** Age of the facts about MySQL when the record was made, in milliseconds. */
  ageMs: seconds,
  agentVersion: name,
  /** What a new leader waits for before it opens, in the original's words; empty otherwise. */
  promotion: v.optional(name, ""),
  /** Settings of the agent that operators compare; empty from an older agent. */
  settings: v.optional(settings, []),
});

type DeepReadonly<T> = unknown extends T ? T
  : { readonly [K in keyof T]: DeepReadonly<T[K]> };

export type NodeStatus = DeepReadonly<v.InferOutput<typeof nodeStatusSchema>>;

export type DecodedStatus =
  | { readonly kind: "decoded"; readonly status: NodeStatus }
  | { readonly kind: "refused"; readonly because: string };

/**
 * Turns what an agent answered to `node.status` into a NodeStatus. Unknown keys are dropped, so an
 * older command understands a newer agent as long as the record's version is 1.
 */
export function decodeNodeStatus(value: unknown): DecodedStatus {
  const result = v.safeParse(nodeStatusSchema, value);
  if (result.success) return { kind: "decoded", status: result.output };
  const issue = result.issues[0];
  const path = v.getDotPath(issue) ?? "the record";
  const wanted = issue.expected ?? "something else";
  return {
    kind: "refused",
    because: `Cannot read node status as "${path}" is ${issue.received}: wanted is ${wanted}`,
  };
}
