import assert from "node:assert/strict";
import { altered, comparedServers, inRange, orders } from "../../tests/fakes/compared_servers.ts";
import { compareTable, type Comparison, type TableCursor } from "./compare_table.ts";

async function compare(comparison: Comparison, cursor: TableCursor | null = null) {
  const all = await Array.fromAsync(compareTable(comparison, orders, cursor));
  const chunks = all.slice(Math.max(0, all.findLastIndex(({ first }) => first)));
  const differences = chunks.flatMap(({ differences }) => differences);
  return {
    chunks,
    rows: chunks.reduce((sum, { rows }) => sum + rows, 0),
    ranges: differences.flatMap(({ range }) => range ?? []),
    found: differences.map(({ replica, kind }) => `${replica} ${kind}`),
  };
}

Deno.test("each row of equal tables is counted once", async () => {
  for (const count of [0, 1, 250, 3_999, 4_000, 4_001]) {
    const { rows, found } = await compare(comparedServers(count).comparison);
    assert.deepEqual([rows, found], [count, []]);
  }
});

Deno.test("a changed or extra row is narrowed to 100 rows, without locks on an idle primary", async () => {
  for (const id of [0, 1, 250, 251, 4_000, 4_001, 4_500, 4_501]) {
    const { primary, c, comparison } = comparedServers(4_500);
    c.rows.set(id, -1);
    const { found, ranges: [range] } = await compare(comparison);
    assert.deepEqual([found, primary.requestedLocks], [["c rows"], []]);
    assert.ok(range && inRange(range, id) && range.primaryRows <= 100, `row ${id}`);
  }
});

Deno.test("the ranges of an emptied replica cover all rows, and their number is limited", async () => {
  const { b, comparison } = comparedServers(4_000);
  b.rows.clear();
  const { ranges } = await compare(comparison);
  assert.equal(
    ranges.reduce((sum, range) => sum + range.primaryRows - range.replicaRows, 0),
    4_000,
  );
  assert.ok(ranges.length < 200, `${ranges.length} ranges`);
});

Deno.test("one write between the snapshots causes neither a difference nor a lock", async () => {
  const { primary, update, comparison } = comparedServers(50);
  let writes = 1;
  primary.afterSnapshot = () => writes-- > 0 && update(7);
  assert.deepEqual([(await compare(comparison)).found, primary.requestedLocks], [[], []]);
});

Deno.test("a row that keeps changing is no difference, and hides none beside it", async () => {
  const { primary, b, update, comparison } = comparedServers(500);
  primary.afterSnapshot = () => update(7);
  b.rows.delete(8);
  assert.deepEqual((await compare(comparison)).found, ["b rows"]);
  assert.deepEqual([primary.requestedLocks, primary.locked], [["rowsNoWait"], null]);
});

Deno.test("a visible commit that is not yet in gtid_executed is no difference", async () => {
  const { primary, commit, comparison } = comparedServers(50);
  commit(({ rows }) => rows.delete(7), [primary]);
  primary.committing = true;
  assert.deepEqual((await compare(comparison)).found, []);
});

for (const locking of ["refused", "expired"] as const) {
  Deno.test(`with ${locking} locks, only the row that keeps changing is reported, as busy`, async () => {
    const { primary, update, comparison } = comparedServers(50);
    primary.afterSnapshot = () => update(7);
    primary.locking = locking;
    const { found, ranges } = await compare(comparison);
    assert.deepEqual(found, ["b busy", "c busy"]);
    assert.ok(ranges.every((range) => range.primaryRows === 1 && inRange(range, 7)));
    assert.ok(!primary.requestedLocks.includes("table"));
  });
}

Deno.test("a lock is released without a result if a replica does not catch up", async () => {
  const { primary, b, update, comparison } = comparedServers(1);
  primary.afterSnapshot = () => primary.locked ? b.timeouts = 1 : update(1);
  const onLag = () => assert.fail("writes wait for a lagging replica");
  assert.deepEqual((await compare({ ...comparison, onLag })).found, ["b busy", "c busy"]);
  assert.equal(primary.locked, null);
});

Deno.test("a MyISAM table stays locked while it is read", async () => {
  const { primary, update, comparison } = comparedServers(50, { engine: "MyISAM" });
  primary.afterChecksums = () => update(7);
  assert.deepEqual([(await compare(comparison)).found, primary.requestedLocks], [[], ["table"]]);
});

Deno.test("a running statement on a MyISAM table, which has no GTID yet, is no difference", async () => {
  const { primary, comparison } = comparedServers(1, { engine: "MyISAM" });
  primary.rows.set(1, -1);
  primary.locking = "refused";
  assert.deepEqual((await compare(comparison)).found, ["b busy", "c busy"]);
});

Deno.test("at most 10,000 rows of a table without a key are locked individually", async () => {
  for (const [count, lock] of [[10_000, "rows"], [10_001, "table"]] as const) {
    const { primary, update, comparison } = comparedServers(count, { key: [] });
    primary.afterSnapshot = () => update(7);
    assert.deepEqual([(await compare(comparison)).found, primary.requestedLocks], [[], [lock]]);
  }
});

Deno.test("a lagging replica is reported until it catches up", async () => {
  const { c, comparison } = comparedServers(50);
  const lagging: string[] = [];
  c.timeouts = 2;
  const { found } = await compare({ ...comparison, onLag: (id) => lagging.push(id) });
  assert.deepEqual([found, lagging], [[], ["c", "c"]]);
});

Deno.test("rows are compared despite another definition, if the layout is the same", async () => {
  const { primary, b, c, comparison } = comparedServers(4_500);
  b.table = altered({ layout: "2" });
  c.table = altered({ portable: "2" });
  for (const { rows } of [b, c]) rows.delete(7);
  assert.deepEqual((await compare(comparison)).found, ["b definition", "c definition", "c rows"]);
  c.table = null;
  assert.deepEqual((await compare(comparison)).found, ["b definition", "c missing"]);
  primary.table = null;
  assert.deepEqual((await compare(comparison)).found, ["b extra"]);
});

Deno.test("DDL that the replicas have not applied yet is no difference", async () => {
  const { primary, commit, comparison } = comparedServers(50);
  commit((server) => server.table = altered({ layout: "2" }), [primary]);
  const { found, rows } = await compare(comparison);
  assert.deepEqual([found, rows], [[], 50]);
});

Deno.test("DDL restarts the comparison, and continuous DDL makes the table busy", async () => {
  for (
    const [statements, expected] of [[1, [[], 4_500]], [99, [["b busy", "c busy"], 0]]] as const
  ) {
    const { c, commit, comparison } = comparedServers(4_500);
    let left: number = statements;
    c.afterChecksums = () =>
      left-- > 0 && commit((server) => server.table = altered({ layout: `v${left}` }));
    const { found, rows } = await compare(comparison);
    assert.deepEqual([found, rows], expected);
  }
});

Deno.test("a comparison continues at its cursor, unless the layout has changed", async () => {
  const { commit, comparison } = comparedServers(4_500);
  const { cursor, rows } = (await compare(comparison)).chunks[0]!;
  assert.equal((await compare(comparison, cursor)).rows, 4_500 - rows);
  commit((server) => server.table = altered({ layout: "2" }));
  assert.equal((await compare(comparison, cursor)).rows, 4_500);
});

Deno.test("rows that are stored elsewhere or differ by design are not compared", async () => {
  for (const table of [{ engine: "FEDERATED" }, { perServer: true }]) {
    const { b, comparison } = comparedServers(50, table);
    b.rows.clear();
    const { found, chunks } = await compare(comparison);
    assert.deepEqual(found, []);
    assert.ok(chunks[0]?.rowsOmitted?.includes(table.engine ?? "pt-table-checksum"));
  }
});

Deno.test("with limits, a hot table without a key or snapshots is spared instead of locked", async () => {
  for (const changes of [{ key: [] }, { engine: "MyISAM" }]) {
    const { primary, update, comparison } = comparedServers(500, changes);
    primary.afterSnapshot = primary.afterChecksums = () => update(7);
    const { found } = await compare({ ...comparison, limits: { isLarge: false } });
    assert.deepEqual([new Set(found), primary.requestedLocks], [
      new Set(["b spared", "c spared"]),
      [],
    ]);
  }
});

Deno.test("with limits, a large table is read only in ranges and snapshots", async () => {
  const limits = { isLarge: true };
  for (const changes of [{ key: [] }, { engine: "MyISAM" }]) {
    const { found, rows } = await compare({ ...comparedServers(5, changes).comparison, limits });
    assert.deepEqual([found, rows], [["b spared", "c spared"], 0]);
  }
  const { primary, b, update, comparison } = comparedServers(500);
  primary.afterSnapshot = () => update(7);
  b.rows.delete(8);
  assert.deepEqual((await compare({ ...comparison, limits })).found, ["b rows"]);
});

Deno.test("the rows of a MEMORY table are compared only without limits, and marked", async () => {
  const { b, comparison } = comparedServers(5, { engine: "MEMORY" });
  b.rows.clear();
  const automatic = await compare({ ...comparison, limits: { isLarge: false } });
  assert.deepEqual(automatic.found, []);
  assert.match(automatic.chunks[0]?.rowsOmitted ?? "", /MEMORY/);
  const { found, chunks } = await compare(comparison);
  assert.deepEqual([found[0], chunks[0]?.inMemory], ["b rows", true]);
});
