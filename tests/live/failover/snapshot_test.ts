/** Voters that were reverted to a snapshot, with their agent's state, and forgot what they acknowledged. */
import assert from "node:assert/strict";
import type { Lab } from "../../../lab/lab.ts";
import type { LabNode } from "../../../lab/lab_node.ts";
import { lastOf, parse } from "../../../mysql/gtid.ts";
import { describeResult, run, succeeded } from "../../../lib/process.ts";
import { startSandbox } from "../../../lab/sandbox.ts";
import { openAgents, statusLines } from "../support/agents_lab.ts";
import {
  countRows,
  patienceMs,
  primaryOf,
  rolesOf,
  sql,
  until,
  untilStatus,
  write,
  xenon,
} from "../replication/holds_lab.ts";
import { assertSafe, assertSameData } from "../support/safety.ts";

Deno.test("reverted voters elect no primary without the writes that they forgot", async (test) => {
  await using lab = await openAgents(patienceMs);
  const passed = await test.step("the former primary is elected again", async () => {
    const { a, b, c, rows } = await revert(lab);
    await Promise.all([b, c].map((node) => node.startAgent()));
    assertSafe(await countRows(await primaryOf(lab)) === rows, "acknowledged rows were lost");
    assert.ok(await lab.waitHealthy(patienceMs), await statusLines(lab));
    await assertSameData([a, b, c]);
  });
  if (!passed) return;

  await test.step("the record outlives its server and agent, and a forced failover names the loss", async () => {
    const { a, b, c, rows, lost } = await revert(lab);
    await xenon(lab, a, "mysql", "shutdown", "--force");
    await a.end();
    await a.startAgent();
    await untilStatus(lab, a, /an operator stopped MySQL/);
    await Promise.all([b, c].map((node) => node.startAgent()));
    await untilStatus(lab, c, new RegExp(`lacks ${lost}, which the former primary committed`));
    await a.end();
    const words = ["cluster", "failover", "--to", c.id];
    assert.match((await lab.xenon(c, words)).stderrTail, new RegExp(`lacks ${lost}`));
    assertSafe(await lab.leader() === null, "a primary was elected without acknowledged rows");
    const cluster = (await c.status())?.cluster ?? "";
    await xenon(lab, c, ...words, "--allow-data-loss", "--cluster", cluster);
    assert.equal(await countRows(c), rows - 20);
  });
});

Deno.test("the only server with acknowledged writes is neither rewound nor told to rebuild", async () => {
  const edit = (config: string) => config.replace("[raft]", '[raft]\nrejoin = "rebuild"');
  await using lab = await openAgents(patienceMs, { edit });
  const { a, b, c, rows, lost } = await revert(lab);
  await a.end();
  await Promise.all([b, c].map((node) => node.startAgent()));
  await primaryOf(lab);
  await a.startAgent();
  await untilStatus(
    lab,
    a,
    new RegExp(`only this server has ${lost}, which clients saw committed`),
  );
  const why = await lab.xenon(a, ["why"]);
  assert.doesNotMatch(`${(await a.status())?.sentence} ${why.stdoutTail}`, /rebuildme/);
  const rebuild = await lab.xenon(a, ["mysql", "rebuildme"]);
  assert.match(rebuild.stdoutTail + rebuild.stderrTail, /would remove the only copy/);
  assertSafe(await countRows(a) === rows, "acknowledged rows were lost");
});

/** C is off, B alone acknowledges 20 rows and is reverted. Both servers run again, and their agents do not. */
async function revert(lab: Lab) {
  const [a, b, c] = await rolesOf(lab);
  await assertSameData([a, b, c]);
  const meta = (node: LabNode) => `${lab.directory}/meta${lab.nodes.indexOf(node) + 1}`;
  const directories = [b.sandbox.dataDirectory, meta(b)];
  await b.end();
  for (const directory of directories) await copy(directory, `${directory}.snapshot`);
  await b.startAgent();
  assert.ok(await lab.waitHealthy(patienceMs), await statusLines(lab));
  assert.equal(await primaryOf(lab), a);
  await c.end();
  const before = await executedNumber(a);
  await write(a, 20);
  const rows = await countRows(a);
  const uuid = (await a.status())?.mysql.serverUuid;
  const last = await executedNumber(a);
  assert.ok(last - before === 20);
  await until(lab, "the record is on disk", async () => {
    const state = await Deno.readTextFile(`${meta(a)}/state.json`);
    return state.includes(`${uuid}:1-${last}`);
  });
  await b.end();
  for (const directory of directories) {
    await Deno.remove(directory, { recursive: true });
    await Deno.rename(`${directory}.snapshot`, directory);
  }
  await Promise.all([b, c].map(({ sandbox }) => startSandbox(sandbox, { deadlineMs: patienceMs })));
  await until(lab, "the lease ends", async () => (await a.status())?.role !== "LEADER");
  return { a, b, c, rows, lost: `${uuid}:${before + 1}-${last}` };
}

/** The number of the last transaction that this server wrote itself. */
async function executedNumber(node: LabNode): Promise<number> {
  const [row] = await sql(node, "SELECT @@server_uuid AS uuid, @@GLOBAL.gtid_executed AS gtids");
  return Number(lastOf(parse(String(row?.["gtids"])), String(row?.["uuid"])));
}

async function copy(from: string, to: string): Promise<void> {
  const result = await run(["cp", "-a", from, to], { deadlineMs: patienceMs });
  assert.ok(succeeded(result), describeResult(result));
}
