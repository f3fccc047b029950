/** A standby of a cluster needs a token, and one that was seeded from a dump must be complete. */
import assert from "node:assert/strict";
import { followArguments, standbyAccountSql, startSites, waitForLeader } from "../../lab/sites.ts";
import { expectCommand, insertRows, runClient, shopSql } from "./steps.ts";

const promote = ["cluster", "promote"];
const verify = ["cluster", "verify", "--upstream"];
const accountSql = ["CREATE USER IF NOT EXISTS app", "GRANT SELECT ON shop.* TO app"];
const routineSql = ["DROP PROCEDURE IF EXISTS shop.total", "CREATE PROCEDURE shop.total() DO 1"];

Deno.test("each refusal of an incomplete standby ends with its remedy", async () => {
  await using sites = await startSites({ size: 1 });
  const { east, west } = sites;
  const source = await waitForLeader(east);
  const leader = await waitForLeader(west);
  await source.sql("DROP DATABASE xenon_demo", `DROP USER ${east.account.user}`);
  await source.sql(...shopSql, ...accountSql, ...routineSql);
  await insertRows(source, 0);
  const file = `${west.directory}/dump.sql`;
  await runClient(source, `mysqldump --single-transaction --databases shop > ${file}`);
  await runClient(leader, `mysql < ${file}`);
  await leader.sql("SET sql_log_bin = 0", "DELETE FROM shop.item WHERE id = 7");

  const refused = (args: readonly string[], output: RegExp) =>
    expectCommand(west, args, { code: 1, output });
  await refused(await followArguments(west, source.mysql), /xenon cluster.*--token-file/);
  await expectCommand(west, await followArguments(west, east), { output: /standby of/ });

  await refused(promote, /loaded by hand.*verify --upstream/);
  await refused(verify, /19 there, 20 on the upstream/);
  await source.sql("SET sql_log_bin = 0", "DELETE FROM shop.item WHERE id = 7");
  await expectCommand(west, verify, { output: /equal/ });

  const text = await refused(promote, /accounts app@%, standby@%: .*routines shop.total: /);
  assert.doesNotMatch(text, /loaded by hand/);
  await source.sql(...accountSql, ...routineSql, "CREATE USER IF NOT EXISTS standby");
  await source.sql(...standbyAccountSql.map((sql) => sql.replace("CREATE", "ALTER")));
  await expectCommand(west, promote, { output: /has every transaction/ });
  await leader.sql("CALL shop.total()", "SHOW GRANTS FOR app");
  await expectCommand(east, promote, { output: /has every transaction/ });
});
