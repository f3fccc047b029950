import assert from "node:assert/strict";
import type { Connection } from "../client/client.ts";
import { DatabaseError } from "../client/client_error.ts";
import type { Query } from "../sql/rows.ts";
import { isTableChanged, TableReader } from "./table_reader.ts";

const orders = { schema: "shop", name: "orders" };

function open(answer: Query): Promise<TableReader> {
  const query: Query = (sql) =>
    /^SET |@@version/.test(sql) ? Promise.resolve([{ version: "8.4.2" }]) : answer(sql);
  return TableReader.open({ query } as unknown as Connection);
}

function failingWith(errno: number): Promise<TableReader> {
  return open((sql) => Promise.reject(new DatabaseError(sql, { kind: "sql", code: "", errno })));
}

async function tablesWith(...grants: string[]) {
  const reader = await open((sql) =>
    Promise.resolve(sql === "SHOW GRANTS" ? grants.map((grant) => ({ grant })) : [])
  );
  return await reader.tables();
}

Deno.test("tables are listed only for an account that can read all of them", async () => {
  const global = (privileges: string) => `GRANT ${privileges} ON *.* TO \`xenon\`@\`%\``;
  const revoke = (privileges: string) => `REVOKE ${privileges} ON \`shop\`.* FROM \`xenon\`@\`%\``;
  await assert.doesNotReject(tablesWith(global("ALL PRIVILEGES")));
  await assert.doesNotReject(tablesWith(global("SELECT, INSERT"), revoke("INSERT")));
  const limited = [
    [global("RELOAD"), "GRANT SELECT ON `shop`.* TO `xenon`@`%`"],
    [global("SELECT, INSERT"), revoke("SELECT, INSERT")],
    [global("RELOAD"), global("ALLOW_NONEXISTENT_DEFINER,BACKUP_ADMIN")],
  ];
  for (const grants of limited) {
    await assert.rejects(tablesWith(...grants), /SELECT/, grants.join());
  }
});

Deno.test("a locked or unreadable table is not taken for a missing one", async () => {
  for (const errno of [1049, 1146]) {
    assert.equal(await (await failingWith(errno)).describe(orders), null);
  }
  for (const errno of [1142, 1205]) {
    await assert.rejects((await failingWith(errno)).describe(orders), { errno });
  }
});

Deno.test("the error of a scan omits key values, and still shows whether DDL caused it", async () => {
  for (const [errno, changed] of [[1412, true], [1205, false]] as const) {
    const reader = await failingWith(errno);
    await assert.rejects(reader.scan(orders, "SELECT 'alice'"), (error: DatabaseError) => {
      assert.doesNotMatch(error.message + error.detail, /alice/);
      return isTableChanged(error) === changed;
    });
  }
});
