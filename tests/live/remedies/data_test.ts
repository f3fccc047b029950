/** The remedies for members whose data differs, or that have lost their logs or their host. */
import assert from "node:assert/strict";
import { DatabaseError } from "../../../mysql/client/client_error.ts";
import { startCluster } from "../../lab/start_cluster.ts";
import { breakApplier, restartServer, runSteps, type Steps, writeOnReplica } from "./steps.ts";
import { deletedLogSteps } from "./deleted_log_steps.ts";
import { replaceHost } from "./replacement_steps.ts";

const unlogged = "SET sql_log_bin = 0";

const steps: Steps = {
  async "applier_stopped by a missing row"({ primary, replica, follow }) {
    await breakApplier(replica, primary);
    await follow(replica, "applier_stopped");
  },
  async "applier_stopped by a duplicate, repaired by hand"({ primary, replica, advised }) {
    await writeOnReplica(replica, unlogged, "INSERT shop.t VALUES (1000, 1)");
    await primary.sql("INSERT shop.t VALUES (1000, 2)");
    assert.match((await advised(replica, "applier_stopped")).message, /run START REPLICA,/);
    await writeOnReplica(replica, unlogged, "DELETE FROM shop.t WHERE id = 1000");
    await replica.sql("START REPLICA");
  },
  async diverged({ replica, follow }) {
    await writeOnReplica(replica, "UPDATE shop.t SET n = -1");
    await follow(replica, "diverged");
  },
  async history_forgotten({ replica, follow }) {
    await replica.sql("RESET BINARY LOGS AND GTIDS");
    await follow(replica, "history_forgotten");
  },
  async transactions_out_of_reach({ cluster, primary, replica, follow, write }) {
    await replica.xenonOk("mysql", "stop");
    await write();
    const last = (await primary.sql("FLUSH BINARY LOGS", "SHOW BINARY LOGS")).at(-1)?.Log_name;
    await cluster.waitFor(async () =>
      (await primary.sql(`PURGE BINARY LOGS TO '${last}'`, "SHOW BINARY LOGS")).length === 1
    );
    await replica.xenonOk("mysql", "start");
    await follow(replica, "transactions_out_of_reach");
  },
  async "replica_skips_changes and data_suspect"({ replica, advised, follow }) {
    await replica.sql("SET GLOBAL replica_exec_mode = IDEMPOTENT");
    const { message } = await advised(replica, "replica_skips_changes");
    await replica.sql(message.replace(/.* run /, ""));
    await follow(replica, "data_suspect");
  },
  async "data_suspect after a verification"({ replica, follow }) {
    await writeOnReplica(replica, unlogged, "UPDATE shop.t SET n = -2");
    await replica.xenon(["cluster", "verify"]);
    await follow(replica, "data_suspect");
  },
  async memory_table_emptied({ primary, replica, advised }) {
    await primary.sql(
      "CREATE TABLE shop.m (id INT KEY) ENGINE = MEMORY",
      "INSERT shop.m VALUES (1)",
    );
    await replica.catchUp(await primary.executed());
    await restartServer(replica);
    await replica.sql("SELECT * FROM shop.m");
    await advised(replica, "memory_table_emptied");
    await primary.sql("TRUNCATE shop.m");
    await primary.xenonOk("errant", "accept", replica.id);
    await primary.sql("DROP TABLE shop.m");
  },
  async transactions_extra({ cluster, primary, follow }) {
    primary.killWatcher();
    await primary.stopAgent("SIGKILL");
    await cluster.waitForPrimary({ except: primary });
    const create = "CREATE TABLE shop.old (id INT KEY) ENGINE = MyISAM";
    const unacknowledged = assert.rejects(primary.sql(create), DatabaseError);
    await cluster.waitFor(async () => (await primary.sql("SELECT @@GLOBAL.gtid_owned AS g"))[0]?.g);
    await primary.startAgent();
    await unacknowledged;
    await primary.waitForStatus(({ role }) => role === "INVALID");
    await follow(primary, "transactions_extra");
  },
};

Deno.test("the advice restores equal data", async (test) => {
  await using cluster = await startCluster();
  await runSteps(test, cluster, { ...steps, ...deletedLogSteps });
  await test.step("join --replace continues once writes are back", () => replaceHost(cluster));
});
