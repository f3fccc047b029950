/** The variables that a new primary takes over, with values that this server cannot use as they are. */
import assert from "node:assert/strict";
import { Connection } from "../../../mysql/client/client.ts";
import { inheritedVariables, type ResultValues } from "../../../mysql/variables/results.ts";
import { DatabaseNode } from "../support/database_node.ts";
import { LabServer } from "../support/lab.ts";

const limit = { deadlineMs: 10_000 };
/** One hour ahead of UTC in January of this year, and two in July. */
const summerZone = [
  "INSERT mysql.time_zone VALUES (1, 'N')",
  "INSERT mysql.time_zone_name VALUES ('Lab/Summer', 1)",
  "INSERT mysql.time_zone_transition_type VALUES (1, 0, 3600, 0, 'W'), (1, 1, 7200, 1, 'S')",
  "INSERT mysql.time_zone_transition VALUES (1, 86400, 0), " +
  "(1, UNIX_TIMESTAMP(MAKEDATE(YEAR(UTC_DATE()), 90)), 1)",
];

Deno.test("a server takes over the variables that change results", async (test) => {
  await using node = new DatabaseNode(await LabServer.start());
  await node.database.prepare();
  const { results } = node.database.administration;
  const own = await results.read("1");
  const take = async (values: ResultValues["values"], zone = own.zone) =>
    (await results.takeOver({ values, zone }, Object.keys(values))).outcomes
      .map(({ to, failure }) => failure === null ? to : `${to}: ${failure}`);

  await test.step("each can be set to the value that was read, and no session ends", async () => {
    await using client = await node.client();
    assert.ok(Object.keys(own.values).length > inheritedVariables.length - 7);
    assert.deepEqual(await take(own.values), Object.values(own.values));
    await client.query("SELECT 1", limit);
  });

  await test.step("a change ends the sessions of clients, but not those of backups", async () => {
    await using client = await node.client();
    await using backup = await node.client("xenon-job");
    await client.query("SET GLOBAL read_only = OFF", limit);
    await client.query("CREATE USER dumper", limit);
    await using dump = await Connection.connect({
      ...node.address,
      user: "dumper",
      password: "",
      connectMs: limit.deadlineMs,
      programName: "mysqldump",
      asApplication: true,
    });
    const values = { autocommit: "0", collation_server: "latin1_bin", sql_mode: "" };
    assert.deepEqual(await take(values), Object.values(values));
    await assert.rejects(client.query("SELECT 1", limit));
    await backup.query("SELECT 1", limit);
    await dump.query("SELECT 1", limit);
    await take({ autocommit: "1" });
  });

  await test.step("a value of another series does not keep the others from being set", async () => {
    const [mode, collation, precision] = await take({
      sql_mode: "STRICT_ALL_TABLES,NO_AUTO_CREATE_USER",
      collation_server: "utf8mb4_9900_ai_ci",
      div_precision_increment: "9",
    });
    assert.match(mode ?? "", /^STRICT_ALL_TABLES(,NO_AUTO_CREATE_USER)?$/);
    assert.match(collation ?? "", /^latin1_bin: .*ollation/);
    assert.equal(precision, "9");
  });

  await test.step("a zone that this server lacks is replaced by an equivalent", async () => {
    const fixed = { offsets: "-03:30/-03:30", now: "-03:30" };
    assert.deepEqual(await take({ time_zone: "SYSTEM" }, fixed), ["-03:30"]);
    assert.deepEqual((await results.read("1")).zone, fixed);
    assert.deepEqual(await take({ time_zone: "Lab/Missing" }, own.zone), ["SYSTEM"]);
    const summer = { offsets: "01:00/02:00", now: "+01:00", host: "Lab/Summer" };
    const [substitute] = await take({ time_zone: "Lab/Missing" }, { ...summer, host: "Lab/None" });
    assert.match(substitute ?? "", /^\+01:00: .*daylight saving/);
    await using client = await node.client();
    for (const sql of ["SET GLOBAL read_only = OFF", ...summerZone]) await client.query(sql, limit);
    assert.deepEqual(await take({ time_zone: "SYSTEM" }, summer), ["Lab/Summer"]);
  });
});
