import assert from "node:assert/strict";
import type { NodeStatus } from "../../agent/base/schemas/status.ts";
import type { StatusResult } from "../../agent/shared/cluster/gather.ts";
import { guideNodes, statusOf } from "../../tests/fakes/cluster.ts";
import { nodeLines } from "./brief.ts";

const [replica = "", , primary = ""] = guideNodes;

function lineOf(status: NodeStatus, source: StatusResult): string {
  const nodes = [source, { id: replica, ok: status } as const];
  return nodeLines({ nodes, view: status }, 200).find((line) =>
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
