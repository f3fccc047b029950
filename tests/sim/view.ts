/** A simulated agent's poll of its server. */
import type { ServerFacts } from "../../mysql/facts/facts.ts";
import { semiSyncTimeoutMs } from "../../mysql/plans/primary_settings.ts";
import { followerFacts, followerWith } from "../fakes/mysql_server.ts";
import type { FakeServer } from "./fake_mysql.ts";
import type { Flaws } from "./flaws.ts";
import { incarnationOf, reportedPosition } from "./procedures.ts";
import { compactPositions } from "./transactions.ts";
import type { Position } from "../../raft/model/types.ts";
import type { ServerView } from "../../raft/model/server_view.ts";

export const mysqlPort = 3306;

const holdReasons = {
  stopped: { name: "replication_held", cause: "an operator stopped the applier" },
  delayed: { name: "replica_delayed", seconds: 3600 },
} as const;
const applierFailed = { name: "applier_failed", cause: "error 1032" } as const;

/** Hosts are named by letters: 0 is `a`. */
export function nameOf(index: number): string {
  return String.fromCharCode("a".charCodeAt(0) + index);
}

export function viewOf(
  server: FakeServer,
  seen: { readonly flaws: Flaws; readonly blocked: boolean; readonly hung: boolean },
): ServerView {
  const { upstream, receiver: { running, source } } = server;
  const { received, relayLog, relayLogLost } = server.relayLog.seen(source !== null);
  // Fields after a spread make the simulator measurably slower.
  const view: ServerView = {
    health: healthOf(server, seen),
    slow: seen.hung && !server.shuttingDown,
    incarnation: server.alive ? incarnationOf(server) : null,
    position: reportedPosition(server, seen.flaws),
    errant: false,
    origin: server.origin,
    purged: server.purged.text(),
    owned: server.owned,
    superWritable: server.alive && !seen.hung && !server.superReadOnly,
    writable: server.alive && !seen.hung && !server.superReadOnly && !server.readOnly,
    waitsFor: server.alive && !seen.hung && server.semiSync.on ? server.semiSync.k : 0,
    semiSyncClients: server.semiSyncClients,
    unmanagedAcknowledger: server.unmanagedAcknowledger,
    ineligible: whyIneligible(server),
    receivingFrom: upstream === null ? null : `${nameOf(upstream.source.index)}:${mysqlPort}`,
    triedSource: running && source !== null ? `${nameOf(source)}:${mysqlPort}` : null,
    sourceUnreachable: running && upstream === null && server.firewalled,
    logEnd: server.alive ? String(server.binlog.length) : null,
    // The model uses the end of the binary log at the time when the receiver started.
    logEndAt: Infinity,
    caughtUp: upstream !== null && upstream.cursor >= upstream.endAtStart,
    unapplied: server.relay.length - server.applied,
    applying: null,
    inTransaction: server.applierBusy || server.commitsWait,
    healthWarning: server.reach.vipDownSince === undefined ? null : "virtual_address",
    received: withRetrieved(received, server),
    relayLog,
    relayLogLost,
    relayLogDiscarded: server.settings.relayLogRecovery ? "relay_log_recovery is ON" : null,
    processRestartForgets: null,
    hostRestartForgets: server.syncsRelayLog ? null : "sync_relay_log is not 1",
  };
  return Object.assign(
    view,
    server.errant.view(seen.flaws),
    server.reach,
    server.unlogged && { unlogged: server.unlogged },
    server.commitFault === "unlogged" && { binlogClosed: true },
    server.commitFault === "unacknowledged" &&
      { waitsFor: 0, unacknowledged: { set: server.executed.text(), continues: false } },
    server.damage === "crashing" && { crashing: true, suspect: true },
    server.polledAs,
  );
}

/** Adds the GTIDs to the count of received transactions. */
function withRetrieved(count: Position, { position, notReceived }: FakeServer): Position {
  const { subtract, union } = compactPositions;
  return count === "" ? count : union(count, subtract(position.text(), notReceived));
}

function whyIneligible(server: FakeServer): ServerView["ineligible"] {
  if (!server.alive) return "the server is dead";
  if (server.applierFailed) return applierFailed;
  return server.hold && holdReasons[server.hold];
}

function healthOf(
  server: FakeServer,
  seen: { readonly blocked: boolean; readonly hung: boolean },
): ServerView["health"] {
  if (!server.alive) return "dead";
  if (seen.hung) return "hung";
  return seen.blocked ? "blocked" : "alive";
}

/** Whether the core would learn anything new. */
export function sameView(left: ServerView, right: ServerView): boolean {
  return left.health === right.health && left.ineligible === right.ineligible &&
    left.position === right.position && left.slow === right.slow &&
    JSON.stringify(left.errants) === JSON.stringify(right.errants) &&
    left.superWritable === right.superWritable && left.binlogClosed === right.binlogClosed &&
    left.receivingFrom === right.receivingFrom && left.caughtUp === right.caughtUp &&
    left.origin === right.origin && left.incarnation?.process === right.incarnation?.process &&
    left.incarnation?.boot === right.incarnation?.boot &&
    left.acknowledged === right.acknowledged && left.waitsFor === right.waitsFor &&
    left.hostRestartForgets === right.hostRestartForgets &&
    left.relayLog?.name === right.relayLog?.name && left.relayLog?.file === right.relayLog?.file &&
    left.reachable === right.reachable && left.unlogged === right.unlogged &&
    left.purged === right.purged && left.relayLogLost === right.relayLogLost;
}

/** Without GTID sets, whose simulated form status cannot parse. */
export function factsOf(server: FakeServer): ServerFacts {
  const { readOnly, superReadOnly, semiSync: { on, k }, acknowledges } = server;
  return followerWith({
    readOnly,
    superReadOnly,
    semiSyncSource: {
      ...followerFacts.semiSyncSource,
      enabled: on,
      status: on,
      waitForCount: k,
      clients: server.semiSyncClients,
      waitSessions: server.binlog.length - server.committed,
      waitNoReplica: true,
      timeoutMs: semiSyncTimeoutMs,
    },
    semiSyncReplica: { ...followerFacts.semiSyncReplica, enabled: acknowledges },
    replication: {
      receiver: server.upstream === null ? "stopped" : "running",
      applier: server.applierFailed ? "stopped" : "running",
    },
  });
}
