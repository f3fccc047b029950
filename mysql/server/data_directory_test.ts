import assert from "node:assert/strict";
import { holdsNoData, isFull, isLittle } from "./data_directory.ts";

Deno.test("holdsNoData() sees deleted data behind the debris of a failed start", async () => {
  const folder = Deno.makeTempDirSync({ prefix: "xenon-data-" });
  try {
    assert.equal(await holdsNoData(`${folder}/absent`), true);
    for (const name of ["auto.cnf", "binlog.index"]) {
      Deno.writeTextFileSync(`${folder}/${name}`, "");
    }
    assert.equal(await holdsNoData(folder), true);
    Deno.writeTextFileSync(`${folder}/mysql.ibd`, "x");
    assert.equal(await holdsNoData(folder), false);
  } finally {
    Deno.removeSync(folder, { recursive: true });
  }
});

Deno.test("holdsNoData() knows the folder that servers before 8.0 have", async () => {
  const folder = Deno.makeTempDirSync({ prefix: "xenon-data-" });
  try {
    Deno.mkdirSync(`${folder}/mysql`);
    assert.equal(await holdsNoData(folder), false);
  } finally {
    Deno.removeSync(folder, { recursive: true });
  }
});

Deno.test("isFull() asks the disk of the folder", async () => {
  assert.equal(await isFull("/proc"), true, "a file system without any space of its own");
  const folder = Deno.makeTempDirSync({ prefix: "xenon-data-" });
  try {
    assert.equal(await isFull(folder), false);
  } finally {
    Deno.removeSync(folder, { recursive: true });
  }
});

Deno.test("a disk is nearly full with 5 % left, and a large one with a gigabyte", () => {
  const giga = 2 ** 30;
  assert.deepEqual([0.4, 0.6].map((left) => isLittle(left * giga, 10 * giga)), [true, false]);
  assert.deepEqual([0.9, 1.1].map((left) => isLittle(left * giga, 4_000 * giga)), [true, false]);
});
