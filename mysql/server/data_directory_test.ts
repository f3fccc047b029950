import assert from "node:assert/strict";
import { holdsNoData, isFull, isLittle } from "./data_directory.ts";

Deno.test("holdsNoData() ignores files left by a failed start", async () => {
  const directory = Deno.makeTempDirSync({ prefix: "xenon-data-" });
  try {
    assert.equal(await holdsNoData(`${directory}/absent`), true);
    for (const name of ["auto.cnf", "binlog.index"]) {
      Deno.writeTextFileSync(`${directory}/${name}`, "");
    }
    assert.equal(await holdsNoData(directory), true);
    Deno.writeTextFileSync(`${directory}/mysql.ibd`, "x");
    assert.equal(await holdsNoData(directory), false);
  } finally {
    Deno.removeSync(directory, { recursive: true });
  }
});

Deno.test("holdsNoData() recognizes the mysql directory of servers before 8.0", async () => {
  const directory = Deno.makeTempDirSync({ prefix: "xenon-data-" });
  try {
    Deno.mkdirSync(`${directory}/mysql`);
    assert.equal(await holdsNoData(directory), false);
  } finally {
    Deno.removeSync(directory, { recursive: true });
  }
});

Deno.test("isFull() checks the directory's file system", async () => {
  assert.equal(await isFull("/proc"), true, "a file system without any space of its own");
  const directory = Deno.makeTempDirSync({ prefix: "xenon-data-" });
  try {
    assert.equal(await isFull(directory), false);
  } finally {
    Deno.removeSync(directory, { recursive: true });
  }
});

Deno.test("a disk is nearly full with 5% free, or 1 GB if it is large", () => {
  const giga = 2 ** 30;
  assert.deepEqual([0.4, 0.6].map((left) => isLittle(left * giga, 10 * giga)), [true, false]);
  assert.deepEqual([0.9, 1.1].map((left) => isLittle(left * giga, 4_000 * giga)), [true, false]);
});
