import assert from "node:assert/strict";
import { RecentInventory } from "./recent_inventory.ts";

Deno.test("a slow scan is repeated soon only after DDL", async () => {
  let now = 0;
  let statements = 0;
  let scans = 0;
  const recent = new RecentInventory({ now: () => now, after: () => () => {} }, (sql) => {
    if (sql.includes("'file'")) {
      scans++;
      now += 3_000;
    }
    if (sql.includes("Com_create_table")) return Promise.resolve([{ statements }]);
    const self = { account: "root@localhost", version: "8.4.0" };
    return Promise.resolve(sql.includes("VERSION()") ? [self] : []);
  });
  const scansAfter = async (minutes: number) => {
    now += minutes * 60_000;
    assert.deepEqual((await recent.read())?.tables, []);
    return scans;
  };
  assert.deepEqual([await scansAfter(0), await scansAfter(30)], [1, 1]);
  statements++;
  assert.equal(await scansAfter(0), 2);
  statements++;
  assert.deepEqual([await scansAfter(1), await scansAfter(1), await scansAfter(60)], [2, 3, 4]);
});

Deno.test("a failed scan is followed by a pause, during which a repeated failure is reported", async () => {
  let now = 0;
  let scans = 0;
  const recent = new RecentInventory({ now: () => now, after: () => () => {} }, (sql) => {
    if (sql.startsWith("SHOW")) return Promise.resolve([]);
    scans++;
    now += 60_000;
    return Promise.reject(new Error("timeout"));
  });
  await assert.rejects(recent.read(), /timeout/);
  const perScan = scans;
  assert.deepEqual([await recent.read(), scans], [null, perScan]);
  now += 30 * 60_000 * perScan;
  await assert.rejects(recent.read(), /timeout/);
  await assert.rejects(recent.read(), /timeout/);
  assert.equal(scans, 2 * perScan);
});
