import assert from "node:assert/strict";
import type { AuditEvent } from "./audit_log.ts";
import { auditHooks } from "./audited_calls.ts";

Deno.test("a slow change is audited at its start, and again only if it fails", () => {
  const audited: AuditEvent[] = [];
  const { onCall } = auditHooks({
    change: (event) => Promise.resolve(void audited.push(event)),
    deny() {},
  });
  const finish = (method: string, params: unknown, error: string | null) => {
    const call = { id: 1, method, params, sealed: false, from: null, cluster: null };
    onCall({ call, remote: "10.0.0.1", peerName: null, error });
  };
  finish("cluster.add", { nodes: ["b:1"], run: true }, null);
  finish("run.follow", { method: "cluster.add", run: "x", seen: 0 }, null);
  finish("run.follow", { method: "cluster.add", run: "x", seen: 0 }, "b:1 is down");
  finish("run.follow", { method: "copy.size", run: "y", seen: 0 }, "MySQL is down");
  assert.deepEqual(audited.map(({ action, details, error }) => [action, details, error]), [
    ["cluster.add", '{"nodes":["b:1"]}', null],
    ["cluster.add", "after its start", "b:1 is down"],
  ]);
});
