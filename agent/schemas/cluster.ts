/** Parameters and results of the RPC methods for membership, switchover and failover. */
import * as v from "valibot";
import { accessReason, membersMax } from "./membership.ts";
import type { ServerFacts } from "../../mysql/facts/facts.ts";
import type { DeepReadonly } from "../../lib/json.ts";
import type { Decoded } from "./released_keys.ts";

/** A pause always ends, in case the operator forgets it. */
export const pauseMsMax = 7 * 86_400_000;

const lines = v.optional(v.array(v.string()), []);
const names = v.pipe(v.array(v.string()), v.readonly());
const refusal = v.nullable(
  v.object({
    sentence: v.string(),
    reasons: v.pipe(v.array(v.looseObject({ name: v.string() })), v.readonly()),
  }),
);

/** A null `forMs` disables the node until an operator enables it. */
export const disableParams = v.object({
  forMs: v.optional(v.nullable(v.pipe(v.number(), v.finite(), v.minValue(1))), null),
  force: v.optional(v.boolean(), false),
});

/** The highest `number` wins; a `forMs` of 0 ends the pause. */
export const pauseParams = v.object({
  number: v.pipe(v.number(), v.safeInteger(), v.minValue(1)),
  forMs: v.pipe(v.number(), v.finite(), v.minValue(0)),
  reason: v.pipe(v.string(), v.maxLength(200)),
});

export const successorsSchema = v.object({
  /** What a client is doing on the primary that would delay a switchover; null if nothing. */
  busy: v.nullable(v.string()),
  /** The scheduled events that are running on the primary. */
  events: v.exactOptional(v.array(v.object({ session: v.number(), name: v.string() }))),
  /** The best candidate first. */
  successors: v.pipe(
    v.array(v.object({
      id: v.string(),
      /** Transactions that the replica must apply first. */
      unapplied: v.number(),
      /** The time that takes; 0 until its apply rate is known. */
      unappliedMs: v.number(),
      priority: v.number(),
      zone: v.string(),
      /** Why a switchover to it would fail; null if nothing blocks it. */
      refused: refusal,
    })),
    v.readonly(),
  ),
});

export type SuccessorsAnswer = Decoded<v.InferOutput<typeof successorsSchema>>;

export const scheduleParams = v.object({
  at: v.pipe(v.number(), v.finite()),
  to: v.nullable(v.pipe(v.string(), v.maxLength(300))),
  warm: v.exactOptional(v.boolean()),
  force: v.exactOptional(v.boolean()),
});

const schedule = v.nullable(v.object({ at: v.string(), to: v.nullable(v.string()) }));
export const scheduledSchema = v.object({ date: v.number(), order: schedule });
export const cancelledSchema = v.object({ cancelled: schedule });

/** Whether the called node could become the primary, with which members, and what might be lost. */
export const failoverInventorySchema = v.object({
  cluster: v.string(),
  /** The nodes that the reachable members could elect without losing a transaction. */
  electable: names,
  /** Why this node may not continue without the unreachable members; null if it may. */
  refused: refusal,
  /** The members to evict: those that are unreachable, or cannot help to elect this node. */
  silent: v.pipe(v.array(v.object({ id: v.string(), because: v.string() })), v.readonly()),
  /** Those of them whose server is down, but may start. */
  stopped: v.exactOptional(names),
  /** The members whose logs this node reads first, and whether it could then be elected. */
  fetch: v.exactOptional(v.object({ from: names, suffices: v.boolean() })),
  /** Another member that can be promoted. */
  alternative: v.exactOptional(v.string()),
  /** The last leader that any of them followed, and the time since its last heartbeat. */
  lastLeader: v.nullable(v.object({ id: v.string(), term: v.number() })),
  silentMs: v.nullable(v.number()),
  /** The primary that has committed with the lower wait count `k`, and since when. */
  reduced: v.exactOptional(v.object({ leader: v.string(), k: v.number(), since: v.number() })),
  /** The primary whose unlogged writes this node lacks, and some of the tables. */
  unlogged: v.exactOptional(v.object({ node: v.string(), tables: names })),
  /** The GTIDs that this node has, and those that it acknowledged but no longer has. */
  held: v.string(),
  lost: v.string(),
  /** This node is not a voter yet, such as an idle member, and becomes one. */
  gainsVote: v.exactOptional(v.boolean()),
  /** It is configured to stay read-only, so it leads only until another member has its transactions. */
  staysReadOnly: v.exactOptional(v.boolean()),
  /** The cluster without the unreachable members. */
  next: v.object({ members: names, n: v.number(), q: v.number(), k: v.number() }),
});

export type FailoverInventory = Decoded<v.InferOutput<typeof failoverInventorySchema>>;

/** `without` lists the members that were unreachable when the operator confirmed. */
export const failoverParams = v.object({
  without: v.pipe(v.array(v.string()), v.maxLength(membersMax)),
  /** The known loss that the operator confirmed. */
  lost: v.exactOptional(v.string()),
});

export const nodesParams = v.object({
  nodes: v.pipe(v.array(v.string()), v.minLength(1), v.maxLength(membersMax)),
});

/** With `replaced`, commits keep waiting for a replica although only two voters are left. */
export const removeParams = v.object({ ...nodesParams.entries, replaced: v.optional(v.boolean()) });

export const addParams = v.object({
  ...nodesParams.entries,
  alone: v.optional(v.boolean(), false),
  primary: v.optional(v.string()),
  ignoreManagers: v.optional(v.boolean(), false),
});

export const planAddParams = v.object({
  ...addParams.entries,
  /** From `xenon join`: the members that it removes first. If present, conflicts are checked too. */
  leaving: v.optional(v.array(v.string())),
});

export const addPlanSchema = v.object({ sentences: lines, report: lines, obstacles: lines });

/** One change of the member list, forwarded to the leader. */
export const changeParams = v.variant("kind", [
  v.object({
    kind: v.literal("add"),
    id: v.string(),
    member: v.string(),
    idle: v.boolean(),
    witness: v.exactOptional(v.boolean()),
  }),
  v.object({
    kind: v.literal("remove"),
    id: v.string(),
    onlyIdle: v.optional(v.boolean(), false),
    replaced: v.exactOptional(v.boolean()),
  }),
]);

export const changedSchema = v.object({ sentences: lines });

const timingSchema = v.object({
  heartbeatMs: v.number(),
  electionMs: v.number(),
  /** Omitted without a virtual IP. */
  vipLeaseMs: v.optional(v.number()),
});

/** What a node reports about itself. */
export const introductionSchema = v.object({
  id: v.string(),
  member: v.string(),
  cluster: v.nullable(v.string()),
  /** The member IDs, without a leaving one; empty outside a cluster. */
  members: v.array(v.string()),
  /** The idle members among them. */
  idle: v.array(v.string()),
  /** It is configured never to vote. */
  superIdle: v.boolean(),
  /** It is configured never to accept writes. */
  takesNoWrites: v.boolean(),
  /** It has an incomplete bootstrap. */
  founding: v.boolean(),
  witness: v.boolean(),
  held: v.string(),
  /** Its gtid_purged. */
  purged: v.string(),
  /** Why its MySQL cannot be a member. */
  problems: v.array(v.string()),
  /**
   * The problems that a running primary may keep during an adoption, until a switchover and
   * restart.
   */
  needRestart: v.array(v.string()),
  /** Its [raft] priority. */
  priority: v.number(),
  /** From its member list. */
  adoptedPrimary: v.optional(v.string()),
  /** Its agent has not polled MySQL yet. */
  starting: v.boolean(),
  config: v.object({
    /** "10.0.0.100/24"; empty without a virtual IP. */
    vip: v.string(),
    /** The timing that it has in common with the other voters; see `commonTiming`. */
    ...timingSchema.entries,
    /** The timing of its own file. If absent, the agent does not adapt its timing. */
    configured: v.optional(timingSchema),
    /** Empty for none. Omitted without a virtual IP. */
    readAddress: v.optional(v.string()),
    /** The agent's listen address if that is on loopback; otherwise empty. */
    listensLocally: v.string(),
    /** The configuration file has changes that the agent does not use yet. */
    outdated: v.boolean(),
    hostName: v.pipe(v.string(), v.maxLength(255)),
  }),
  /** Absent on a witness, and while MySQL does not respond. */
  server: v.optional(v.object({
    uuid: v.string(),
    serverId: v.number(),
    version: v.string(),
    dataFolder: v.string(),
    lowerCaseTableNames: v.number(),
  })),
});

export type NodeInfo = DeepReadonly<v.InferOutput<typeof introductionSchema>>;

export type ConfigFingerprint = NodeInfo["config"];

export const admitParams = v.object({ existing: v.boolean() });

/** The released key of the listen address is `door`. */
export const admissionSchema = v.pipe(
  v.object({
    host: v.string(),
    port: v.number(),
    user: v.nullable(v.string()),
    door: v.nullable(v.object({
      port: v.number(),
      bindAddress: v.string(),
      skipNetworking: v.boolean(),
      skipsNames: v.exactOptional(v.boolean()),
      files: v.record(v.string(), v.string()),
    })),
  }),
  v.transform(({ door: listenAddress, ...login }) => ({ ...login, listenAddress })),
);

/** How other nodes can test a login to this one. A null `user` means that there is nothing to test. */
export type Admission = Readonly<v.InferOutput<typeof admissionSchema>>;

export function encodeAdmission({ listenAddress, ...login }: Admission) {
  return { ...login, door: listenAddress };
}

export const visitParams = v.object({
  nodes: v.pipe(
    v.array(v.object({
      id: v.string(),
      host: v.string(),
      port: v.number(),
      user: v.nullable(v.string()),
    })),
    v.maxLength(membersMax),
  ),
});

export const visitSchema = v.object({
  sights: v.array(v.object({
    from: v.string(),
    to: v.string(),
    agent: v.nullable(v.string()),
    mysql: v.nullable(v.variant("kind", [
      v.object({
        kind: v.literal("in"),
        serverUuid: v.string(),
        serverId: v.number(),
        greetingMs: v.number(),
        loggedInMs: v.number(),
      }),
      v.object({
        kind: v.literal("failed"),
        reason: v.fallback(
          v.picklist(["refused", "unreachable", "denied", "timeout", "lost", "sql"]),
          "sql",
        ),
        errorNumber: v.number(),
        code: v.optional(v.string()),
        because: v.string(),
        detail: v.optional(v.string()),
        connected: v.boolean(),
        greetingMs: v.nullable(v.number()),
      }),
    ])),
  })),
});

// The properties that nodes report for the compatibility checks in agent/diagnosis/checks/members.ts.

/** The parts that are absent are not compared. */
export interface Fingerprint {
  readonly id: string;
  readonly witness?: boolean | undefined;
  readonly superIdle?: boolean | undefined;
  readonly takesNoWrites?: boolean | undefined;
  readonly config: ConfigFingerprint;
  readonly server?: ServerFingerprint | undefined;
}

export type ServerFingerprint = ReturnType<typeof serverFingerprint>;

export function serverFingerprint(facts: ServerFacts) {
  const { serverUuid: uuid, serverId, version, dataDirectory: dataFolder, lowerCaseTableNames } =
    facts;
  return { uuid, serverId, version: version.text, dataFolder, lowerCaseTableNames };
}

export const accessParams = v.object({
  readOnly: v.boolean(),
  reason: accessReason,
  force: v.optional(v.boolean()),
});

/** `executed` is the primary's GTID set after the change. */
export const accessResultSchema = v.object({ executed: v.string() });
