/**
 * The per-node tables and JSON. Titles, keys and cell formats are those of radondb/xenon, because
 * scripts parse them.
 */
import type { NodeStatus } from "../../agent/schemas/status.ts";
import { listReaders } from "../../lib/reader_list.ts";
import { readerName } from "../../agent/schemas/readers.ts";
import { applierRuns, receiverRuns } from "../../agent/diagnosis/cluster/conditions.ts";
import { statusMessage } from "../../agent/diagnosis/cluster/text.ts";
import {
  agentVersionOf,
  statusesOf,
  type StatusResult,
} from "../../agent/diagnosis/cluster/gather.ts";
import type { Table } from "../output/table.ts";
import { encodeKeys } from "../../agent/schemas/released_keys.ts";

/** The cell of an unreachable node. The misspelling is radondb/xenon's. */
export const unknown = "UNKNOW";

/** Longer lines would make the table too wide for a terminal. */
const lineMax = 40;

interface Column {
  readonly title: string;
  readonly of: (status: NodeStatus) => string;
  /** The cell of an unreachable node, if not UNKNOW. */
  readonly unreachable?: string;
  /** The cell is the agent's version, which is also known for one that is too old. */
  readonly isVersion?: true;
  /** Only shown by `-o wide` and `-o tsv`. */
  readonly wide?: true;
}

const agentVersion = { of: (status: NodeStatus) => status.agentVersion, isVersion: true } as const;

/** `cluster status`. */
export const statusColumns: readonly Column[] = [
  { title: "Raft", of: ({ term, epoch, role }) => `[ViewID:${term} EpochID:${epoch}]@${role}` },
  { title: "Mysqld", of: ({ mysqld }) => mysqld.running },
  { title: "Monitor", of: ({ mysqld }) => mysqld.monitor },
  { title: "Backup", of: (status) => shortened(backupCell(status)) },
  { title: "Mysql", of: mysqlCell },
  { title: "IO/SQL_RUNNING", of: threadsCell },
  { title: "MyLeader", of: ({ leader }) => leader },
  { title: "Seconds_Behind", of: secondsBehind, wide: true },
  { title: "Version", of: ({ mysql }) => mysql.version, wide: true },
  { title: "Xenon", ...agentVersion, wide: true },
  { title: "Sentence", of: ({ message }) => message, wide: true },
];

/** `cluster gtid`. */
export const gtidColumns: readonly Column[] = [
  { title: "Raft", of: ({ role }) => role },
  { title: "Mysql", of: mysqlCell },
  { title: "Executed_GTID_Set", of: ({ mysql }) => mysql.executed },
  { title: "Retrieved_GTID_Set", of: ({ mysql }) => mysql.received },
  { title: "Server_UUID", of: ({ mysql }) => mysql.serverUuid, wide: true },
];

/** `cluster mysql`. */
export const mysqlColumns: readonly Column[] = [
  { title: "Raft", of: ({ role }) => role },
  { title: "Mysql", of: ({ mysql }) => mysql.state },
  { title: "Option", of: ({ mysql }) => mysql.option },
  {
    title: "Master_Log_File/Pos",
    of: ({ mysql }) => `[${mysql.sourceLogFile}/${mysql.sourceLogPosition}]`,
  },
  { title: "IO/SQL_Running", of: threadsCell },
  { title: "Seconds_Behind", of: secondsBehind },
  { title: "Last_Error", of: ({ mysql }) => mysql.lastError },
  { title: "Server", of: ({ mysql }) => mysql.endpoint, wide: true },
  { title: "Version", of: ({ mysql }) => mysql.version, wide: true },
  { title: "Semi_Sync", of: semiSyncCell, wide: true },
];

/** `cluster raft`. */
export const raftColumns: readonly Column[] = [
  { title: "Raft", of: ({ role }) => role },
  counter("IdleCnt", ({ idle }) => idle.length),
  counter("LPromotes", ({ counters }) => counters.leaderPromotes),
  counter("LDegrades", ({ counters }) => counters.leaderDegrades),
  counter("LGetHeartbeats", ({ counters }) => counters.leaderGetHeartbeats),
  counter("LGetVotes", ({ counters }) => counters.leaderGetVotes),
  counter("CPromotes", ({ counters }) => counters.candidatePromotes),
  counter("CDegrades", ({ counters }) => counters.candidateDegrades),
  { title: "Raft@Mysql", of: ({ promotion }) => promotion, unreachable: "" },
  counter("StateUptimes(sec)", ({ counters }) => Math.floor(counters.stateUptimeSeconds)),
  { title: "View", of: ({ term }) => String(term), unreachable: "", wide: true },
  { title: "Epoch", of: ({ epoch }) => String(epoch), unreachable: "", wide: true },
  { title: "Leader", of: ({ leader }) => leader, unreachable: "", wide: true },
  { title: "Voters", of: ({ voters }) => voters.join("\n"), unreachable: "", wide: true },
];

/** `cluster xenon`. */
export const xenonColumns: readonly Column[] = [
  { title: "Status", of: ({ role }) => role },
  { title: "Config", of: settingsCell },
  { title: "Uptimes", of: ({ uptimeSeconds }) => String(Math.floor(uptimeSeconds)) },
  { title: "Version", ...agentVersion, wide: true },
];

/** `version --all`. */
export const versionColumns: readonly Column[] = [
  { title: "Xenon", ...agentVersion },
  { title: "Mysql", of: ({ mysql }) => mysql.version },
];

/** One row per node, in the given order. */
export function tableOf(
  columns: readonly Column[],
  nodes: readonly StatusResult[],
  { wide }: { readonly wide: boolean },
): Table {
  const shown = columns.filter((column) => wide || column.wide !== true);
  return {
    header: ["ID", ...shown.map(({ title }) => title)],
    rows: nodes.map((node) => [
      node.id,
      ...shown.map(({ of, isVersion, unreachable = unknown }) =>
        "ok" in node ? of(node.ok) : isVersion && agentVersionOf(node) || unreachable
      ),
    ]),
  };
}

/** The Backup cell, which is also a value in `cluster status json`. */
function backupCell({ backup }: NodeStatus): string {
  return `state:[${backup.state}]\nLastError:\n${backup.lastError}`.trim();
}

/** Truncates long job errors. `xenon jobs` and the JSON output show them in full. */
function shortened(cell: string): string {
  return cell.split("\n").map((line) => {
    return line.length > lineMax ? `${line.slice(0, lineMax - 3)}...` : line;
  }).join("\n");
}

/** The server's state, and whether it is writable. */
function mysqlCell({ mysql }: NodeStatus): string {
  if (mysql.state !== "ALIVE") return `[${mysql.state}]`;
  return mysql.option === "" ? "[ALIVE]" : `[ALIVE] [${mysql.option}]`;
}

/** Receiver and applier state, in radondb/xenon's format. */
function threadsCell(status: NodeStatus): string {
  return `[${receiverRuns(status)}/${applierRuns(status)}]`;
}

/** Replication lag in seconds; empty if unknown. */
export function secondsBehind(status: NodeStatus): string {
  return isLivePrimary(status) ? "0" : status.mysql.secondsBehind;
}

function isLivePrimary(status: NodeStatus): boolean {
  return status.role === "LEADER" && status.mysql.state === "ALIVE";
}

function counter(title: string, of: (status: NodeStatus) => number): Column {
  return { title, of: (status) => String(of(status)), unreachable: "0" };
}

function semiSyncCell({ mysql: { semiSync } }: NodeStatus): string {
  if (semiSync.source) return `source k=${semiSync.k} clients=${semiSync.clients}`;
  return semiSync.replica ? "replica" : "off";
}

/** Each line is indented by six tabs, which the table expands as radondb/xenon does. */
function settingsCell({ settings }: NodeStatus): string {
  return settings.map(({ name, value }) => `${"\t".repeat(6)}${name}:[${value}]`).join("\n");
}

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
  if ("failed" in node) return encodeKeys({ answered: false, message: statusMessage(node) });
  const { ok: status } = node;
  return encodeKeys({
    answered: true,
    message: statusMessage(node),
    role: status.role,
    term: status.term,
    epoch: status.epoch,
    facts: status.mysql,
    "last-backup": status.backup.last,
    "age-ms": status.ageMs,
    "uptime-seconds": status.uptimeSeconds,
    "agent-version": status.agentVersion,
    warnings: status.warnings,
    reasons: status.reasons,
    ...status.readers === undefined ? {} : { readers: status.readers },
    ...status.mysqld.pendingRestart && { "pending-restart": status.mysqld.pendingRestart },
    ...status.backup.rebuildProblems && { "rebuild-problems": status.backup.rebuildProblems },
    ...status.verification && { verification: status.verification },
    ...status.publish === undefined ? {} : { publish: status.publish },
  });
}

/** One line for each replica or other reader outside the cluster. */
export function readerLines(nodes: readonly StatusResult[]): readonly string[] {
  return listReaders(statusesOf(nodes)).map((reader) => {
    const kind = reader.serverUuid === "" ? "Binary log reader" : "Unmanaged replica";
    const state = reader.connected ? "" : ", disconnected";
    return `${kind} of ${reader.source}: ${readerName(reader)}${state}`;
  });
}

function reader(node: StatusResult): (of: (status: NodeStatus) => string) => string {
  return (of) => "ok" in node ? of(node.ok) : "";
}
