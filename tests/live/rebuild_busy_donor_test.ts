/** MySQL serves one clone at a time, so a rebuild can meet a backup on its donor. */
import assert from "node:assert/strict";
import { poll } from "../../lab/lab.ts";
import { describeResult, succeeded } from "../../lib/process.ts";
import { openAgents, statusLines } from "./agents_lab.ts";
import { assertSameData } from "./safety.ts";

const timeoutMs = 120_000;
const limit = { deadlineMs: timeoutMs };

Deno.test("a rebuild waits until its donor has finished another clone", async () => {
  await using lab = await openAgents(timeoutMs);
  const donor = await lab.waitForLeader(timeoutMs);
  const replica = lab.nodes.find((node) => node !== donor);
  assert.ok(donor && replica);
  await using admin = await donor.root(timeoutMs);
  await using other = await donor.root(timeoutMs);
  await admin.query("INSTALL PLUGIN clone SONAME 'mysql_clone.so'", limit);
  const slowly =
    "clone_max_data_bandwidth = 1, clone_max_concurrency = 1, clone_buffer_size = 1048576";
  await admin.query(`SET GLOBAL ${slowly}`, limit);
  const sql = `CLONE LOCAL DATA DIRECTORY = '${donor.sandbox.dataDirectory}.clone'`;
  const otherClone = Promise.allSettled([other.query(sql, limit)]);

  const rebuild = lab.xenon(replica, ["mysql", "rebuildme", "--from", donor.id], limit);
  const waited = await poll(timeoutMs / 2, async () => {
    return (await Deno.readTextFile(replica.logPath)).includes("Waiting for another clone") || null;
  });
  await admin.query(`KILL QUERY ${other.id}`, limit);
  await otherClone;
  const result = await rebuild;
  assert.ok(waited && succeeded(result), `${describeResult(result)}\n${result.stdoutTail}`);
  assert.ok(await lab.waitHealthy(timeoutMs), await statusLines(lab));
  await assertSameData(lab.nodes);
});
