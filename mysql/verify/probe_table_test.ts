import assert from "node:assert/strict";
import { altered, comparedServers, orders } from "../../tests/fakes/compared_servers.ts";
import { type Probe, type ProbeResult, probeTable } from "./probe_table.ts";

/** Probes all parts of the table on b, and asserts that nothing was locked. */
async function probeAll(
  { primary, b, c }: ReturnType<typeof comparedServers>,
  { rows = b.rows.size, isSamePrimary = true, allowsAlteredTables = false } = {},
) {
  const probe: Probe = {
    own: b,
    others: [primary, c],
    primary,
    exceeds: (_, limit) => Promise.resolve(rows > limit),
    hasSamePrimary: () => Promise.resolve(isSamePrimary),
    now: () => 0,
    allowsAlteredTables,
  };
  let result: ProbeResult = await probeTable(probe, orders, null);
  while (typeof result !== "string") result = await probeTable(probe, orders, result);
  assert.deepEqual([primary, b, c].flatMap(({ requestedLocks }) => requestedLocks), []);
  return result;
}

Deno.test("a server differs as long as any other server has other rows", async () => {
  for (const id of [1, 4_001, 4_500]) {
    const servers = comparedServers(4_500);
    servers.b.rows.delete(id);
    assert.equal(await probeAll(servers), "differs");
    servers.c.rows.delete(id);
    assert.equal(await probeAll(servers), "differs");
    servers.primary.rows.delete(id);
    assert.equal(await probeAll(servers), "done");
  }
});

Deno.test("a row that keeps changing is no difference, and hides none in its range", async () => {
  const servers = comparedServers(500);
  servers.b.afterSnapshot = () => servers.update(7);
  assert.equal(await probeAll(servers), "done");
  servers.b.rows.set(10, -1);
  assert.equal(await probeAll(servers), "differs");
});

Deno.test("a commit that only this server has not applied is no difference", async () => {
  const servers = comparedServers(50);
  servers.commit(({ rows }) => rows.delete(7), [servers.primary, servers.c]);
  servers.primary.committing = true;
  assert.equal(await probeAll(servers), "done");
});

Deno.test("lag and DDL end a probe without a result", async () => {
  const servers = comparedServers(50);
  servers.c.timeouts = 1;
  await assert.rejects(probeAll(servers), /lags/);
  servers.commit((server) => server.table = altered({ layout: "2" }), [servers.primary]);
  await assert.rejects(probeAll(servers), /altered/);
});

Deno.test("the commits of a new primary are no difference", async () => {
  const servers = comparedServers(50);
  servers.b.rows.delete(7);
  await assert.rejects(probeAll(servers, { isSamePrimary: false }), /primary changed/);
  servers.primary.table = servers.c.table = null;
  await assert.rejects(probeAll(servers, { isSamePrimary: false }), /primary changed/);
});

Deno.test("a table that only this server has differs unless it is empty", async () => {
  for (const [count, expected] of [[0, "done"], [1, "differs"]] as const) {
    const servers = comparedServers(count);
    servers.primary.table = servers.c.table = null;
    assert.equal(await probeAll(servers), expected);
  }
});

Deno.test("a new index that changes the key is no difference, unlike a new column", async () => {
  for (const [layout, expected] of [["1 new", "unsuitable"], ["2", "differs"]] as const) {
    const servers = comparedServers(50);
    servers.b.table = altered({ layout });
    assert.equal(await probeAll(servers), expected);
  }
});

Deno.test("a schema change that began on the other servers can be allowed", async () => {
  const allowed = { allowsAlteredTables: true };
  const cases = [
    [["id", "value", "added"], "unsuitable"],
    [["id", "value"], "unsuitable"],
    [["id"], "differs"],
  ] as const;
  for (const [columnNames, expected] of cases) {
    const servers = comparedServers(50);
    servers.primary.table = servers.c.table = { ...altered({ layout: "2" }), columnNames };
    assert.equal(await probeAll(servers), "differs");
    assert.equal(await probeAll(servers, allowed), expected);
  }
  const servers = comparedServers(50);
  servers.c.table = altered({ layout: "2" });
  assert.equal(await probeAll(servers, allowed), "done");
  servers.primary.rows.delete(7);
  assert.equal(await probeAll(servers, allowed), "differs");
  servers.primary.table = null;
  assert.equal(await probeAll(servers, allowed), "differs");
});

Deno.test("tables whose rows may differ are skipped", async () => {
  for (const table of [{ engine: "MEMORY" }, { engine: "FEDERATED" }, { perServer: true }]) {
    const servers = comparedServers(50, table);
    servers.b.rows.clear();
    assert.equal(await probeAll(servers), "done");
  }
});

Deno.test("a table without a key is read only up to 100,000 rows", async () => {
  const servers = comparedServers(1, { key: [] });
  assert.equal(await probeAll(servers, { rows: 100_000 }), "done");
  assert.equal(await probeAll(servers, { rows: 100_001 }), "unsuitable");
});
