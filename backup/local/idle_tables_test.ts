import assert from "node:assert/strict";
import { watchTables } from "./idle_tables.ts";

Deno.test("a table is added to a clone only if it was idle from before the clone", async () => {
  const root = await Deno.makeTempDir();
  await using cleanup = new AsyncDisposableStack();
  cleanup.defer(() => Deno.remove(root, { recursive: true }));
  const names = ["idle", "written", "buffered", "locked", "dropped", "é-1"];
  for (const directory of ["data", "clone"]) {
    await Deno.mkdir(`${root}/${directory}/db`, { recursive: true });
  }
  const append = (file: string) =>
    Deno.writeTextFileSync(`${root}/data/db/${file}`, "x", { append: true });
  for (const name of names) {
    for (const extension of ["MYD", "MYI"]) {
      append(`${name.replace("é-", "@0p@002d")}.${extension}`);
    }
  }
  const query = (sql: string) => {
    if (sql.endsWith("`buffered`")) append("buffered.MYI");
    return Promise.resolve([{ path: `${root}/data`, Database: "db", Table: "locked" }]);
  };
  const copy = await watchTables(
    query,
    names.map((name) => ({ schema: "db", name, engine: "MyISAM" })),
  );
  append("written.MYD");
  await Deno.remove(`${root}/data/db/dropped.MYD`);
  const added = await copy(`${root}/clone`, new AbortController().signal);
  assert.deepEqual(added.map(({ name }) => name), ["idle", "é-1"]);
  assert.deepEqual([...Deno.readDirSync(`${root}/clone/db`)].map(({ name }) => name).sort(), [
    "@0p@002d1.MYD",
    "@0p@002d1.MYI",
    "idle.MYD",
    "idle.MYI",
  ]);
});
