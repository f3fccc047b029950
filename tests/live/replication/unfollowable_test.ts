/** Replicas that need binary logs which a possible primary has purged. */
import assert from "node:assert/strict";
import type { LabNode } from "../../../lab/lab_node.ts";
import { openAgents } from "../support/agents_lab.ts";
import {
  countRows,
  patienceMs,
  primaryOf,
  rolesOf,
  sql,
  until,
  untilStatus,
  write,
} from "./holds_lab.ts";
import { assertSafe, assertSameData } from "../support/safety.ts";

Deno.test("the failure tolerance counts a replica that could not follow the next primary", async () => {
  await using lab = await openAgents(patienceMs);
  const [a, b, c] = await rolesOf(lab);
  await sql(c, "STOP REPLICA IO_THREAD");
  await write(a, 20);
  await assertSameData([a, b]);
  await purge(b);
  await untilStatus(
    lab,
    a,
    new RegExp(`${c.id} could not replicate from ${b.id} after a failover`),
  );
  assert.equal((await a.status())?.margin.losses, 0);

  await a.end();
  await sql(c, "START REPLICA IO_THREAD");
  await untilStatus(lab, b, new RegExp(`${c.id} can never get .* rebuildme --from=${b.id}`));
  assert.doesNotMatch((await b.status())?.sentence ?? "", /dump/);
});

Deno.test("a winner that too few can follow yields to a member with a longer binary log", async () => {
  await using lab = await openAgents(patienceMs, { voters: 5 });
  const a = await primaryOf(lab);
  const [short, long, ...behind] = lab.nodes.filter((node) => node !== a);
  assert.ok(short !== undefined && long !== undefined);
  for (const node of behind) await node.end();
  await write(a, 20);
  const rows = await countRows(a);
  await assertSameData([a, short, long]);
  await purge(short);
  await long.end();
  await a.end();
  await Promise.all(behind.map((node) => node.startAgent()));
  await until(lab, "it wins", async () => (await short.status())?.role === "LEADER");
  await long.startAgent();
  assert.equal(await primaryOf(lab), long);
  assertSafe(await countRows(long) === rows, "acknowledged rows were lost");
  await write(long, 5);
  await assertSameData([long, ...behind]);
});

/** Has the same effect as binary log expiry. */
async function purge(node: LabNode): Promise<void> {
  const logs = await sql(node, "FLUSH LOCAL BINARY LOGS", "SHOW BINARY LOGS");
  await sql(node, `PURGE BINARY LOGS TO '${logs.at(-1)?.["Log_name"]}'`);
}
