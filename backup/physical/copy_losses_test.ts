import assert from "node:assert/strict";
import { droppedProblem, inventoryProblems } from "./copy_losses.ts";
import { plainInventory } from "./inventory.ts";

function discardProblems(engines: readonly string[], server = {}): string {
  const tables = engines.map((engine) => ({ schema: "s", name: "t", engine }));
  const kind = { method: "xtrabackup", purpose: "rebuild", discardsOld: true } as const;
  return inventoryProblems({ ...plainInventory, ...server, tables }, kind).join();
}

Deno.test("--discard-old is refused for the tables that the donor's lock does not flush", () => {
  const percona = { hasBackupLocks: true };
  const mixed = ["MyISAM", "ARCHIVE", "CSV"];
  assert.match(discardProblems(mixed, percona), /write to s\.t \(ARCHIVE\), s\.t \(CSV\) would/);
  assert.equal(discardProblems(["MyISAM"], percona), "");
  assert.equal(discardProblems(mixed), "");
  assert.match(discardProblems(["CSV"]), /omit --discard-old/);
});

Deno.test("a remedy names the other method, but no option that the command may lack", () => {
  const inventory = {
    ...plainInventory,
    encryptedTablespaces: ["mysql"],
    externalFiles: ["/disk/t.ibd"],
  };
  const ofClone = inventoryProblems(inventory, { method: "clone", purpose: "backup" }).join();
  const ofStream = inventoryProblems(inventory, { method: "xtrabackup", purpose: "rebuild" })
    .join();
  assert.match(ofStream, /use the clone method.*use the clone method/);
  assert.doesNotMatch(ofClone + ofStream, /--method/);
});

Deno.test("only engines without copied rows are refused, and a backup may skip MEMORY", () => {
  const engines = ["MyISAM", "MRG_MYISAM", "ARCHIVE", "CSV", "MEMORY", "ROCKSDB"];
  const tables = engines.map((engine) => ({ schema: "s", name: "t", engine }));
  const inventory = { ...plainInventory, tables };
  const refused = (skipsMemory: boolean) =>
    inventoryProblems(inventory, { method: "clone", purpose: "backup", skipsMemory }).join()
      .match(/(?<=s\.t \()\w+/g);
  assert.deepEqual([refused(false), refused(true)], [["MEMORY", "ROCKSDB"], ["ROCKSDB"]]);
  assert.equal(droppedProblem(inventory, { method: "clone", hasFileTables: true }), null);
  assert.match(droppedProblem(inventory, { method: "clone" }) ?? "", /s\.t \(MyISAM\)/);
});
