import assert from "node:assert/strict";
import { comparedServers, orders } from "../../../../tests/fakes/compared_servers.ts";
import { ProbeScan } from "./probe_scan.ts";

/** `b` lists three small tables, which all have the rows of `orders`. */
function scene() {
  const { primary, b } = comparedServers(5);
  const listed = ["a", "b", "c"].map((name) => ({ ...orders, name, rows: 5, bytes: 0 }));
  b.tables = () => Promise.resolve(listed);
  const probe = {
    own: b,
    others: [primary],
    primary,
    exceeds: () => Promise.resolve(true),
    hasSamePrimary: () => Promise.resolve(true),
    now: () => 0,
  };
  return { b, probe };
}

Deno.test("small tables that are equal are not read one by one", async () => {
  const { b, probe } = scene();
  b.describe = () => assert.fail("a single table was read");
  assert.deepEqual(await new ProbeScan([]).round(probe), { kind: "equal" });
});

Deno.test("a small table with a row of its own is found", async () => {
  const { b, probe } = scene();
  b.rows.set(6, 0);
  const table = { schema: orders.schema, name: "a" };
  assert.deepEqual(await new ProbeScan([]).round(probe), { kind: "differs", table });
});

Deno.test("a batch that ends after the round is not repeated", async () => {
  const { b, probe } = scene();
  let now = 0;
  const scan = new ProbeScan([]);
  assert.deepEqual(await scan.round({ ...probe, now: () => now += 6_000 }), { kind: "unfinished" });
  b.tables = (
    { after }: { after?: { name: string } | null } = {},
  ) => (assert.equal(after?.name, "c"), Promise.resolve([]));
  assert.deepEqual(await scan.round(probe), { kind: "equal" });
});

Deno.test("after a failed round, the tables are read one by one", async () => {
  const { b, probe } = scene();
  const scan = new ProbeScan([]);
  const lagging = { snapshot: () => Promise.resolve(null) } as never;
  await assert.rejects(scan.round({ ...probe, others: [lagging] }), /a replica lags/);
  let batches = 0;
  b.digests = () => (batches++, Promise.resolve([]));
  assert.deepEqual([await scan.round(probe), batches], [{ kind: "equal" }, 0]);
});
