import assert from "node:assert/strict";
import * as v from "valibot";
import { decodeNodeStatus, membersMax, type NodeStatus, nodeStatusSchema } from "./status.ts";
import { emptyFields } from "../../tests/fakes/status.ts";
import { encodeKeys } from "./released_keys.ts";

const status: NodeStatus = {
  ...emptyFields,
  lowestCount: 0,
  acknowledges: "no",
  version: 1,
  priority: 100,
  zone: "",
  id: "10.0.0.1:8801",
  cluster: "0b5f0000-0000-4000-8000-000000000001",
  role: "FOLLOWER",
  term: 4,
  epoch: 2,
  leader: "10.0.0.2:8801",
  voters: ["10.0.0.1:8801", "10.0.0.2:8801"],
  idle: [],
  witness: null,
  members: ["10.0.0.1:8801", "10.0.0.2:8801"],
  quorum: { n: 2, q: 2, k: 0 },
  tolerance: { losses: 0, message: "Replication is asynchronous with two voters", reasons: [] },
  downtime: null,
  message: "following 10.0.0.2:8801 in term 4",
  reasons: [{ name: "vote_refused", node: "10.0.0.2:8801", reason: null }],
  ineligible: { message: "it is disabled by an operator", reasons: [{ name: "disabled" }] },
  errant: "",
  warnings: [{ name: "applier_stopped", message: "the applier stopped" }],
  mysqld: { running: "RUNNING", monitor: "ON", restarting: false },
  backup: { state: "NONE", lastError: "", last: null },
  mysql: {
    state: "ALIVE",
    option: "READONLY",
    executed: "3e11fa47-71ca-11e1-9e33-c80aa9429562:1-5",
    received: "",
    receiverRunning: true,
    applierRunning: true,
    secondsBehind: "0",
    lastError: "",
    sourceLogFile: "binlog.000001",
    sourceLogPosition: 157,
    endpoint: "10.0.0.1:3306",
    serverUuid: "3e11fa47-71ca-11e1-9e33-c80aa9429562",
    version: "9.7.4",
    semiSync: { source: false, replica: true, k: 0, clients: 0 },
  },
  uptimeSeconds: 12.5,
  counters: {
    leaderPromotes: 0,
    leaderDegrades: 0,
    leaderGetHeartbeats: 0,
    leaderGetVotes: 0,
    candidatePromotes: 0,
    candidateDegrades: 0,
    stateUptimeSeconds: 10,
  },
  ageMs: 40,
  agentVersion: "0.9.0",
  promotion: "",
  settings: [{ name: "LogLevel", value: "INFO" }],
};

const released = encodeKeys(status);

Deno.test("the status keeps its released keys", () => {
  assert.deepEqual(v.parse(nodeStatusSchema, released), released);
  assert.deepEqual(released.troubles, [{
    name: "applier_stopped",
    sentence: "the applier stopped",
  }]);
});

Deno.test("decodeNodeStatus() returns what was sent through JSON", () => {
  const decoded = decodeNodeStatus(JSON.parse(JSON.stringify(released)));
  assert.deepEqual(decoded, { kind: "decoded", status });
});

Deno.test("decodeNodeStatus() drops keys that a newer agent added", () => {
  const decoded = decodeNodeStatus({ ...released, weather: "fine" });
  assert.deepEqual(decoded, { kind: "decoded", status });
});

Deno.test("decodeNodeStatus() checks the agent's version first, by number", () => {
  assert.deepEqual(decodeNodeStatus({ agentVersion: "0.8.0+1a2b3c4d" }), {
    kind: "refused",
    reason: "The agent runs xenon 0.8.0+1a2b3c4d: install 0.9.0 on it first",
  });
  for (const agentVersion of ["0.9.0", "0.10.0-dev+1a2b3c4d.modified", "1.0.0"]) {
    assert.equal(decodeNodeStatus({ ...released, agentVersion }).kind, "decoded", agentVersion);
  }
});

Deno.test("decodeNodeStatus() names the invalid key and the expected type", () => {
  const wrong = { ...released, mysql: { ...status.mysql, option: "MAYBE" } };
  const decoded = decodeNodeStatus(wrong);
  assert.equal(decoded.kind, "refused");
  assert.match(decoded.kind === "refused" ? decoded.reason : "", /"mysql\.option" is "MAYBE"/);
});

Deno.test("decodeNodeStatus() refuses another version, a negative term, and too many members", () => {
  const members = Array.from({ length: membersMax + 1 }, (_, index) => `10.0.0.${index}:8801`);
  for (const wrong of [{ version: 2 }, { term: -1 }, { members }, { id: 5 }]) {
    assert.equal(
      decodeNodeStatus({ ...released, ...wrong }).kind,
      "refused",
      JSON.stringify(wrong),
    );
  }
  assert.equal(decodeNodeStatus(null).kind, "refused");
});
