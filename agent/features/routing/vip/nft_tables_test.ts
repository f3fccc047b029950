import assert from "node:assert/strict";
import type { ProcessResult } from "../../../../lib/process.ts";
import { removeLeftoverTables } from "./nft_tables.ts";

Deno.test("leftover tables are removed, but not the firewall's or one that is in use", async () => {
  const tables = new Map([
    ["filter", ""],
    ["my_xenon_drain_1", ""],
    ["xenon_drain_3306", ""],
    ["xenon_moved_192.0.2.8", "set gone { type ipv4_addr; flags timeout; }"],
    ["xenon_moved_192.0.2.9", "elements = { 192.0.2.9 timeout 5s expires 4s932ms }"],
  ]);
  await removeLeftoverTables(([, verb, object, , name = ""]) => {
    if (verb === "delete") tables.delete(name);
    const all = [...tables.keys()].map((table) => `table inet ${table}\n`).join("");
    const stdoutTail = object === "tables" ? all : tables.get(name) ?? "";
    return Promise.resolve({ stdoutTail } as ProcessResult);
  });
  assert.deepEqual([...tables.keys()], ["filter", "my_xenon_drain_1", "xenon_moved_192.0.2.9"]);
});
