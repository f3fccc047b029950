/**
 * Chooses the server from which a new cluster starts. A running primary stays the primary, and
 * nothing is guessed.
 */
import type { Position } from "../../../../raft/model/types.ts";
import type { NodeInfo } from "../../../schemas/cluster.ts";
import { gtidPositions, position } from "../../../schemas/positions.ts";
import type { Topology, TopologyServer } from "../../../diagnosis/cluster/topology.ts";
import { formatAddress } from "../../../../lib/text.ts";

const { contains, ofOrigin, subtract, union } = gtidPositions;

export type PrimaryChoice =
  | { readonly kind: "refused"; readonly reason: readonly string[] }
  /**
   * adopt: the server is writable and stays so. bootstrap: it is the first candidate in an
   * election.
   */
  | { readonly kind: "adopt" | "bootstrap"; readonly primary: TopologyServer };

type Candidate = Pick<NodeInfo, "id" | "takesNoWrites" | "priority">;

/** `named` is the operator's `--primary`. */
export function choosePrimary(
  topology: Topology,
  nodes: readonly Candidate[],
  named: string | undefined,
): PrimaryChoice {
  const chosen = named === undefined ? inferred(topology, nodes) : byName(topology, named);
  if (typeof chosen === "string") return { kind: "refused", reason: [chosen] };
  const adopts = !chosen.server.readOnly && !(chosen.empty && named === undefined);
  const reason = [
    ...outsideSource(chosen),
    ...topology.servers.flatMap((node) =>
      conflict(topology, { node, primary: chosen, named: named !== undefined }) ?? []
    ),
  ];
  if ((adopts || named !== undefined) && nodes.find(({ id }) => id === chosen.id)?.takesNoWrites) {
    reason.push(
      `${chosen.id} is the primary, but its configuration keeps it read-only: ` +
        "set [raft] priority above 0 there and restart its agent",
    );
  }
  if (reason.length > 0) return { kind: "refused", reason };
  return { kind: adopts ? "adopt" : "bootstrap", primary: chosen };
}

/** What `node` has executed or received, and `primary` lacks. */
export function transactionsBeyond(node: TopologyServer, primary: TopologyServer): Position {
  if (node.id === primary.id) return position("");
  const extra = subtract(positionOfServer(node), positionOfServer(primary));
  // The primary's newest commits may have reached a replica since the primary was read.
  const receives = node.sources.some(({ channel }) => channel.receiver === "running");
  return receives && !primary.server.readOnly
    ? subtract(extra, ofOrigin(extra, primary.server.serverUuid))
    : extra;
}

/** Executed, received, or about to commit. */
export function positionOfServer({ server }: TopologyServer): Position {
  return [
    server.gtidExecuted,
    server.gtidOwned,
    ...server.channels.map((channel) => channel.retrieved),
  ]
    .map(position).reduce(union);
}

/** Whether `node` replicates from `source`, directly or through other nodes. */
export function descendsFrom(
  { servers }: Topology,
  node: TopologyServer,
  source: TopologyServer,
): boolean {
  const reached = new Set([node]);
  for (const { sources } of reached) {
    for (const peer of servers) if (sources.some(({ node }) => node === peer.id)) reached.add(peer);
  }
  return node !== source && reached.has(source);
}

function byName({ servers, primaries }: Topology, named: string): TopologyServer | string {
  const chosen = servers.find(({ id }) => id === named);
  if (chosen === undefined) {
    const ids = servers.map(({ id }) => id).join(", ");
    return `--primary ${named} is not one of the servers: ${ids}`;
  }
  if (primaries.length === 0 || primaries.includes(named)) return chosen;
  return `${primaries.join(" and ")} is writable, and ${named} is not: add the nodes without ` +
    `--primary, then run "xenon cluster switchover --to ${named}"`;
}

function inferred(topology: Topology, nodes: readonly Candidate[]): TopologyServer | string {
  const { servers, primaries } = topology;
  const writable = servers.filter(({ server, empty }) => !server.readOnly && !empty);
  if (writable.length === 0) return mostAdvanced(topology, nodes);
  const sources = writable.filter(({ id }) => primaries.includes(id));
  const isBehind = (node: TopologyServer, other: TopologyServer) =>
    node.server.readers.length === 0 && transactionsBeyond(node, other) === "" &&
    transactionsBeyond(other, node) !== "";
  const found = sources.find((node) =>
    sources.every((peer) => peer === node || isBehind(peer, node))
  );
  if (found !== undefined) return found;
  for (const node of sources) {
    const other = sources.find((peer) =>
      transactionsBeyond(peer, node) !== "" && transactionsBeyond(node, peer) !== ""
    );
    if (other !== undefined) return bothWritable(node, other);
  }
  const names = (sources.length > 0 ? sources : writable).map(({ id }) => id).join(", ");
  return `the primary is ambiguous (writable: ${names}): name the one that the applications ` +
    "write to with --primary NODE";
}

/**
 * Without a writable server: the one that has all transactions of the others, ignoring errant ones.
 */
function mostAdvanced(topology: Topology, nodes: readonly Candidate[]): TopologyServer | string {
  const { servers } = topology;
  const errant = (node: TopologyServer) => writtenAsReplica(topology, node);
  const sound = (node: TopologyServer) => subtract(positionOfServer(node), errant(node));
  const has = (node: TopologyServer, other: TopologyServer) => contains(sound(node), sound(other));
  const rank = (node: TopologyServer) => {
    const { takesNoWrites = false, priority = 0 } = nodes.find(({ id }) => id === node.id) ?? {};
    const isSource = servers.some(({ sources }) =>
      sources.some((source) => source.node === node.id)
    );
    return [+(errant(node) !== ""), +takesNoWrites, -priority, -isSource];
  };
  const [best] = servers.filter((node) => servers.every((other) => has(node, other)))
    .map((node) => ({ node, rank: rank(node) }))
    .sort((a, b) => a.rank.map((value, at) => value - (b.rank[at] ?? 0)).find(Boolean) ?? 0);
  if (best !== undefined) {
    const { node } = best;
    return errant(node) === ""
      ? node
      : `${node.id} is the most advanced server, but it has errant ` +
        `transactions: ${errant(node)}; let another server catch up, or send them to all servers ` +
        `with --primary ${node.id}`;
  }
  const differences = servers.flatMap((node) => {
    const other = servers.find((peer) => !has(node, peer) && !has(peer, node));
    return other === undefined ? [] : `only ${node.id} has ${subtract(sound(node), sound(other))}`;
  });
  return `the data differs: ${differences.slice(0, 2).join(", ")}; name the server with the ` +
    "correct data with --primary NODE";
}

/** A replica's errant GTIDs that originated on no other node. Empty in circular replication, which has no replica. */
function writtenAsReplica(topology: Topology, node: TopologyServer): Position {
  const others = topology.servers.filter((peer) => peer !== node);
  const inRing = others.some((peer) =>
    descendsFrom(topology, peer, node) && descendsFrom(topology, node, peer)
  );
  const errant = position(inRing || node.sources.length === 0 ? "" : node.errant);
  return others.reduce(
    (left, peer) => subtract(left, ofOrigin(left, peer.server.serverUuid)),
    errant,
  );
}

/**
 * A promotion would remove that source, and the server would stop receiving the real primary's
 * writes.
 */
function outsideSource({ id, sources }: TopologyServer): readonly string[] {
  return sources.filter(({ node, channel }) => node === null && channel.receiver !== "stopped")
    .map(({ channel }) =>
      `${id} replicates from ${formatAddress(channel.sourceHost, channel.sourcePort)}, ` +
      "which is not one of the nodes: if that is the primary, start an agent there and add it " +
      `too; otherwise stop replication on ${id}`
    );
}

/** Why the transactions that only `node` has cannot simply count as errant; null if they can. */
function conflict(
  topology: Topology,
  { node, primary, named }: {
    readonly node: TopologyServer;
    readonly primary: TopologyServer;
    readonly named: boolean;
  },
): string | null {
  const extra = transactionsBeyond(node, primary);
  if (extra === "") return null;
  if (!node.server.readOnly && !primary.server.readOnly) return bothWritable(primary, node);
  const lost = ofOrigin(extra, primary.server.serverUuid);
  if (lost !== "") {
    return `${primary.id} has lost transactions of its own that ${node.id} has: ${lost}; make ` +
      `${primary.id} read-only and add the nodes again, so that the most advanced server is elected`;
  }
  const isReplica = descendsFrom(topology, node, primary) ||
    extra === writtenAsReplica(topology, node);
  if (isReplica || (named && !descendsFrom(topology, primary, node))) return null;
  return named
    ? `${primary.id} has not received ${extra} from its source ${node.id}: let it catch up first`
    : `${node.id} does not replicate from ${primary.id} and has transactions that it lacks: ` +
      `${extra}; name the server with the correct data with --primary NODE`;
}

function bothWritable(first: TopologyServer, other: TopologyServer): string {
  return `${first.id} and ${other.id} are both writable and their data differs: only ${other.id} ` +
    `has ${transactionsBeyond(other, first)}; move the applications to one of them, run ` +
    "SET GLOBAL super_read_only = ON on the other, and add the nodes again with --primary NODE";
}
