import assert from "node:assert/strict";
import type { Query, Row } from "../../../../mysql/sql/rows.ts";
import { missingObjects } from "./missing_objects.ts";

/** Takes the rows of each system table by its name without the schema. */
function server(tables: Readonly<Record<string, readonly Row[] | Error>>): Query {
  return (sql) => {
    const rows = tables[/FROM \w+\.(\w+)/.exec(sql)?.[1] ?? ""] ?? [];
    return rows instanceof Error ? Promise.reject(rows) : Promise.resolve(rows);
  };
}

const named = (...names: string[]) => names.map((name) => ({ name }));

async function warnings(local: Query, source: Query): Promise<string> {
  const { problems, warnings } = await missingObjects(local, source, "standby");
  return [...warnings, ...problems].join("\n");
}

Deno.test("missing accounts are named, except those of the standby and of managed services", async () => {
  const source = server({ user: named("app@%", "standby@%", "standby2@%", "rdsadmin@localhost") });
  assert.match(
    await warnings(server({ user: named("app@%", "own@%") }), source),
    /^.* accounts standby2@%:.*$/,
  );
  assert.equal(await warnings(source, source), "");
});

Deno.test("a missing definer is named although both servers have the trigger", async () => {
  const both = server({ TRIGGERS: [{ name: "shop.audit", account: "dba@%" }] });
  assert.match(await warnings(both, both), /dba@%.*shop\.audit/);
});

Deno.test("an unreadable table is reported, and the other objects are still compared", async () => {
  const source = server({ user: new Error("denied"), ROUTINES: named("shop.total") });
  assert.match(await warnings(server({}), source), /denied\n.*shop\.total/);
});

Deno.test("missing accounts and stored programs prevent a promotion, unlike parts of the installation", async () => {
  const source = server({
    user: named("app@%", "repl_0123456789@%", "xenon_clone@%"),
    VIEWS: named("shop.sales"),
    func: named("fnv_64"),
  });
  const { problems, warnings } = await missingObjects(server({}), source, "standby");
  assert.match(problems.join("\n"), /^.* accounts app@%: .*\n.* views shop.sales: .*$/);
  assert.match(warnings.join("\n"), /^warning: .* fnv_64$/);
});
