/** Answers to `node.replication` for tests: node N is `dbN:8801`, with server id N. */
import type { ChannelState, ReplicationState } from "../../mysql/replication/state.ts";
import type { NodeReplication } from "../../agent/schemas/replication.ts";

export function uuidOf(number: number): string {
  return `00000000-0000-0000-0000-${String(number).padStart(12, "0")}`;
}

/** A healthy channel from node `source`. */
export function fakeChannel(source: number, changes: Partial<ChannelState> = {}): ChannelState {
  const position = { file: "binlog.000001", position: 4 };
  return {
    name: "",
    sourceHost: `db${source}`,
    sourcePort: 3306,
    sourceUuid: uuidOf(source),
    sourceServerId: source,
    user: "repl",
    autoPosition: true,
    receiver: "running",
    applier: "running",
    receiverError: "",
    applierError: "",
    lagSeconds: 0,
    delaySeconds: 0,
    retrieved: "",
    read: position,
    applied: position,
    filters: [],
    ...changes,
  };
}

/** A server with data, which is read-only if it has a channel. */
export function fakeReplication(
  number: number,
  changes: Partial<ReplicationState> = {},
): NodeReplication {
  const server: ReplicationState = {
    serverUuid: uuidOf(number),
    serverId: number,
    version: "8.4.0",
    readOnly: (changes.channels ?? []).length > 0,
    superReadOnly: false,
    gtidMode: "ON",
    enforceGtidConsistency: "ON",
    gtidExecuted: "",
    gtidOwned: "",
    gtidPurged: "",
    logBin: true,
    logReplicaUpdates: true,
    binlogEnd: { file: "binlog.000001", position: 4 },
    hasData: true,
    channels: [],
    readers: [],
    semiSyncSource: null,
    semiSyncReplica: null,
    groupReplication: false,
    ...changes,
  };
  const names = { id: `db${number}:8801`, mysql: `db${number}:3306` };
  return { ...names, witness: false, server, error: "", vip: null, managers: [] };
}
