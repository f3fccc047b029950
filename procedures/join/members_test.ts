import assert from "node:assert/strict";
import type { NodeInfo } from "../../agent/schemas/cluster.ts";
import { Refusal } from "../../agent/transport/rpc/agents.ts";
import { createFakeCluster, guideNodes, statusOf } from "../../tests/fakes/cluster.ts";
import { nodeInfoOf } from "../../tests/fakes/node_info.ts";
import { checkMembers, settledByCopy } from "./members.ts";

const [local = "", , leader = ""] = guideNodes;
const server = { uuid: "a", serverId: 1, version: "8.4.0", dataFolder: "", lowerCaseTableNames: 0 };

/** The reasons against a host whose server differs from the primary's only in `changes`. */
async function beforeCopy(changes: Partial<NonNullable<NodeInfo["server"]>>): Promise<string> {
  const up = (id: string, own: typeof changes) => {
    const info = nodeInfoOf(id, { server: { ...server, ...own } });
    const answers = { "node.introduce": info, "node.visit": { sights: [] } };
    return { kind: "up", status: statusOf(id), answers } as const;
  };
  const { call } = createFakeCluster({ [local]: up(local, changes), [leader]: up(leader, {}) });
  const view = statusOf(leader);
  const host = { cluster: { local, call }, limits: { callMs: 1_000 } };
  try {
    await checkMembers(host, { nodes: [{ id: leader, ok: view }], view }, settledByCopy);
    return "";
  } catch (error) {
    if (error instanceof Refusal) return error.details.join();
    throw error;
  }
}

Deno.test("before a copy, only the conflicts that it leaves are refused", async () => {
  assert.match(await beforeCopy({}), /both have server_id/);
  assert.match(await beforeCopy({ serverId: 2, version: "5.7.44" }), /cannot replicate/);
  assert.equal(await beforeCopy({ serverId: 2, lowerCaseTableNames: 1 }), "");
});
