import assert from "node:assert/strict";
import { parseVersion } from "../version.ts";
import { readReaders } from "./state.ts";

Deno.test("a session that ends while the readers are listed is not reported", async () => {
  const dump = { host: "localhost", command: "Binlog Dump", uuid: null, semi_sync: null };
  const stays = { ...dump, id: 7, user: "cdc" };
  const lists = [[stays, { ...dump, id: 8, user: "root" }], [stays]];
  const query = (sql: string) => Promise.resolve(sql.startsWith("SHOW") ? [] : lists.shift() ?? []);
  const parsed = parseVersion("8.4.0");
  assert.ok(parsed.ok);
  assert.deepEqual((await readReaders(query, parsed.version)).map(({ user }) => user), ["cdc"]);
});
