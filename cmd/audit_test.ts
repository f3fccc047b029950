import assert from "node:assert/strict";
import { createFakeCluster, guideNodes, statusOf } from "../tests/fakes/cluster.ts";
import { createFakeEnvironment } from "../tests/fakes/environment.ts";
import type { Cluster, Services } from "./ports.ts";
import { run } from "./program.ts";

const late = guideNodes[1]!;

/** These methods of one member time out. */
async function auditWithout(...methods: readonly string[]) {
  const answers = { "audit.read": { entries: [] } };
  const agents = createFakeCluster(
    Object.fromEntries(guideNodes.map((id) => [id, { kind: "up", status: statusOf(id), answers }])),
  );
  const cluster: Cluster = {
    local: agents.local,
    call: (id, request, deadline) =>
      id === late && methods.includes(request.method)
        ? Promise.resolve({ failed: { kind: "timeout", message: "no answer" } })
        : agents.call(id, request, deadline),
  };
  const services = { openCluster: () => Promise.resolve(cluster) } as unknown as Services;
  const env = createFakeEnvironment({
    readText: () => Promise.resolve('[server]\nendpoint = "127.0.0.1:8801"\n'),
  });
  return await run(["audit"], { env, services });
}

Deno.test("audit includes a member that was late for the status", async () => {
  const { code, stderr } = await auditWithout("node.status");
  assert.deepEqual([code, stderr], [0, ""]);
});

Deno.test("audit is incomplete without a member that does not answer at all", async () => {
  const { code, stderr } = await auditWithout("node.status", "audit.read");
  assert.equal(code, 3);
  assert.match(stderr, new RegExp(`no entries from ${late}`));
});
