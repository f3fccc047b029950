/** Log files that are deleted while the server uses them. */
import assert from "node:assert/strict";
import type { Advice } from "../../../agent/diagnosis/cluster/advice.ts";
import { canAcknowledge } from "../../../agent/diagnosis/cluster/conditions.ts";
import type { Loss } from "../../../agent/diagnosis/cluster/prediction.ts";
import { existsSync } from "node:fs";
import { dirname } from "node:path";
import type { ClusterNode } from "../../../sandbox/cluster_node.ts";
import { decodeKeys } from "../../../agent/schemas/released_keys.ts";
import { restartServer, type Steps, why } from "./steps.ts";

const reconnect = ["STOP REPLICA IO_THREAD", "START REPLICA IO_THREAD"];

export const deletedLogSteps: Steps = {
  async "binlog_missing on the primary causes a switchover"({ cluster, primary, follow }) {
    const kills = cluster.serverKills();
    await cluster.startWorkload().waitForWrites();
    for (const path of await logsOf(primary)) Deno.removeSync(path);
    await cluster.waitForPrimary({ except: primary });
    // A former primary begins a new file by itself, so only the entry in the index remains.
    await follow(primary, "binlog_index_stale");
    const { lastChange } = await why(primary);
    assert.equal(lastChange.cause.automatic, true);
    assert.match(lastChange.cause.sentence, /was deleted/);
    await cluster.assertNothingLost();
    assert.equal(cluster.serverKills(), kills);
    await restartServer(primary);
  },
  async "binlog_missing during a pause"({ cluster, primary, replicas, follow, write }) {
    await primary.xenonOk("cluster", "pause");
    for (const path of await logsOf(primary)) Deno.removeSync(path);
    await primary.waitForStatus(({ margin }) => margin.losses === 0);
    await follow(primary, "binlog_missing");
    for (const node of replicas) await node.sql(...reconnect);
    await write();
    assert.equal(await cluster.waitHealthy(), primary);
    await primary.xenonOk("cluster", "resume");
  },
  async binlog_index_stale({ primary, follow }) {
    await primary.sql("FLUSH BINARY LOGS", "FLUSH BINARY LOGS");
    Deno.removeSync((await logsOf(primary))[0] ?? "");
    await follow(primary, "binlog_index_stale");
  },
  async "an emptied binary log"({ replica, follow }) {
    Deno.truncateSync((await logsOf(replica)).at(-1) ?? "");
    await follow(replica, "binlog_missing");
  },
  async "a deleted index on the primary"({ cluster, primary }) {
    const index = await deleteLogsAndIndex(primary);
    await cluster.waitForPrimary({ except: primary });
    // The rotation of a former primary creates a new index.
    await cluster.waitFor(() => existsSync(index));
    await restartServer(primary);
  },
  async "a deleted index on a replica"({ replica, advised, follow }) {
    await deleteLogsAndIndex(replica);
    await advised(replica, "binlog_missing");
    await assert.rejects(replica.xenonOk("switchover", "--to", replica.id), /was deleted/);
    await replica.waitForStatus((status) => canAcknowledge(decodeKeys(status)));
    const { losses } = await why(replica);
    assert.ok(losses.some(({ dependsOn }: Loss) => dependsOn?.includes(replica.id)));
    assert.match((await follow(replica, "binlog_missing")).fix ?? "", /rebuildme/);
  },
  async "the replicas reconnect before a switchover"({ cluster, primary, replicas, follow }) {
    await cluster.startWorkload().waitForWrites();
    for (const path of await logsOf(primary)) Deno.removeSync(path);
    await Promise.all(replicas.map((node) => node.sql(...reconnect)));
    await cluster.waitForPrimary({ except: primary });
    // A former primary that was killed cannot start without its files, and needs a rebuild.
    const isFinal = ({ node, name, fix }: Advice) =>
      node === primary.id && (name === "binlog_index_stale" || name === "binlog_missing" && fix);
    const { name } = await cluster.waitFor<Advice>(async () =>
      (await why(primary)).advice.find(isFinal)
    );
    await follow(primary, name);
    await cluster.assertNothingLost();
  },
};

/** Returns the path of the index. */
async function deleteLogsAndIndex(node: ClusterNode): Promise<string> {
  const [row] = await node.sql("SELECT @@log_bin_index AS path");
  const index = String(row?.path);
  for (const path of [...await logsOf(node), index]) Deno.removeSync(path);
  return index;
}

async function logsOf(node: ClusterNode): Promise<readonly string[]> {
  const [row] = await node.sql("SELECT @@log_bin_basename AS base");
  return (await node.sql("SHOW BINARY LOGS")).map((log) =>
    `${dirname(String(row?.base))}/${log.Log_name}`
  );
}
