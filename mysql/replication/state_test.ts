import assert from "node:assert/strict";
import { parseVersion } from "../version.ts";
import { commandUuid, readReaders } from "./state.ts";

Deno.test("the session of a command, or one that ends during the listing, is not reported", async () => {
  const dump = { host: "localhost", command: "Binlog Dump", uuid: null, semi_sync: null };
  const stays = { ...dump, id: 7, user: "cdc" };
  const command = {
    ...dump,
    id: 9,
    user: "undo",
    uuid: commandUuid("00000000-0000-4000-8000-000000000001"),
  };
  const lists = [[stays, { ...dump, id: 8, user: "root" }, command], [stays, command]];
  const query = (sql: string) => Promise.resolve(sql.startsWith("SHOW") ? [] : lists.shift() ?? []);
  const parsed = parseVersion("8.4.0");
  assert.ok(parsed.ok);
  assert.deepEqual((await readReaders(query, parsed.version)).map(({ user }) => user), ["cdc"]);
});
