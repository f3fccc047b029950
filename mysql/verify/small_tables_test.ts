import assert from "node:assert/strict";
import {
  altered,
  comparedServers,
  type FakeComparedServer,
  orders,
} from "../../tests/fakes/compared_servers.ts";
import { equalSmallTables } from "./small_tables.ts";

const empty = { ...orders, rows: 0, bytes: 0 };
const largest = { ...orders, rows: 2_000, bytes: 2 ** 20 };

Deno.test("only small tables are read, after the replicas have caught up", async () => {
  const { primary, commit, comparison } = comparedServers(5);
  commit(({ rows }) => rows.delete(1), [primary]);
  const listed = [{ ...largest, rows: 2_001 }, empty, { ...largest, bytes: 2 ** 20 + 1 }, largest];
  assert.deepEqual([...await equalSmallTables(comparison, listed)], [[empty, 4], [largest, 4]]);
});

const faults: Record<string, (server: FakeComparedServer) => unknown> = {
  "has another value": ({ rows }) => rows.set(1, -1),
  "has another definition": (server) => server.table = altered({ full: "2" }),
  "lacks it": (server) => server.table = null,
  "fails": (server) => server.digests = () => Promise.reject(new Error("the query timed out")),
};
for (const [fault, inject] of Object.entries(faults)) {
  Deno.test(`a small table is not proven equal if one server ${fault}`, async () => {
    for (const name of ["primary", "c"] as const) {
      const servers = comparedServers(5);
      inject(servers[name]);
      assert.equal((await equalSmallTables(servers.comparison, [empty, largest])).size, 0);
    }
  });
}
