/** The answer to `node.replication`: the replication that a node's server takes part in. */
import * as v from "valibot";
import type { DeepReadonly } from "../../lib/json.ts";

const position = v.object({ file: v.string(), position: v.number() });
const semiSync = { plugin: v.string(), enabled: v.boolean(), active: v.boolean() };

const channelSchema = v.object({
  name: v.string(),
  sourceHost: v.string(),
  sourcePort: v.number(),
  sourceUuid: v.string(),
  sourceServerId: v.number(),
  user: v.string(),
  autoPosition: v.boolean(),
  receiver: v.picklist(["running", "connecting", "stopped"]),
  applier: v.picklist(["running", "stopped"]),
  receiverError: v.string(),
  applierError: v.string(),
  lagSeconds: v.nullable(v.number()),
  delaySeconds: v.number(),
  retrieved: v.string(),
  read: position,
  applied: position,
  filters: v.array(v.string()),
});

const serverSchema = v.object({
  serverUuid: v.string(),
  serverId: v.number(),
  version: v.string(),
  readOnly: v.boolean(),
  superReadOnly: v.boolean(),
  gtidMode: v.string(),
  enforceGtidConsistency: v.string(),
  gtidExecuted: v.string(),
  gtidOwned: v.string(),
  gtidPurged: v.string(),
  logBin: v.boolean(),
  logReplicaUpdates: v.boolean(),
  binlogEnd: v.nullable(position),
  hasData: v.boolean(),
  channels: v.array(channelSchema),
  readers: v.array(v.object({
    host: v.string(),
    user: v.string(),
    serverUuid: v.string(),
    serverId: v.nullable(v.number()),
    byGtid: v.boolean(),
    semiSync: v.boolean(),
  })),
  semiSyncSource: v.nullable(v.object({
    ...semiSync,
    waitPoint: v.string(),
    waitCount: v.number(),
    timeoutMs: v.number(),
    clients: v.number(),
  })),
  semiSyncReplica: v.nullable(v.object(semiSync)),
  groupReplication: v.boolean(),
});

export const nodeReplicationSchema = v.object({
  /** `host:port` of the agent. */
  id: v.string(),
  /** `host:port` at which the other nodes reach its server. */
  mysql: v.string(),
  witness: v.boolean(),
  /** Null for a witness, and if the server could not be read. */
  server: v.nullable(serverSchema),
  /** Why the server could not be read; "" otherwise. */
  error: v.string(),
  /** Null if no virtual IP is configured. */
  vip: v.nullable(v.object({
    address: v.string(),
    /** "leased": the kernel removes it unless it is renewed. "unknown": ip(8) failed. */
    state: v.picklist(["absent", "permanent", "leased", "unknown"]),
    /** Where it is on this host, which may differ from the configuration; "" if it is not there. */
    interface: v.string(),
  })),
  managers: v.array(v.object({
    name: v.string(),
    /** Null for Group Replication, which runs inside the server. */
    pid: v.nullable(v.number()),
    /** What the operator should do before xenon manages the servers. */
    advice: v.string(),
  })),
});

export type NodeReplication = DeepReadonly<v.InferOutput<typeof nodeReplicationSchema>>;

export type VipState = NonNullable<NodeReplication["vip"]>;

export type OtherManager = NodeReplication["managers"][number];
