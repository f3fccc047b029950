/** The status of a healthy follower, for fake agents. */
import { Counters } from "../../agent/features/monitoring/status/counters.ts";
import type { NodeStatus } from "../../agent/schemas/status.ts";

/** The fields that have nothing to report on most nodes. They have the same keys on the wire. */
export const emptyFields = {
  names: { cluster: "", host: "" },
  lastSeen: {},
  clients: { balancers: [] },
  reduced: null,
  reducible: false,
  readOnly: null,
  readOnlyPrimary: false,
  pause: null,
  cooldown: null,
  switchover: null,
  suspect: null,
} as const;

/** In wire format; `mysql` overrides fields of the server's status. */
export function fakeStatus(id: string, mysql: Partial<NodeStatus["mysql"]> = {}) {
  return {
    ...emptyFields,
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
    lowestCount: 1,
    margin: { losses: 1, sentence: "", reasons: [] },
    away: null,
    sentence: "",
    reasons: [],
    priority: 100,
    zone: "",
    unfit: null,
    acknowledges: "yes",
    errant: "",
    troubles: [],
    mysqld: { running: "RUNNING", monitor: "ON", restarting: false },
    backup: { state: "NONE", lastError: "", last: null },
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
    agentVersion: "0.9.0",
    promotion: "",
    settings: [],
  };
}
