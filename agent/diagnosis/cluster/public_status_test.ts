import assert from "node:assert/strict";
import { guideNodes, statusOf } from "../../../tests/fakes/cluster.ts";
import { redactStatus } from "./public_status.ts";
import { decodeNodeStatus, nodeStatusSchema } from "../../schemas/status.ts";
import { encodeKeys } from "../../schemas/released_keys.ts";

const [id = "", other = ""] = guideNodes;
const text = "Duplicate entry 'ann@example.com' in /srv/mysql";
const reasons = [{
  name: "server_unfit",
  because: text,
  nested: [{ text }],
  node: other,
  count: 2,
}];

Deno.test("the open status keeps its keys and names, and passes on no free text", () => {
  const status = statusOf(id, {
    message: text,
    pendingSettings: ["raft.priority"],
    reasons,
    ineligible: { message: text, reasons },
    warnings: [{ name: "applier_failed", message: text }],
    pause: { number: 1, leftMs: 1, until: "", reason: text },
    cooldown: null,
    names: { cluster: text, host: text },
    vip: { address: text, held: true },
    readAddress: { address: text, held: false, obstacle: text },
    refusesReads: "excluded",
    mayHaveDiverged: true,
    clients: { reachable: true, balancers: [{ address: text, intervalMs: 1_000 }] },
    lastSeen: {},
    runningEvicted: [other],
    learners: [other],
    readOnly: { reason: text },
    readOnlyPrimary: true,
    standbys: [],
    acknowledges: "yes",
    reduced: null,
    lowestCount: 1,
    reducible: false,
    pair: true,
    zones: {},
    election: {
      votes: true,
      stands: true,
      readOnly: false,
      needed: 2,
      uncertain: false,
      promised: "",
      lastLeader: null,
      healthWarning: null,
      committed: "",
      checked: [],
    },
    upstream: {
      cluster: null,
      addresses: ["10.0.0.8:3306"],
      channel: { source: null, state: "failed", lagSeconds: null, error: text, last: null },
    },
    commitThrottleMs: 5,
    publish: { state: "failing", term: 1, error: text, tookMs: null, failures: 1 },
    suspect: null,
    unlogged: { firstAt: 1, changedAt: 1, tables: [text] },
    lacksUnlogged: { node: other, tables: [text] },
    verification: {
      result: "equal",
      endedAt: 0,
      node: "a:1",
      job: 1,
      partial: false,
      tables: 1,
      rows: 1,
      differing: [],
      uncompared: [],
    },
    repository: { at: 1, lagSeconds: 0, lastBackupAt: null, lastDrill: null },
    switchover: { at: "", to: null, refused: text },
    readers: [{ user: text, host: "10.0.0.9", serverUuid: "", connected: true }],
    backup: { state: "NONE", lastError: text, last: { endedAt: "", message: text } },
    mysql: { ...statusOf(id).mysql, lastError: text },
    settings: [{ name: "BackupDir", value: text }, { name: "LogLevel", value: "INFO" }],
  });
  const open = redactStatus(status);
  assert.doesNotMatch(JSON.stringify(open), /ann@|\/srv/);
  const keys = (value: unknown) => JSON.stringify(value).match(/"\w+":/g)?.sort();
  assert.deepEqual(keys(open), keys(status));
  assert.equal(decodeNodeStatus(encodeKeys(open)).kind, "decoded");
  assert.deepEqual(
    Object.keys(encodeKeys(open)).sort(),
    Object.keys(nodeStatusSchema.entries).sort(),
  );
  assert.deepEqual([open.reasons[0]?.node, open.reasons[0]?.count, open.settings[1]?.value], [
    other,
    2,
    "INFO",
  ]);
  assert.match(open.message, /reasons: server_unfit; health warnings: applier_failed$/);
});
