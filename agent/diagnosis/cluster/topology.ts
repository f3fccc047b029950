/** The replication topology, derived from the `node.replication` replies of several nodes. */
import { formatEndpoint } from "../../config/endpoint.ts";
import { emptySet, formatLine, ofSource, parse, subtract, union } from "../../../mysql/gtid.ts";
import type {
  BinlogReader,
  ChannelState,
  ReplicationState,
} from "../../../mysql/replication/state.ts";
import type { NodeReplication } from "../../schemas/replication.ts";

export interface Topology {
  /** In the order of the answers. */
  readonly servers: readonly TopologyServer[];
  /** Witnesses, and nodes whose server could not be read. */
  readonly withoutServer: readonly NodeReplication[];
  /**
   * The writable servers that are not replicas, excluding new, empty servers. More than one is a
   * conflict that the caller must resolve.
   */
  readonly primaries: readonly string[];
  /** The only one of `primaries`; null if there is none or several. */
  readonly primary: string | null;
  /** Every node with read_only=OFF, including replicas and empty servers. */
  readonly writable: readonly string[];
}

export interface TopologyServer extends NodeReplication {
  readonly server: ReplicationState;
  readonly sources: readonly Source[];
  /** Whether its source is itself a replica. */
  readonly chained: boolean;
  /** No data, no GTIDs, no source and no replica. */
  readonly empty: boolean;
  /** Connected replicas and binary log readers that are not among the nodes. */
  readonly unmanaged: readonly BinlogReader[];
  /**
   * GTIDs that it has and the primary lacks. Without a primary they are compared with its topmost
   * source. If that source is not a node, they are the replica's own GTIDs that no other node has.
   */
  readonly errant: string;
}

export interface Source {
  readonly channel: ChannelState;
  /** Null if the source is not one of the nodes. */
  readonly node: string | null;
}

type Linked = Omit<TopologyServer, "chained" | "errant">;

/**
 * Asks all nodes, then asks every source again, the topmost last. A source that was read before its replica
 * would seem to lack its own newest commits, which would count as errant on the replica.
 */
export async function collectTopology(
  ids: readonly string[],
  ask: (id: string) => Promise<NodeReplication>,
): Promise<Topology> {
  const answers = new Map(await Promise.all(ids.map(async (id) => [id, await ask(id)] as const)));
  const first = topologyOf([...answers.values()]);
  const sources = first.servers.filter(({ id }) =>
    id === first.primary ||
    first.servers.some((candidate) => candidate.sources.some(({ node }) => node === id))
  );
  const depth = (candidate: Linked) =>
    candidate.id === first.primary ? -1 : upstream(candidate, first.servers).length;
  for (const { id } of sources.toSorted((a, b) => depth(b) - depth(a))) {
    answers.set(id, await ask(id));
  }
  return topologyOf([...answers.values()]);
}

/** The errant sets are exact only if sources were read after their replicas: see `collectTopology`. */
export function topologyOf(answers: readonly NodeReplication[]): Topology {
  const read = answers.flatMap(({ server, ...node }) =>
    server === null ? [] : [{ ...node, server }]
  );
  const uuids = new Set(read.map(({ server }) => server.serverUuid));
  const linked = read.map((node): Linked => {
    const { server } = node;
    const others = read.filter(({ id }) => id !== node.id);
    return {
      ...node,
      sources: server.channels.map((channel) => ({ channel, node: sourceOf(channel, others) })),
      empty: !server.hasData && server.gtidExecuted === "" && server.channels.length === 0 &&
        server.readers.length === 0,
      unmanaged: server.readers.filter(({ serverUuid }) => !uuids.has(serverUuid)),
    };
  });
  const primaries = linked.filter((candidate) => isPrimary(candidate, linked));
  const primary = primaries.length === 1 ? primaries[0] : undefined;
  const isReplica = (id: string | null) =>
    linked.some((candidate) =>
      candidate.id === id && !primaries.includes(candidate) && candidate.sources.length > 0
    );
  return {
    servers: linked.map((candidate) => ({
      ...candidate,
      chained: !primaries.includes(candidate) &&
        candidate.sources.some(({ node }) => isReplica(node)),
      errant: primary === undefined && primaries.includes(candidate)
        ? ""
        : errantOf(candidate, linked, primary),
    })),
    withoutServer: answers.filter(({ server }) => server === null),
    primaries: primaries.map(({ id }) => id),
    primary: primary?.id ?? null,
    writable: linked.filter(({ server }) => !server.readOnly).map(({ id }) => id),
  };
}

/** By UUID; a channel that has not connected yet is matched by server id, then by address. */
function sourceOf(
  channel: ChannelState,
  nodes: readonly (NodeReplication & { readonly server: ReplicationState })[],
): string | null {
  const { sourceUuid, sourceServerId, sourceHost, sourcePort } = channel;
  const found = nodes.find(({ server, mysql }) => {
    if (sourceUuid !== "") return server.serverUuid === sourceUuid;
    if (sourceServerId !== 0) return server.serverId === sourceServerId;
    return mysql === formatEndpoint({ host: sourceHost, port: sourcePort });
  });
  return found?.id ?? null;
}

/**
 * A replica with read_only=OFF is not a primary. A server with a channel is a primary only if other
 * nodes replicate from it and its channel is a stopped leftover, comes from outside, or closes a
 * ring.
 */
function isPrimary(node: Linked, all: readonly Linked[]): boolean {
  if (node.server.readOnly || node.empty) return false;
  if (node.sources.length === 0) return true;
  const replicas = all.filter((candidate) =>
    candidate.sources.some((source) => source.node === node.id)
  );
  const isRing = upstream(node, all).some((candidate) => replicas.includes(candidate));
  const readsFromNode = node.sources.some(({ channel, node }) =>
    node !== null && channel.receiver !== "stopped"
  );
  return replicas.length > 0 && (isRing || !readsFromNode);
}

/** The chain of its sources, following the first channel that leads to a node. */
function upstream(node: Linked, all: readonly Linked[]): readonly Linked[] {
  const chain = [node];
  while (true) {
    const id = chain.at(-1)?.sources.find((source) => source.node !== null)?.node;
    const next = all.find((candidate) => candidate.id === id);
    if (next === undefined || chain.includes(next)) return chain.slice(1);
    chain.push(next);
  }
}

function errantOf(node: Linked, all: readonly Linked[], primary: Linked | undefined): string {
  const executed = parse(node.server.gtidExecuted);
  const known = ({ server }: Linked) => union(parse(server.gtidExecuted), parse(server.gtidOwned));
  const reference = primary ?? upstream(node, all).at(-1);
  if (reference !== undefined) return formatLine(subtract(executed, known(reference)));
  if (node.sources.length === 0) return "";
  const elsewhere = all.filter((candidate) => candidate !== node).map(known).reduce(
    union,
    emptySet,
  );
  return formatLine(subtract(ofSource(executed, node.server.serverUuid), elsewhere));
}
