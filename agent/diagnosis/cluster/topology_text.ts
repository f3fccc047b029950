/** A topology as lines for a terminal: each replica is indented under its source. */
import { formatAddress, plural, truncate } from "../../../lib/text.ts";
import { count, parse } from "../../../mysql/gtid.ts";
import type {
  BinlogReader,
  ChannelState,
  ReplicationState,
} from "../../../mysql/replication/state.ts";
import type { Source, Topology, TopologyServer } from "./topology.ts";
import type { NodeReplication } from "../../schemas/replication.ts";
import { withoutControls } from "./text.ts";

const indent = "    ";
const setCharactersMax = 200;

/** Control characters from host names, account names and error texts are replaced. */
export function topologyLines(topology: Topology): readonly string[] {
  const { servers, primaries, withoutServer } = topology;
  const shown = new Set<string>();
  const tree = (node: TopologyServer): readonly string[] => {
    if (shown.has(node.id)) return [];
    shown.add(node.id);
    const replicas = servers.filter((replica) =>
      !primaries.includes(replica.id) && replica.sources.some((source) => source.node === node.id)
    );
    const below = [...replicas.flatMap(tree), ...node.unmanaged.map(readerLine)];
    return [...serverLines(node, topology), ...below.map((line) => indent + line)];
  };
  const rank = ({ id, sources }: TopologyServer) => {
    if (primaries.includes(id)) return 0;
    return sources.every(({ node }) => node === null) ? 1 : 2;
  };
  return [
    ...servers.toSorted((a, b) => rank(a) - rank(b)).flatMap(tree),
    ...withoutServer.flatMap((node) => [
      `${node.id}  ${node.witness ? "witness" : `not readable: ${node.error}`}`,
      ...hostLines(node).map((line) => `  ${line}`),
    ]),
  ].map(withoutControls);
}

/** The state of a channel in a few words, such as "replicating, lag 3 s, GTID auto-position". */
export function channelSummary(channel: ChannelState): string {
  const { receiver, applier, lagSeconds, delaySeconds } = channel;
  const threads = receiver === "running" && applier === "running"
    ? "replicating"
    : `receiver ${receiver}, applier ${applier}`;
  return [
    threads,
    ...lagSeconds === null ? [] : [`lag ${lagSeconds} s`],
    ...delaySeconds === 0 ? [] : [`delayed by ${delaySeconds} s`],
    channel.autoPosition ? "GTID auto-position" : "file position",
    `account ${channel.user}`,
  ].join(", ");
}

function serverLines(node: TopologyServer, topology: Topology): readonly string[] {
  const { server } = node;
  const head = [
    roleOf(node, topology),
    accessOf(node),
    `MySQL ${server.version} at ${node.mysql}`,
    `gtid_mode=${server.gtidMode}`,
  ];
  const details = [
    ...node.sources.flatMap(sourceLines),
    ...semiSyncLines(server),
    ...errantLines(node.errant),
    ...hostLines(node),
  ];
  return [`${node.id}  ${head.join(", ")}`, ...details.map((line) => `  ${line}`)];
}

function accessOf({ server }: TopologyServer): string {
  if (server.superReadOnly) return "super_read_only";
  return server.readOnly ? "read_only" : "writable";
}

function roleOf(node: TopologyServer, { primaries, servers }: Topology): string {
  if (primaries.includes(node.id)) return "primary";
  if (node.empty) return "empty";
  if (node.sources.length > 0) return node.chained ? "chained replica" : "replica";
  const isSource = servers.some((replica) =>
    replica.sources.some((source) => source.node === node.id)
  );
  return isSource || node.unmanaged.length > 0 ? "source" : "standalone";
}

function sourceLines({ channel, node }: Source): readonly string[] {
  const source = node ?? `${formatAddress(channel.sourceHost, channel.sourcePort)} (unmanaged)`;
  const name = channel.name === "" ? "" : ` on channel "${channel.name}"`;
  return [
    `source ${source}${name}: ${channelSummary(channel)}`,
    ...channel.receiverError === "" ? [] : [`receiver error: ${channel.receiverError}`],
    ...channel.applierError === "" ? [] : [`applier error: ${channel.applierError}`],
    ...channel.filters.length === 0 ? [] : [`filters: ${channel.filters.join("; ")}`],
  ];
}

function semiSyncLines(server: ReplicationState): readonly string[] {
  const { semiSyncSource: source, semiSyncReplica: replica } = server;
  const lines: string[] = [];
  if (source?.enabled) {
    const state = source.active ? "on" : "enabled, but fell back to asynchronous";
    lines.push(
      `semi-sync source: ${state}, ${source.waitPoint}, waits for ${source.waitCount} of ` +
        `${plural(source.clients, "replica")}, timeout ${source.timeoutMs} ms`,
    );
  }
  if (replica?.active) lines.push("semi-sync replica: on");
  return lines;
}

function errantLines(errant: string): readonly string[] {
  if (errant === "") return [];
  const set = truncate(errant, setCharactersMax);
  return [`${plural(count(parse(errant)), "errant transaction")}: ${set}`];
}

function hostLines({ vip, managers }: NodeReplication): readonly string[] {
  const lines = managers.map(({ name, pid, advice }) =>
    `${name} is running${pid === null ? "" : ` (pid ${pid})`}: ${advice}`
  );
  if (vip === null || vip.state === "absent") return lines;
  const address = vip.state === "unknown"
    ? `virtual IP ${vip.address}: the addresses of this host cannot be listed`
    : `holds the virtual IP ${vip.address} on ${vip.interface} (${vip.state})`;
  return [address, ...lines];
}

function readerLine({ host, user, serverId, serverUuid, byGtid, semiSync }: BinlogReader): string {
  const facts = [
    serverUuid === "" ? "binary log reader" : "unmanaged replica",
    ...serverId === null ? [] : [`server_id ${serverId}`],
    byGtid ? "GTID auto-position" : "file position",
    `account ${user}`,
    ...semiSync ? ["semi-sync"] : [],
  ];
  return `${host}  ${facts.join(", ")}`;
}
