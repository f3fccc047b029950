/** What `cluster add` will do to start a cluster from the existing servers, or what prevents it. */
import { plural } from "../../../../lib/text.ts";
import { formatLine, fromInterval, lastOf, parse } from "../../../../mysql/gtid.ts";
import { quorumOf } from "../../../../raft/model/quorum.ts";
import type { Position } from "../../../../raft/model/types.ts";
import type { NodeInfo } from "../../../schemas/cluster.ts";
import { gtidPositions, position } from "../../../schemas/positions.ts";
import {
  choosePrimary,
  descendsFrom,
  positionOfServer,
  transactionsBeyond,
} from "./choose_primary.ts";
import type { Topology, TopologyServer } from "../../../diagnosis/cluster/topology.ts";

export interface StartOptions {
  /** The operator's `--primary`. */
  readonly primary?: string | undefined;
  /** The operator has made sure that the other managers that run do not act on these servers. */
  readonly ignoreManagers?: boolean | undefined;
}

export interface StartPlan {
  /** adopt: the running primary continues to take writes. bootstrap: there is none, and one is elected. */
  readonly kind: "adopt" | "bootstrap";
  readonly primary: TopologyServer;
  readonly replicas: readonly PlannedReplica[];
  /** The number of acknowledgements that a commit will need. */
  readonly k: number;
}

export interface PlannedReplica {
  readonly node: TopologyServer;
  readonly errant: Position;
  /** An operator stopped one of its replication threads, so its replication is left as it is. */
  readonly stopped: boolean;
}

export type Planned = StartPlan | { readonly kind: "refused"; readonly reason: readonly string[] };

export function planStart(
  topology: Topology,
  nodes: readonly NodeInfo[],
  options: StartOptions & { readonly minimum: number },
): Planned {
  const choice = choosePrimary(topology, nodes, options.primary);
  if (choice.kind === "refused") return choice;
  const { kind, primary } = choice;
  const replicas = topology.servers.filter((node) => node !== primary).map((node) => ({
    node,
    errant: transactionsBeyond(node, primary),
    stopped: descendsFrom(topology, node, primary) &&
      node.sources.some(({ channel }) => [channel.receiver, channel.applier].includes("stopped")),
  }));
  const k = startsWaitingPair(nodes, options.minimum) ? 1 : quorumOf(nodes.length).k;
  const plan = { kind, primary, replicas, k };
  const reason = [
    ...nodes.flatMap((node) => needsRestart(node, plan)),
    ...replicas.flatMap(({ node }) => cannotCatchUp(node, primary) ?? []),
    ...options.ignoreManagers ? [] : otherManagers(topology),
    ...kind === "adopt"
      ? [...brokenReplicas(plan), ...misplacedVip(topology, primary), ...foreignAcks(plan)]
      : [],
  ];
  return reason.length > 0 ? { kind: "refused", reason } : plan;
}

/** Whether these are two servers whose commits will wait for the replica. */
export function startsWaitingPair(nodes: readonly NodeInfo[], minimum: number): boolean {
  return minimum > 0 && nodes.length === 2 && !nodes.some(({ witness }) => witness);
}

/** Wrong settings that need a restart. An adopted primary may keep them until a switchover. */
function needsRestart({ id, needRestart }: NodeInfo, plan: StartPlan): readonly string[] {
  if (plan.kind === "adopt" && id === plan.primary.id) return [];
  return needRestart.map((problem) => `${id}: ${problem}`);
}

/** Why `node` cannot get what it lacks from the binary logs of `primary`; null if it can. */
export function cannotCatchUp(node: TopologyServer, primary: TopologyServer): string | null {
  const { subtract } = gtidPositions;
  const byPosition = node.sources.some(({ channel }) => !channel.autoPosition);
  // A change to auto-position discards the relay log.
  const kept = byPosition ? position(node.server.gtidExecuted) : positionOfServer(node);
  const command = `run "xenon mysql rebuildme --from=${primary.id}" on ${node.id}`;
  // A read-only server cannot create the account that a rebuild logs in with.
  const rebuild = primary.server.readOnly
    ? `bootstrap the cluster without it, ${command}, and then add it`
    : `${command} first`;
  const purged = subtract(position(primary.server.gtidPurged), kept);
  if (purged !== "") {
    return `${node.id} lacks ${purged}, which the binary logs of ${primary.id} no longer have: ` +
      rebuild;
  }
  const skipped = byPosition ? skippedBy(node, primary) : "";
  return skipped === "" ? null : `${node.id} replicates by file position and has no record of ` +
    `${skipped}, so auto-position would apply them again: if it has their data, add them to its ` +
    `gtid_purged; otherwise ${rebuild}`;
}

/** The primary's GTIDs that a position-based replica passed without recording them. */
function skippedBy(node: TopologyServer, primary: TopologyServer): Position {
  const { subtract, union } = gtidPositions;
  const gtids = parse(positionOfServer(node));
  const older = [...gtids.sources.keys()].map((source) =>
    position(formatLine(fromInterval(source, { first: 1n, last: lastOf(gtids, source) })))
  ).reduce(union, position(""));
  const missing = subtract(position(primary.server.gtidExecuted), positionOfServer(node));
  const atEnd = node.sources.some(({ node: source, channel: { read } }) =>
    source === primary.id && read.file === primary.server.binlogEnd?.file &&
    read.position >= primary.server.binlogEnd.position
  );
  return atEnd ? missing : subtract(missing, subtract(missing, older));
}

function brokenReplicas({ replicas, k }: StartPlan): readonly string[] {
  const failed = replicas.flatMap(({ node: { id, sources } }) =>
    sources.filter(({ channel }) => channel.applier === "stopped" && channel.applierError !== "")
      .map(({ channel }) =>
        `the applier of ${id} stopped with an error (${channel.applierError}): repair or rebuild ` +
        "that replica, or leave it out and add it later"
      )
  );
  const stopped = replicas.filter((replica) => replica.stopped).map(({ node }) => node.id);
  if (failed.length > 0 || replicas.length - stopped.length >= k) return failed;
  return [
    `commits will need ${plural(k, "acknowledgement")}, but replication is stopped on ` +
    `${stopped.join(", ")}: start it there`,
  ];
}

function misplacedVip(
  { servers, withoutServer }: Topology,
  primary: TopologyServer,
): readonly string[] {
  return [...servers, ...withoutServer].flatMap(({ id, vip }) =>
    id === primary.id || vip === null || vip.interface === "" ? [] : [
      `the virtual IP ${vip.address} is on ${id}, but the primary is ${primary.id}: move it there, ` +
      "or correct [vip] address",
    ]
  );
}

/** MySQL counts acknowledgements from any replica, but a failover sees only the members. */
function foreignAcks({ primary, k }: StartPlan): readonly string[] {
  return primary.unmanaged.filter(({ semiSync }) => semiSync && k > 0).map(({ host, user }) =>
    `the unmanaged replica at ${host} (account ${user}) uses semi-sync, so a write that only it ` +
    "acknowledged could be lost in a failover: add it too, or set rpl_semi_sync_replica_enabled " +
    "to OFF there and restart its receiver"
  );
}

function otherManagers({ servers, withoutServer }: Topology): readonly string[] {
  const found = [...servers, ...withoutServer].flatMap(({ id, managers }) =>
    managers.map(({ name, advice }) => `${name} is running on ${id}: ${advice}`)
  );
  return found.length === 0
    ? []
    : [...found, "if those programs do not act on these servers, add --ignore-managers"];
}
