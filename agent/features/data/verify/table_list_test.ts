import assert from "node:assert/strict";
import { type RequestOf, tablesPerPage } from "../../../../mysql/verify/compared_server.ts";
import { BadSelection, TableList } from "./table_list.ts";

const all = Array.from({ length: 3 * tablesPerPage }, (_, at) => {
  return { schema: "shop", name: `t${10_000 + at}`, bytes: 2, rows: 1 };
});

/** Each server lacks a different third of the tables, so their pages end at different names. */
const servers = [0, 1].map((lacking) => {
  const own = all.filter((_, at) => at % 3 !== lacking);
  const tables = ({ after }: RequestOf<"tables">) =>
    Promise.resolve(own.filter(({ name }) => name > (after?.name ?? "")).slice(0, tablesPerPage));
  return { server: { tables } };
});

Deno.test("every table of any server is listed once, across pages", async () => {
  assert.deepEqual(await Array.fromAsync(new TableList(servers, []).after(null)), all);
});

Deno.test("a selection is measured, and each of its entries must match", async () => {
  const list = new TableList(servers, ["shop.t10000", "shop.t15000"]);
  assert.deepEqual(await list.measure({ schema: "shop", name: "t10000" }), {
    all: { tables: 2, bytes: 4 },
    left: { tables: 1, bytes: 2 },
  });
  await assert.rejects(new TableList(servers, ["shop", "crm"]).measure(null), BadSelection);
});

Deno.test("a selection may have backticks, or be the plain name of a table", async () => {
  const table = { schema: "example.com", name: "a,b", bytes: 0, rows: 0 };
  const server = { tables: () => Promise.resolve([table]) };
  for (
    const entry of ["example.com", "example.com.a,b", "`example.com`.`a,b`", "`example.com`.*"]
  ) {
    assert.deepEqual(await Array.fromAsync(new TableList([{ server }], [entry]).after(null)), [
      table,
    ]);
  }
});
