/** Decides whether nodes may join an existing cluster. The leader then adds them one at a time. */
import {
  type AddOptions,
  type AddResult,
  fetchLeaderInfo,
  fetchNodeInfos,
  type Joiner,
} from "./add_request.ts";
import {
  extraOver,
  lacksPurged,
  oneWitness,
  rebuildFirst,
  refusal,
  serverProblems,
  superIdleNodes,
} from "./blockers.ts";
import { isMember, leaveFirst, type NodeUnreachable } from "../../monitoring/status/node_info.ts";
import type { NodeInfo } from "../../../schemas/cluster.ts";
import { readJoiners, withCurrentSet } from "./prepare_servers.ts";
import { conflictsOf } from "./preflight.ts";

interface JoinRequest {
  readonly nodes: readonly NodeInfo[];
  readonly unreachable: readonly NodeUnreachable[];
  readonly idle: boolean;
  readonly dryRun?: boolean;
  /** See `planAddParams`. */
  readonly leaving?: readonly string[] | undefined;
  readonly primary?: string | undefined;
}

const withoutPrimary = "there is no running primary with which to compare the data; " +
  'repeat the command once "xenon status" shows one';

/** `cluster addidle`, which never bootstraps a cluster. */
export async function joinIdle(
  options: AddOptions,
  others: readonly string[],
): Promise<AddResult> {
  const { self, nodes, unreachable } = await fetchNodeInfos(options, others);
  if (isMember(self)) return await checkJoin(options, self, { nodes, unreachable, idle: true });
  return refusal([], [
    `${options.self} is not in a cluster: bootstrap one with "xenon cluster add"`,
  ]);
}

export async function checkJoin(
  options: AddOptions,
  self: NodeInfo,
  request: JoinRequest,
): Promise<AddResult> {
  const { idle, dryRun = false, primary, leaving } = request;
  const current = await withCurrentSet(options, await fetchLeaderInfo(options) ?? self);
  const leader = { ...current, members: current.members.filter((id) => !leaving?.includes(id)) };
  const formed = nodesToAdd(leader, request);
  if (formed.kind !== "join") return formed;
  const { newNodes } = formed;
  const { joiners, report } = await readJoiners(options, leader, newNodes);
  const differences = newNodes.flatMap((node) => dataBlockers(leader, node, joiners));
  // Without the primary's GTID set, a complete copy would seem to have errant transactions.
  const isCompared = leader.held !== "";
  const blockers = [
    ...isCompared || differences.length === 0 ? differences : [withoutPrimary],
    ...newNodes.flatMap(joinProblems),
  ];
  if (primary !== undefined && primary !== leader.id) {
    const fix = `omit --primary, and run "xenon cluster switchover --to ${primary}" afterwards`;
    blockers.push(`the cluster already has a primary: ${fix}`);
  }
  if (blockers.length > 0) return { ...refusal(newNodes, blockers), ...dryRun && { report } };
  const isNew = (id: string) => newNodes.some((node) => node.id === id);
  const { nodes } = await fetchNodeInfos(options, leader.members);
  const members = nodes.filter(({ id }) => leader.members.includes(id) && !isNew(id));
  const witness = witnessBlocker(leader, { members, newNodes }, idle);
  if (witness !== null) return refusal([], [witness]);
  // The probes of the preflight need accounts, which a primary without a replica cannot commit.
  const conflicts = leaving === undefined ? [] : conflictsOf({ members, newNodes });
  const problems = dryRun
    ? conflicts.map(({ sentence }) => sentence)
    : await options.checkNodes({ members, newNodes, leader: options.leader() });
  if (problems.length > 0) return refusal(newNodes, problems);
  if (dryRun) return { ...formed, joiners, report };
  return joiners.length === 0 ? formed : { ...formed, joiners };
}

/** MySQL cannot run on a new host without data. */
function joinProblems(node: NodeInfo): readonly string[] {
  const hint = node.server === undefined ? `; if that host has no data yet, ${rebuildFirst}` : "";
  return serverProblems([node]).map((problem) => problem + hint);
}

/** `leader` is the local node if there is no leader. */
function nodesToAdd(leader: NodeInfo, { nodes, unreachable, idle }: JoinRequest): AddResult {
  // The command may also name existing members, even ones that are down.
  const unknown = unreachable.filter(({ id }) => !leader.members.includes(id));
  if (unknown.length > 0) return refusal([], unknown.map((node) => node.reason));
  const newNodes = nodes.filter(({ id }) =>
    id !== leader.id && !(leader.members.includes(id) && idle === leader.idle.includes(id))
  );
  if (newNodes.length === 0) {
    const kind = idle ? "idle members" : "members";
    const message = `Nothing to change: all of them are ${kind} of cluster ${leader.cluster}`;
    return { kind: "done", messages: [message] };
  }
  // A removed member still has this cluster in its state file, and may rejoin.
  const blockers = [
    ...newNodes.filter((node) => isMember(node) && node.cluster !== leader.cluster)
      .map(({ id, cluster }) => `${id} belongs to another cluster, ${cluster}; ${leaveFirst}`),
    ...idle ? [] : superIdleNodes(newNodes),
  ];
  return blockers.length > 0 ? refusal(newNodes, blockers) : { kind: "join", newNodes };
}

/** A witness only votes, which is useful only if a second server has the data. */
function witnessBlocker(
  leader: NodeInfo,
  { members, newNodes }: Record<"members" | "newNodes", readonly NodeInfo[]>,
  idle: boolean,
): string | null {
  const [witness, another] = newNodes.filter(({ witness }) => witness);
  if (witness === undefined) return null;
  if (idle) return `${witness.id} is a witness: it has no MySQL that could replicate`;
  if (another !== undefined) return oneWitness;
  // An unreachable member is assumed to have a server.
  const isServer = (id: string) =>
    !leader.idle.includes(id) && !members.some((node) => node.id === id && node.witness);
  if (leader.members.filter(isServer).length + newNodes.length - 1 > 1) return null;
  return `${witness.id} is a witness, which needs two servers or more: add the second server ` +
    "first, or together with it";
}

/** A server with other data could only become INVALID, so it is refused before it joins. */
export function dataBlockers(
  leader: NodeInfo,
  node: NodeInfo,
  joiners: readonly Joiner[],
): string[] {
  const joiner = joiners.find(({ id }) => id === node.id);
  const extra = joiner?.extra ?? extraOver(node, leader);
  const errant = `${node.id} has transactions that this cluster lacks: ${extra}; if they are not ` +
    `needed, ${rebuildFirst}`;
  return [
    ...extra === "" || joiner?.isReplica ? [] : [errant],
    ...joiner === undefined ? lacksPurged(leader, node) : [joiner.obstacle ?? []].flat(),
  ];
}
