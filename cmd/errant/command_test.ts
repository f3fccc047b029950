import assert from "node:assert/strict";
import { createFakeCluster, guideNodes, statusOf } from "../../tests/fakes/cluster.ts";
import { contextOf, runLine } from "../../tests/fakes/commands.ts";
import { exitCodes } from "../exit.ts";

Deno.test("errant rebuild refuses a replica that has unlogged writes", async () => {
  const [, replica] = guideNodes;
  const warnings = [{ name: "unlogged_writes", message: "" }];
  const cluster = createFakeCluster(Object.fromEntries(guideNodes.map((id) => [
    id,
    { kind: "up", status: statusOf(id, id === replica ? { warnings } : {}) } as const,
  ])));
  const { code, stderr } = await runLine(`errant rebuild ${replica}`, contextOf(cluster));
  assert.equal(code, exitCodes.failed);
  assert.match(stderr, /in no binary log.*rebuildme --force/);
  assert.deepEqual(cluster.calls.filter(({ method }) => !method.endsWith(".status")), []);
});
