/**
 * After a power loss, a replica's tables contain everything in its binary log, even if its option
 * file relaxes durability.
 */
import assert from "node:assert/strict";
import { poll } from "../../../lab/lab.ts";
import { tableName } from "../../../lab/workload.ts";
import { testWithHosts } from "../support/hosts.ts";
import { whyNoBreaking } from "../support/hosts_disk.ts";
import { HostsLab } from "../support/hosts_lab.ts";
import type { HostNode } from "../support/hosts_lab_node.ts";
import { assertSameData } from "../support/safety.ts";

const patienceMs = 90_000;
const statementMs = 10_000;
/** InnoDB flushes once a second anyway, so a crash could lose only the last writes. */
const writingMs = 2_500;
const syncs = [1, 1000];

await testWithHosts("no row is missing after a replica's host loses power", async () => {
  await using lab = await HostsLab.open(3, {
    serverLines: ["innodb_flush_log_at_trx_commit=2"],
  });
  for (const syncBinlog of syncs) {
    assert.ok(await lab.whole(patienceMs), await lab.sentences());
    const leader = await lab.leader(patienceMs);
    const follower = lab.nodes.find((node) => node !== leader);
    assert.ok(follower);
    await using root = await follower.root(statementMs);
    await root.query(`SET GLOBAL sync_binlog=${syncBinlog}`, { deadlineMs: statementMs });
    await write(leader);
    await follower.losePower();
    await follower.returnPower();
    assert.ok(await lab.whole(patienceMs), await lab.sentences());
    const same = await poll(patienceMs, async () => {
      // Once the GTID sets are equal, compare the rows.
      return await follower.executed() === await leader.executed() || null;
    });
    assert.ok(same, await lab.sentences());
    await assertSameData([leader, follower]);
  }
}, await whyNoBreaking());

async function write(leader: HostNode): Promise<void> {
  await using root = await leader.root(statementMs);
  const endsAt = performance.now() + writingMs;
  const sql = `INSERT INTO ${tableName} (number) ` +
    `SELECT COALESCE(MAX(number), 0) + 1 FROM ${tableName}`;
  while (performance.now() < endsAt) await root.query(sql, { deadlineMs: statementMs });
}
