import assert from "node:assert/strict";
import { fakeStatus } from "../../../../tests/fakes/status.ts";
import { endpointsOf, type ShownNode } from "./endpoints.ts";
import { decodeNodeStatus, type NodeStatus } from "../../../schemas/status.ts";
import { redactStatus } from "../../../diagnosis/cluster/public_status.ts";
import { encodeKeys } from "../../../schemas/released_keys.ts";

const leader = { leader: "10.0.0.1:8801", mysql: "10.0.0.1:3306", term: 7 };
const followed = statusOf({});
const stopped = statusOf({ receiverRunning: false });

Deno.test("each endpoint returns a status code for load balancers and a reason for people", () => {
  const noReplica = (role: string) => ({
    ok: false,
    because: `this node is ${role} and not a healthy replica`,
  });
  const cases: readonly (readonly [Partial<ShownNode>, string, number, unknown])[] = [
    [{}, "/status", 200, encodeKeys(redactStatus(followed))],
    [{ leader: () => leader }, "/leader", 200, leader],
    [{}, "/leader", 503, { because: "no leader is known" }],
    [{ isWritable: () => true }, "/primary", 200, { ok: true }],
    [{}, "/primary", 503, { ok: false, because: "this node is not a writable primary" }],
    [{}, "/replica", 200, { ok: true }],
    [{ status: () => stopped }, "/replica", 503, noReplica("FOLLOWER")],
    [{ status: () => ({ ...followed, role: "IDLE" }) }, "/replica", 503, noReplica("IDLE")],
    [{ status: () => ({ ...followed, role: "IDLE", idle: [followed.id] }) }, "/replica", 200, {
      ok: true,
    }],
    [{ status: () => stopped }, "/health", 200, { ok: true }],
  ];
  for (const [node, path, status, body] of cases) {
    const shown = { status: () => followed, leader: () => null, isWritable: () => false, ...node };
    const page = endpointsOf(shown, () => "").get(path)?.();
    assert.deepEqual([page?.status, page?.contentType], [status, "application/json"], path);
    assert.deepEqual(JSON.parse(page?.text ?? ""), body);
  }
});

Deno.test("/metrics has the content type that Prometheus expects", () => {
  const shown = { status: () => followed, leader: () => null, isWritable: () => false };
  assert.deepEqual(endpointsOf(shown, () => "xenon_term 7\n").get("/metrics")?.(), {
    status: 200,
    contentType: "text/plain; version=0.0.4; charset=utf-8",
    text: "xenon_term 7\n",
  });
});

function statusOf(mysql: Partial<NodeStatus["mysql"]>): NodeStatus {
  const decoded = decodeNodeStatus(fakeStatus("10.0.0.2:8801", mysql));
  assert.ok(decoded.kind === "decoded");
  return decoded.status;
}
