import assert from "node:assert/strict";
import type { NodeStatus } from "../../agent/schemas/status.ts";
import { createFakeCluster, guideNodes, statusOf } from "../../tests/fakes/cluster.ts";
import { contextOf } from "../../tests/fakes/commands.ts";
import { createFakeScreen } from "../../tests/fakes/screen.ts";
import { checkPrimaryDisk, connectToPrimary, throttled, whileAnyLags } from "./primary.ts";

const [replica = "", , primary = ""] = guideNodes;

/** The third member is unreachable. Any wait fails. */
function writingWith(changes: Readonly<Record<string, Partial<NodeStatus>>>) {
  const up = (id: string) => ({ kind: "up", status: statusOf(id, changes[id]) } as const);
  const cluster = createFakeCluster({ [replica]: up(replica), [primary]: up(primary) });
  const context = contextOf(cluster, {
    sleep: () => Promise.reject(new Error("it waits")),
    readText: () => Promise.resolve(`[server]\nendpoint = "${replica}"`),
  });
  const { signal } = new AbortController();
  return [{ ...context, screen: createFakeScreen(), signal }, cluster] as const;
}

Deno.test("an undo waits for a lagging replica, unless that is delayed or stopped", async () => {
  const pace = (status: Partial<NodeStatus>) =>
    throttled(...writingWith({ [replica]: status }), whileAnyLags)("Restoring");
  const mysql = { ...statusOf(replica).mysql, applierRunning: true, secondsBehind: "60" };
  await assert.rejects(pace({ mysql }), /it waits/);
  await pace({ mysql: { ...mysql, applierRunning: false } });
  const disabled = { message: "", reasons: [{ name: "disabled" }] };
  await assert.rejects(pace({ mysql, ineligible: disabled }), /it waits/);
  await pace({ mysql: { ...mysql, delaySeconds: 3_600 }, ineligible: disabled });
});

Deno.test("only the primary's full disk stops the temporary tables", async () => {
  const full = { warnings: [{ name: "disk_nearly_full", message: "" }] };
  await checkPrimaryDisk(...writingWith({ [replica]: full }));
  await assert.rejects(checkPrimaryDisk(...writingWith({ [primary]: full })), /too full/);
});

Deno.test("the primary of a read-only or standby cluster is refused before any change", async () => {
  const mysql = { ...statusOf(primary).mysql, option: "READONLY" } as const;
  const [context, cluster] = writingWith({ [primary]: { mysql } });
  await using resources = new AsyncDisposableStack();
  await assert.rejects(connectToPrimary(context, cluster, resources, 1), {
    message: /accepts no writes/,
    next: /standby cluster/,
  });
  assert.deepEqual(cluster.calls.filter(({ method }) => method !== "node.status"), []);
});
