/** The way out of an outage in which a forced failover would lose the data of a server without a state file. */
import { dialectOf } from "../../../mysql/sql/dialect.ts";
import { parseVersion } from "../../../mysql/version.ts";
import { continuesTerm } from "../../../raft/data/fetch.ts";
import { dataRefusal } from "../../../raft/election/term_marker.ts";
import type { Reduction } from "../../../raft/model/types.ts";
import { agentControl } from "../../config/agent_control.ts";
import { gtidPositions as positions } from "../../schemas/positions.ts";
import type { NodeStatus } from "../../schemas/status.ts";
import { commands } from "../registry/commands.ts";
import { type Advice, remedy } from "./advice.ts";
import {
  electionOf,
  hasLostState,
  isReverted,
  lacksData,
  mayAcceptWrites,
  votingPosition,
} from "./conditions.ts";
import { type Gathered, statusesOf } from "./gather.ts";
import { reductionOf, startOf } from "./redundancy.ts";
import { listed } from "./text.ts";

/**
 * Advice for an outage in which a server without a state file may have the newest data. Such a
 * server cannot be elected, so a forced failover to `target` could lose that data.
 *
 * Returns null if the failover keeps the data, if another server has writes that the server without
 * a state file lacks, or if there is a target and no such server. `elsewhere` comes from
 * `nextLeader`: the record of a lowered wait count, if the voters may lack the writes made under
 * it.
 */
export function statelessAdvice(
  { nodes, view }: Gathered,
  target: NodeStatus | undefined,
  elsewhere: Reduction | null,
): readonly Advice[] | null {
  const statuses = statusesOf(nodes);
  const running = statuses.filter(({ role, mysql }) =>
    role !== "WITNESS" && mysql.state === "ALIVE"
  );
  // Without its state file, a replica no longer knows the primary from which it still receives.
  const mayHavePrimary = mayAcceptWrites({ nodes, view }) ||
    running.length === 1 && hasLostState(running[0]!) && running[0]!.mysql.receiverRunning;
  const holder = elsewhere && nodes.some((node) => node.id === elsewhere.leader && "failed" in node)
    ? [bringBack(elsewhere)]
    : [];
  const lastResort = (...advice: Advice[]) => mayHavePrimary ? holder : [...holder, ...advice];
  const servers = statuses.filter((status) =>
    status.role !== "WITNESS" && hasLostState(status) && !lacksData(status, view)
  );
  // A stopped server counts as the newest, because its GTID set is unknown until it is started.
  const newest = servers.find(({ mysql }) => mysql.state !== "ALIVE") ??
    servers.find((one) => !servers.some((other) => isAhead(other, one, view)));
  if (newest === undefined) {
    if (target !== undefined) return null;
    if (servers.length === 0) return lastResort(noData(view));
    const rivalsOf = (one: NodeStatus) =>
      servers.filter((other) => isAhead(other, one, view)).map(({ id }) => id);
    return lastResort(...servers.map((one) => newCluster(one, elsewhere, rivalsOf(one))));
  }
  // A writable server without semi-sync needs no acknowledgements, so no election would stop its
  // commits. It is recognized by its settings, because the record of its lowered wait count may be
  // lost too.
  const alone = servers.find(({ mysql }) => mysql.option === "READWRITE" && !mysql.semiSync.source);
  if (alone !== undefined) return [restartAlone(alone)];
  const reduced = reductionOf(statuses);
  if (reduced?.k === 0 && reduced.leader === newest.id) {
    // A primary that continued alone gets its membership back by itself, so it needs no advice; see
    // `raft/membership/readmission.ts`.
    if (positions.markerTerm(votingPosition(newest), view.cluster ?? "") >= reduced.term) return [];
  }
  if (newest.mysql.state !== "ALIVE") return [startServer(newest)];
  // The failover starts a stopped target, and shows what it lacks before it evicts.
  if (target !== undefined && (target.mysql.state !== "ALIVE" || !losesDataOf(newest, target))) {
    return null;
  }
  // If another server is ahead of `newest`, the transactions that only `newest` has may be errant.
  // Its record of errant transactions was lost with the state file.
  if (running.some((one) => !lacksData(one, view) && isAhead(one, newest, view))) return null;
  return lastResort(newCluster(newest, elsewhere));
}

/** Whether a forced failover to `target` loses transactions of this server without a state file. */
export function losesDataOf(server: NodeStatus, target: NodeStatus): boolean {
  return isAhead(server, target, target) && !canFetch(target, server);
}

export function bringBack(elsewhere: Reduction): Advice {
  const since = startOf(elsewhere);
  const message = `bring this member back with its data: it has all writes since ${since}`;
  return { node: elsewhere.leader, name: "writes_elsewhere", message };
}

function isAhead(one: NodeStatus, other: NodeStatus, { cluster }: NodeStatus): boolean {
  const sets = { candidate: votingPosition(other), promised: votingPosition(one) };
  return dataRefusal({ positions }, cluster ?? "", sets) !== null;
}

function canFetch(target: NodeStatus, source: NodeStatus): boolean {
  return !isReverted(target) &&
    continuesTerm({ positions }, target.cluster ?? "", electionOf(target), votingPosition(source));
}

function noData({ id }: NodeStatus): Advice {
  const message = "no reachable member has the cluster's data. If no server can be brought back, " +
    "start a new cluster on an evicted one, or restore a backup as docs/restore.md describes";
  return { node: id, name: "cluster_lost", message };
}

function restartAlone({ id }: NodeStatus): Advice {
  const what = "it accepts writes that no replica acknowledges. If the missing members are " +
    "permanently lost, stop those writes before a failover, by a restart of MySQL on this host";
  const fix = `xenon mysql stop && ${commands.startMysql.line}`;
  return { node: id, name: "writes_elsewhere", ...remedy(what, fix) };
}

function startServer({ id }: NodeStatus): Advice {
  const what = "it may have the last writes: start MySQL on this host";
  return { node: id, name: "writes_elsewhere", ...remedy(what, commands.startMysql) };
}

/**
 * Advises starting a new cluster with this server. Each of the `rivals` has transactions that this
 * server lacks, and that the new cluster would lose.
 */
function newCluster(
  { id, cluster, mysql }: NodeStatus,
  elsewhere: Reduction | null,
  rivals: readonly string[] = [],
): Advice {
  const data = rivals.length === 0 ? "it has the newest reachable data" : "it has part of the data";
  const others = listed(rivals, "or");
  const since = elsewhere === null || elsewhere.leader === id ? "" : startOf(elsewhere);
  const losses = [
    others && `This loses the transactions that only ${others} has, so compare the servers first. `,
    since && `This may lose ALL WRITES SINCE ${since}. `,
  ].join("");
  const { stop, startAndWait } = agentControl(id);
  const leave = cluster === null ? [] : [stop, "xenon cluster leave --force", startAndWait];
  // The operator stops only the receiver. The applier continues, so that nothing in the relay log
  // is lost.
  const read = parseVersion(mysql.version);
  const sql = read.ok ? dialectOf(read.version).stopReceiver : null;
  const step = sql === null ? "stop the receiver thread" : `run ${sql}`;
  const what = `${data}, but cannot be elected without its state file. If the ` +
    "unreachable members are permanently lost and powered off, start a new cluster with it, " +
    `which "xenon why" on the other hosts then helps them join. ${losses}` +
    `On this host, ${step}, and then`;
  const fix = [...leave, `xenon cluster add ${id} --alone`].join(" && ");
  return { node: id, name: "cluster_lost", ...remedy(what, fix), ...sql !== null && { sql } };
}
