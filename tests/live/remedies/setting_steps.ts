/** The remedies for wrong MySQL settings and accounts. */
import assert from "node:assert/strict";
import { limit, restartServer, type Steps } from "./steps.ts";

export const settingSteps: Steps = {
  async server_uuid_twice({ replica, other, advised }) {
    const [own = "", copied = ""] = [replica, other].map((node) =>
      `${node.sandbox.dataDirectory}/auto.cnf`
    );
    await restartServer(replica, () => Deno.writeFileSync(own, Deno.readFileSync(copied)));
    await advised(replica, "server_uuid_twice");
    await restartServer(replica, () => Deno.removeSync(own));
  },
  async replica_filtered({ replica, advised, follow }) {
    const undo = replica.configureServer("replicate-ignore-db = other");
    await restartServer(replica);
    assert.match((await advised(replica, "replica_filtered")).message, /and restart/);
    await restartServer(replica, undo);
    if ((await replica.status())?.suspect) await follow(replica, "data_suspect");
  },
  // Until the next checkpoint, a restart makes a server suspect. No later step restarts one.
  async "unsafe values are corrected on every member"({ cluster }) {
    const unsafe = "binlog_error_action = IGNORE_ERROR, GLOBAL innodb_log_checksums = OFF, " +
      "GLOBAL innodb_flush_log_at_trx_commit = 2, GLOBAL protocol_compression_algorithms = 'zstd'";
    for (const node of cluster.nodes) {
      await using session = await node.root();
      await session.query(`SET GLOBAL ${unsafe}`, limit);
      await node.waitForLog(/set binlog_error_action to .* is IGNORE_ERROR/);
      const [row = {}] = await node.sql(
        "SELECT @@binlog_error_action, @@innodb_log_checksums, @@innodb_flush_log_at_trx_commit",
      );
      assert.equal(Object.values(row).join(), "ABORT_SERVER,1,1");
    }
  },
  async init_connect_unsafe({ replica, advised }) {
    await replica.sql("SET GLOBAL init_connect = 'DELETE FROM shop.none'");
    await advised(replica, "init_connect_unsafe");
    await replica.sql("SET GLOBAL init_connect = ''");
  },
  async outsider_acknowledges({ cluster, primary, advised }) {
    await using outsider = await cluster.addNode();
    await outsider.startServer();
    await primary.sql("CREATE USER outside", "GRANT REPLICATION SLAVE ON *.* TO outside");
    await outsider.sql(
      "SET GLOBAL super_read_only = OFF",
      "INSTALL PLUGIN rpl_semi_sync_replica SONAME 'semisync_replica.so'",
    )
      .catch((error) => assert.match(error.message, /already exists/));
    const semiSync = (value: string) =>
      outsider.sql(
        "STOP REPLICA",
        `SET GLOBAL rpl_semi_sync_replica_enabled = ${value}`,
        "START REPLICA IO_THREAD",
      );
    await outsider.sql(
      "CHANGE REPLICATION SOURCE TO SOURCE_HOST = '127.0.0.1', SOURCE_USER = 'outside', " +
        `SOURCE_PORT = ${primary.address.mysqlPort}, SOURCE_AUTO_POSITION = 1`,
    );
    await semiSync("ON");
    await advised(primary, "outsider_acknowledges");
    await semiSync("OFF");
    await cluster.waitHealthy();
  },
  async events_disabled({ primary, replica, advised }) {
    await primary.sql("CREATE EVENT shop.e ON SCHEDULE EVERY 1 DAY DISABLE ON REPLICA DO DO 1");
    await primary.xenonOk("switchover", "--to", replica.id);
    const { message } = await advised(replica, "events_disabled");
    await replica.sql(/ALTER EVENT .* ENABLE/.exec(message)?.[0] ?? "");
  },
  async "keyless_tables and unsafe_engines"({ primary }) {
    const findings = async (): Promise<{ name: string; fix: string }[]> =>
      JSON.parse((await primary.xenon(["doctor", "--here", "-o", "json"])).stdoutTail).findings
        .filter(({ name }: { name: string }) => /keyless_tables|unsafe_engines/.test(name));
    await primary.sql(
      "CREATE TABLE shop.a (n INT)",
      "CREATE TABLE shop.b (n INT KEY) ENGINE = MEMORY",
    );
    const [, engines] = await findings();
    await primary.sql("ALTER TABLE shop.a ADD PRIMARY KEY (n)", engines?.fix.split(": ")[1] ?? "");
    assert.deepEqual(await findings(), []);
  },
};
