/** The status of a healthy follower, for fake agents. */
import { Counters } from "../../agent/features/monitoring/status/counters.ts";
import type { NodeStatus } from "../../agent/schemas/status.ts";

/** In wire format; `mysql` overrides fields of the server's status. */
export function fakeStatus(id: string, mysql: Partial<NodeStatus["mysql"]> = {}) {
  return {
    version: 1,
    id,
    cluster: "c",
    role: "FOLLOWER",
    term: 1,
    epoch: 1,
    leader: "a:1",
    voters: [],
    idle: [],
    witness: null,
    members: [],
    quorum: { n: 3, q: 2, k: 1 },
    margin: { losses: 1, sentence: "" },
    away: null,
    sentence: "",
    mysqld: { running: "RUNNING", monitor: "ON" },
    backup: { state: "NONE", lastError: "" },
    mysql: {
      state: "ALIVE",
      option: "READONLY",
      executed: "",
      received: "",
      receiverRunning: true,
      applierRunning: true,
      secondsBehind: "0",
      lastError: "",
      sourceLogFile: "",
      sourceLogPosition: 0,
      endpoint: "",
      serverUuid: "",
      version: "",
      semiSync: { source: false, replica: true, k: 0, clients: 0 },
      ...mysql,
    },
    uptimeSeconds: 1,
    counters: { ...new Counters().current, stateUptimeSeconds: 0 },
    ageMs: 0,
    agentVersion: "",
  };
}
