/** A replica whose option file lacks what the application's logins need on the primary. */
import assert from "node:assert/strict";
import { assertSameData } from "../../../sandbox/safety.ts";
import { Connection } from "../../../mysql/client/client.ts";
import { startCluster } from "../../lab/start_cluster.ts";
import { advised, doctor, restartServer } from "../remedies/steps.ts";
import { testWithSeries } from "../support/series.ts";
import { switchOverTo } from "../support/switchover.ts";

const enabled = "mysql_native_password=ON";
const readLimit = "SELECT @@max_connections AS connections";
const login = { user: "app", password: "Secret-1", connectMs: 30_000, asApplication: true };

await testWithSeries(
  "a successor that would refuse the application is reported, and the advice repairs it",
  { series: ["8.4"] },
  async (_, [mysqld = ""]) => {
    await using cluster = await startCluster({ mysqld, serverLines: [enabled] });
    const { primary, replica } = await cluster.roles();
    await primary.sql(
      `CREATE USER app IDENTIFIED WITH mysql_native_password BY '${login.password}'`,
    );
    await cluster.waitHealthy();
    const restoreOptions = replica.configureServer("mysql_native_password=OFF");
    await restartServer(replica);
    await replica.sql("SET GLOBAL max_connections = 40");
    await cluster.waitHealthy();
    const connect = () =>
      Connection.connect({ ...login, host: replica.address.host, port: replica.address.mysqlPort });
    await assert.rejects(connect(), { errno: 1524 });

    const { message } = await advised(cluster, replica, "objects_differ");
    assert.match(message, /plugin.*'app'@'%'/);
    assert.ok(message.includes(enabled), message);
    const switchover = ["switchover", "--to", replica.id, "--dry-run"];
    assert.match((await primary.xenon(switchover)).stderrTail, /Cannot switch over.*'app'@'%'/s);
    const dryRun = () => primary.xenonOk(...switchover, "--force");
    const warnings = await dryRun();
    assert.match(warnings, /plugin.*'app'@'%'/);
    const [, assignment = ""] =
      /max_connections is 40 .*"xenon cluster set (\S+)"/.exec(warnings) ??
        assert.fail(warnings);

    await primary.xenonOk("cluster", "set", assignment);
    assert.doesNotMatch(await dryRun(), /max_connections/);
    assert.deepEqual(await replica.sql(readLimit), await primary.sql(readLimit));

    restoreOptions();
    await restartServer(replica);
    await cluster.waitHealthy();
    assert.deepEqual((await doctor(primary)).filter(({ name }) => name === "objects_differ"), []);
    assert.doesNotMatch(await dryRun(), /authentication plugin|max_connections/);
    await switchOverTo(cluster, replica);
    await (await connect()).close();
    await assertSameData(cluster.nodes);
  },
);
