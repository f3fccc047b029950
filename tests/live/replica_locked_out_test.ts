/**
 * MySQL blocks all logins while an account change waits for its acknowledgement. Replicas that must
 * reconnect at that moment deadlock with it, and only a failover resolves that.
 */
import assert from "node:assert/strict";
import { poll } from "../../lab/lab.ts";
import { connectAsRoot } from "../../lab/sandbox.ts";
import { openAgents, statusLines } from "./agents_lab.ts";

const patienceMs = 60_000;
const limits = { deadlineMs: patienceMs } as const;
const count = "SELECT COUNT(*) AS n FROM mysql.user WHERE User = 'late'";

Deno.test("replicas that disconnect during a CREATE USER cause a failover", async () => {
  await using lab = await openAgents(patienceMs);
  const former = await lab.leader();
  assert.ok(former !== null);
  await using root = await connectAsRoot(former.sandbox, patienceMs);
  const replicas = lab.nodes.filter((node) => node !== former);
  for (const { sandbox } of replicas) {
    await using replica = await connectAsRoot(sandbox, patienceMs);
    await replica.query("STOP REPLICA IO_THREAD", limits);
  }
  await using watcher = await connectAsRoot(former.sandbox, patienceMs);
  const created = root.query("CREATE USER late IDENTIFIED BY 'Wait for 1'", limits)
    .then(() => true, () => false);
  const waits = await poll(patienceMs, async () => {
    const [row] = await watcher.query("SELECT @@GLOBAL.gtid_owned AS owned", limits);
    return row?.["owned"] ? true : null;
  });
  assert.ok(waits);
  await Promise.all(replicas.map((node) => lab.xenon(node, ["mysql", "release"])));
  const acknowledged = await created;
  const leader = acknowledged ? await lab.leader() : await lab.waitForLeader(patienceMs, [former]);
  assert.ok(leader !== null, await statusLines(lab));
  await using open = await connectAsRoot(leader.sandbox, patienceMs);
  const [row] = await open.query(count, limits);
  assert.equal(Number(row?.["n"]), acknowledged ? 1 : 0);
  await open.query("CREATE USER late_again IDENTIFIED BY 'Wait for 2'", limits);
});
