/** A replica without an agent, which reads from the virtual IP. */
import assert from "node:assert/strict";
import { print } from "../../bench/measure.ts";
import { newSecret } from "../../sandbox/cluster.ts";
import type { DebianHost } from "../live/install/debian_hosts.ts";
import { waitFor } from "../../sandbox/wait.ts";
import type { Deployment } from "./deployment.ts";
import { jobMs } from "./heavy_load.ts";

export async function startUnmanagedReplica(
  host: DebianHost,
  { primary, address }: { readonly primary: DebianHost; readonly address: string },
): Promise<void> {
  const password = newSecret().slice(0, 24);
  await primary.sql(
    `CREATE USER reporting IDENTIFIED BY '${password}'`,
    "GRANT REPLICATION SLAVE ON *.* TO reporting",
  );
  await host.sql(
    "INSTALL PLUGIN rpl_semi_sync_replica SONAME 'semisync_replica.so'",
    "SET GLOBAL server_id = 5, partial_revokes = ON",
    // The address of a lost host moves without a packet from that host.
    "SET GLOBAL replica_net_timeout = 5",
    `CHANGE REPLICATION SOURCE TO SOURCE_HOST = '${address}', SOURCE_AUTO_POSITION = 1, ` +
      `SOURCE_USER = 'reporting', SOURCE_PASSWORD = '${password}', SOURCE_SSL = 1, ` +
      "SOURCE_CONNECT_RETRY = 1, SOURCE_RETRY_COUNT = 86400",
    "START REPLICA",
  );
}

/** With semi-sync, MySQL counts its acknowledgements, although no failover considers it. */
export async function setSemiSync(deployment: Deployment, isOn: boolean): Promise<void> {
  const { unmanaged } = deployment;
  const [row] = await unmanaged.sql("SELECT @@rpl_semi_sync_replica_enabled AS enabled");
  if (Number(row?.["enabled"]) === Number(isOn)) return;
  await unmanaged.sql(
    "STOP REPLICA IO_THREAD",
    `SET GLOBAL rpl_semi_sync_replica_enabled = ${Number(isOn)}`,
    "START REPLICA IO_THREAD",
  );
  print(`The unmanaged replica has semi-sync ${isOn ? "on" : "off"}`);
  if (isOn) {
    await deployment.waitForWarning((await deployment.primary()).host, "outsider_acknowledges");
  }
}

export async function waitUntilApplied(host: DebianHost, primary: DebianHost): Promise<void> {
  const [wanted] = await primary.sql("SELECT @@gtid_executed AS gtids");
  const isApplied = async () => {
    const [status] = await host.sql("SHOW REPLICA STATUS");
    const isStopped = [status?.["Replica_IO_Running"], status?.["Replica_SQL_Running"]].includes(
      "No",
    );
    assert.ok(
      !isStopped,
      `${host.name}: ${status?.["Last_IO_Error"]} ${status?.["Last_SQL_Error"]}`,
    );
    const [row] = await host.sql(
      `SELECT WAIT_FOR_EXECUTED_GTID_SET('${wanted?.["gtids"]}', 1) AS late`,
    );
    return Number(row?.["late"]) === 0;
  };
  await waitFor(isApplied, `${host.name} does not catch up`, jobMs);
}

/** What the replica has received from a primary that failed before a voter had it. */
export async function extraGtidsOf(host: DebianHost, primary: DebianHost): Promise<string> {
  const [own] = await host.sql("SELECT @@gtid_executed AS gtids");
  const [row] = await primary.sql(
    `SELECT GTID_SUBTRACT('${own?.["gtids"]}', @@gtid_executed) AS extra`,
  );
  return String(row?.["extra"]);
}
