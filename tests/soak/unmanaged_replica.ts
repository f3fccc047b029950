/**
 * A replica without an agent, which reads from the virtual IP. It has semi-sync on, so MySQL counts its
 * acknowledgements although no failover considers it.
 */
import { newSecret } from "../../sandbox/cluster.ts";
import type { DebianHost } from "../live/install/debian_hosts.ts";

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
    "SET GLOBAL rpl_semi_sync_replica_enabled = ON, server_id = 5, partial_revokes = ON",
    // The address of a lost host moves without a packet from that host.
    "SET GLOBAL replica_net_timeout = 5",
    `CHANGE REPLICATION SOURCE TO SOURCE_HOST = '${address}', SOURCE_AUTO_POSITION = 1, ` +
      `SOURCE_USER = 'reporting', SOURCE_PASSWORD = '${password}', SOURCE_SSL = 1, ` +
      "SOURCE_CONNECT_RETRY = 1, SOURCE_RETRY_COUNT = 86400",
    "START REPLICA",
  );
}

/** What the replica has received from a primary that failed before a voter had it. */
export async function extraGtidsOf(host: DebianHost, primary: DebianHost): Promise<string> {
  const [own] = await host.sql("SELECT @@gtid_executed AS gtids");
  const [row] = await primary.sql(
    `SELECT GTID_SUBTRACT('${own?.["gtids"]}', @@gtid_executed) AS extra`,
  );
  return String(row?.["extra"]);
}
