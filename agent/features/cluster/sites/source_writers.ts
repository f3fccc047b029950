/**
 * Finds everything that can still write to a plain source: the server itself, the servers that it
 * replicates from, and the members of their groups. Accounts are replicated, so the standby's own
 * logs in to all of them.
 */
import { formatAddress, messageOf } from "../../../../lib/text.ts";
import { channelFilters, channelStatusOf, ownedOf } from "../../../../mysql/facts/poll.ts";
import { dialectOf } from "../../../../mysql/sql/dialect.ts";
import { quoteString } from "../../../../mysql/sql/quote.ts";
import { flag, integer, type Query, text } from "../../../../mysql/sql/rows.ts";
import { readVersion } from "../../../../mysql/version.ts";
import { plus } from "../../../schemas/errant_record.ts";

interface Writer {
  readonly address: string;
  /** "" if unknown. */
  readonly uuid: string;
  /** How it is connected to the source, and what to do if it cannot be checked. */
  readonly relation: string;
  readonly remedy: string;
  readonly inGroup?: boolean;
}

export interface Writers {
  /** The GTIDs of all of them. */
  readonly executed: string;
  /** Why writes may continue. */
  readonly problems: readonly string[];
  readonly warnings: readonly string[];
}

const serversMax = 32;
/** A system schema, alone or with a table: `sys` or `mysql.%`. */
const systemRule = /^(mysql|sys|innodb_memcache|(performance|information)_schema)(\.|$)/;
const groupWarning =
  "warning: the source's group makes its next primary writable: after the promotion, run " +
  "STOP GROUP_REPLICATION on the secondaries, then on the primary, and keep it from starting";
const followWriter = "follow the server that takes the writes";

/** Servers with one of the `own` UUIDs belong to this cluster. */
export async function readWriters(
  source: string,
  queryOf: (address: string) => Query,
  own: readonly string[],
): Promise<Writers> {
  const found = { executed: "", problems: [] as string[], warnings: [] as string[] };
  const visited = new Set(own);
  const queue: Writer[] = [{ address: source, uuid: "", relation: "", remedy: "" }];
  for (const { address, uuid, relation, remedy } of queue) {
    if (visited.has(uuid || address)) continue;
    const name = address + relation;
    const query = queryOf(address);
    try {
      if (visited.add(uuid || address).size > own.length + serversMax) {
        throw new Error("there are too many servers");
      }
      const [row = {}] = await query(
        "SELECT @@GLOBAL.server_uuid AS uuid, @@GLOBAL.innodb_read_only AS reader, " +
          "@@GLOBAL.read_only AS clients, @@GLOBAL.super_read_only AS everyone, " +
          "@@GLOBAL.gtid_owned AS owned, @@GLOBAL.gtid_executed AS executed",
      );
      if (uuid !== "" && uuid !== text(row, "uuid")) {
        throw new Error("another server has that address");
      }
      visited.add(text(row, "uuid"));
      found.executed = plus(
        plus(found.executed, text(row, "executed")),
        ownedOf(text(row, "owned", "")),
      );
      if (flag(row, "reader")) {
        found.problems.push(`${name} reads the storage of another server: ${followWriter}`);
      } else if (!flag(row, "clients")) {
        found.problems.push(
          `${name} is writable: set super_read_only = ON there, also for its next start`,
        );
      } else if (!flag(row, "everyone")) {
        found.warnings.push(
          `warning: without super_read_only, administrators can still write to ${address}`,
        );
      }
      found.problems.push(...await filterProblems(name, query));
      for (const peersOf of [sourcesOf, groupOf, galeraOf]) {
        queue.push(...await peersOf(address, query));
      }
    } catch (error) {
      found.problems.push(`${name} may still get writes: ${messageOf(error)}${remedy}`);
    }
  }
  if (queue.some(({ inGroup }) => inGroup)) found.warnings.push(groupWarning);
  return found;
}

/** A filter turns transactions into empty ones, so their GTIDs arrive without the rows. */
export async function filterProblems(name: string, query: Query): Promise<readonly string[]> {
  const dialect = dialectOf(await readVersion(query));
  const rows = [
    ...await query(dialect.showReplicaStatus),
    ...await query(dialect.showBinaryLogStatus),
  ];
  return rows.flatMap((row) =>
    [...channelFilters(row), "Binlog_Do_DB", "Binlog_Ignore_DB"].filter((filter) =>
      text(row, filter, "").split(",").some((rule) =>
        rule !== "" && !(filter.includes("Ignore") && systemRule.test(rule))
      )
    ).map((filter) =>
      `${name} omits changes with ${filter} = ${text(row, filter)}: ` +
      "seed from a server without filters, or stop the writes and promote with --force"
    )
  );
}

/** A stopped channel counts too, because its source may still accept writes. */
async function sourcesOf(address: string, query: Query): Promise<readonly Writer[]> {
  const dialect = dialectOf(await readVersion(query));
  return (await query(dialect.showReplicaStatus)).flatMap((row) => {
    const channel = text(row, "Channel_Name", "");
    if (channel.startsWith("group_replication_")) return [];
    const { sourceHost, sourcePort, sourceUuid: uuid } = channelStatusOf(dialect, row);
    const sql = [dialect.stopReplica, dialect.resetReplicaAll].join("; ").replaceAll(
      "''",
      () => quoteString(channel),
    );
    return {
      address: formatAddress(sourceHost, sourcePort),
      uuid,
      relation: ` (the source of ${address})`,
      remedy:
        `. If its writes have ended and ${address} has applied them all, run "${sql}" on ${address}`,
    };
  });
}

async function groupOf(address: string, query: Query): Promise<readonly Writer[]> {
  const channels = await query(
    "SELECT 1 FROM performance_schema.replication_connection_status WHERE CHANNEL_NAME = 'group_replication_applier'",
  );
  if (channels.length === 0) return [];
  const members = await query("SELECT * FROM performance_schema.replication_group_members");
  if (!members.some((row) => text(row, "MEMBER_STATE") === "ONLINE")) {
    const { resetReplicaAll } = dialectOf(await readVersion(query));
    const sql = resetReplicaAll.replace("''", "'group_replication_applier'");
    throw new Error(
      `it has left its replication group: ${followWriter}, or run "${sql}" there if the group no longer exists`,
    );
  }
  return members.map((row) =>
    memberOf(
      address,
      formatAddress(text(row, "MEMBER_HOST"), integer(row, "MEMBER_PORT")),
      text(row, "MEMBER_ID"),
    )
  );
}

async function galeraOf(address: string, query: Query): Promise<readonly Writer[]> {
  const rows = await query("SHOW GLOBAL STATUS LIKE 'wsrep%'");
  const status = new Map(rows.map((row) => [text(row, "Variable_name"), text(row, "Value", "")]));
  if (!status.has("wsrep_incoming_addresses")) return [];
  if (status.get("wsrep_cluster_status") !== "Primary") {
    throw new Error(`it is cut off from its Galera cluster: ${followWriter}`);
  }
  // An arbitrator has no address.
  return (status.get("wsrep_incoming_addresses") ?? "").split(",").filter(Boolean).map((member) =>
    memberOf(address, member, "")
  );
}

function memberOf(source: string, address: string, uuid: string): Writer {
  const remedy = ". Make it reachable, or remove it from the group";
  return { address, uuid, relation: ` (in the group of ${source})`, remedy, inGroup: uuid !== "" };
}
