/** A rebuild's checks of the copied data, on an in-memory node. */
import assert from "node:assert/strict";
import type { CopyMethod } from "../physical/copy_method.ts";
import {
  FakeNode,
  methodOf,
  oldFiles,
  optionsOf,
  others,
  rebuildRequest,
  taskOf,
} from "../../tests/fakes/rebuild_node.ts";
import { plainInventory } from "../physical/inventory.ts";
import { rebuildServer } from "./rebuild.ts";

const myisam = { ...plainInventory, tables: [{ schema: "shop", name: "a`b", engine: "MyISAM" }] };

Deno.test("neither --force nor an automatic rebuild clones a MyISAM table with a backtick in its name", async () => {
  for (const change of [{ force: true }, { automatic: true }]) {
    const node = new FakeNode();
    node.donorInventory = myisam;
    await assert.rejects(
      rebuildServer(optionsOf(node), taskOf().task, { ...rebuildRequest, ...change }),
      /nothing was changed: clone: .*"ALTER TABLE `shop`\.`a``b` ENGINE=InnoDB"/,
    );
    assert.ok(!node.calls.includes("stopServer"));
  }
});

Deno.test("not even --force stops the server while the members run different versions", async () => {
  const node = new FakeNode();
  node.cluster = { ...node.cluster, hasMixedVersions: true };
  await assert.rejects(
    rebuildServer(optionsOf(node), taskOf().task, { ...rebuildRequest, force: true }),
    /nothing was changed: .*finish the upgrade/,
  );
  assert.ok(!node.calls.includes("stopServer"));
});

Deno.test("tables that changed after the preflight are checked in the copy, and rolled back", async () => {
  for (
    const [inspection, said] of [
      [{ inventory: myisam, unreadable: [] }, /shop\.a`b \(MyISAM\)/],
      [{ inventory: plainInventory, unreadable: ["shop.s"] }, /shop\.s cannot be read/],
      [{ inventory: { ...plainInventory, missingGrant: "GRANT x" }, unreadable: [] }, /"GRANT x"/],
    ] as const
  ) {
    const node = new FakeNode();
    node.inspection = inspection;
    await assert.rejects(rebuildServer(optionsOf(node), taskOf().task, rebuildRequest), said);
    assert.deepEqual(Object.fromEntries(node.disk.files), oldFiles);
  }
});

Deno.test("the position of xtrabackup extends the server's GTID set and never shrinks it", async () => {
  for (const [last, set] of [[7, []], [12, [`setPurged ${others}:1-12`]]] as const) {
    const node = new FakeNode();
    const method = methodOf(node);
    const copy: CopyMethod["copy"] = async (...asked) => ({
      ...await method.copy(...asked),
      gtids: `${others}:1-${last}`,
    });
    await rebuildServer(optionsOf(node, { ...method, copy }), taskOf().task, rebuildRequest);
    assert.deepEqual(node.calls.filter((call) => call.startsWith("setPurged")), set);
  }
});

Deno.test("host files stay in place, and stale server files are removed", async () => {
  const kept = { "/db/data/server-key.pem": "key", "/db/data/keys/ring": "ring" };
  const stale = { "/db/data/old-bin.000003": "old", "/db/data/gone/t_7.sdi": "old" };
  const node = new FakeNode({ ...oldFiles, ...kept, ...stale });
  await rebuildServer(optionsOf(node), taskOf().task, rebuildRequest);
  const { "/db/data/mysqld-auto.cnf": _, ...files } = Object.fromEntries(node.disk.files);
  assert.deepEqual(files, { ...kept, "/db/data/ibdata1": "new" });
});

Deno.test("a new host may hold TLS files before its first rebuild", async () => {
  const node = new FakeNode({ "/db/data/ca.pem": "ca" });
  assert.equal(
    await rebuildServer(optionsOf(node), taskOf().task, rebuildRequest),
    "completed OK!",
  );
  assert.equal(node.disk.files.get("/db/data/ca.pem"), "ca");
});

Deno.test("a copy that lacks a schema of the donor is rolled back, and a shutdown stays", async () => {
  const node = new FakeNode();
  node.donorTables = ['["schema", "shop"]'];
  node.isShutDown = true;
  const rebuild = () => rebuildServer(optionsOf(node), taskOf().task, rebuildRequest);
  await assert.rejects(rebuild(), /lacks schema shop of b:1.*rolled back/);
  assert.deepEqual([node.data, node.isShutDown], ["old", true]);
  node.copiedTables = node.donorTables;
  await rebuild();
  assert.deepEqual([node.data, node.isShutDown], ["new", false]);
});
