import assert from "node:assert/strict";
import type { NodeStatus } from "../../agent/schemas/status.ts";
import type { StatusResult } from "../../agent/diagnosis/cluster/gather.ts";
import { guideNodes, statusOf } from "../../tests/fakes/cluster.ts";
import { overviewLines } from "./brief.ts";

const [replica = "", , primary = ""] = guideNodes;

function lineOf(status: NodeStatus, source: StatusResult): string {
  const nodes = [source, { id: replica, ok: status } as const];
  return overviewLines({ nodes, view: status }, 200).find((line) =>
    line.includes(`FOLLOWER  ${replica}`)
  ) ?? "";
}

Deno.test("a replica is shown as caught up only with recent data and a reachable primary", () => {
  const status = statusOf(replica);
  const up = { id: primary, ok: statusOf(primary) } as const;
  assert.match(lineOf(status, up), /caught up$/);
  assert.match(
    lineOf(status, { id: primary, failed: { kind: "unreachable", message: "no answer" } }),
    /lag unknown$/,
  );
  assert.match(lineOf({ ...status, ageMs: 30_000 }, up), /lag unknown, seen 30 s ago$/);
  assert.match(
    lineOf({ ...status, mysql: { ...status.mysql, secondsBehind: "" } }, up),
    /lag unknown$/,
  );
});

function overviewOf(changes: (id: string) => Partial<NodeStatus>): string {
  const nodes = guideNodes.map((id) => ({ id, ok: statusOf(id, changes(id)) }));
  return overviewLines({ nodes, view: statusOf(primary, changes(primary)) }, 200).join("\n");
}

Deno.test("members that share a host are named by their addresses", () => {
  const shown = overviewOf(() => ({ names: { cluster: "", host: "laptop" } }));
  assert.ok(shown.startsWith(`${primary} is the primary`), shown);
});

Deno.test("the virtual IP is reported as lost only if one is configured", () => {
  const vip = { address: "10.0.0.100", held: false };
  assert.match(overviewOf(() => ({ vip })), /ON NO HOST/);
  assert.doesNotMatch(overviewOf(() => ({})), /Virtual IP/);
});

Deno.test("a health warning of a newer agent is shown once", () => {
  const warnings = [{ name: "future_check", message: "something new is wrong" }];
  const shown = overviewOf(() => ({ warnings, message: "something new is wrong" }));
  assert.equal(shown.match(/something new/g)?.length, 1, shown);
});

Deno.test("before its adoption, a writable server is not shown as a follower", () => {
  const status = statusOf(primary, { cluster: null, role: "FOLLOWER", leader: "" });
  const lines = overviewLines({ nodes: [{ id: primary, ok: status }], view: status }, 200).join(
    "\n",
  );
  assert.match(lines, /UNMANAGED .* writable/);
  assert.doesNotMatch(lines, /FOLLOWER|waiting for a primary/);
});
