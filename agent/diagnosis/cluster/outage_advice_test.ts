import assert from "node:assert/strict";
import { guideNodes, statusOf } from "../../../tests/fakes/cluster.ts";
import { assessWithAdvice } from "./assessment.ts";

const [first = "", second = "", leader = ""] = guideNodes;

/** Whether a forced failover is advised while both replicas' servers are down. */
function advisesForce(starting: readonly string[]): boolean {
  const replicas = [first, second].map((id) => {
    const status = statusOf(id);
    const mysqld = { ...status.mysqld, ...starting.includes(id) && { starting: true } };
    return { ...status, mysql: { ...status.mysql, state: "DEAD" as const }, mysqld };
  });
  const { mysql } = statusOf(leader);
  const view = statusOf(leader, {
    mysql: { ...mysql, semiSync: { ...mysql.semiSync, clients: 0 } },
  });
  const nodes = [...replicas, view].map((ok) => ({ id: ok.id, ok }));
  return assessWithAdvice({ nodes, view }).advice.some(({ fix }) =>
    fix?.includes("--allow-data-loss")
  );
}

Deno.test("a forced failover is not advised if it would only evict starting servers", () => {
  assert.equal(advisesForce([]), true);
  assert.equal(advisesForce([first, second]), false);
});
