import assert from "node:assert/strict";
import type { State } from "../../../../raft/model/state.ts";
import { fakeStatus } from "../../../../tests/fakes/status.ts";
import { decodeNodeStatus, type ReleasedStatus } from "../../../schemas/status.ts";
import { expose } from "../../../transport/http/exposition.ts";
import { nodeMetrics } from "./node_metrics.ts";
import { titleOf } from "../../../diagnosis/registry/problems.ts";

/** A node's samples, keyed by name and labels. */
function shown(changes: Partial<ReleasedStatus>, state: object, open = false): Map<string, string> {
  const decoded = decodeNodeStatus({ ...fakeStatus("a:1"), ...changes });
  assert.ok(decoded.kind === "decoded");
  const whole = { durable: { membership: null }, ...state } as State;
  const text = expose(nodeMetrics({ status: decoded.status, state: whole, open }));
  const lines = text.split("\n").filter((line) => line !== "" && !line.startsWith("#"));
  return new Map(lines.map((line) => {
    const end = line.lastIndexOf(" ");
    return [line.slice(0, end), line.slice(end + 1)];
  }));
}

const server = { health: "alive" };
const { mysql } = fakeStatus("a:1");

Deno.test("a leader reports the failure tolerance, its reasons, and whether writes wait", () => {
  const semiSync = { source: true, replica: false, k: 1, clients: 0 };
  const told = shown(
    {
      role: "LEADER",
      margin: { losses: 0, sentence: "", reasons: [{ name: "silent", node: "b:1" }] },
      away: { ms: 1_700, crashMs: 500, sentence: "" },
      mysql: { ...mysql, semiSync } as ReleasedStatus["mysql"],
    },
    { role: "leader", server },
    true,
  );
  const wanted = {
    'xenon_role{role="LEADER"}': "1",
    'xenon_role{role="FOLLOWER"}': "0",
    "xenon_primary": "1",
    "xenon_writes_open": "1",
    "xenon_writes_waiting": "1",
    "xenon_acknowledgements_needed": "1",
    "xenon_acknowledging_replicas": "0",
    "xenon_margin_losses": "0",
    'xenon_margin_reason{reason="silent",node="b:1"}': "1",
    "xenon_writes_away_estimate_seconds": "1.7",
    "xenon_replication_lag_seconds": undefined,
  };
  for (const [name, value] of Object.entries(wanted)) assert.equal(told.get(name), value, name);
});

Deno.test("a follower reports its leader, its lag, and why it is ineligible", () => {
  const reasons = [{ name: "transactions_uncertain" }, { name: "server_unfit" }];
  const told = shown({
    unfit: { sentence: "", reasons },
    troubles: [{ name: "disk_nearly_full", sentence: "a" }, {
      name: "disk_nearly_full",
      sentence: "b",
    }],
    mysql: { ...mysql, secondsBehind: "12" } as ReleasedStatus["mysql"],
    pause: { number: 1, leftMs: 60_000, until: "", reason: "" },
  }, { role: "follower", server, leader: { writable: true } });
  const wanted = {
    "xenon_primary": "0",
    "xenon_leader_known": "1",
    'xenon_leader_info{leader="a:1"}': "1",
    "xenon_writes_open": "1",
    "xenon_margin_losses": undefined,
    "xenon_pause_left_seconds": "60",
    'xenon_unfit{reason="transactions_uncertain"}': "1",
    'xenon_unfit{reason="server_unfit"}': "1",
    'xenon_trouble{trouble="disk_nearly_full"}': "1",
    [`xenon_trouble_info{trouble="disk_nearly_full",title="${titleOf("disk_nearly_full")}"}`]: "1",
    "xenon_replication_lag_seconds": "12",
    'xenon_mysql_health{health="alive"}': "1",
  };
  for (const [name, value] of Object.entries(wanted)) assert.equal(told.get(name), value, name);
});

Deno.test("a missing leader is reported, and a witness has no server metrics", () => {
  const told = shown(
    { role: "WITNESS", leader: "", cluster: null },
    { role: "follower", leader: null, server },
  );
  assert.equal(told.get("xenon_leader_known"), "0");
  assert.equal(told.get("xenon_writes_open"), "0");
  assert.deepEqual([...told.keys()].filter((name) => /mysql|replication|info\{l/.test(name)), []);
});

Deno.test("every member of a standby says so, and its leader reports the channel", () => {
  const failed = {
    source: "old:3306",
    state: "failed",
    lagSeconds: 7,
    error: "",
    last: null,
  } as const;
  const names = ["xenon_standby", "xenon_upstream_replicating", "xenon_upstream_lag_seconds"];
  const values = [failed, null].map((channel) => {
    const samples = shown({ upstream: { cluster: null, addresses: ["old:3306"], channel } }, {
      server,
    });
    return names.map((name) => samples.get(name));
  });
  assert.deepEqual(values, [["1", "0", "7"], ["1", undefined, undefined]]);
});
