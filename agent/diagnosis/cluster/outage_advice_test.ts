import assert from "node:assert/strict";
import { guideNodes, statusOf } from "../../../tests/fakes/cluster.ts";
import type { NodeStatus } from "../../schemas/status.ts";
import type { StatusResult } from "./gather.ts";
import { outageAdvice } from "./outage_advice.ts";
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

const stateless = { ineligible: { message: "", reasons: [{ name: "state_file_new" }] } };
const errant = ",84030605-66aa-11e6-9465-52540e7fd51d:1";

/** A replica without a leader, which has these transactions of the last primary. */
function replica(id: string, range: string, changes: Partial<NodeStatus> = {}): NodeStatus {
  const { cluster, mysql } = statusOf(id);
  const executed = `${cluster}:1-182,${mysql.serverUuid}:${range}`;
  const server = { ...mysql, executed, received: "", receiverRunning: false };
  return statusOf(id, { leader: "", mysql: server, ...changes });
}

function receiving(status: NodeStatus): NodeStatus {
  return { ...status, mysql: { ...status.mysql, receiverRunning: true } };
}

/** The advice while the primary's agent is down, as lines of "node name message". */
function adviceWithoutPrimary(view: NodeStatus, ...others: NodeStatus[]): string {
  const nodes: StatusResult[] = [
    ...[view, ...others].map((ok) => ({ id: ok.id, ok })),
    { id: leader, failed: { kind: "refused", message: "connection refused" } },
  ];
  return outageAdvice({ nodes, view }, { name: "leader_missing" })
    .map(({ node, name, message }) => `${node} ${name} ${message}`).join("\n");
}

Deno.test("a new cluster is not advised on a server that lacks another's writes", () => {
  const complete = replica(first, "1-9");
  assert.match(adviceWithoutPrimary(complete, replica(second, "1-10", stateless)), /--alone/);
  const advice = adviceWithoutPrimary(complete, replica(second, `1-5${errant}`, stateless));
  assert.doesNotMatch(advice, /--alone/);
  assert.match(advice, RegExp(`only ${second} has.*--to ${first} --allow-data-loss`));
});

Deno.test("servers without state files that differ both ways are not called empty", () => {
  const servers = [replica(first, "1-9", stateless), replica(second, `1-5${errant}`, stateless)];
  const advice = adviceWithoutPrimary(servers[0]!, servers[1]!);
  assert.match(advice, RegExp(`only ${second} has.*add ${first} --alone\\n.*only ${first} has`));
});

Deno.test("a primary with the only copy is advised before a new cluster, whose loss is named", () => {
  const members = [first, leader];
  const reduced = { leader, term: 182, k: 0, servers: members, since: 0 };
  const stale = replica(first, "1-5", { ...stateless, members, voters: members, reduced });
  const [holder = "", last = ""] = adviceWithoutPrimary(stale).split("\n");
  assert.match(holder, RegExp(`^${leader} writes_elsewhere bring this member back`));
  assert.match(last, /ALL WRITES SINCE.*--alone/);
  assert.equal(adviceWithoutPrimary(receiving(stale)), holder);
});

Deno.test("a new cluster is not advised while a replica receives from the primary", () => {
  const behind = receiving(replica(first, "1-5"));
  const election = { ...behind.election!, lastLeader: { id: leader, term: 182 } };
  const view = { ...behind, election };
  assert.doesNotMatch(adviceWithoutPrimary(view, replica(second, "1-9", stateless)), /--alone/);
});
