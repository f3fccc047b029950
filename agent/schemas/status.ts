/**
 * The status record of a node, as commands, the API and other agents receive it. The keys are
 * public. An optional flag is absent if it is false.
 */
import * as v from "valibot";
import { clientsSchema } from "./clients.ts";
import { repositorySummarySchema } from "./backup.ts";
import { RPC_TEXT_CHARACTERS_MAX } from "./rpc.ts";
import { readerSchema } from "./readers.ts";
import { summarySchema, suspicionSchema, unloggedCopySchema } from "./verify.ts";
import { type DeepReadonly } from "../../lib/json.ts";
import { upstreamStatusSchema } from "./standby.ts";
import { measurementSchema } from "./warm.ts";
import { compareReleases } from "../../lib/release_version.ts";
import { previousRelease } from "./previous_release.ts";
import { type Decoded, decodeKeys } from "./released_keys.ts";

const count = v.pipe(v.number(), v.safeInteger(), v.minValue(0));

// The state of `[publish] command` in the leader's status.

export const publishSchema = v.object({
  /** "failing" if the last attempt failed, even after an earlier success. */
  state: v.picklist(["pending", "published", "failing"]),
  term: count,
  /** Why the last attempt failed. */
  error: v.nullable(v.pipe(v.string(), v.maxLength(1_000))),
  /** From the election to the first success. */
  tookMs: v.nullable(count),
  /** Failed attempts since the agent started. */
  failures: count,
});

export type PublishStatus = Readonly<v.InferOutput<typeof publishSchema>>;

/** The Raft roles as `cluster status` shows them. */
export const roles = [
  "LEADER",
  "FOLLOWER",
  "CANDIDATE",
  "IDLE",
  "INVALID",
  "LEARNER",
  "WITNESS",
] as const;

/** @internal */
type ListedRole = typeof roles[number];

/**
 * A member's role in the cluster:
 *
 * - "LEADER": was elected; its server is the primary or is being promoted.
 * - "FOLLOWER": votes, and replicates from the primary.
 * - "CANDIDATE": is asking for votes.
 * - "IDLE": only replicates, as an idle member or a disabled voter.
 * - "INVALID": has transactions that the primary lacks; votes, but does not replicate.
 * - "LEARNER": is joining or being rebuilt, and does not vote.
 * - "WITNESS": votes, and has no MySQL server.
 */
export type Role = ListedRole;

const mysqldStates = ["RUNNING", "NOTRUNNING"] as const;

export const membersMax = 64;
const nameLengthMax = 300;

const text = v.pipe(v.string(), v.maxLength(RPC_TEXT_CHARACTERS_MAX));
const name = v.pipe(v.string(), v.maxLength(nameLengthMax));
const names = v.pipe(v.array(name), v.maxLength(membersMax), v.readonly());
const seconds = v.pipe(v.number(), v.finite(), v.minValue(0));

/** What an advised command needs from the cluster. A newer agent may know more kinds. */
const preconditionSchema = v.object({
  kind: name,
  /** For a rebuild: its options, and whether the command is `errant rebuild`. */
  from: v.exactOptional(name),
  force: v.exactOptional(v.boolean()),
  errant: v.exactOptional(v.boolean()),
});

export type Precondition = Readonly<v.InferOutput<typeof preconditionSchema>>;

const warningsMax = 64;
/** The names are not an enumeration, because a newer agent may know more. */
const warnings = v.pipe(
  v.array(
    v.object({
      name,
      sentence: text,
      fix: v.exactOptional(text),
      /** Present with `fix`: its precondition, or null if it has none. */
      needs: v.exactOptional(v.nullable(preconditionSchema)),
      sql: v.exactOptional(text),
      /** Nothing has to be done yet. */
      note: v.exactOptional(v.boolean()),
      /** The other member that this node could not replicate from. */
      source: v.exactOptional(name),
    }),
  ),
  v.maxLength(warningsMax),
  v.readonly(),
);

const reasonsMax = 64;
/** Each reason has its own further keys. */
const reasons = v.pipe(v.array(v.looseObject({ name })), v.maxLength(reasonsMax), v.readonly());

/**
 * `node` is the voter that could not help in a failover; null if the reason is about the cluster.
 */
const toleranceReasons = v.pipe(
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
  /** The observed state, not the desired one; empty while unknown. */
  option: v.picklist(["READONLY", "READWRITE", ""]),
  /** GTID sets in MySQL's text form. */
  executed: text,
  received: text,
  /** gtid_purged, on a leader whose member list records a forced failover. Absent if it is empty. */
  purged: v.exactOptional(text),
  receiverRunning: v.boolean(),
  applierRunning: v.boolean(),
  /** The lag in whole seconds, as text like in SHOW REPLICA STATUS; empty while unknown. */
  secondsBehind: name,
  /** SOURCE_DELAY. Absent if it is 0. */
  delaySeconds: v.exactOptional(count),
  lastError: text,
  sourceLogFile: name,
  sourceLogPosition: count,
  /** "host:port" of the MySQL server, not of the agent. */
  endpoint: name,
  serverUuid: name,
  version: name,
  semiSync: v.object({ source: v.boolean(), replica: v.boolean(), k: count, clients: count }),
});

const electionSchema = v.object({
  votes: v.boolean(),
  /** It votes and campaigns only after it has fenced its server. */
  fencing: v.exactOptional(v.boolean()),
  /** For how long it has known no leader; absent while it knows one. */
  leaderlessMs: v.exactOptional(seconds),
  /** It campaigns by itself. With `readOnly`, it is only an interim leader. */
  stands: v.boolean(),
  readOnly: v.boolean(),
  needed: count,
  uncertain: v.boolean(),
  /** The health warning by which the leader ranks it; null if none affects elections. */
  healthWarning: v.nullable(name),
  objectsDiffer: v.exactOptional(v.boolean()),
  promised: text,
  bound: v.exactOptional(text),
  committed: text,
  /** What it has heard of the last leader's commits; absent while it knows a leader. */
  heard: v.exactOptional(text),
  lastLeader: v.nullable(v.object({ term: count, id: name })),
  checked: v.pipe(v.array(v.object({ term: count, id: name, origin: name })), v.readonly()),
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
  /** `[server] cluster-name` and the name of the host. */
  names: v.object({
    cluster: name,
    host: name,
    /** The last known host names of present and former members, by id. Absent without credentials. */
    members: v.exactOptional(v.record(v.string(), name)),
  }),
  /** When each member's agent last responded to this one, by id. It is asked every few seconds. */
  lastSeen: v.record(v.string(), name),
  /** On the leader: the evicted hosts whose agent responds; absent if there are none. */
  runningEvicted: v.exactOptional(names),
  /** The virtual IP, and whether this host has it; absent without one. */
  vip: v.exactOptional(v.object({ address: name, held: v.boolean() })),
  /** The same for the read address, and why this member cannot take it. */
  readAddress: v.exactOptional(
    v.object({ address: name, held: v.boolean(), obstacle: v.nullable(text) }),
  ),
  /** "excluded" by `[clients] serve-reads`, "offline" by offline_mode, or "suspect" data. */
  refusesReads: v.exactOptional(name),
  clients: clientsSchema,
  /** The changed configuration keys that need a restart of the agent; absent if there are none. */
  pendingSettings: v.exactOptional(v.pipe(v.array(name), v.readonly())),
  role: v.picklist(roles),
  term: count,
  epoch: count,
  /** Id of the leader this node follows, empty while unknown. */
  leader: name,
  voters: names,
  idle: names,
  /** Those of `idle` that get a vote once they have caught up. Omitted if there is none. */
  learners: v.exactOptional(names),
  witness: v.nullable(name),
  /** Every member in the stored order, which is the row order of all tables. */
  members: names,
  /** n voters, a quorum of q, and k acknowledgements for each commit; on the leader, the count in force. */
  quorum: v.object({ n: count, q: count, k: count }),
  /** Commits may have completed with a lower wait count; see `Reduction` in `raft/model/types.ts`. */
  reduced: v.nullable(
    v.object({ leader: name, term: count, k: count, servers: names, since: count }),
  ),
  /** The lowest wait count with which this node would continue as the primary. */
  lowestCount: count,
  /** The layout allows a lower wait count, whatever `min-acknowledgements` is. */
  reducible: v.boolean(),
  /** The voters are two servers, whose wait count is the primary's `min-acknowledgements`. */
  pair: v.exactOptional(v.literal(true)),
  /** The failure tolerance, and the reasons why it is not higher. */
  margin: v.object({ losses: count, sentence: text, reasons: toleranceReasons }),
  /** The predicted write downtime if the primary's host or (`crashMs`) its mysqld failed now. */
  away: v.nullable(v.object({ ms: seconds, crashMs: seconds, sentence: text })),
  /** The delay that the agent currently adds to commits; absent if there is none. */
  commitThrottleMs: v.exactOptional(seconds),
  /** On a leader that has a `[publish] command`. */
  publish: v.exactOptional(publishSchema),
  /** The status message. */
  sentence: text,
  /** The reasons behind the message, the outermost first. See `raft/model/reason.ts`. */
  reasons,
  /** `[raft] priority`. */
  priority: count,
  /** `[raft] zone`; empty for none. */
  zone: name,
  /** On a leader with a zone: the zone that each other member last reported, by id. */
  zones: v.exactOptional(v.record(v.string(), name)),
  /** Null unless the cluster is read-only. `replacedBy` is the cluster that has its writes. */
  readOnly: v.nullable(v.object({
    reason: text,
    replacedBy: v.exactOptional(name),
    /** The primary ends this state by itself, once a replica acknowledges again. */
    suspended: v.exactOptional(v.literal(true)),
  })),
  /** This node is the primary, and rejects writes on purpose: see `readOnly`, or by hand during a pause. */
  readOnlyPrimary: v.boolean(),
  /** The last pause of failovers; null before the first. */
  pause: v.nullable(v.object({
    /** A later pause or resume has a higher number. */
    number: count,
    /** 0 once it has ended. */
    leftMs: seconds,
    /** By the clock of that host. */
    until: name,
    reason: text,
  })),
  /** On the leader, the longer timeout for its server after a failover; see `cooldown.ts`. */
  cooldown: v.nullable(v.object({
    leftMs: seconds,
    until: name,
    patienceMs: seconds,
    sentence: text,
  })),
  /** On the leader, a scheduled switchover, and why it failed. */
  switchover: v.nullable(v.object({
    at: name,
    /** Null leaves the choice to the leader. */
    to: v.nullable(name),
    refused: v.nullable(text),
  })),
  /** Why this node cannot be promoted now; null if it can. */
  unfit: v.nullable(v.object({ sentence: text, reasons })),
  /**
   * Whether it acknowledges commits. "restarting": it will in a moment. "spare": it does not apply, and
   * will when too few others do.
   */
  acknowledges: v.picklist(["yes", "restarting", "spare", "no"]),
  /** What an election would read of this node; absent without a member list. */
  election: v.exactOptional(electionSchema),
  /** Errant transactions, which elections ignore. */
  errant: text,
  /** Errant transactions may have changed data, or are not classified yet. */
  mayHaveDiverged: v.exactOptional(v.boolean()),
  /** Health warnings: the checks that fail on this node. */
  troubles: warnings,
  /** Replicas and other binary log readers that are not members; absent if there are none. */
  readers: v.exactOptional(v.pipe(v.array(readerSchema), v.readonly())),
  /** Present if the cluster is a standby. */
  upstream: v.exactOptional(upstreamStatusSchema),
  /** The standby clusters for which this node keeps binary logs; absent if there are none. */
  standbys: v.exactOptional(v.array(v.object({ cluster: name, seenAt: name }))),
  /** Absent without a backup repository. */
  repository: v.exactOptional(repositorySummarySchema),
  /** Why this server's data may differ from that of the others; null if it is not suspect. */
  suspect: v.nullable(suspicionSchema),
  /** The changes on this server that are in no binary log, and that some member lacks. */
  unlogged: v.exactOptional(unloggedCopySchema),
  /** Such changes of a primary, without which this server is neither promoted nor a donor. */
  lacksUnlogged: v.exactOptional(
    v.object({ node: name, tables: v.pipe(v.array(v.string()), v.readonly()) }),
  ),
  /** The last result of `cluster verify`; absent before the first. */
  verification: v.exactOptional(summarySchema),
  mysqld: v.object({
    running: v.picklist(mysqldStates),
    monitor: v.picklist(["ON", "OFF"]),
    /** The process does not accept connections yet. `mysql.state` is still "DEAD". */
    starting: v.exactOptional(v.boolean()),
    /** It is working, but has not answered since the agent started. `mysql.state` is "DEAD" too. */
    overloaded: v.exactOptional(v.boolean()),
    /** mysqld runs and may serve clients, but the agent cannot connect to it. */
    inaccessible: v.exactOptional(v.boolean()),
    /** It runs with --skip-grant-tables. */
    skipsGrantTables: v.exactOptional(v.boolean()),
    /** Commits have been waiting for acknowledgements, whether or not replicas are connected. */
    commitsBlocked: v.exactOptional(v.boolean()),
    /** MySQL is restarting, and the node will vote again once it is up. */
    restarting: v.boolean(),
    /** An operator's stop has been requested, so other members must not rely on this server. */
    stopping: v.exactOptional(v.boolean()),
    /** It was the primary, and its agent delays the start until a new leader allows a rewind. */
    awaitsLeader: v.exactOptional(v.boolean()),
    /** Its data directory is empty, so the agent does not start it. */
    noData: v.exactOptional(v.boolean()),
    /** What has changed since mysqld started: "options", "variables", "binary" or "certificate". */
    pendingRestart: v.exactOptional(names),
    /** On a replica; absent without a recent comparison with the primary's buffer pool. */
    bufferPool: v.exactOptional(measurementSchema),
  }),
  backup: v.object({
    state: name,
    lastError: text,
    /** The newest verified backup on this host. */
    last: v.nullable(v.object({ endedAt: name, sentence: text })),
    /** A copy would be inconsistent until InnoDB's next checkpoint. */
    uncheckedRedo: v.exactOptional(v.boolean()),
    /** Why a rebuild of this member would be refused, with the remedies. Absent if it would not. */
    rebuildProblems: v.exactOptional(v.array(text)),
  }),
  mysql: mysqlSchema,
  uptimeSeconds: seconds,
  counters: countersSchema,
  /** Milliseconds since the last poll of MySQL. */
  ageMs: seconds,
  agentVersion: name,
  /**
   * What a new primary waits for before it becomes writable, as radondb/xenon names it; otherwise
   * empty.
   */
  promotion: name,
  /** The settings that `cluster xenon` lists. */
  settings,
});

/** @internal */
type ParsedStatus = DeepReadonly<v.InferOutput<typeof nodeStatusSchema>>;

/**
 * One agent's view of itself and the cluster. The main keys are:
 *
 * - `id` and `role`: the agent's `host:port`, and its {@linkcode Role}.
 * - `leader`: the id of the leader that it follows; empty while that is unknown.
 * - `members`: the ids of all members.
 * - `mysql`: its server, with the address in `endpoint` and the GTID set in `executed`.
 * - `sentence`: a description of its state, for display.
 */
export type ReleasedStatus = ParsedStatus;
export type NodeStatus = Decoded<ReleasedStatus>;

/** The one key that the status of every release has in this form. */
const versionedSchema = v.object({ agentVersion: v.pipe(name, v.regex(/^\d+\.\d+\.[\w.+-]+$/)) });

/** The version of an agent that is too old to work with this one, from its raw status; else null. */
export function tooOldVersionIn(value: unknown): string | null {
  if (!v.is(versionedSchema, value)) return null;
  return compareReleases(value.agentVersion, previousRelease) < 0 ? value.agentVersion : null;
}

export function describeTooOld(node: string, version: string): string {
  return `${node} runs xenon ${version}: install ${previousRelease} on it first`;
}

export type DecodedStatus =
  | { readonly kind: "decoded"; readonly status: NodeStatus }
  | { readonly kind: "refused"; readonly reason: string };

/** Unknown keys are dropped, so a later release may add some. */
export function decodeNodeStatus(value: unknown): DecodedStatus {
  const tooOld = tooOldVersionIn(value);
  if (tooOld !== null) return { kind: "refused", reason: describeTooOld("The agent", tooOld) };
  const result = v.safeParse(nodeStatusSchema, value);
  if (result.success) return { kind: "decoded", status: decodeKeys(result.output) };
  const issue = result.issues[0];
  const path = v.getDotPath(issue) ?? "the record";
  const wanted = issue.expected ?? "something else";
  return {
    kind: "refused",
    reason: `Cannot read the node status: "${path}" is ${issue.received}, expected ${wanted}`,
  };
}
