/** Answers to `node.introduce` for tests. */
import type { NodeInfo } from "../../agent/schemas/cluster.ts";
import type { NodeReplication } from "../../agent/schemas/replication.ts";
import { fakeReplication } from "./replication.ts";

/** A node outside a cluster, with an empty server. */
export function nodeInfoOf(id: string, changes: Partial<NodeInfo> = {}): NodeInfo {
  return {
    id,
    member: id,
    cluster: null,
    members: [],
    idle: [],
    superIdle: false,
    takesNoWrites: false,
    founding: false,
    witness: false,
    held: "",
    purged: "",
    problems: [],
    needRestart: [],
    priority: 100,
    starting: false,
    config: {
      vip: "",
      heartbeatMs: 1_000,
      electionMs: 3_000,
      listensLocally: "",
      outdated: false,
      hostName: "",
    },
    ...changes,
  };
}

/** The read-only server of such a node. The first character of `id` determines its UUID. */
export function replicationOf({ id, held, purged }: NodeInfo): NodeReplication {
  const server = { readOnly: true, gtidExecuted: held, gtidPurged: purged };
  return { ...fakeReplication(id.charCodeAt(0), server), id };
}
