import assert from "node:assert/strict";
import type { NodeStatus } from "../../agent/base/schemas/status.ts";
import type { NodeAnswer } from "../../agent/features/cluster/gather.ts";
import { guideNodes, statusOf } from "../../tests/fakes/cluster.ts";
import { nodeLines } from "./brief.ts";

const [replica = "", , primary = ""] = guideNodes;

function lineOf(status: NodeStatus, source: NodeAnswer): string {
  const nodes = [source, { kind: "answered", id: replica, status } as const];
  return nodeLines({ nodes, view: status }, 200).find((line) =>
    line.includes(`FOLLOWER  ${replica}`)
  ) ?? "";
}

Deno.test("a replica is shown as caught up only with recent data and a reachable primary", () => {
  const status = statusOf(replica);
  const up = { kind: "answered", id: primary, status: statusOf(primary) } as const;
  assert.match(lineOf(status, up), /caught up$/);
  assert.match(
    lineOf(status, { kind: "missing", id: primary, because: "no answer" }),
    /lag unknown$/,
  );
  assert.match(lineOf({ ...status, ageMs: 30_000 }, up), /lag unknown, seen 30 s ago$/);
  assert.match(
    lineOf({ ...status, mysql: { ...status.mysql, secondsBehind: "" } }, up),
    /lag unknown$/,
  );
});
