/** No member is promoted that lacks the rows of a dump which the primary has not logged. */
import assert from "node:assert/strict";
import {
  advised,
  assertHasDump,
  crash,
  hasUnlogged,
  loadDump,
  refusal,
  startWithDump,
} from "../support/unlogged.ts";

Deno.test("only a server with the unlogged rows becomes the primary", async () => {
  await using cluster = await startWithDump();
  const { primary, replicas: [first, second] } = await cluster.roles();
  assert.ok(first && second);
  await loadDump(primary);
  // --force accepts the missing tables, but not the loss of their rows.
  assert.match(await refusal(primary, "cluster", "switchover", "--force"), /no binary log/);
  assert.match(await refusal(first, "raft", "trytoleader"), /no binary log/);

  assert.equal(await crash(cluster, primary), primary);
  await assertHasDump(primary);

  const { fix = "" } = await advised(cluster, second, "unlogged_missing", first);
  const command = fix.split(" ").slice(1);
  assert.match(await refusal(first, ...command, `--from=${second.id}`), /no binary log/);
  await first.xenonOk(...command);
  assert.equal(await crash(cluster, primary), first);
  await assertHasDump(first);

  await primary.waitForStatus(({ mysql }) => mysql.applierRunning);
  await second.xenonOk(...command);
  await assertHasDump(second);
  await cluster.waitHealthy();
  for (const node of cluster.nodes) await cluster.waitFor(async () => !await hasUnlogged(node));
  await first.xenonOk("cluster", "switchover", "--to", second.id);
});
