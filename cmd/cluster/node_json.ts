/**
 * The per-node JSON formats of radondb/xenon, which scripts depend on, and xenon's additional keys.
 */
import { readerName } from "../../agent/base/schemas/readers.ts";
import type { NodeStatus } from "../../agent/base/schemas/status.ts";
import { applierRuns, receiverRuns } from "../../agent/features/cluster/conditions.ts";
import { backupCell, mysqlCell, secondsBehind, threadsCell } from "./node_tables.ts";
import { sentenceOf } from "../../agent/features/cluster/text.ts";
import type { StatusResult } from "../../agent/features/cluster/gather.ts";

type Json = Readonly<Record<string, unknown>>;

/**
 * One element of `cluster status json`. Key order is fixed. Values are empty for an unreachable
 * node.
 */
export function statusJson(node: StatusResult): Json {
  const of = reader(node);
  return {
    "id": node.id,
    "raft": of(({ term, epoch, role }) => `[ViewID:${term} EpochID:${epoch}]@${role}`),
    "mysqld-info": of(({ mysqld }) => mysqld.running),
    "monitor-info": of(({ mysqld }) => mysqld.monitor),
    "backup-info": of(backupCell),
    "mysql-info": of(mysqlCell),
    "slave-info": of(threadsCell),
    "myleader": of(({ leader }) => leader),
  };
}

/** One element of `cluster gtid json`. Newlines inside GTID sets are removed. */
export function gtidJson(node: StatusResult): Json {
  const of = reader(node);
  return {
    "id": node.id,
    "raft": of(({ role }) => role),
    "mysql": of(mysqlCell),
    "executed-gtid-set": of(({ mysql }) => mysql.executed).replaceAll("\n", ""),
    "retrieved-gtid-set": of(({ mysql }) => mysql.received).replaceAll("\n", ""),
  };
}

/** The output of `mysql status`. */
export function mysqlStatusJson(status: NodeStatus): Json {
  const alive = status.mysql.state === "ALIVE";
  return {
    "slave_io_running": receiverRuns(status),
    "slave_sql_running": applierRuns(status),
    "mysqld_running": status.mysqld.running === "RUNNING" || alive,
    "mysql_working": alive,
    "seconds_behind_master": secondsBehind(status),
    "last_error": status.mysql.lastError,
    "monitor": status.mysqld.monitor,
  };
}

/** Keys that radondb/xenon lacks. They never appear in the compatible JSON. */
export function extraKeys(node: StatusResult): Json {
  if ("failed" in node) return { answered: false, sentence: sentenceOf(node) };
  const { ok: status } = node;
  return {
    answered: true,
    sentence: sentenceOf(node),
    role: status.role,
    term: status.term,
    epoch: status.epoch,
    facts: status.mysql,
    "last-backup": status.backup.last,
    "age-ms": status.ageMs,
    "uptime-seconds": status.uptimeSeconds,
    "agent-version": status.agentVersion,
    troubles: status.troubles,
    reasons: status.reasons,
    ...status.readers === undefined ? {} : { readers: status.readers },
    ...status.verification && { verification: status.verification },
    ...status.publish === undefined ? {} : { publish: status.publish },
  };
}

/** One line for each replica or other reader outside the cluster. */
export function readerLines(node: StatusResult): readonly string[] {
  const readers = "ok" in node ? node.ok.readers ?? [] : [];
  return readers.map((one) => {
    const kind = one.serverUuid === "" ? "Binary log reader" : "Unmanaged replica";
    return `${kind} of ${node.id}: ${readerName(one)}${one.connected ? "" : ", disconnected"}`;
  });
}

function reader(node: StatusResult): (of: (status: NodeStatus) => string) => string {
  return (of) => "ok" in node ? of(node.ok) : "";
}
